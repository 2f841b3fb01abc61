package server

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"raftlab/node"
	"raftlab/node/internal/kv"
)

type watchLine struct {
	Type, Reason, Cursor string
	Changes              []struct {
		Key, Value       string
		Expired, Renewed bool
	}
}

// openWatch returns a function that reads the next line, which must have the given type, and a function that closes the connection.
func openWatch(t *testing.T, m *member, query string, headers ...string) (next func(kind string) watchLine, leave func()) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	request, _ := http.NewRequestWithContext(ctx, "GET", "http://"+m.address+watchPath+"?progress=60s&"+query, nil)
	for i := 0; i < len(headers); i += 2 {
		request.Header.Set(headers[i], headers[i+1])
	}
	response, err := client.Do(request)
	if err != nil || response.StatusCode != 200 {
		t.Fatalf("the watch got %+v and the error %v", response, err)
	}
	t.Cleanup(func() { response.Body.Close() })
	lines := bufio.NewReader(response.Body)
	return func(kind string) (line watchLine) {
		t.Helper()
		text, err := lines.ReadBytes('\n')
		if err != nil || json.Unmarshal(text, &line) != nil || line.Type != kind {
			t.Fatalf("the watch sent %q with the error %v, want a line of the type %s", text, err, kind)
		}
		noteReply(request, response.StatusCode, response.Header, text)
		return line
	}, cancel
}

func TestAWatchContinuesAtAnotherNodeWithWholeTransactions(t *testing.T) {
	members, _ := startThree(t, nil)
	do(t, members[0], "PUT", "/v1/kv/svc/a", "1").want(t, 200)
	next, leave := openWatch(t, members[1], "prefix=svc/")
	next("reset")
	next("state")
	cursor := next("synced").Cursor
	leave()
	txn(t, members[0], `{"then":[{"add":"svc/a","by":2},{"put":"other","value":"x"},{"delete":"svc/none"},{"put":"svc/b","value":"y"}]}`).want(t, 200)
	next, _ = openWatch(t, members[2], "prefix=svc/&cursor=none", "Last-Event-ID", cursor)
	if c := next("change").Changes; len(c) != 2 || c[0].Value != "3" || c[1].Key != "svc/b" {
		t.Errorf("got the changes %+v, want svc/a = 3 and svc/b", c)
	}
	next("progress")
	eventually(t, "the first node notices that its watcher has gone", func() bool { return members[1].server.hub.Watchers() == 0 })
}

func TestAKeyExpiresAtEveryNodeButNotEarly(t *testing.T) {
	members, _ := startThree(t, nil)
	next, _ := openWatch(t, members[2], "key=k")
	next("reset")
	next("synced")
	sent := time.Now()
	do(t, members[1], "PUT", "/k?ttl=300ms", "v").want(t, 200)
	next("change")
	if c := next("change").Changes; !c[0].Expired || time.Since(sent) < 300*time.Millisecond {
		t.Errorf("got %+v after %v, want an expiry after at least 300ms", c, time.Since(sent))
	}
	do(t, members[0], "GET", "/k", "").want(t, 404)
}

func TestAWatchSaysWhyItEnds(t *testing.T) {
	members, network := startThree(t, nil)
	for i, c := range []struct {
		reason string
		cause  func()
	}{{"no_leader", func() { network.Cut(members[1].id, true) }}, {"shutting_down", members[2].server.Drain}} {
		next, _ := openWatch(t, members[1+i], "")
		next("reset")
		next("synced")
		c.cause()
		if got := next("end").Reason; got != c.reason {
			t.Errorf("the watch ended with %q, want %q", got, c.reason)
		}
	}
}

func TestAWatchEndsIfItsNodeAppliesNothingAlthoughItShould(t *testing.T) {
	m, fake := startFake(t, nil)
	m.server.stopBackground() // the test runs the guard with its own times
	m.server.background.Wait()
	guard, now := m.server.guardWatches(), time.Now()
	next, _ := openWatch(t, m, "key=k")
	next("reset")
	next("synced")
	look := func() { guard(now); now = now.Add(stuckMax) }
	look()
	look() // idle
	fake.changeStatus(func(s node.Status) node.Status { s.LeaderCommit = s.Applied + 1; return s })
	for range 2 {
		applied := m.node.Status().Applied
		do(t, m, "PUT", "/k", "v").want(t, 200)
		next("change")
		eventually(t, "the status has the write", func() bool { return m.node.Status().Applied > applied })
		look() // behind, but it moves
	}
	do(t, m, "PUT", "/k", "v").want(t, 200)
	next("change")
	eventually(t, "the status has the write", func() bool { return m.node.Status().Applied == m.store.Applied() })
	look()
	look()
	if got := next("end").Reason; got != "behind" {
		t.Errorf("the watch ended with %q, want behind", got)
	}
}

// stall opens a watch that stops reading inside a line of 3.6 MiB. The buffers of a socket grow that large only while it is read.
func stall(t *testing.T, m *member) {
	t.Helper()
	txn(t, m, `{"then":[{"put":"k","base64":"`+strings.Repeat("AQEB", kv.ValueBytesMax/5)+`"}]}`).want(t, 200)
	next, _ := openWatch(t, m, "")
	next("reset")
}

// awaitNoWatcher gives up long before the client of openWatch does.
func awaitNoWatcher(t *testing.T, m *member) {
	t.Helper()
	began := time.Now()
	eventually(t, "the watch ends", func() bool { return m.server.hub.Watchers() == 0 || time.Since(began) > 40*time.Second })
	if m.server.hub.Watchers() != 0 {
		t.Error("the node still waits for the reader")
	}
}

func TestAWatcherThatReadsNothingLosesItsConnection(t *testing.T) {
	t.Parallel()
	m := startOne(t, nil)
	m.server.keys.watchPatience = 0
	stall(t, m)
	awaitNoWatcher(t, m)
}

func TestAWatcherThatReadsNothingDoesNotHoldUpAShutdown(t *testing.T) {
	t.Parallel()
	m := startOne(t, nil)
	m.server.keys.watchPatience = time.Hour
	stall(t, m)
	m.server.Drain()
	awaitNoWatcher(t, m)
}

func TestWatchesNeedTheTokenAndHaveAShareOfTheConnections(t *testing.T) {
	m := startOne(t, func(c *Config) { c.Tokens, c.ConnectionsMax = onlyToken("secret"), 4 })
	do(t, m, "GET", watchPath, "").wantError(t, 401, "unauthorized")
	openWatch(t, m, "", "Authorization", "Bearer secret")
	do(t, m, "GET", watchPath, "", "Authorization", "Bearer secret").wantError(t, 429, "too_many_requests")
	do(t, m, "PUT", "/k", "v", "Authorization", "Bearer secret").want(t, 200)
}

func TestABadTTLOrWatchGetsOneClearError(t *testing.T) {
	m := startOne(t, nil)
	for request, says := range map[string]string{
		"PUT /k?ttl=10": "with a unit", "PUT /k?ttl=1ms": "from 100ms", "DELETE /k?ttl=1s": "unknown parameter", "GET /v1/kv?values=yes": "true or false",
		"GET /v1/watch?key=a&prefix=b": "not both", "GET /v1/watch?key=": "omit it", "GET /v1/watch?cursor=17": "a cursor from a watch stream",
		"GET /v1/watch?progress=0s": "from 100ms", "GET /v1/watch": "no body", "GET /v1/kv?at=0": "the index of the listing's first page",
	} {
		method, path, _ := strings.Cut(request, " ")
		if f := do(t, m, method, path, "v").wantError(t, 400, "bad_parameter"); !strings.Contains(f.Message, says) {
			t.Errorf("%s: the error says %q, want %q", request, f.Message, says)
		}
	}
	txn(t, m, `{"then":[{"put":"k","value":"five"},{"add":"k"}]}`).wantError(t, 409, "not_a_number")
}

func TestAPageWithValuesEndsBeforeOneMebibyte(t *testing.T) {
	m := startOne(t, nil)
	do(t, m, "PUT", "/a?ttl=1h", "\xff").want(t, 200)
	do(t, m, "PUT", "/b", strings.Repeat("x", kv.ValueBytesMax)).want(t, 200)
	var first, second listReply
	decode(t, do(t, m, "GET", "/v1/kv?values", "").want(t, 200), &first)
	decode(t, do(t, m, "GET", "/v1/kv?values&after="+first.Next, "").want(t, 200), &second)
	if len(first.Keys) != 1 || *first.Keys[0].Base64 != "/w==" || first.Keys[0].TTL != 3_600_000 || len(*second.Keys[0].Value) != kv.ValueBytesMax {
		t.Errorf("the first page is %+v; want one key on each page, with its value", first)
	}
}

func TestAnEventSourceGetsAPassingFailureAsAStreamThatEnds(t *testing.T) {
	m := startOne(t, nil)
	m.server.Drain()
	events := []string{"Accept", "text/event-stream", "Last-Event-ID", "00000000000000c1-7"}
	r := do(t, m, "GET", watchPath, "", events...).want(t, 200)
	want := "retry: 1000\nid: 00000000000000c1-7\ndata: {\"type\":\"end\",\"reason\":\"shutting_down\"}\n\n"
	if r.body != want || r.h.Get("Content-Type") != "text/event-stream; charset=utf-8" {
		t.Errorf("got %q as %s, want %q in UTF-8", r.body, r.h.Get("Content-Type"), want)
	}
	do(t, m, "GET", watchPath, "").wantError(t, 503, "shutting_down")
	do(t, m, "GET", "/k", "", events...).wantError(t, 503, "shutting_down")
	do(t, startOne(t, nil), "GET", watchPath+"?key=", "", events...).wantError(t, 400, "bad_parameter")
}

func TestSeveralWatchesCountAsOneConnection(t *testing.T) {
	m := startOne(t, func(c *Config) { c.ConnectionsMax, c.WatchesPerConnection = 16, 5 })
	for range 7 * 5 {
		next, _ := openWatch(t, m, "key=none")
		next("reset")
	}
	do(t, m, "GET", watchPath, "").wantError(t, 429, "too_many_requests")
	do(t, m, "PUT", "/k", "v").want(t, 200)
	if got := do(t, m, "GET", "/metrics", "").body; !strings.Contains(got, "raftd_watches_refused_total 1\n") {
		t.Error("the metrics do not count the refused watch")
	}
}

// nginx speaks HTTP/1.0 by default, and a program may serve a Server without its Listener.
func TestAWatchIsCompleteInEachVersionOfHTTPAndWithoutTheListener(t *testing.T) {
	m := startOne(t, nil)
	foreign := httptest.NewServer(m.server)
	defer foreign.Close()
	var bodies []io.Reader
	for _, address := range []string{m.address, foreign.Listener.Addr().String()} {
		for _, version := range []string{"1.0", "1.1"} {
			conn, err := net.Dial("tcp", address)
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			conn.SetDeadline(time.Now().Add(time.Minute))
			fmt.Fprintf(conn, "GET /v1/watch HTTP/%s\r\nHost: localhost\r\n\r\n", version)
			response, err := http.ReadResponse(bufio.NewReader(conn), nil)
			if err != nil {
				t.Fatal(err)
			}
			bodies = append(bodies, response.Body)
		}
	}
	m.server.Drain()
	for i, body := range bodies {
		got, err := io.ReadAll(body)
		if err != nil || !strings.HasPrefix(string(got), `{"type":`) || !strings.HasSuffix(string(got), `"shutting_down"}`+"\n") {
			t.Errorf("stream %d is %q with the error %v, want only lines, up to the end", i, got, err)
		}
	}
}

// Such a node may be behind the cursor, and would begin again with an older state.
func TestAWatchDoesNotContinueAtANodeWithoutALeader(t *testing.T) {
	members, network := startThree(t, nil)
	next, _ := openWatch(t, members[0], "")
	next("reset")
	cursor := next("synced").Cursor
	isolated := members[1]
	network.Cut(isolated.id, true)
	eventually(t, "the node misses its leader", func() bool { return isolated.node.Status().Leader == 0 })

	do(t, isolated, "GET", watchPath+"?timeout=100ms", "", "Last-Event-ID", cursor).want(t, 503)
}
