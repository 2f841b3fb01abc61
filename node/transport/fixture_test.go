package transport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"raftlab/node"
	"raftlab/node/internal/founding"
	"raftlab/node/internal/lineage"
	"raftlab/raft"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const ours = raft.ClusterID(0xc0ffee)

// setup contains the transport's configuration and the callbacks of a testNode. A test can change both.
type setup struct {
	Config
	behavior
}

// behavior contains callbacks that replace the node to which a transport is attached. A test sets only the callbacks that it
// needs.
type behavior struct {
	Deliver         func(raft.Message)
	Serve           func(request []byte, reply func([]byte))
	ReceiveSnapshot func(context.Context, raft.Message, io.Reader) error
	Announce        func() string
	Admit           func(raft.ID, lineage.Announcement) error
	OnRemoved       func(by raft.ID)
	OnOutdated      func(by raft.ID, reason string)
	Removed         func() []raft.ID
	Outdated        func() string
}

// stub implements the node to which the transport of a testNode is attached.
type stub struct {
	*testNode
	behavior
}

func (s stub) Status() node.Status {
	status := node.Status{Cluster: raft.ClusterID(s.cluster.Load())}
	if s.Removed != nil {
		status.Configuration.Removed = s.Removed()
	}
	if s.Outdated != nil {
		status.Outdated = s.Outdated()
	}
	return status
}

func (s stub) StepIf(m raft.Message, wanted func() bool) {
	switch {
	case !wanted():
	case s.Deliver != nil:
		s.Deliver(m)
	default:
		s.got <- m
	}
}

func (stub) Abort(error)                       {}
func (stub) Announceable() error               { return nil }
func (stub) AdmitUnannounced(raft.ID) error    { return nil }
func (stub) Predecessor() *lineage.Predecessor { return nil }
func (stub) NotifyStranger(founding.Sighting)  {}

func (s stub) Serve(request []byte, reply func([]byte)) { s.behavior.Serve(request, reply) }

func (s stub) ReceiveSnapshot(ctx context.Context, m raft.Message, file io.Reader) error {
	return s.behavior.ReceiveSnapshot(ctx, m, file)
}

func (s stub) AnnounceDirectory() string {
	if s.Announce == nil {
		return ""
	}
	return s.Announce()
}

func (s stub) Admit(id raft.ID, a lineage.Announcement) error {
	if s.behavior.Admit == nil {
		return nil
	}
	return s.behavior.Admit(id, a)
}

func (s stub) NotifyRemoved(by raft.ID) {
	if s.OnRemoved != nil {
		s.OnRemoved(by)
	}
}

func (s stub) NotifyOutdated(by raft.ID, reason string) {
	if s.OnOutdated != nil {
		s.OnOutdated(by, reason)
	}
}

// testNode is a transport behind an HTTP server. The channel got receives the messages from peers.
type testNode struct {
	*Transport
	id      raft.ID
	address string
	cluster atomic.Uint64
	got     chan raft.Message
	log     *lines
}

type lines struct {
	mu  sync.Mutex
	all []string
}

func (l *lines) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all = append(l.all, string(b))
	return len(b), nil
}

func (l *lines) count(text string) (n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, line := range l.all {
		if strings.Contains(line, text) {
			n++
		}
	}
	return n
}

func newNode(t *testing.T, id raft.ID, change func(*setup)) *testNode {
	t.Helper()
	n := &testNode{id: id, got: make(chan raft.Message, 100_000), log: &lines{}}
	n.cluster.Store(uint64(ours))
	mux := http.NewServeMux()
	server := &httptest.Server{Listener: networkOf(t).listen(t), Config: &http.Server{Handler: mux}}
	n.address = server.Listener.Addr().String()
	s := setup{Config: Config{
		Self: id, Address: n.address, Dial: networkOf(t).dial, Logger: slog.New(slog.NewTextHandler(n.log, nil)),
		// No load of the machine reaches these timeouts. A test about a timeout sets a short one.
		DialTimeout: time.Minute, WriteTimeout: time.Minute, KeepAlive: 50 * time.Millisecond, IdleTimeout: time.Minute, BackoffMax: 50 * time.Millisecond,
	}}
	if change != nil {
		change(&s)
	}
	n.Transport = New(s.Config)
	n.Attach(stub{n, s.behavior})
	mux.Handle(Path, n.Transport)
	mux.HandleFunc(SnapshotPath, func(w http.ResponseWriter, r *http.Request) { n.ServeSnapshot(logged{w}, r) })
	server.Start()
	t.Cleanup(func() {
		if err := n.Close(); err != nil && !errors.Is(err, ErrClosed) {
			t.Error(err)
		}
		server.Close()
		if t.Failed() {
			t.Log(n.id, n.Stats(), strings.Join(n.log.all, ""))
		}
	})
	return n
}

// logged is like a middleware that logs the first status of each reply as the final status. The transport must therefore send
// the interim status 102 Processing to the ResponseWriter inside logged.
type logged struct{ http.ResponseWriter }

func (w logged) WriteHeader(code int) {
	if code < 200 {
		panic("the transport sent the interim status 102 through the middleware, which would log it as the final status")
	}
	w.ResponseWriter.WriteHeader(code)
}

func (w logged) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func (n *testNode) member() raft.Member { return raft.Member{ID: n.id, Address: n.address} }

func (n *testNode) message(to raft.ID, index int) raft.Message {
	return raft.Message{Type: raft.MsgAppend, Cluster: ours, From: n.id, To: to, Index: raft.Index(index)}
}

func (n *testNode) peer(id raft.ID) PeerStats {
	for _, p := range n.Stats().Peers {
		if p.ID == id {
			return p
		}
	}
	return PeerStats{}
}

// eventually waits until a condition is true. If this takes more than ten seconds, the test fails.
func eventually(t *testing.T, what string, condition func() bool) {
	t.Helper()
	tick := time.NewTicker(2 * time.Millisecond)
	defer tick.Stop()
	deadline := time.After(10 * time.Second)
	for !condition() {
		select {
		case <-tick.C:
		case <-deadline:
			t.Fatalf("this did not happen within 10 s: %s", what)
		}
	}
}

func (n *testNode) connected(t *testing.T, id raft.ID) {
	t.Helper()
	eventually(t, fmt.Sprint(n.id, " connected to ", id), func() bool { return n.peer(id).Connected })
}

// proxy is a link between two nodes that can be cut or stalled. A cut link closes all connections. A stalled link keeps them open but
// forwards no data.
type proxy struct {
	network network
	address string
	bytes   atomic.Int64                      // number of bytes sent from the dialer to the target
	trip    atomic.Pointer[func(bytes int64)] // if set, the proxy calls it with the new value of the field bytes after each increase
	mu      sync.Mutex
	changed *sync.Cond
	cut     bool
	stalled bool
	closed  bool
	conns   map[net.Conn]bool
	rate    int64     // bytes per second to the target over all connections; zero: no limit
	free    time.Time // when the link will have forwarded all buffered bytes
}

// chunk is the data of one read, in the buffer of a link.
type chunk struct {
	bytes  []byte
	leaves time.Time // when the link forwards these bytes; zero: at once
	err    error     // read error after these bytes
}

// read reads a connection into a channel, which buffers up to 4 MB. If `slow` is set, the chunks get the delays of a link with
// p.rate bytes per second.
func (p *proxy) read(from net.Conn, slow bool, ended <-chan struct{}) <-chan chunk {
	buffer := make(chan chunk, 128)
	go func() {
		for {
			b := make([]byte, 32<<10)
			n, err := from.Read(b)
			c := chunk{bytes: b[:n], err: err}
			if p.mu.Lock(); slow && p.rate > 0 {
				if now := time.Now(); p.free.Before(now) {
					p.free = now
				}
				p.free = p.free.Add(time.Duration(n) * time.Second / time.Duration(p.rate))
				c.leaves = p.free
			}
			p.mu.Unlock()
			select {
			case buffer <- c:
			case <-ended:
				return
			}
			if err != nil {
				return
			}
		}
	}()
	return buffer
}

func newProxy(t *testing.T, target string) *proxy {
	t.Helper()
	listener := networkOf(t).listen(t)
	p := &proxy{network: networkOf(t), address: listener.Addr().String(), conns: map[net.Conn]bool{}}
	p.changed = sync.NewCond(&p.mu)
	var running sync.WaitGroup
	running.Go(func() {
		for {
			in, err := listener.Accept()
			if err != nil {
				return
			}
			running.Go(func() { p.carry(in, target) })
		}
	})
	t.Cleanup(func() {
		_ = listener.Close()
		p.set(func() { p.closed = true })
		running.Wait()
	})
	return p
}

// set applies a change to the link. If the link is cut after the change, set closes all connections.
func (p *proxy) set(change func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change()
	if p.cut || p.closed {
		for c := range p.conns {
			_ = c.Close()
		}
	}
	p.changed.Broadcast()
}

// pass waits while the link is stalled. pass returns false if the link is cut.
func (p *proxy) pass() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.stalled && !p.cut && !p.closed {
		p.changed.Wait()
	}
	return !p.cut && !p.closed
}

func (p *proxy) track(c net.Conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.cut || p.closed {
		_ = c.Close()
		return false
	}
	p.conns[c] = true
	return true
}

func (p *proxy) carry(in net.Conn, target string) {
	out, err := p.network.dial(context.Background(), "tcp", target)
	if err != nil {
		_ = in.Close()
		return
	}
	if !p.track(in) || !p.track(out) {
		_, _ = in.Close(), out.Close()
		return
	}
	var both sync.WaitGroup
	copy := func(to, from net.Conn, count *atomic.Int64) {
		defer func() { _, _ = to.Close(), from.Close() }()
		ended := make(chan struct{})
		defer close(ended)
		for c := range p.read(from, count == &p.bytes, ended) {
			if wait := time.Until(c.leaves); wait > 0 {
				<-time.After(wait)
			}
			if !p.pass() {
				return
			}
			if total := count.Add(int64(len(c.bytes))); count == &p.bytes {
				if trip := p.trip.Load(); trip != nil {
					(*trip)(total)
				}
			}
			if _, failed := to.Write(c.bytes); failed != nil || c.err != nil {
				return
			}
		}
	}
	both.Go(func() { copy(out, in, &p.bytes) })
	both.Go(func() { copy(in, out, new(atomic.Int64)) })
	both.Wait()
	p.mu.Lock()
	delete(p.conns, in)
	delete(p.conns, out)
	p.mu.Unlock()
}

// impatient sets short timeouts, for tests in which a timeout must pass. If another one must not pass, the test needs inVirtualTime.
func impatient(c *setup) { c.DialTimeout, c.IdleTimeout = 300*time.Millisecond, 500*time.Millisecond }
