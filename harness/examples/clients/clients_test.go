package clients

import (
	"net"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"raftlab/harness/systems/program"
	"raftlab/internal/testenv"
)

// freeAddress returns an address on which a server of this test can listen.
func freeAddress(t *testing.T) (host, port string) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	host, port, _ = net.SplitHostPort(listener.Addr().String())
	return host, port
}

func TestTheClientForRedisReportsLostAnswers(t *testing.T) {
	testenv.Long(t)
	for _, name := range []string{"python3", "redis-server"} {
		_, err := exec.LookPath(name)
		testenv.Require(t, err)
	}
	host, port := freeAddress(t)
	server := exec.CommandContext(t.Context(), "redis-server", "--bind", host, "--port", port, "--save", "", "--dir", t.TempDir())
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { server.Process.Kill(); server.Wait() })
	endpoint := net.JoinHostPort(host, port)
	for deadline := time.Now().Add(20 * time.Second); ; {
		conn, err := net.Dial("tcp", endpoint)
		if err == nil {
			conn.Close()
			break
		}
		if time.Now().After(deadline) {
			t.Fatal(err)
		}
	}
	client, err := filepath.Abs("redis.py")
	if err != nil {
		t.Fatal(err)
	}
	claims, err := program.Honesty{Options: program.Options{Command: []string{client}}, Endpoint: endpoint, Timeout: 5 * time.Second}.Test(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range claims {
		if c.Wrong != "" || c.Required && c.Untested != "" {
			t.Errorf("%s: %s%s", c.Text, c.Wrong, c.Untested)
		}
	}
}
