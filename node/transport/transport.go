// Package transport serves the lab and raftd. A user needs it only to start a node, as the Example of package node shows.
//
// It carries Raft messages, snapshots and forwarded requests between nodes. A message may be lost, but never
// arrives damaged or twice. A slow or dead peer does not delay messages to other peers.
//
// Messages to a peer use one long-lived connection, a stream. To open a stream, a node sends the HTTP request GET
// /__pyraft/stream with an upgrade header. The request names both nodes and the cluster, and the peer checks them. A stream
// carries messages in one direction only, so two nodes have two streams.
//
// On a slow link, a megabyte of log entries takes seconds. Heartbeats must not wait so long, because the followers would elect
// another leader:
//   - Small messages overtake log entries. A large message is sent in pieces, with small messages between the pieces.
//   - The type window limits the bytes of log entries, snapshots and large requests that are in flight to a peer, over all
//     connections.
//
// transport.go has the type Transport. The subjects of the other files:
//
//	sender.go, outgoing.go, streamwriter.go    messages to a peer
//	receiver.go                                messages from a peer
//	sendsnapshot.go, receivesnapshot.go        snapshots
//	requests.go, requestframe.go               requests that a follower forwards to the leader
//	dial.go                                    connections to a peer, and the handshake
//	level.go, lineage.go                       peers that are refused: an old release, or an old copy of a data directory
//	founders.go, tokens.go                     peers that are refused: another founding, or another token
//	address.go                                 peers that have moved to another address
//	window.go                                  the limit for log entries and other large data
package transport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"raftlab/node"
	"raftlab/node/internal/format"
	"raftlab/node/internal/founding"
	"raftlab/node/internal/lineage"
	"raftlab/node/internal/loglimit"
	"raftlab/raft"
)

// Path and Protocol identify a stream in its HTTP upgrade request.
const (
	Path     = "/__pyraft/stream"
	Protocol = "raftlab-peer/1"
)

// Config describes a Transport. If a field is zero, the default in brackets applies.
type Config struct {
	Self    raft.ID
	Address string // address of this node; a joining peer has no configuration yet, and sends its replies to this address
	Token   string // sent to peers as Authorization: Bearer, if not empty; Listen also requires it of them
	// Tokens replaces Token for a node whose tokens change. If a peer refuses one of them, the transport tries the next.
	Tokens func() []string
	// Open lets Listen serve beyond loopback without a token. Every program that reaches the port can then change the data.
	Open bool
	// HeldLevel makes the node announce this format level instead of that of its release, so that no leader uses a higher one [none]. It has
	// no effect once the cluster has used a higher level.
	HeldLevel format.Level

	// Dial opens connections to peers [net.Dialer].
	Dial   func(ctx context.Context, network, address string) (net.Conn, error)
	Logger *slog.Logger // [none]
	// RoundTrip receives the round-trip time to each peer, about once every KeepAlive [none]. RoundTrip must not block.
	RoundTrip func(peer raft.ID, took time.Duration)
	// Refuse writes the HTTP response when the transport refuses a stream or a snapshot [http.Error].
	Refuse func(w http.ResponseWriter, r *http.Request, status int, reason string)

	QueueMessages int           // messages that wait for one peer [4096]
	QueueBytes    int           // bytes that wait for one peer [32 MiB]
	DialTimeout   time.Duration // timeout of the TCP connect, and also of the handshake that follows [600 ms]
	WriteTimeout  time.Duration // timeout of one write [2 s]
	KeepAlive     time.Duration // interval of the keep-alives, which both sides of a stream send [500 ms]
	IdleTimeout   time.Duration // a stream ends if nothing arrives for this time [3 s]
	BackoffMin    time.Duration // first pause between two attempts to connect; it doubles each time [20 ms]
	BackoffMax    time.Duration // longest pause [300 ms]
	SnapshotStall time.Duration // the transfer of a snapshot ends if no data moves for this time [5 s]
	SnapshotBytes int64         // largest snapshot that is accepted [64 GiB]
	Seed          uint64        // determines the random part of the pauses between two attempts to connect [random]
}

func (c *Config) setDefaults() {
	c.QueueMessages = cmp.Or(c.QueueMessages, 4096)
	c.QueueBytes = cmp.Or(c.QueueBytes, 32<<20)
	c.DialTimeout = cmp.Or(c.DialTimeout, 600*time.Millisecond)
	c.WriteTimeout = cmp.Or(c.WriteTimeout, 2*time.Second)
	c.KeepAlive = cmp.Or(c.KeepAlive, 500*time.Millisecond)
	c.IdleTimeout = cmp.Or(c.IdleTimeout, 3*time.Second)
	c.BackoffMin = cmp.Or(c.BackoffMin, 20*time.Millisecond)
	c.BackoffMax = cmp.Or(c.BackoffMax, 300*time.Millisecond)
	c.SnapshotStall = cmp.Or(c.SnapshotStall, 5*time.Second)
	c.SnapshotBytes = cmp.Or(c.SnapshotBytes, 64<<30)
	c.Seed = cmp.Or(c.Seed, rand.Uint64())
	if c.Dial == nil {
		c.Dial = new(net.Dialer).DialContext
	}
	if c.Refuse == nil {
		c.Refuse = func(w http.ResponseWriter, _ *http.Request, status int, reason string) { http.Error(w, reason, status) }
	}
	if c.RoundTrip == nil {
		c.RoundTrip = func(raft.ID, time.Duration) {}
	}
	// The transport dials a dead peer several times a second. loglimit drops the identical log lines that this causes.
	c.Logger = loglimit.New(cmp.Or(c.Logger, slog.New(slog.DiscardHandler)))
}

// Node is the part of node.Node that a Transport uses.
type Node interface {
	Status() node.Status
	StepIf(m raft.Message, wanted func() bool)
	Serve(request []byte, reply func([]byte))
	ReceiveSnapshot(ctx context.Context, m raft.Message, file io.Reader) error
	Abort(error)

	Announceable() error
	AnnounceDirectory() string
	Admit(id raft.ID, directory lineage.Announcement) error
	AdmitUnannounced(id raft.ID) error
	Predecessor() *lineage.Predecessor

	NotifyRemoved(by raft.ID)
	NotifyOutdated(by raft.ID, reason string)
	NotifyStranger(founding.Sighting)
}

var ErrClosed = errors.New("transport: transport is closed")

// Transport holds the streams between one node and its peers. A Transport is safe for concurrent use.
type Transport struct {
	cfg     Config
	context context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup // goroutines and requests that Close waits for

	node    Node
	started chan struct{} // closed when node is set
	server  *http.Server  // created by Listen; otherwise nil

	beganEmpty bool // at Attach, the log had at most the first configuration

	mu         sync.Mutex
	closed     bool
	senders    map[raft.ID]*sender
	inbound    map[raft.ID]*inbound
	heard      map[raft.ID]*atomic.Int64 // when data last arrived from each peer, in Unix nanoseconds
	requesters map[requestKey]*requester
	began      time.Time                 // when this node started
	lost       map[raft.ID]time.Time     // when the last stream from each peer ended
	starts     map[raft.ID]lineage.Start // random number that each peer drew at its latest start

	levels    levels
	nextToken sync.Map // for each peer that has refused a token: the token to try first

	receiving *receiving // the snapshot that is being received, or nil

	received, unaddressed, rejected, refusals atomic.Uint64
}

// New returns a transport for a program that has an HTTP server. The program must route Path to ServeHTTP and SnapshotPath to
// ServeSnapshot, and check the tokens of their callers. A program without an HTTP server uses Listen.
func New(cfg Config) *Transport {
	cfg.setDefaults()
	t := &Transport{
		cfg: cfg, started: make(chan struct{}), levels: levels{peers: map[raft.ID]format.Level{}},
		senders: map[raft.ID]*sender{}, inbound: map[raft.ID]*inbound{}, heard: map[raft.ID]*atomic.Int64{},
		requesters: map[requestKey]*requester{}, starts: map[raft.ID]lineage.Start{}, lost: map[raft.ID]time.Time{},
	}
	t.context, t.cancel = context.WithCancel(context.Background())
	return t
}

// Listen returns a transport with its own HTTP server, which listens on c.Address until Close. Peers must send c.Token, or one of c.Tokens.
// Beyond loopback, Listen needs a token or c.Open. The connections are not encrypted.
func Listen(c Config) (*Transport, error) {
	listener, err := net.Listen("tcp", c.Address)
	if err != nil {
		return nil, fmt.Errorf("transport: %w", err)
	}

	t := New(c)
	if !c.Open && len(t.acceptedTokens()) == 0 && !listener.Addr().(*net.TCPAddr).IP.IsLoopback() {
		err := fmt.Errorf("transport: %s is not a loopback address, so set Config.Token, or set Config.Open to let anyone who can reach the port change the data", c.Address)
		return nil, errors.Join(err, listener.Close(), t.Close())
	}

	mux := http.NewServeMux()
	mux.Handle(Path, t)
	mux.HandleFunc(SnapshotPath, t.ServeSnapshot)
	t.server = &http.Server{Handler: t.requireToken(mux), ConnContext: withConnection}
	go t.server.Serve(listener) // returns after Close
	return t, nil
}

// Start implements node.Transport.
func (t *Transport) Start(n *node.Node) { t.Attach(n) }

// Attach sets the node that receives the messages, snapshots and requests. Before Attach, the transport opens no stream. Attach
// must be called exactly once.
func (t *Transport) Attach(n Node) {
	t.node, t.began = n, time.Now()
	t.beganEmpty = n.Status().Last <= 1
	close(t.started)
}

// attached waits for the call of Attach. It returns false if the transport is closed first.
func (t *Transport) attached() bool {
	select {
	case <-t.started:
		return true
	case <-t.context.Done():
		return false
	}
}

// cluster returns the cluster of this node, or zero before the node has joined one.
func (t *Transport) cluster() raft.ClusterID { return t.node.Status().Cluster }

// SetMembers sets the peers and their addresses. SetMembers does not wait for connections.
func (t *Transport) SetMembers(members []raft.Member) {
	want := map[raft.ID]string{}
	for _, m := range members {
		if m.ID != t.cfg.Self && m.ID != 0 && m.Address != "" {
			want[m.ID] = m.Address
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return
	}
	for id, s := range t.senders {
		address, member := want[id]
		if member && s.configure(address) {
			s.unlisted = false
		} else if member || !s.unlisted {
			t.stopSender(id)
		}
	}
	for id, address := range want {
		if t.senders[id] == nil {
			t.startSender(id, address, false)
		}
	}
}

// startSender opens a stream to a peer. The caller must hold t.mu.
func (t *Transport) startSender(id raft.ID, address string, unlisted bool) *sender {
	a := addresses{current: address, configured: address}
	if in := t.inbound[id]; in != nil {
		a.announced = in.address
	}
	s := newSender(t, id, a, unlisted)
	t.senders[id] = s
	t.running.Go(s.run)
	return s
}

// stopSender ends the stream to a peer. The caller must hold t.mu.
func (t *Transport) stopSender(id raft.ID) {
	t.senders[id].cancel()
	delete(t.senders, id)
}

// Send queues messages for their peers. Send never blocks. If a queue is full, Send drops the message, and Raft sends it again
// later.
func (t *Transport) Send(messages []raft.Message) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for i := range messages {
		to := messages[i].To
		s := t.senders[to]
		if s == nil && !t.closed {
			// A joining node has no configuration yet, so it answers the leader at the address that the leader has announced.
			if in := t.inbound[to]; in != nil && in.address != "" {
				s = t.startSender(to, in.address, true)
			}
		}
		if s == nil {
			t.unaddressed.Add(1)
			continue
		}
		s.push(messages[i])
	}
}

// Stats has the counters of a transport since its creation.
type Stats struct {
	Peers       []PeerStats // sorted by ID
	Received    uint64      // messages delivered
	Unaddressed uint64      // messages dropped because the address of the receiver is not known
	// Rejected counts received messages that were dropped because their sender, receiver, cluster or type was not allowed on the
	// stream.
	Rejected uint64
	Refused  uint64 // streams and snapshots that were refused
}

// PeerStats describes the two streams between this node and a peer, one in each direction.
type PeerStats struct {
	ID        raft.ID
	Address   string
	Connected bool          // this node has a stream to the peer
	Receiving bool          // the peer has a stream to this node
	Heard     time.Time     // when data last arrived from the peer; zero if no data has arrived
	Sent      uint64        // messages written
	Dropped   uint64        // messages dropped because the queue was full or there was no connection
	Connects  uint64        // streams opened to the peer
	Queued    int           // messages that are not written yet
	RoundTrip time.Duration // latest round-trip time on the present stream; zero before the first measurement
}

func (t *Transport) Stats() Stats {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := Stats{Received: t.received.Load(), Unaddressed: t.unaddressed.Load(), Rejected: t.rejected.Load(), Refused: t.refusals.Load()}
	for id, p := range t.senders {
		stats := p.stats()
		stats.Receiving = t.inbound[id] != nil
		if heard := t.heard[id]; heard != nil && heard.Load() != 0 {
			stats.Heard = time.Unix(0, heard.Load())
		}
		s.Peers = append(s.Peers, stats)
	}
	slices.SortFunc(s.Peers, func(a, b PeerStats) int { return cmp.Compare(a.ID, b.ID) })
	return s
}

// Close ends all streams and returns when all goroutines of the transport have ended.
func (t *Transport) Close() error {
	t.mu.Lock()
	if t.closed {
		t.mu.Unlock()
		return ErrClosed
	}
	t.closed = true
	t.cancel()
	for _, in := range t.inbound {
		_ = in.conn.Close()
	}
	t.mu.Unlock()
	t.running.Wait()
	if t.server != nil {
		return t.server.Close()
	}
	return nil
}
