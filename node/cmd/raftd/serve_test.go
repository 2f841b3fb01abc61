package main

import (
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"raftlab/node/internal/server"
)

// The test copies the data directory of a new node as soon as its log exists. A crash at this moment would leave the same files.
func TestANodeStartsAfterACrashDuringItsFirstStart(t *testing.T) {
	t.Parallel()
	crashed := filepath.Join(t.TempDir(), "crashed")
	o := options{advertise: "n1:8000", data: t.TempDir()}
	logger := slog.New(slog.NewTextHandler(io.Discard, &slog.HandlerOptions{ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Value.String() == "new node" {
			if err := os.CopyFS(crashed, os.DirFS(o.data)); err != nil {
				t.Error(err)
			}
		}
		return a
	}}))
	log, _, err := openLog(o, nil, logger)
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	start(t, "", crashed)
}

// The startup server accepts a connection, but the request arrives only after the server of the node has taken over the port. Without a
// reply, the other node could not know whether this node starts a cluster.
func TestANodeAnswersOnConnectionsFromBeforeItsServerStarted(t *testing.T) {
	port, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer port.Close()
	o := options{advertise: "n1:8000"}
	s := newStartupServer(port.(*net.TCPListener), o)
	s.open(nil, o.searchFor(true, ""))
	dial := func() net.Conn {
		conn, err := net.Dial("tcp", port.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		conn.SetDeadline(time.Now().Add(20 * time.Second))
		return conn
	}
	ask := func(conn net.Conn) {
		t.Helper()
		io.WriteString(conn, "GET "+server.IdentityPath+" HTTP/1.1\r\nHost: n1\r\n\r\n")
		if reply, err := io.ReadAll(conn); err != nil || !strings.Contains(string(reply), s.search.Number) {
			t.Errorf("the startup server answered %q (error %v), want the random number that decides which node starts the cluster, and a closed connection", reply, err)
		}
	}
	early := dial()
	ask(dial()) // the startup server accepts connections in order, so it has also accepted `early`
	go s.Accept()
	<-s.served
	ask(early)
}
