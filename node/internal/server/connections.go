package server

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"raftlab/node/internal/audit"
	"raftlab/node/storage/vfs"
)

// Clients and other nodes connect to the same port. Idle clients must not use up the file descriptors that the log and the other nodes
// need. The node therefore has at most Config.ConnectionsMax connections to clients.
//
// Three quarters of them may stay open between requests. Beyond that, a new connection replaces an idle one. If none is idle for long enough,
// it serves one request and closes, so that any number of clients with rare requests, such as holders of locks, can share the last quarter.
//
// At the limit, the node still accepts a few connections, because only the first request shows whether another node has sent it. On such a
// connection, clients get 503 for their requests.

const (
	// crowdMax is the number of connections above the limit. When they are in use too, further ones wait in the kernel.
	crowdMax = 32
	// A connection can be replaced if it has sent no request for unusedMax, or none since its last reply for idleMax.
	unusedMax = 250 * time.Millisecond
	idleMax   = 10 * time.Second
	// slowMax is how long a client may take to send the headers of a request before a new connection can replace its own. The headerTimeout
	// is too long for that: a few slow clients would keep all others out, and other nodes too.
	slowMax = time.Second
	// acceptPause is the time between two attempts to accept a connection during a shortage.
	acceptPause = 10 * time.Millisecond
)

// connection is the TCP connection of a client.
type connection struct {
	*net.TCPConn
	raw          syscall.RawConn
	replied      atomic.Pointer[time.Time] // when the last write on this connection was answered; nil before that
	watch        watch
	readDeadline readDeadline

	all     *connections
	brief   bool         // accepted above persistentMax, so it closes after its first reply
	over    bool         // accepted above the limit
	used    atomic.Bool  // a request has arrived
	limited atomic.Bool  // limitUnsent was called
	quiet   atomic.Int64 // Unix time in nanoseconds since which no request is running; 0 while one is running

	// began is when the node noticed that the client sends a request, after the time quietThen; guarded by connections.mu.
	began     time.Time
	quietThen int64
}

func (c *connection) Close() error {
	c.all.remove(c)
	audit.End(c)
	return c.TCPConn.Close()
}

// connections has the open connections to clients. It does not count streams between nodes.
type connections struct {
	max     int // 0: no limit
	log     *slog.Logger
	isMain  bool         // the connections are those of a Server, and not those of LimitConnections
	crowded atomic.Int64 // number of connections above the limit

	mu   sync.Mutex
	open map[*connection]bool
	// streams are the watches that have left net/http, and so are not in `open`. streamsPer of them count as one connection.
	streams    map[*connection]bool
	streamsPer int
	streaming  sync.WaitGroup // one for each of streams
	closed     bool           // no further stream may begin
}

// load returns the number that `max` limits. The caller must hold the lock.
func (c *connections) load() int { return len(c.open) + (len(c.streams)+c.streamsPer-1)/c.streamsPer }

// persistentMax is the load up to which a new connection may stay open between requests.
func (c *connections) persistentMax() int { return c.max - c.max/4 }

func newConnections(most int, log *slog.Logger) *connections {
	return &connections{max: most, log: log, open: map[*connection]bool{}, streams: map[*connection]bool{}, streamsPer: 1}
}

// LimitConnections returns a listener with which another HTTP server than that of a Server keeps about `most` connections open. Further
// connections replace idle ones, or wait. LimitConnections sets h.ConnState.
func LimitConnections(h *http.Server, l net.Listener, most int) net.Listener {
	all := newConnections(most, slog.New(slog.DiscardHandler))
	h.ConnState = all.track
	return countingListener{l, all}
}

type countingListener struct {
	net.Listener
	all *connections
}

// Accept waits during a shortage of file descriptors or memory. An error would end the HTTP server, and the node with it.
func (l countingListener) Accept() (net.Conn, error) {
	for {
		if !l.all.hasRoom() {
			time.Sleep(acceptPause)
			continue
		}
		conn, err := l.Listener.Accept()
		if vfs.IsShortage(err) || errors.Is(err, syscall.ENOBUFS) {
			l.all.log.Warn("temporarily unable to accept connections", "error", err)
			time.Sleep(acceptPause)
			continue
		}
		if tcp, ok := conn.(*net.TCPConn); ok && err == nil {
			l.all.hasRoom() // connections may have become idle while Accept waited
			return l.all.add(tcp)
		}
		return conn, err
	}
}

func (c *connections) add(tcp *net.TCPConn) (net.Conn, error) {
	raw, err := tcp.SyscallConn()
	if err != nil {
		return tcp, nil // the connection is broken, and the HTTP server notices it
	}
	conn := &connection{TCPConn: tcp, raw: raw, all: c}
	conn.quiet.Store(time.Now().UnixNano())
	audit.Want(conn, c, int64(c.streamsPer), int64(c.max)*int64(c.streamsPer))
	c.mu.Lock()
	defer c.mu.Unlock()
	conn.brief = c.max > 0 && c.load() >= c.persistentMax()
	if c.max > 0 && c.load() >= c.max {
		conn.over = true
		c.crowded.Add(1)
		c.log.Warn("too many connections: rejecting new clients until one is idle; raise the open file limit (ulimit -n) or the memory limit", "limit", c.max)
	}
	c.open[conn] = true
	c.auditAccepted(conn)
	return conn, nil
}

func (c *connections) remove(conn *connection) {
	audit.Release(conn, audit.Connections)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.open[conn] && conn.over {
		c.crowded.Add(-1)
	}
	delete(c.open, conn)
}

// hasRoom closes idle connections if persistentMax is reached, and reports whether the node may accept another connection.
func (c *connections) hasRoom() bool {
	c.mu.Lock()
	full := c.max > 0 && c.load() >= c.persistentMax()
	var idle []*connection
	if now := time.Now(); full {
		for conn := range c.open {
			if conn.isIdle(now) {
				idle = append(idle, conn)
			}
		}
	}
	n := c.load()
	c.mu.Unlock()
	if !full {
		return true
	}
	slices.SortFunc(idle, func(a, b *connection) int {
		if a.used.Load() != b.used.Load() {
			if a.used.Load() {
				return 1
			}
			return -1 // close the unused connections first
		}
		return cmp.Compare(a.quiet.Load(), b.quiet.Load())
	})
	idle = idle[:min(len(idle), n-c.persistentMax()+1+n/64)] // several at once, because each search takes time
	for _, conn := range idle {
		conn.Close()
	}
	return n-len(idle) < c.max+crowdMax
}

// isIdle reports whether a new connection may replace this one. A request that the node has not read yet keeps the connection open, but for
// slowMax only. The caller must hold connections.mu.
func (c *connection) isIdle(now time.Time) bool {
	quiet, limit := c.quiet.Load(), unusedMax
	if c.used.Load() {
		limit = idleMax
	}
	since := now.Sub(time.Unix(0, quiet))
	if quiet == 0 || since < limit {
		return false
	}
	silent, gone := look(c.raw)
	if gone || silent == 0 || silent > since-acceptPause { // silent is 0 if this system does not report it
		return true
	}
	if c.quietThen != quiet {
		c.began, c.quietThen = now, quiet
	}
	return now.Sub(c.began) >= slowMax
}

// track implements http.Server.ConnState.
func (c *connections) track(conn net.Conn, state http.ConnState) {
	client, ok := below(conn).(*connection)
	if !ok {
		return
	}
	switch state {
	case http.StateActive:
		client.used.Store(true)
		client.quiet.Store(0)
		client.watch.due.Store(true)
	case http.StateIdle:
		client.quiet.Store(time.Now().UnixNano())
	case http.StateHijacked: // a stream of another node, or a watch
		client.quiet.Store(time.Now().UnixNano())
		client.countRead(+1) // for ever, so that each deadline takes effect at once: the new owner may also use TCPConn.WriteTo
		c.remove(client)
		audit.End(client)
	}
}

// below returns the connection below TLS.
func below(conn net.Conn) net.Conn {
	for {
		switch c := conn.(type) {
		case interface{ NetConn() net.Conn }: // tls.Conn
			conn = c.NetConn()
		case *link:
			conn = c.Conn
		default:
			return conn
		}
	}
}

type connectionKey struct{}

// withConnection implements http.Server.ConnContext. It stores the connection of a client in the context of its requests.
func withConnection(ctx context.Context, conn net.Conn) context.Context {
	if client, ok := below(conn).(*connection); ok {
		return context.WithValue(client.watchClient(ctx), connectionKey{}, client)
	}
	return ctx
}

// limitKeepAlive ends a connection with the reply if other clients need its place, or if the node is about to stop. A client is not told of
// the end of an idle connection, so its next write could have an unknown outcome (RFC 9112 §9.5).
func (s *Server) limitKeepAlive(x *exchange) {
	if s.stopping.Load() || x.conn != nil && x.conn.brief {
		x.Header()["Connection"] = []string{"close"}
	}
}

// refuseCrowd refuses a request that came on a connection above the limit. Probes and the administration still work.
func (s *Server) refuseCrowd(x *exchange) *failure {
	if s.connections.crowded.Load() == 0 {
		return nil
	}
	client, ok := x.r.Context().Value(connectionKey{}).(*connection)
	if !ok || !client.over {
		return nil
	}
	x.Header()["Connection"] = []string{"close"}
	switch path := x.r.URL.Path; {
	case path == eventsPath, path == backupPath, path == livePath, path == watchPath: // these would keep the connection for long
	case isReserved(path) && path != "/" && !strings.HasPrefix(path, "/v1/"):
		return nil
	}
	return unavailable("too_many_connections", "nothing was done: this node has too many connections; retry, or try another node")
}
