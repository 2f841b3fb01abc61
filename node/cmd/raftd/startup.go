package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"sync"
	"time"

	"raftlab/node/internal/format"
	"raftlab/node/internal/founding"
	"raftlab/node/internal/server"
)

// startupServer answers HTTP requests while the node searches for a cluster. From these answers, the nodes decide which of them starts
// the cluster; see package founding. The startupServer stops when the server of the node begins to accept connections on the same port.
type startupServer struct {
	*net.TCPListener
	address string
	data    string
	heap    int64
	served  chan struct{} // closed when the startupServer accepts no more connections; nil if open was not called
	once    sync.Once

	mu     sync.Mutex
	search *founding.Search
	report founding.Report // what this node tells others
	waits  string          // why the node still waits
}

// answersOfSharedName is how often a name in --join must lead to the same node before the node trusts it; see founding.Options.Repeat. With
// one request every 200 ms, a load balancer has two seconds to show its other nodes.
const answersOfSharedName = 10

// allMustRun continues the message of a waiting node that has --bootstrap.
const allMustRun = "; bootstrapping requires every node in --join to be running"

// lent is the listener of the HTTP server in startupServer. Close keeps the port open for the server of the node.
type lent struct{ *net.TCPListener }

func (lent) Close() error { return nil }

func (l lent) Accept() (net.Conn, error) {
	conn, err := l.TCPListener.Accept()
	if errors.Is(err, os.ErrDeadlineExceeded) {
		err = net.ErrClosed // after a timeout error, the HTTP server would call Accept again
	}
	return conn, err
}

func newStartupServer(l *net.TCPListener, o options) *startupServer {
	return &startupServer{TCPListener: l, address: o.advertise, data: o.data, heap: o.heap}
}

// searchFor returns the search of a new process. `founds` tells whether this node may start a cluster. `returns` is the cluster of a node
// on a copied directory, otherwise empty.
func (o *options) searchFor(founds bool, returns string, before ...string) *founding.Search {
	address, err := server.Address(o.advertise)
	if err != nil {
		address = o.advertise
	}
	number := ""
	if founds {
		// A node of the release 5f95f707 starts a cluster if its number of 16 digits is the lowest. It must win: it does not wait for the others.
		number = fmt.Sprintf("ffffffffffffffff%016x", randomID())
	}
	return founding.New(founding.Options{
		Address: address, Number: number, Names: o.joins, Listed: o.listsItself, Expect: o.expect, Repeat: answersOfSharedName, Cluster: returns,
		Before: before,
	})
}

func (s *startupServer) open(secure *server.TLS, search *founding.Search) {
	s.mu.Lock()
	s.search, s.report = search, search.Report()
	s.mu.Unlock()
	if s.served != nil {
		return
	}
	// ReadTimeout also covers the body, which net/http reads after the reply. A client that never sends it must not keep its connection.
	answering := &http.Server{Handler: s, ReadTimeout: bootstrapTimeout, ErrorLog: slog.NewLogLogger(slog.DiscardHandler, 0)}
	s.served = make(chan struct{})
	// Half of the limit, because these connections can still be open when the server of the node accepts its own.
	listener := server.LimitConnections(answering, lent{s.TCPListener}, (connectionsMax(s.heap)+1)/2)
	if secure != nil {
		listener = secure.Listener(listener)
	}
	go func() {
		defer close(s.served)
		answering.Serve(listener) // returns when startupServer.Accept sets a deadline
	}()
}

// ask returns the addresses of the nodes that this node must ask next. `names` are those in --join, and with --statefulset all pods.
func (s *startupServer) ask(names []string) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.search.SetNames(names)
	return s.search.Ask()
}

// decide passes answers to the search, and returns what the node does now. If `complete` is false, the node knows that other nodes are
// missing in --join, so it can only join a cluster. A node on a copied directory has a cluster already, and must know all nodes.
func (s *startupServer) decide(answers []answer, complete bool) (founding.Verdict, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, a := range answers {
		s.search.Hear(a.address, a.Report, a.err)
	}
	if !complete && (s.search.Cluster != "" || len(s.search.Members()) == 0) {
		return founding.Wait, errors.New("the other pods are not known yet")
	}
	verdict, err := s.search.Decide()
	report := s.search.Report()
	if report.Choice != "" {
		if failed := storeFound(s.data, s.report.Nodes, report.Nodes); failed != nil {
			verdict, err = founding.Wait, failed
			report = s.report
		}
	}
	s.report = report
	if err != nil {
		s.waits = ": " + err.Error()
	}
	return verdict, err
}

// Accept implements net.Listener for the server of the node. After the first call of Accept, the startupServer accepts no more
// connections. It still answers one request on each connection that it has accepted. Accept does not call http.Server.Shutdown, which
// would close some of these connections without a reply. The other node could then not know whether this node starts a cluster.
func (s *startupServer) Accept() (net.Conn, error) {
	s.once.Do(func() {
		if s.served != nil {
			s.SetDeadline(time.Unix(1, 0))
			<-s.served
			s.SetDeadline(time.Time{})
		}
	})
	return s.TCPListener.Accept()
}

// ServeHTTP answers that the node is alive but not ready. The reply for server.IdentityPath is a founding.Report.
func (s *startupServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Connection", "close") // the server of the node must get the next request
	w.Header().Set("Raft-Served-By", s.address)
	if r.URL.Path == "/livez" || r.URL.Path == "/healthz" {
		io.WriteString(w, "ok\n")
		return
	}
	if server.RefuseEvents(w, r, "starting") {
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set(format.Header, format.Text())
	s.mu.Lock()
	var reply any = s.report
	waits := s.waits
	mayFound := s.search.Number != ""
	s.mu.Unlock()
	if r.URL.Path != server.IdentityPath {
		w.Header().Set("Retry-After", "1")
		w.WriteHeader(http.StatusServiceUnavailable)
		message := "this node is starting and is waiting for a cluster member to respond"
		if mayFound {
			message += allMustRun
		}
		reply = map[string]any{"error": "starting", "message": message + "; try again" + waits, "definite": true}
	}
	json.NewEncoder(w).Encode(reply) // fails only if the client has disconnected
}
