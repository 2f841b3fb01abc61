package transport

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"raftlab/node/internal/format"
	"raftlab/raft"
)

// fakeNode starts a server that accepts streams of one protocol, and calls the function serve for each stream. It returns the
// address. The parameter header contains extra header lines for the answer to the handshake.
func fakeNode(t *testing.T, protocol, header string, serve func(net.Conn, *bufio.Reader)) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	running.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			running.Go(func() {
				defer conn.Close()
				from := bufio.NewReader(conn)
				request, err := http.ReadRequest(from)
				if err != nil || request.Header.Get("Upgrade") != protocol {
					return
				}
				fmt.Fprintf(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: %s\r\n%s\r\n", protocol, header)
				serve(conn, from)
			})
		}
	})
	t.Cleanup(func() { listener.Close(); running.Wait() })
	return listener.Addr().String()
}

// shake sends a node the handshake of the peer `from`, and returns the connection of the accepted stream.
func shake(t *testing.T, n *testNode, from raft.ID, headerLines ...string) net.Conn {
	t.Helper()
	conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", n.address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	headerLines = append(headerLines, format.Header+": "+format.Text()+"\r\n")
	_, err = fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: %s\r\n%s: %x\r\n%s: %x\r\n%s: %x\r\n%s\r\n",
		Path, Protocol, headerCluster, uint64(ours), headerFrom, uint64(from), headerTo, uint64(n.id), strings.Join(headerLines, ""))
	if err != nil {
		t.Fatal(err)
	}
	answer := make([]byte, len("HTTP/1.1 101"))
	if _, err := io.ReadFull(conn, answer); err != nil || string(answer) != "HTTP/1.1 101" {
		t.Fatalf("the node answered the handshake with %q (error %v), want status 101", answer, err)
	}
	return conn
}

func TestListenNeedsATokenBeyondLoopback(t *testing.T) {
	for _, c := range []Config{{}, {Token: " "}, {Tokens: func() []string { return nil }}} {
		c.Address = ":0"
		peers, err := Listen(c)
		if err == nil {
			peers.Close()
			t.Errorf("Listen has accepted the token %q", c.Token)
		}
	}
}

func TestListenEndsTheStreamsOfARemovedToken(t *testing.T) {
	free, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	n := &testNode{id: 1, address: free.Addr().String()}
	n.cluster.Store(uint64(ours))
	_ = free.Close()

	var tokens atomic.Value
	tokens.Store([]string{"old"})
	n.Transport, err = Listen(Config{Self: n.id, Address: n.address, IdleTimeout: time.Hour, Tokens: func() []string { return tokens.Load().([]string) }})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	n.Attach(stub{n, behavior{}})

	conn := shake(t, n, 2, "Authorization: Bearer old\r\n")
	tokens.Store([]string{"new"})

	_ = conn.SetReadDeadline(time.Now().Add(20 * time.Second))
	_, err = io.Copy(io.Discard, conn)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		t.Error("the stream has outlasted its token")
	}
}
