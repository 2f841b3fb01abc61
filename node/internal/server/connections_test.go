package server

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"
)

// stuckWriter is the reply to a client that does not read.
type stuckWriter struct {
	*httptest.ResponseRecorder
	writing, release chan struct{}
}

func (w stuckWriter) Write(b []byte) (int, error) {
	select {
	case <-w.writing:
	default:
		close(w.writing)
	}
	<-w.release
	return len(b), nil
}

func TestAClientThatDoesNotReadKeepsNoOtherClientOut(t *testing.T) {
	m := startOne(t, func(c *Config) { c.InFlightMax = 1 })
	callHandler(m.server, "PUT", "/k", strings.Repeat("v", largeValue)).want(t, 200) // over the network, the reply can arrive before the request ends
	w := stuckWriter{httptest.NewRecorder(), make(chan struct{}), make(chan struct{})}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		m.server.ServeHTTP(w, httptest.NewRequest("GET", "/k", nil))
	}()
	<-w.writing
	do(t, m, "GET", "/k", "").want(t, 200)
	close(w.release)
	<-ended
}

func TestAConnectionAboveTheLimitServesNoData(t *testing.T) {
	m := startOne(t, nil)
	m.server.connections.crowded.Store(1)
	for path, refused := range map[string]bool{"/k": true, "/v1/kv/k": true, keysPath: true, txnPath: true, "/readyz": false, "/__pyraft/status": false} {
		r := httptest.NewRequest("POST", path, nil)
		r = r.WithContext(context.WithValue(r.Context(), connectionKey{}, &connection{over: true}))
		if f := m.server.refuseCrowd(&exchange{ResponseWriter: httptest.NewRecorder(), r: r}); (f != nil) != refused {
			t.Errorf("a request for %s above the limit returned %+v, want refused=%t", path, f, refused)
		}
	}
}

// Each holder of a lock may be a process of its own, which keeps its connection for the next renewal.
func TestMoreClientsThanConnectionsAreServedIfTheirRequestsAreRare(t *testing.T) {
	const connectionsMax = 8
	m := startOne(t, func(c *Config) { c.ConnectionsMax = connectionsMax })
	all := m.server.connections

	kept := 0
	for i := range 5 * connectionsMax {
		own := &http.Transport{}
		defer own.CloseIdleConnections()
		reply, err := (&http.Client{Transport: own}).Head("http://" + m.address + keysPath)
		if err != nil {
			t.Fatal(err)
		}
		reply.Body.Close()
		if reply.StatusCode != http.StatusOK {
			t.Fatalf("client %d gets %s", i, reply.Status)
		}
		if !reply.Close {
			kept++
		}

		eventually(t, "the node has room for the next client", func() bool {
			all.mu.Lock()
			defer all.mu.Unlock()
			return all.load() < connectionsMax
		})
	}

	if kept < connectionsMax*3/4 {
		t.Errorf("only %d clients could keep their connections", kept)
	}
}

// failingListener returns each error once, and then the errors of a closed listener.
type failingListener struct {
	net.Listener
	errors []error
}

func (l *failingListener) Accept() (net.Conn, error) {
	if len(l.errors) == 0 {
		return nil, net.ErrClosed
	}
	err := l.errors[0]
	l.errors = l.errors[1:]
	return nil, err
}

// An error of Accept ends the HTTP server, and then the node.
func TestAShortageThatCanPassDoesNotEndTheServer(t *testing.T) {
	m := startOne(t, nil)
	l := &failingListener{errors: []error{syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM, syscall.EAGAIN, syscall.ENOBUFS}}
	if _, err := m.server.Listener(l).Accept(); !errors.Is(err, net.ErrClosed) || len(l.errors) > 0 {
		t.Errorf("Accept returned %v with %d errors left, want only the error of the closed listener", err, len(l.errors))
	}
}

// lateListener calls `waiting` when the server has begun to wait for the next connection.
type lateListener struct {
	net.Listener
	waiting func()
}

func (l lateListener) Accept() (net.Conn, error) {
	l.waiting()
	return l.Listener.Accept()
}

func TestANewConnectionReplacesOneThatBecameIdleWhileNoClientConnected(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	all := newConnections(1, slog.New(slog.DiscardHandler))
	accept := func(waiting func()) *connection {
		client, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { client.Close() })
		accepted, err := countingListener{lateListener{l, waiting}, all}.Accept()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { accepted.Close() })
		return accepted.(*connection)
	}
	first := accept(func() {})
	all.track(first, http.StateActive)
	second := accept(func() {
		all.track(first, http.StateIdle)
		eventually(t, "the first connection is idle", func() bool {
			first.used.Store(false) // shortens the wait to unusedMax
			return first.isIdle(time.Now())
		})
	})
	if second.over || all.open[first] {
		t.Errorf("the new connection is above the limit: %t, and the idle one is open: %t, want neither", second.over, all.open[first])
	}
}

func TestAConnectionWithANewRequestIsNotIdle(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux reports when the last bytes arrived")
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	client, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	all := newConnections(1, slog.New(slog.DiscardHandler))
	accepted, err := countingListener{l, all}.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer accepted.Close()
	conn := accepted.(*connection)
	conn.quiet.Store(time.Now().Add(-time.Hour).UnixNano())
	for silent := time.Duration(0); silent < time.Millisecond; silent, _ = look(conn.raw) { // Linux counts in whole milliseconds
		runtime.Gosched()
	}
	for range 20 {
		if _, err := client.Write([]byte("G")); err != nil {
			t.Fatal(err)
		}
		if _, err := conn.Read(make([]byte, 1)); err != nil { // only to wait until the byte has arrived
			t.Fatal(err)
		}
		if conn.isIdle(time.Now()) {
			t.Fatal("a request has just arrived on the connection, but the node would close it as idle")
		}
	}
}
