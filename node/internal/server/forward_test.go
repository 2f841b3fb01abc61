package server

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"raftlab/internal/testenv"
	"raftlab/node/internal/format"
)

func TestEveryNodeServesReadsAndWrites(t *testing.T) {
	members, _ := startThree(t, nil)
	leader := members[0].address
	for i, m := range members {
		key := fmt.Sprintf("/v1/kv/dir/k%d", i)
		put := do(t, m, "PUT", key+"?timeout=10s", `{"n":1}`, "Content-Type", "application/json", "X-Request-ID", "op-1", "If-None-Match", "*").want(t, 200)
		if put.h.Get("Raft-Served-By") != leader || put.h.Get("X-Request-Id") != "op-1" || put.h.Get("Raft-Leader") != leader {
			t.Errorf("the reply to a PUT at %s has the headers %v, want the leader's address in Raft-Served-By and Raft-Leader, and op-1 in X-Request-Id", m.address, put.h)
		}
		if by := put.h.Get("Raft-Forwarded-By"); (by == m.address) != (i > 0) {
			t.Errorf("the reply to a PUT at %s has Raft-Forwarded-By: %q; want the address of this node if it is a follower, and nothing if it is the leader", m.address, by)
		}
		again := do(t, m, "PUT", key, "x", "If-None-Match", "*")
		if again.wantError(t, 412, "condition_failed"); again.h.Get("ETag") != put.h.Get("ETag") {
			t.Errorf("the 412 reply of %s lacks the current ETag: %v", m.address, again.h)
		}
		for _, reader := range members { // each node must return the new value immediately
			get := do(t, reader, "GET", key, "").want(t, 200)
			if get.body != `{"n":1}` || get.h.Get("ETag") != put.h.Get("ETag") || get.h.Get("Raft-Served-By") != reader.address {
				t.Errorf("GET at %s returned %q with headers %v, want the new value", reader.address, get.body, get.h)
			}
		}
		do(t, m, "DELETE", key, "", "If-Match", put.h.Get("ETag")).want(t, 200)
		do(t, members[(i+1)%3], "GET", key, "").wantError(t, 404, "key_not_found")
		do(t, m, "PUT", "/q%3F%2Fx", "v").want(t, 200)
		if _, ok, _ := members[0].store.Get("q?/x"); !ok {
			t.Errorf("PUT at %s did not store the decoded key", m.address)
		}
		if r := do(t, m, "PUT", "/k", "{", "Content-Type", "application/json"); r.code != 400 || r.h.Get("Raft-Served-By") != m.address {
			t.Errorf("invalid JSON sent to %s got status %d from %s, want 400 from the node that received it",
				m.address, r.code, r.h.Get("Raft-Served-By"))
		}
	}
}

// A leader lost its disk, and a node of a new cluster runs at its address. Nodes of the old cluster still forward writes to
// this address. The new node must not acknowledge these writes, because the old cluster would never store them.
func TestANodeOfAnotherClusterRefusesWritesForwardedToALostLeader(t *testing.T) {
	testenv.Long(t)
	other := start(t, newNetwork(), 7, 0xbad, nil)
	eventually(t, "the new cluster has a leader", func() bool { _, err := other.node.ReadIndex(t.Context()); return err == nil })
	last := other.node.Status().Last
	w := newFaultyCluster(t)
	follower := w.follower(t)
	w.cable.Lock()
	w.cable.instead = other.address
	w.cable.Unlock()
	w.cable.cut()
	for _, method := range []string{"PUT", "DELETE"} {
		eventually(t, "the follower has noticed that its connection to the old leader is closed", func() bool { return do(t, follower, method, "/k", "v").code != 504 })
		do(t, follower, method, "/k", "v").wantError(t, 503, "other_cluster")
		do(t, follower, "DELETE", "/__pyraft/peer/"+follower.address, "").wantError(t, 503, "other_cluster")
	}
	if now := other.node.Status().Last; now != last {
		t.Errorf("the log of the other cluster grew from %d to %d, want no new entry", last, now)
	}
}

func TestRedirectKeepsMethodPathAndQuery(t *testing.T) {
	members, _ := startThree(t, nil)
	leader, follower := members[0], members[1]
	for _, method := range []string{"PUT", "DELETE", "GET", "HEAD"} {
		r := do(t, follower, method, "/a%2Fb?redirect&timeout=2s", "v").want(t, 307)
		if want := "http://" + leader.address + "/a%2Fb?redirect&timeout=2s"; r.h.Get("Location") != want {
			t.Errorf("%s: the redirect has Location %s, want %s", method, r.h.Get("Location"), want)
		}
		do(t, leader, method, "/a%2Fb?redirect", "v")
	}
	do(t, follower, "GET", "/a%2Fb?redirect&consistency=stale", "").wantError(t, 404, "key_not_found") // 404 and not 307: a follower serves stale reads itself
	following := &http.Client{}
	request, _ := http.NewRequestWithContext(t.Context(), "PUT", "http://"+follower.address+"/k?redirect", strings.NewReader("whole body"))
	response, err := following.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	response.Body.Close()
	if item, _, _ := leader.store.Get("k"); response.StatusCode != 200 || string(item.Value) != "whole body" {
		t.Errorf("a PUT through a redirect got status %d and stored %q, want the whole body", response.StatusCode, item.Value)
	}
	following.CloseIdleConnections()
}

func TestAFollowerRedirectsWritesIfConfigured(t *testing.T) {
	members, _ := startThree(t, func(c *Config) { c.NotLeader = "redirect" })
	do(t, members[2], "PUT", "/k", "v").want(t, 307)
	do(t, members[2], "GET", "/k", "").want(t, 307)
	do(t, members[2], "PUT", "/__pyraft/peer/127.0.0.1:1", "").want(t, 307)
	do(t, members[0], "PUT", "/k", "v").want(t, 200)
}

// replying starts a server that answers every request with the given bytes and closes the connection. replying returns the address
// of this server.
func replying(t *testing.T, reply string) string {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		conn, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		defer conn.Close()
		io.WriteString(conn, reply)
	}))
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

func TestAHijackedStreamContinuesAfterTheWriteTimeout(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		const limit = 50 * time.Millisecond
		stream := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			conn, buffered, err := http.NewResponseController(w).Hijack()
			if err != nil {
				panic(err)
			}
			defer conn.Close()
			io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: raftlab-peer/1\r\n\r\n")
			io.Copy(conn, buffered)
		})
		m := startOne(t, func(c *Config) { c.Stream = stream })
		conn, err := memoryOf(t).dial(t.Context(), "tcp", runWithTimeout(t, m, limit))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		conn.SetDeadline(time.Now().Add(10 * time.Second))
		io.WriteString(conn, "GET /__pyraft/stream HTTP/1.1\r\nHost: localhost\r\nConnection: Upgrade\r\nUpgrade: raftlab-peer/1\r\n\r\n")
		reader := bufio.NewReader(conn)
		response, err := http.ReadResponse(reader, nil)
		if err != nil || response.StatusCode != http.StatusSwitchingProtocols {
			t.Fatalf("the request for a stream got the reply %v (error %v), want status 101", response, err)
		}
		for began := time.Now(); time.Since(began) < 4*limit; {
			<-time.After(limit / 5)
			var echo [4]byte
			if _, err := io.WriteString(conn, "ping"); err != nil {
				t.Fatal(err)
			}
			if _, err := io.ReadFull(reader, echo[:]); err != nil || string(echo[:]) != "ping" {
				t.Fatalf("after %v the hijacked stream returned %q with error %v, want \"ping\"", time.Since(began), echo, err)
			}
		}
		if r := do(t, m, "PUT", "/__pyraft/stream", "v"); r.code != 405 {
			t.Errorf("PUT on the stream route got status %d, want 405", r.code)
		}
	})
}

// If a command that the node cannot apply were committed, the node would stop, and stop again after each restart.
func TestACommandThatANodeCannotApplyIsNotCommitted(t *testing.T) {
	m := startOne(t, nil)
	const propose = 1                     // the first byte of a forwarded proposal
	const newer = byte(format.Latest + 1) // the first byte of a command of the next release
	for _, request := range [][]byte{{}, {propose}, {propose, 1}, {propose, 1, 1, 0, 0, 9}, {propose, newer, 1, 0, 0, 9}} {
		replies := make(chan []byte, 1)
		m.node.Serve(request, func(b []byte) { replies <- b })
		<-replies
	}
	do(t, m, "PUT", "/k", "v").want(t, 200)
}
