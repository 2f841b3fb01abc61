package client_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/node/client"
)

// answerAs sets the headers without which the client does not accept a reply.
func answerAs(w http.ResponseWriter, node string) {
	w.Header().Set("Raft-Served-By", node)
	w.Header().Set("ETag", `"1"`)
}

// onlyCalls answers the probes of a new client without naming a cluster, and passes the other requests on.
func onlyCalls(serve http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/livez" && r.URL.Path != "/readyz" {
			serve(w, r)
			return
		}
		answerAs(w, r.Host)
		if r.URL.Path == "/readyz" { // it promises nothing about its calls
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}
}

// Each case is a sequence of answers, one for each attempt. The server repeats the last answer.
func TestAWriteThatMayHaveTakenEffectIsNeverReportedAsFailed(t *testing.T) {
	for _, c := range []struct {
		answers string // for each attempt: a status, ok, lost (no reply) or forgotten (the cluster has forgotten the idempotency key)
		outcome client.Outcome
		says    string
		asked   int // expected number of attempts; 0: the client retries until its context ends
	}{
		{"ok", client.OK, "", 1},
		{"503 ok", client.OK, "", 2},
		{"504 ok", client.OK, "", 2},
		{"lost ok", client.OK, "", 2},
		{"429 409 408 307 ok", client.OK, "", 5},
		{"400", client.Failed, "got 400; nothing was done", 1},
		{"503 401", client.Failed, "got 401; nothing was done", 2},
		{"504 401", client.Unknown, "got 401; the write may have taken effect", 2},
		{"412", client.Failed, "got 412", 1},
		{"504 412", client.Failed, "got 412", 2}, // the state machine gives both attempts the same answer
		{"503", client.Failed, "last response: got 503; nothing was done", 0},
		{"504", client.Unknown, "last response: got 504; the write may have taken effect", 0},
		{"500 503", client.Unknown, "the write may have taken effect", 0},
		{"lost", client.Unknown, "no response", 0},
		{"503 lost", client.Unknown, "the write may have taken effect", 0},
		// "proxy" means that a program other than raftd sends this status.
		{"proxy503", client.Unknown, "not from raftd: 503 Service Unavailable; the write may have taken effect", 0},
		{"proxy503 401", client.Unknown, "the write may have taken effect", 2},
		{"proxy204 ok", client.OK, "", 2},
		{"proxy302 401", client.Unknown, "the write may have taken effect", 2},
		{"proxy307 503 401", client.Unknown, "the write may have taken effect", 3},
		{"proxy200 ok", client.OK, "", 2},
		{"proxy200", client.Unknown, "not from raftd: 200 OK", 0},
		{"proxy400", client.Unknown, "400 Bad Request; the write may have taken effect", 1},
		{"proxy413", client.Unknown, "413 Request Entity Too Large; the write may have taken effect", 1},
		{"proxy408", client.Unknown, "408 Request Timeout; the write may have taken effect", 0},
		{"proxy408 proxy429 proxy499 proxy502 proxy504 ok", client.OK, "", 6},
		{"proxy499 401", client.Unknown, "got 401; the write may have taken effect", 2},
		{"504 proxy412", client.Unknown, "412 Precondition Failed; the write may have taken effect", 2},
		{"503 forgotten ok", client.OK, "", 3},
		{"504 forgotten", client.Unknown, "got 409; the write may have taken effect", 2},
	} {
		t.Run(c.answers, func(t *testing.T) {
			t.Parallel()
			answers := strings.Fields(c.answers)
			var mu sync.Mutex
			asked, keys, name := 0, map[string]bool{}, ""
			timeout := 10 * time.Second
			if c.asked == 0 {
				timeout = 2 * time.Second
			}
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				mu.Lock()
				isLate := !strings.HasSuffix(r.URL.Path, name) // the last attempt of an earlier try can arrive after its timeout
				if isLate || r.Method == http.MethodGet {
					mu.Unlock()
					return
				}
				answer := answers[min(asked, len(answers)-1)]
				asked++
				keys[r.Header.Get("Idempotency-Key")+" "+r.Header.Get("Idempotency-Since")] = true
				mu.Unlock()
				_, _ = io.Copy(io.Discard, r.Body)
				code, foreign := strings.CutPrefix(answer, "proxy")
				status, err := strconv.Atoi(code)
				if !foreign {
					answerAs(w, "n1:8000")
				}
				switch {
				case answer == "lost":
					panic(http.ErrAbortHandler)
				case answer == "forgotten":
					w.Header().Set("Raft-Index", "70")
					w.WriteHeader(http.StatusConflict)
					_, _ = io.WriteString(w, `{"error":"idempotency_key_forgotten","message":"got 409"}`)
				case err == nil:
					w.WriteHeader(status)
					_, _ = fmt.Fprintf(w, `{"error":"e%d","message":"got %d"}`, status, status)
				}
			}))
			defer server.Close()
			var err error
			for try := range 5 {
				mu.Lock()
				asked, keys, name = 0, map[string]bool{}, fmt.Sprint("k", try)
				mu.Unlock()
				ctx, cancel := context.WithTimeout(t.Context(), timeout)
				_, err = connect(t, strings.TrimPrefix(server.URL, "http://")).Put(ctx, name, client.Value{})
				cancel()
				if err == nil || strings.Count(err.Error(), context.DeadlineExceeded.Error()) < 2 {
					break
				}
				// The timeout expired during an attempt, so the outcome is unknown in every case. Repeat this case.
			}
			if outcome := client.OutcomeOf(err); outcome != c.outcome || err != nil && !strings.Contains(err.Error(), c.says) || (err == nil) != (c.outcome == client.OK) {
				t.Errorf("the write has the outcome %v and the error %v, want %v and an error with %q", outcome, err, c.outcome, c.says)
			}
			mu.Lock()
			defer mu.Unlock()
			if c.asked > 0 && asked != c.asked || asked == 0 {
				t.Errorf("the client made %d attempts, want %d (0 means at least one)", asked, c.asked)
			}
			want := 1
			if strings.Contains(c.answers, "forgotten ok") {
				want = 2
			}
			for key := range keys {
				if k, since, _ := strings.Cut(key, " "); k == "" || since != "1" && since != "70" || len(keys) != want {
					t.Errorf("the attempts had these idempotency keys, each followed by Idempotency-Since: %v; want %d different keys, each with Idempotency-Since 1 or 70", keys, want)
				}
			}
			if c.asked == 0 && !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("the write returned %v, want an error that wraps DeadlineExceeded", err)
			}
		})
	}
}

func TestWriteThatReachedNoNodeHasFailed(t *testing.T) {
	unused := freeAddress(t)
	for _, timeout := range []time.Duration{0, 100 * time.Millisecond} {
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		defer cancel()
		_, err := connect(t, unused).Put(ctx, "k", client.Value{})
		if client.OutcomeOf(err) != client.Failed || !strings.HasSuffix(err.Error(), "; nothing was done") {
			t.Errorf("a write that reached no node has the outcome %v and the error %v, want failed", client.OutcomeOf(err), err)
		}
	}
}

// A node without a token refuses requests to a loopback address with an unknown host name, unless they have this header.
func TestRequestsHaveAHeaderThatNoWebPageCanSet(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answerAs(w, r.Host)
		if r.Header.Get("Sec-Raftlab") == "" {
			t.Errorf("the client sent the headers %v; the header Sec-Raftlab is missing", r.Header)
		}
	}))
	defer server.Close()
	if _, err := connect(t, strings.TrimPrefix(server.URL, "http://")).Get(within(t), "k"); err != nil {
		t.Fatal(err)
	}
}

// If a node names a leader that is in the client's list of nodes, the client sends the next request to this leader.
func TestTheClientFollowsTheLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		var asked []string
		node := onlyCalls(func(w http.ResponseWriter, r *http.Request) {
			mu.Lock()
			defer mu.Unlock()
			asked = append(asked, r.Host)
			answerAs(w, r.Host)
			if r.Host != "node:2" {
				w.Header().Set("Raft-Leader", "node:2")
				w.WriteHeader(http.StatusServiceUnavailable)
				return
			}
			w.Header().Set("Raft-Leader", "n7:8000") // this address is not in the client's list of nodes
		})
		c, _ := listing(t, client.Config{}, node, node, node)

		for range 2 {
			if _, err := c.Get(within(t), "k"); err != nil {
				t.Fatal(err)
			}
		}
		mu.Lock()
		defer mu.Unlock()
		if want := []string{"node:0", "node:2", "node:2"}; !slices.Equal(asked, want) {
			t.Errorf("the client asked the nodes %v, want %v", asked, want)
		}
	})
}

func TestACallThatIsOnlyRedirectedAsksForTheAddressesOfAllNodes(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answerAs(w, r.Host)
		w.Header().Set("Raft-Leader", "leader.invalid:8000")
		w.WriteHeader(http.StatusTemporaryRedirect)
		_, _ = io.WriteString(w, "elsewhere")
	}))
	defer server.Close()
	ctx, giveUp := context.WithCancel(t.Context())
	defer giveUp()
	// The call ends between two attempts. During an attempt, the client could not know whether the write takes effect.
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{PutIdleConn: func(error) { giveUp() }})
	_, err := connect(t, strings.TrimPrefix(server.URL, "http://")).Put(ctx, "k", client.Value{})
	if err == nil || !strings.Contains(err.Error(), "leader.invalid:8000; add every node to Config.Nodes") || client.OutcomeOf(err) != client.Failed {
		t.Errorf("got the error %v, want an outcome of Failed and the advice to add every node to Config.Nodes", err)
	}
}

// The other nodes reach the leader and name it in every answer, but this client cannot reach it.
func TestTheClientAvoidsALeaderThatDoesNotAnswer(t *testing.T) {
	const leader = "leader.invalid:8000"
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answerAs(w, r.Host)
		w.Header().Set("Raft-Leader", leader)
	}))
	defer server.Close()
	var failed atomic.Int64
	c, err := client.New(client.Config{
		Nodes: []string{leader, strings.TrimPrefix(server.URL, "http://")},
		Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
			if address == leader {
				failed.Add(1)
				return nil, errors.New("no answer")
			}
			return new(net.Dialer).DialContext(ctx, network, address)
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for range 5 {
		if _, err := c.Get(within(t), "k"); err != nil {
			t.Fatal(err)
		}
	}
	if n := failed.Load(); n != 1 {
		t.Errorf("during 5 calls, the client tried %d times to reach the leader, want once", n)
	}
}

// A node applies a write and closes the connection without a reply. http.Transport then sends the write again, because the
// request has an Idempotency-Key header. The answer to the second request says that nothing was done, but the first took effect.
func TestAWriteThatHTTPTransportRepeatsHasAnUnknownOutcome(t *testing.T) {
	for _, again := range []int{http.StatusServiceUnavailable, http.StatusUnauthorized} {
		ctx, giveUp := context.WithCancel(t.Context())
		defer giveUp()
		var writes atomic.Int64
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			answerAs(w, r.Host)
			if r.Method == http.MethodGet {
				return
			}
			switch writes.Add(1) {
			case 1:
				panic(http.ErrAbortHandler)
			case 3:
				giveUp() // the client repeats the write after status 503
			}
			w.WriteHeader(again)
		}))
		defer server.Close()
		c := connect(t, strings.TrimPrefix(server.URL, "http://"))
		if _, err := c.Get(within(t), "k"); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Delete(ctx, "k"); client.OutcomeOf(err) != client.Unknown || writes.Load() < 2 {
			t.Errorf("the repeated write got status %d: %d writes arrived, and Delete returned %v; want at least 2 writes and an unknown outcome", again, writes.Load(), err)
		}
	}
}

// Three calls fail at the first node at the same time. No call may try the first node again.
func TestCallsThatFailTogetherMoveToTheSameNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var asked atomic.Int64
		bad := onlyCalls(func(http.ResponseWriter, *http.Request) {
			asked.Add(1)
			time.Sleep(time.Second) // of virtual time, in which all calls arrive
			panic(http.ErrAbortHandler)
		})
		good := nodeOf{cluster: ours}
		c, _ := listing(t, client.Config{}, bad, good, good)

		var calls sync.WaitGroup
		for range 3 {
			calls.Go(func() {
				if _, err := c.Put(within(t), "k", client.Value{}); err != nil {
					t.Error(err)
				}
			})
		}
		calls.Wait()
		if n := asked.Load(); n != 3 {
			t.Errorf("3 calls made %d attempts at the node that always fails, want one attempt for each call", n)
		}
	})
}
