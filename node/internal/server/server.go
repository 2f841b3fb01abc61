package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/julienschmidt/httprouter"
	"github.com/prometheus/client_golang/prometheus"

	"raftlab/internal/live"
	"raftlab/node"
	"raftlab/node/internal/audit"
	"raftlab/node/internal/clock"
	"raftlab/node/internal/format"
	"raftlab/node/internal/kv"
	"raftlab/node/internal/loglimit"
	"raftlab/node/internal/timeout"
	"raftlab/node/internal/upkeep"
	changes "raftlab/node/internal/watch"
	"raftlab/node/transport"
	"raftlab/raft"
)

// Node is the part of node.Node that the server uses.
type Node interface {
	Propose(ctx context.Context, command []byte) (node.Applied, error)
	ChangeMembership(ctx context.Context, c raft.Change) (node.Applied, error)
	ReadIndex(ctx context.Context) (raft.Index, error)
	Probe(ctx context.Context) error
	WaitApplied(ctx context.Context, i raft.Index) error
	TakeSnapshot(ctx context.Context) (raft.Index, error)
	Backup(ctx, confirm context.Context) (s raft.Snapshot, file io.ReadCloser, size int64, err error)
	Transfer(ctx context.Context, to raft.ID) (raft.ID, error)
	Subscribe() (events <-chan node.Event, cancel func())
	Status() node.Status
	Tail(ctx context.Context, most int) (node.Tail, error)
}

// Config describes a Server. Node and Store are required.
type Config struct {
	Node  Node
	Store *kv.Store
	// Dial opens HTTP connections to other nodes; default: net.Dialer.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Stream serves GET /__pyraft/stream, on which other nodes send messages. If Stream is nil, the route does not exist.
	Stream http.Handler
	// Snapshot serves POST /__pyraft/snapshot/stream, on which other nodes send snapshots. The handler must set its own
	// timeouts. If Snapshot is nil, the route does not exist.
	Snapshot http.Handler
	// Clock measures the timeouts of requests; default: the system clock.
	Clock node.Clock
	// Lab serves the paths below /__pyraft/lab/ in raftd-lab, the build for tests. If Lab is nil, these paths do not exist.
	Lab http.Handler
	// RetryWindow replaces upkeep.RetryWindow in raftd-lab, unless it is zero.
	RetryWindow time.Duration
	// Tokens are required from clients and other nodes, in the header Authorization: Bearer TOKEN; default: none.
	Tokens *Tokens
	// Open lets a server without a token answer requests that arrive beyond loopback, and nodes that have a token. Every program that reaches
	// the port can then read and write all data.
	Open bool
	// Hosts are further host names by which clients may address a server that has neither a token nor TLS.
	Hosts []string
	// If TLS is not nil, all connections with clients and other nodes use TLS, including the connections that Dial opens.
	TLS *TLS
	// NotLeader selects how a follower handles a request that needs the leader: "forward" (default) or "redirect".
	NotLeader string
	// InFlightMax bounds the number of concurrent requests for keys; default: 4096. Requests that wait for their client or
	// for min_index do not count; they have shares of ConnectionsMax.
	InFlightMax int
	// LargeValuesMax limits the memory, in bytes, for request values above 16 KiB. At the limit, further requests with such
	// values wait until other requests finish. LargeValuesMax is 8 MiB by default and at least 1 MiB. Large values, lists and other
	// replies on their way to clients each get the same amount, and so does the history for watches.
	LargeValuesMax int
	// ConnectionsMax limits the connections to clients, so that file descriptors remain for the log and other nodes; 0 means no limit.
	ConnectionsMax int
	// WatchesMax lowers the number of open watches in raftd-lab, unless it is zero. They never get more than 7/16 of ConnectionsMax.
	WatchesMax int
	// WatchesPerConnection is the number of open watches that count as one connection; default: 1. A watch needs a file descriptor, but
	// only a fifth of the memory.
	WatchesPerConnection int
	Logger               *slog.Logger           // default: slog.Default()
	Collectors           []prometheus.Collector // additional metrics for /metrics
	// PeerStats returns statistics about the streams to other nodes, for the live page. It may be nil.
	PeerStats func() transport.Stats
	// SnapshotStat returns the size and the time of the latest snapshot, for /metrics. It may be nil.
	SnapshotStat func() (sizeBytes int64, taken time.Time, ok bool)
	Version      string // for /version
	// HeldLevel is that of transport.Config, for the status.
	HeldLevel format.Level
}

const (
	timeoutDefault = timeout.Default
	timeoutMax     = timeout.Max
	// connectionTimeout must be longer than any request, because net/http cancels a request that still runs after this time. A PUT
	// can use its timeout four times: for both parts of the body, for the memory of a large value, and for the proposal.
	connectionTimeout = 4*timeoutMax + 15*time.Second
	headerTimeout     = 10 * time.Second
	idleTimeout       = 2 * time.Minute
	// bodyRestTimeout limits how long net/http reads the rest of the request's body after an error reply. Without this limit, a
	// client that never sends the rest would occupy the connection.
	bodyRestTimeout = time.Second
	headerBytesMax  = 32 << 10 // larger headers get status 431
)

// requestTimeout is the timeout of a request that names none. Tests raise it, so that a busy machine does not decide them.
var requestTimeout = timeoutDefault

// Server answers the requests of clients and of other nodes.
type Server struct {
	*shared
	keys   keyHandler    // keys.go, keys_write.go: reads and writes of clients
	admin  adminHandler  // admin*.go: members, leadership, snapshots, events
	health healthHandler // health.go, status.go, metrics.go: probes and monitoring
	page   pageHandler   // page*.go: the web page

	stream   http.Handler
	snapshot http.Handler
	lab      http.Handler // nil in release builds
	guard    *guard
	// connections has the open connections to clients.
	connections *connections
	system      *httprouter.Router // reserved paths
	short       *httprouter.Router // keys without a prefix
	// routeNames lists the routes, such as "GET /livez". A test checks that openapi.json describes all of them.
	routeNames []string
	origin     *http.CrossOriginProtection

	background     sync.WaitGroup // the goroutines of upkeep.go and serving.go
	stopBackground context.CancelFunc
}

// shared has the fields that all handlers need. Every handler embeds it.
type shared struct {
	node        holdingNode
	serving     serving
	store       *kv.Store
	hub         *changes.Hub
	nodes       *nodeClient
	metrics     *metrics
	clock       clock.Clock
	systemClock bool // Config.Clock is nil
	log         *slog.Logger
	servedBy    []string // the address of this node, for the headers Raft-Served-By and Raft-Forwarded-By
	version     string
	heldLevel   format.Level
	redirect    bool // a follower redirects clients to the leader instead of forwarding their requests
	tokens      *Tokens
	tls         *TLS // nil without TLS

	cluster  atomic.Pointer[[]string] // see clusterName
	stopping atomic.Bool              // see AnnounceStop
	draining atomic.Bool
	drained  chan struct{} // closed by Drain
}

// New returns a Server, or an error that names the invalid field of the configuration. Until Close, the Server lets keys expire while its
// node leads.
func New(c Config) (*Server, error) {
	if err := c.complete(); err != nil {
		return nil, err
	}
	common := &shared{
		store: c.Store, clock: clock.Or(c.Clock), systemClock: c.Clock == nil, log: c.Logger, version: c.Version, heldLevel: c.HeldLevel,
		servedBy: []string{c.Node.Status().Address}, tokens: c.Tokens, tls: c.TLS,
		redirect: c.NotLeader == "redirect", drained: make(chan struct{}),
	}
	common.node = holdingNode{c.Node, &common.serving}
	if c.TLS != nil {
		c.Dial = c.TLS.Dial(c.Dial)
	}
	common.nodes = newNodeClient(c.Dial, c.Tokens)
	s := &Server{
		shared: common, stream: c.Stream, snapshot: c.Snapshot, lab: c.Lab, guard: newGuard(c, "/etc/hosts"), origin: http.NewCrossOriginProtection(),
		connections: newConnections(c.ConnectionsMax, c.Logger),
		keys:        newKeyHandler(common, c),
		admin:       adminHandler{shared: common, keepAlive: eventKeepAlive, changesMax: c.LargeValuesMax},
		health:      healthHandler{shared: common},
		page:        pageHandler{shared: common, peerStats: c.PeerStats},
	}
	s.connections.isMain = true
	s.connections.streamsPer = c.WatchesPerConnection
	s.page.watcher = live.Watch(liveSource{&s.page})
	var err error
	if common.metrics, err = newMetrics(s, c); err != nil {
		return nil, err
	}
	s.system, s.short = s.systemRoutes(), s.shortRoutes()
	if s.lab != nil {
		s.log.Info("lab: routes", "routes", s.routeNames)
	}
	common.hub = changes.NewHub(c.Store, c.LargeValuesMax, func(do func()) { go do() })
	ctx, stop := context.WithCancel(context.Background())
	s.stopBackground = stop
	s.background.Go(func() { s.serving.run(ctx, c.Node) })
	s.every(ctx, audit.Upkeep, upkeep.Every, s.keepUp(ctx, c.RetryWindow))
	s.every(ctx, audit.WatchGuard, upkeep.Every, s.guardWatches())
	s.every(ctx, audit.OldValues, changes.ExpireEvery, func(time.Time) { s.hub.Expire() })
	return s, nil
}

// complete checks the fields and sets the defaults.
func (c *Config) complete() error {
	switch {
	case c.Node == nil || c.Store == nil:
		return errors.New("server: Config needs a Node and a Store")
	case c.NotLeader != "" && c.NotLeader != "forward" && c.NotLeader != "redirect":
		return fmt.Errorf("server: NotLeader %q must be forward or redirect", c.NotLeader)
	case c.InFlightMax < 0, c.ConnectionsMax < 0:
		return fmt.Errorf("server: InFlightMax %d and ConnectionsMax %d must not be negative", c.InFlightMax, c.ConnectionsMax)
	}

	if c.Tokens == nil {
		c.Tokens = new(Tokens)
	}
	c.WatchesPerConnection = max(c.WatchesPerConnection, 1)
	if c.InFlightMax == 0 {
		c.InFlightMax = 4096
	}
	c.LargeValuesMax = max(cmp.Or(c.LargeValuesMax, 8<<20), kv.ValueBytesMax)
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	c.Logger = loglimit.New(c.Logger)
	if c.Dial == nil {
		c.Dial = (&net.Dialer{}).DialContext
	}
	return nil
}

// HTTPServer returns an http.Server with the timeouts and limits of a node. The timeouts do not apply to hijacked streams.
func (s *Server) HTTPServer() *http.Server {
	return &http.Server{
		Handler:             s,
		ConnContext:         withConnection,
		ConnState:           s.connections.track,
		ReadHeaderTimeout:   headerTimeout,
		ReadTimeout:         connectionTimeout,
		WriteTimeout:        connectionTimeout,
		IdleTimeout:         idleTimeout,
		MaxHeaderBytes:      2 * headerBytesMax, // if the headers are larger, net/http replies 431 in plain text and does not call Handler
		MaxHeaderValueCount: headerBytesMax,     // only the bytes are limited; the default would refuse 500 values in plain text
		ErrorLog:            log.New(connectionLog{s.guard.log}, "", 0),
	}
}

// Listener limits the connections, and adds TLS to a listener if Config.TLS is set. The http.Server that HTTPServer returns must serve the returned
// listener.
func (s *Server) Listener(l net.Listener) net.Listener {
	l = countingListener{l, s.connections}
	if s.tls == nil {
		return l
	}
	return s.tls.Listener(l)
}

// AnnounceStop makes the node report that it is not ready, while it still serves. Call it before the node hands its leadership over: until
// they know the next leader, the other nodes redirect their clients to this node.
func (s *Server) AnnounceStop() { s.stopping.Store(true) }

// Drain prepares the shutdown: the node reports that it is not ready, refuses new requests for keys with 503, and ends the
// event streams and watches. Call Drain before http.Server.Shutdown.
func (s *Server) Drain() {
	s.AnnounceStop()
	if !s.draining.Swap(true) {
		close(s.drained)
		s.hub.End("shutting_down")
		s.connections.hurryStreams()
	}
}

// Close ends the watches and the goroutines of the Server and of the live page, and closes idle connections to other nodes. Call Close
// after http.Server.Shutdown or http.Server.Close.
func (s *Server) Close() {
	s.Drain()
	s.connections.awaitStreams()
	s.stopBackground()
	s.background.Wait()
	s.hub.Close()
	s.page.watcher.Close()
	s.nodes.transport.CloseIdleConnections()
}

// ServeHTTP authorizes the caller, calls the handler, and records the reply in the log and the metrics.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	rights, refused := noRights, checkHeaders(r)
	if refused == nil {
		rights, refused = s.guard.authorize(r)
	}
	handler := s.streamHandler(r)
	if handler != nil && refused == nil {
		refused = rights.permit(operate, "")
	}
	if handler != nil && refused == nil {
		if !s.guard.certificate {
			defer s.tokens.guardNodeStream(r)()
		}
		handler.ServeHTTP(w, r) // the handler needs the original writer to hijack the connection or set deadlines
		return
	}
	began := time.Now()
	x := s.newExchange(w, r)
	x.rights = rights
	defer s.finish(x, began)
	s.limitKeepAlive(x)
	if f := s.refuseOtherCluster(r); f != nil { // first, because the token of another cluster is not wrong
		s.fail(x, f)
		return
	}
	if refused != nil {
		if refused.status == http.StatusUnauthorized {
			x.Header()["Www-Authenticate"] = challenges(r)
		}
		s.fail(x, refused)
		return
	}
	if f := s.refuseCrowd(x); f != nil {
		s.fail(x, f)
		return
	}
	if err := s.origin.Check(r); err != nil {
		s.fail(x, refuse(http.StatusForbidden, "cross_origin", "cross-origin writes are not allowed"))
		return
	}
	s.dispatch(x)
}

// RefuseStream sends the error reply for a stream that the transport refuses; see transport.Config.Refuse.
func (s *Server) RefuseStream(w http.ResponseWriter, r *http.Request, status int, reason string) {
	x := s.newExchange(w, r)
	x.route = r.URL.Path
	defer s.finish(x, time.Now())
	s.fail(x, refuse(status, "stream_refused", "%s", strings.TrimPrefix(reason, "transport: ")))
}

// streamHandler returns the handler for a stream between nodes, or nil for any other request.
func (s *Server) streamHandler(r *http.Request) http.Handler {
	switch {
	case r.URL.Path == transport.Path && r.Method == http.MethodGet:
		return s.stream
	case r.URL.Path == transport.SnapshotPath && r.Method == http.MethodPost:
		return s.snapshot
	}
	return nil
}
