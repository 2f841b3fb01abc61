package main

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"os/exec"
	"strings"
	"testing"
	"time"

	"raftlab/internal/testenv"
)

// runWithFiles starts a node that may open only `files` files.
func runWithFiles(t *testing.T, files int, args ...string) *member {
	t.Helper()
	m := prepare(t, "", t.TempDir(), args...)
	m.cmd = exec.Command("sh", append([]string{"-c", fmt.Sprintf(`ulimit -n %d; exec "$0" "$@"`, files)}, m.cmd.Args...)...)
	m.cmd.Stderr = &m.stderr
	m.run()
	return m
}

// Clients keep more connections open than the node may have files. The log must still get new files, and a client that was connected before
// must be served.
func TestIdleClientsEndNoNode(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	nodes := []*member{runWithFiles(t, 256)}
	nodes[0].awaitReady()
	for range 2 {
		nodes = append(nodes, runWithFiles(t, 256, "--join", nodes[0].address))
		nodes[len(nodes)-1].awaitReady()
	}
	early, err := net.Dial("tcp", nodes[0].address)
	if err != nil {
		t.Fatal(err)
	}
	defer early.Close()
	early.SetDeadline(time.Now().Add(time.Minute))
	replies := bufio.NewReader(early)
	put := func(value string) {
		t.Helper()
		fmt.Fprintf(early, "PUT /v1/kv/early HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%s", len(value), value)
		reply, err := http.ReadResponse(replies, nil)
		if err != nil {
			t.Fatalf("a client that was connected before the others got no reply: %v", err)
		}
		if _, err := io.Copy(io.Discard, reply.Body); err != nil || reply.StatusCode != 200 {
			t.Errorf("a client that was connected before the others got status %d, want 200 (error %v)", reply.StatusCode, err)
		}
	}
	put("first")
	for _, n := range nodes {
		for range 300 {
			conn, err := net.Dial("tcp", n.address)
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
		}
	}
	value := strings.Repeat("v", 1<<20)
	for range 20 { // the log needs a new file
		put(value)
	}
	for _, n := range nodes {
		n.awaitReady()

		// A node refuses new clients until the others have been idle for a moment.
		await(t, func() string {
			status, got := n.request("GET", "/early", "")
			if status != 200 || got != value {
				return fmt.Sprintf("%s answers with the status %d and %.200q", n.address, status, got)
			}
			return ""
		})
	}
}
