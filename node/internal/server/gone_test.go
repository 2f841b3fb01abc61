package server

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"testing"
	"time"

	"raftlab/node"
	"raftlab/raft"
)

const (
	slowRead  = "GET /k?timeout=60s HTTP/1.1\r\nHost: localhost\r\n\r\n"
	slowWrite = "PUT /k?timeout=60s HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\nv"
	probe     = "GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n"
)

// waitingRequest sends a request as the second one of a connection, and returns the context with which it waits for the node.
func waitingRequest(t *testing.T, request string) (net.Conn, context.Context) {
	t.Helper()
	m, fake := startFake(t, func(*Config) {})
	waits := make(chan context.Context, 1)
	wait := func(ctx context.Context) error { waits <- ctx; <-ctx.Done(); return ctx.Err() }
	fake.read = func(ctx context.Context) (raft.Index, error) { return 0, wait(ctx) }
	fake.propose = func(ctx context.Context, _ []byte) (node.Applied, error) { return node.Applied{}, wait(ctx) }
	conn, err := net.Dial("tcp", m.address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	conn.SetDeadline(time.Now().Add(20 * time.Second))
	io.WriteString(conn, probe)
	if _, err := http.ReadResponse(bufio.NewReader(conn), nil); err != nil {
		t.Fatal(err)
	}
	io.WriteString(conn, request)
	select {
	case ctx := <-waits:
		return conn, ctx
	case <-time.After(20 * time.Second):
		t.Fatal("the request did not reach the node")
		return nil, nil
	}
}

// outlasts reports whether a context is still open after the node has looked for the client several times.
func outlasts(ctx context.Context) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(3 * watchEvery):
		return true
	}
}

func TestARequestWaitsExactlyAsLongAsItsClient(t *testing.T) {
	for name, leave := range map[string]func(*net.TCPConn){
		"closes": func(c *net.TCPConn) { c.Close() },
		"resets": func(c *net.TCPConn) { c.SetLinger(0); c.Close() },
	} {
		for _, request := range []string{slowRead, slowWrite} {
			t.Run(request[:3]+" "+name, func(t *testing.T) {
				t.Parallel()
				conn, ctx := waitingRequest(t, request)
				if !outlasts(ctx) {
					t.Fatal("the request has ended, although its client waits")
				}
				leave(conn.(*net.TCPConn))
				eventually(t, "the request has ended", func() bool { return ctx.Err() != nil })
			})
		}
	}
}

func TestAClientThatSendsItsNextRequestEarlyHasNotGone(t *testing.T) {
	t.Parallel()
	conn, ctx := waitingRequest(t, slowRead)
	io.WriteString(conn, probe)
	if !outlasts(ctx) {
		t.Error("the request has ended, although its client waits")
	}
}

// If this test fails with a new release of Go, the node still works, but watch.go has no effect: adapt or delete that file.
func TestNetHTTPLeavesTheWatchToTheConnection(t *testing.T) {
	t.Parallel()
	_, ctx := waitingRequest(t, slowWrite)
	conn := ctx.Value(connectionKey{}).(*connection)
	eventually(t, "net/http has begun its read of one byte", func() bool { return conn.watch.due.Load() != canPeek })
}
