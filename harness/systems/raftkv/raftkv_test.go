package raftkv

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"go.uber.org/goleak"

	"raftlab/harness"
	"raftlab/linearizability"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestOtherNodesJoinTheFirstOne(t *testing.T) {
	all := []harness.Node{
		{Name: "n1", Address: "10.0.0.1:8000", Listen: "0.0.0.0:8000", Data: "/data"},
		{Name: "n2", Address: "127.0.0.1:2", Listen: "127.0.0.1:2", Data: "d2", PeerProxy: "127.0.0.1:9"},
	}
	s := New(Options{Image: "i", Binary: "b"})
	defer s.Close()
	for i, want := range []string{
		"--listen 0.0.0.0:8000 --advertise 10.0.0.1:8000 --data /data --log json --lab --snapshot-entries 50 --tail-entries 10",
		"--listen 127.0.0.1:2 --advertise 127.0.0.1:2 --data d2 --log json --lab --snapshot-entries 50 --tail-entries 10 --join 10.0.0.1:8000 --peer-proxy 127.0.0.1:9",
	} {
		if spec := s.Spec(all[i], all); strings.Join(spec.Args, " ") != want || spec.Image != "i" || spec.Binary != "b" {
			t.Errorf("Spec returned %+v, want the arguments %s", spec, want)
		}
	}
}

func TestTheNodesDemandTheTokenOfTheClients(t *testing.T) {
	node := harness.Node{Name: "n1"}
	for token, want := range map[string]string{"": "RAFTD_OPEN=true", "secret": "RAFTD_TOKEN=secret"} {
		t.Setenv("RAFTLAB_TOKEN", token)
		s := New(Options{Binary: "b"})
		defer s.Close()
		if got := strings.Join(s.Spec(node, []harness.Node{node}).Env, " "); got != want {
			t.Errorf("with the token %q, a node starts with the variables %q, want %q", token, got, want)
		}
	}
}

func TestEachRequestContainsTheToken(t *testing.T) {
	var without atomic.Int32
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer secret" {
			without.Add(1)
		}
		w.Header().Set("Raft-Index", "1")
	}))
	defer node.Close()
	address := node.Listener.Addr().String()
	s := New(Options{Token: "secret"})
	defer s.Close()
	c := dial(t, s, address)
	defer c.Close()
	for _, kind := range []linearizability.Kind{linearizability.Get, linearizability.Put, linearizability.Delete} {
		if result := c.Do(t.Context(), linearizability.Operation{ID: 1, Kind: kind, Key: "k"}); result.Outcome != linearizability.OK {
			t.Errorf("%s returned %+v, want ok", kind, result)
		}
	}
	if _, err := s.Version(t.Context(), address); err != nil || without.Load() > 0 {
		t.Errorf("%d requests had no token (error %v), want none", without.Load(), err)
	}
}

func dial(t *testing.T, s *System, address string) harness.Client {
	t.Helper()
	c, err := s.Dial("n1", func(context.Context) (string, error) { return address, nil })
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// The test checks the outcome of an operation for every row of the status table in node/API.md.
func TestEachStatusCodeGivesTheOutcomeInTheAPIDocument(t *testing.T) {
	const get, put, del, cas = linearizability.Get, linearizability.Put, linearizability.Delete, linearizability.CAS
	const ok, fail, unknown = linearizability.OK, linearizability.Failed, linearizability.Unknown
	all := []linearizability.Kind{get, put, del, cas}
	for _, row := range []struct {
		code int
		body string
		want map[linearizability.Kind]linearizability.Outcome
	}{
		{200, "v", map[linearizability.Kind]linearizability.Outcome{get: ok, put: ok, del: ok, cas: ok}},
		{404, `{"error":"key_not_found"}`, map[linearizability.Kind]linearizability.Outcome{get: ok, put: fail, del: fail, cas: fail}},
		{412, "", map[linearizability.Kind]linearizability.Outcome{get: fail, put: fail, del: fail, cas: ok}},
		{307, "", same(all, fail)}, {400, "", same(all, fail)}, {405, "", same(all, fail)}, {409, "", same(all, fail)},
		{413, "", same(all, fail)}, {415, "", same(all, fail)}, {422, "", same(all, fail)}, {429, "", same(all, fail)}, {431, "", same(all, fail)},
		{503, `{"error":"no_leader","definite":true}`, same(all, fail)},
		{503, `{"error":"?","definite":false}`, same(all, unknown)},
		{504, `{"status":"pending","definite":false}`, same(all, unknown)},
		{500, "", same(all, unknown)}, {502, "", same(all, unknown)}, {202, "", same(all, unknown)},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if body, _ := io.ReadAll(r.Body); string(body) == "old" { // the put before a cas: the cas needs the ETag of this reply
				w.Header().Set("ETag", `"5"`)
				return
			}
			w.Header().Set("Raft-Index", "17")
			w.Header().Set("Raft-Term", "3")
			w.Header().Set("Raft-Served-By", "n9")
			w.WriteHeader(row.code)
			io.WriteString(w, row.body)
		}))
		s := New(Options{})
		c := dial(t, s, server.Listener.Addr().String())
		c.Do(t.Context(), linearizability.Operation{ID: 1, Kind: linearizability.Put, Key: "k", Value: "old"})
		for kind, want := range row.want {
			got := c.Do(t.Context(), linearizability.Operation{ID: 1, Kind: kind, Key: "k", Value: "new", Expect: "old"})
			if got.Outcome != want || got.Index != 17 || got.Term != 3 || got.ServedBy != "n9" {
				t.Errorf("with the reply %d %s, a %s returned %+v; want the outcome %s, index 17, term 3 and the node n9", row.code, row.body, kind, got, want)
			}
			if got.Swapped != (kind == cas && row.code == 200) || (got.Got != nil) != (kind == get && row.code == 200) {
				t.Errorf("with status %d, a %s returned %+v; want Swapped only for a successful cas, and Got only for a successful get", row.code, kind, got)
			}
			if row.code == 200 && got.Bug || row.code == 500 && !got.Bug { // replies_test.go has the other statuses
				t.Errorf("with status %d, the result of a %s has Bug = %v", row.code, kind, got.Bug)
			}
			if (want == ok && !got.Bug) != (got.Error == "") {
				t.Errorf("with status %d, the result of a %s has the error %q; want an error for each failure or bug", row.code, kind, got.Error)
			}
		}
		c.Close()
		server.Close()
	}
}

func same(kinds []linearizability.Kind, outcome linearizability.Outcome) map[linearizability.Kind]linearizability.Outcome {
	outcomes := map[linearizability.Kind]linearizability.Outcome{}
	for _, kind := range kinds {
		outcomes[kind] = outcome
	}
	return outcomes
}

func TestA404WithoutARaftIndexIsNotAResult(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	c := dial(t, New(Options{}), server.Listener.Addr().String())
	defer c.Close()
	if got := c.Do(t.Context(), linearizability.Operation{ID: 1, Kind: linearizability.Get, Key: "k"}); got.Outcome != linearizability.Failed {
		t.Fatalf("a get with status 404 but without Raft-Index returned %+v, want the outcome failed", got)
	}
}

// The adapter sends a compare-and-set with the ETag of the expected value. Its clients share the ETags that they
// received. If no client received the ETag of the expected value, the adapter does not send the compare-and-set.
func TestCompareAndSetUsesTheETagOfTheValue(t *testing.T) {
	var mu sync.Mutex
	var requests []string
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		mu.Lock()
		defer mu.Unlock()
		requests = append(requests, fmt.Sprintf("%s %s %s match=%s id=%s", r.Method, r.URL.EscapedPath(), body, r.Header.Get("If-Match"), r.Header.Get("X-Request-Id")))
		w.Header().Set("Etag", fmt.Sprintf(`"%d"`, len(requests)))
		io.WriteString(w, "read")
	}))
	defer server.Close()
	s := New(Options{})
	one, two := dial(t, s, server.Listener.Addr().String()), dial(t, s, server.Listener.Addr().String())
	defer one.Close()
	defer two.Close()
	ops := []linearizability.Operation{
		{ID: 1, Kind: linearizability.Put, Key: "a b", Value: "v1"},
		{ID: 2, Kind: linearizability.CAS, Key: "a b", Expect: "v1", Value: "v2"},
		{ID: 3, Kind: linearizability.CAS, Key: "a b", Expect: "v2", Value: "v3"},
		{ID: 4, Kind: linearizability.Get, Key: "a b"},
		{ID: 5, Kind: linearizability.CAS, Key: "a b", Expect: "read", Value: "v4"},
		{ID: 6, Kind: linearizability.Delete, Key: "a b"},
	}
	for i, op := range ops {
		if got := []harness.Client{one, two}[i%2].Do(t.Context(), op); got.Outcome != linearizability.OK {
			t.Fatalf("operation %d returned %+v, want the outcome ok", op.ID, got)
		}
	}
	for _, op := range []linearizability.Operation{
		{ID: 7, Kind: linearizability.CAS, Key: "a b", Expect: "never seen", Value: "v5"},
		{ID: 8, Kind: linearizability.CAS, Key: "other", Expect: "v1", Value: "v5"},
	} {
		if got := one.Do(t.Context(), op); got.Outcome != linearizability.Failed || !strings.Contains(got.Error, "ETag") {
			t.Fatalf("a cas without a known ETag returned %+v, want the outcome failed", got)
		}
	}
	want := []string{
		`PUT /a%20b v1 match= id=1`, `PUT /a%20b v2 match="1" id=2`, `PUT /a%20b v3 match="2" id=3`,
		`GET /a%20b  match= id=4`, `PUT /a%20b v4 match="4" id=5`, `DELETE /a%20b  match= id=6`,
	}
	if !slices.Equal(requests, want) {
		t.Fatalf("the adapter sent\n%s\nwant\n%s", strings.Join(requests, "\n"), strings.Join(want, "\n"))
	}
}

// breaker is a server that can break connections, and counts the requests that it has read.
type breaker struct {
	listener net.Listener
	requests atomic.Int64
	breaks   atomic.Bool // close the connection after reading a request
	hangsUp  atomic.Bool // close the connection after answering a request
	conns    sync.WaitGroup
}

func newBreaker(t *testing.T) *breaker {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	b := &breaker{listener: l}
	b.conns.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			b.conns.Go(func() { b.serve(conn) })
		}
	})
	t.Cleanup(func() { l.Close(); b.conns.Wait() })
	return b
}

func (b *breaker) serve(conn net.Conn) {
	defer conn.Close()
	br := bufio.NewReader(conn)
	for {
		req, err := http.ReadRequest(br)
		if err != nil {
			return
		}
		io.Copy(io.Discard, req.Body)
		b.requests.Add(1)
		if b.breaks.Load() {
			return
		}
		io.WriteString(conn, "HTTP/1.1 200 OK\r\nContent-Length: 1\r\nRaft-Index: 1\r\n\r\nv")
		if b.hangsUp.Load() {
			return
		}
	}
}

// If a reused connection breaks, net/http repeats a GET. The adapter must prevent this repetition.
func TestTheAdapterSendsEachOperationOnce(t *testing.T) {
	for _, kind := range []linearizability.Kind{linearizability.Get, linearizability.Put, linearizability.Delete} {
		b := newBreaker(t)
		c := dial(t, New(Options{}), b.listener.Addr().String())
		op := linearizability.Operation{ID: 1, Kind: kind, Key: "k", Value: "v"}
		if got := c.Do(t.Context(), op); got.Outcome != linearizability.OK {
			t.Fatalf("the first %s returned %+v, want the outcome ok", kind, got)
		}
		b.breaks.Store(true)
		want := linearizability.Unknown
		if kind == linearizability.Get {
			want = linearizability.Failed
		}
		if got := c.Do(t.Context(), op); got.Outcome != want {
			t.Errorf("after the server closed the connection, a %s returned %+v, want the outcome %s", kind, got, want)
		}
		if n := b.requests.Load(); n != 2 {
			t.Errorf("two %s operations caused %d requests, want 2", kind, n)
		}
		c.Close()
	}
}

func TestAnOperationThatWasNotSentHasFailed(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address := l.Addr().String()
	op := linearizability.Operation{ID: 1, Kind: linearizability.Put, Key: "k", Value: "v"}
	c := dial(t, New(Options{}), address)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if got := c.Do(ended, op); got.Outcome != linearizability.Failed {
		t.Errorf("with a canceled context, a put returned %+v, want the outcome failed", got)
	}
	l.Close()
	if got := c.Do(t.Context(), op); got.Outcome != linearizability.Failed {
		t.Errorf("after the server refused the connection, a put returned %+v, want the outcome failed", got)
	}
	lost, err := New(Options{}).Dial("n1", func(context.Context) (string, error) { return "", io.EOF })
	if err != nil {
		t.Fatal(err)
	}
	if got := lost.Do(t.Context(), op); got.Outcome != linearizability.Failed {
		t.Errorf("without an endpoint, a put returned %+v, want the outcome failed", got)
	}
}

// The server has not read the complete request. The outcome is unknown, because the server could still read the rest later.
func TestAnOperationThatWasSentWithoutAReplyIsUnknown(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	c := dial(t, New(Options{}), l.Addr().String())
	defer c.Close()
	ctx, giveUp := context.WithCancel(t.Context())
	defer giveUp()
	accepted := make(chan net.Conn, 1)
	go func() {
		defer giveUp()
		conn, err := l.Accept()
		if err != nil {
			return
		}
		accepted <- conn
		_, _ = conn.Read(make([]byte, 1)) // the request has arrived
	}()
	if got := c.Do(ctx, linearizability.Operation{ID: 1, Kind: linearizability.Put, Key: "k", Value: "v"}); got.Outcome != linearizability.Unknown {
		t.Fatalf("a put without a reply returned %+v, want the outcome unknown", got)
	}
	(<-accepted).Close()
}

// The server closes the connection after the first put, while the client may already send the second one. The outcome of the
// second put may be failed only if the server has not read that request.
func TestAServerThatClosesAnIdleConnectionDoesNotCauseAWrongOutcome(t *testing.T) {
	outcomes := map[linearizability.Outcome]int{}
	for range 300 {
		b := newBreaker(t)
		b.hangsUp.Store(true)
		c := dial(t, New(Options{}), b.listener.Addr().String())
		op := linearizability.Operation{ID: 1, Kind: linearizability.Put, Key: "k", Value: "v"}
		if got := c.Do(t.Context(), op); got.Outcome != linearizability.OK {
			t.Fatalf("the first put returned %+v, want the outcome ok", got)
		}
		second := c.Do(t.Context(), op)
		if read := b.requests.Load(); second.Outcome == linearizability.Failed && read != 1 || second.Outcome == linearizability.OK && read != 2 {
			t.Fatalf("the second put returned %+v, and the server read %d requests; want 1 request if the outcome is failed, and 2 requests if it is ok", second, read)
		}
		outcomes[second.Outcome]++
		c.Close()
	}
	t.Log(outcomes)
}
