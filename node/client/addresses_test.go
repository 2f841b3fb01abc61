package client_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/node/client"
	"raftlab/node/internal/timeout"
)

// Names of clusters. A restore keeps the first half.
const (
	ours     = "aaaaaaaa00000001"
	restored = "aaaaaaaa00000002"
	other    = "bbbbbbbb00000001"
)

// place is an address in virtual time. A test can replace the program there; nil refuses connections.
type place struct {
	program atomic.Pointer[http.Handler]
	conns   chan net.Conn
	close   func()
}

func (p *place) run(program http.Handler) { p.program.Store(&program) }
func (p *place) Addr() net.Addr           { return &net.TCPAddr{} }

func (p *place) Close() error {
	p.close()
	return nil
}

func (p *place) Accept() (net.Conn, error) {
	conn, open := <-p.conns
	if !open {
		return nil, net.ErrClosed
	}
	return conn, nil
}

// listing returns a client with one address for each program. It must be called in a bubble of package synctest.
func listing(t *testing.T, config client.Config, programs ...http.Handler) (*client.Client, []*place) {
	var places []*place
	for i, program := range programs {
		p := &place{conns: make(chan net.Conn, 100)}
		p.close = sync.OnceFunc(func() { close(p.conns) })
		p.run(program)
		places = append(places, p)
		config.Nodes = append(config.Nodes, fmt.Sprint("node:", i))

		server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			r.Body = io.NopCloser(bytes.NewReader(body))
			(*p.program.Load()).ServeHTTP(w, r)
		})}
		server.SetKeepAlivesEnabled(false)
		go server.Serve(p)
		t.Cleanup(func() { _ = server.Close() })
	}

	config.Dial = func(_ context.Context, _, address string) (net.Conn, error) {
		i, _ := strconv.Atoi(strings.TrimPrefix(address, "node:"))
		if *places[i].program.Load() == nil {
			return nil, errors.New("connection refused")
		}
		near, far := net.Pipe()
		places[i].conns <- far
		return near, nil
	}
	c, err := client.New(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		c.Close()
		time.Sleep(time.Minute) // of virtual time, in which the programs end
	})
	return c, places
}

// nodeOf is a node whose keys all have the name of its cluster as their value.
type nodeOf struct {
	cluster, token string
	takes          time.Duration
}

func (n nodeOf) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	time.Sleep(n.takes)
	answerAs(w, r.Host)
	w.Header().Set("Raft-Cluster", n.cluster)

	meant := r.Header.Get("Raft-Cluster")
	switch {
	case r.URL.Path == "/livez":
	case meant != "" && meant != n.cluster:
		w.WriteHeader(http.StatusServiceUnavailable)
		fmt.Fprint(w, `{"error":"other_cluster"}`)
	case n.token != "" && r.Header.Get("Authorization") != "Bearer "+n.token:
		w.WriteHeader(http.StatusUnauthorized)
		fmt.Fprint(w, `{"error":"unauthorized"}`)
	case r.URL.Path == "/v1/watch":
		fmt.Fprintln(w, `{"type":"synced"}`)
	case r.URL.Path == "/v1/kv":
		fmt.Fprint(w, `{"keys":[]}`)
	default:
		fmt.Fprint(w, n.cluster)
	}
}

func replying(status int) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }
}

var hanging http.HandlerFunc = func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }

var calls = map[string]func(context.Context, *client.Client) error{
	"get": func(ctx context.Context, c *client.Client) error {
		_, err := c.Get(ctx, "k")
		return err
	},
	"put": func(ctx context.Context, c *client.Client) error {
		_, err := c.Put(ctx, "k", client.Value{})
		return err
	},
	"watch": func(ctx context.Context, c *client.Client) (err error) {
		for _, err = range c.Watch(ctx, "") {
			break
		}
		return err
	},
}

// forEachCall runs a test in virtual time. `call` gives the call the time `limit`.
func forEachCall(t *testing.T, limit time.Duration, test func(t *testing.T, call func(*client.Client) error)) {
	for name, call := range calls {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				test(t, func(c *client.Client) error {
					ctx, cancel := context.WithTimeout(t.Context(), limit)
					defer cancel()
					return call(ctx, c)
				})
			})
		})
	}
}

func codeOf(err error) string {
	var e *client.Error
	if !errors.As(err, &e) {
		return ""
	}
	return e.Code
}

func TestOneBadAddressDoesNotEndACall(t *testing.T) {
	t.Parallel()
	good := nodeOf{cluster: ours, token: "new"}
	bad := map[string]http.Handler{"hangs": hanging, "another token": nodeOf{cluster: ours, token: "old"}}
	for _, status := range []int{200, 301, 400, 401, 403, 404, 405, 500} {
		bad[fmt.Sprint("a web server with ", status)] = replying(status)
	}

	for name, program := range bad {
		t.Run(name, func(t *testing.T) {
			forEachCall(t, time.Second, func(t *testing.T, call func(*client.Client) error) {
				fresh, _ := listing(t, client.Config{Token: "new"}, program, program, good)
				if err := call(fresh); err != nil {
					t.Errorf("the first call of a client: %v", err)
				}

				used, places := listing(t, client.Config{Token: "new"}, good, good, good)
				before := call(used)
				places[0].run(program)
				if err := errors.Join(before, call(used)); err != nil {
					t.Errorf("a later call: %v", err)
				}
			})
		})
	}
}

func TestAWebServerDoesNotEndACallWhileTheNodeRestarts(t *testing.T) {
	t.Parallel()
	forEachCall(t, time.Minute, func(t *testing.T, call func(*client.Client) error) {
		c, places := listing(t, client.Config{}, replying(http.StatusNotFound), nil)
		time.AfterFunc(10*time.Second, func() { places[1].run(nodeOf{cluster: ours}) })
		if err := call(c); err != nil {
			t.Error(err)
		}
	})
}

func TestAWrongTokenIsADefiniteFailureBesideAnyOtherAddress(t *testing.T) {
	t.Parallel()
	forEachCall(t, time.Hour, func(t *testing.T, call func(*client.Client) error) {
		c, _ := listing(t, client.Config{Token: "wrong"}, replying(http.StatusForbidden), nil, hanging, nodeOf{cluster: ours, token: "right"})
		err := call(c)
		if codeOf(err) != "unauthorized" || errors.Is(err, context.DeadlineExceeded) || client.OutcomeOf(err) != client.Failed {
			t.Errorf("got the error %v, want the refusal of the node before the deadline", err)
		}
	})
}

func TestARefusedTokenDoesNotHideThatAWriteMayHaveTakenEffect(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		loses := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodPut {
				panic(http.ErrAbortHandler)
			}
			nodeOf{cluster: ours}.ServeHTTP(w, r)
		})
		tokens := func() ([]string, error) { return []string{"a", "b"}, nil }
		c, _ := listing(t, client.Config{Tokens: tokens}, loses, nodeOf{cluster: ours, token: "c"})

		if err := calls["put"](within(t), c); codeOf(err) != "unauthorized" || client.OutcomeOf(err) != client.Unknown {
			t.Errorf("got the error %v, want a refusal with an unknown outcome", err)
		}
	})
}

func TestAClientReadsItsTokensAgainAfterARefusal(t *testing.T) {
	t.Parallel()
	forEachCall(t, time.Minute, func(t *testing.T, call func(*client.Client) error) {
		var reads atomic.Int32
		tokens := func() ([]string, error) {
			switch reads.Add(1) {
			case 1:
				return []string{"old"}, nil
			case 2:
				return nil, errors.New("the file is empty")
			}
			return []string{"old", "wrong", "new"}, nil
		}
		c, _ := listing(t, client.Config{Tokens: tokens}, nodeOf{cluster: ours, token: "new"})

		if err := errors.Join(call(c), call(c)); err != nil {
			t.Error(err)
		}
	})
}

func TestASlowClusterGetsMoreThanItsShareOfADeadline(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		slow := nodeOf{cluster: ours, takes: 900 * time.Millisecond}
		c, _ := listing(t, client.Config{}, slow, slow, slow)
		before := calls["get"](within(t), c)

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := errors.Join(before, calls["get"](ctx, c)); err != nil {
			t.Error(err)
		}
	})
}

// slowDisk is a node that is ready, but needs 3 s for each write. Like raftd, it gives up after the timeout of the request.
var slowDisk http.HandlerFunc = func(w http.ResponseWriter, r *http.Request) {
	const write = 3 * time.Second

	node := nodeOf{cluster: ours}
	if r.Method == http.MethodPut {
		node.takes = write
	}

	limit, _ := time.ParseDuration(r.URL.Query().Get("timeout"))
	if limit < node.takes {
		time.Sleep(limit)
		answerAs(w, r.Host)
		w.WriteHeader(http.StatusGatewayTimeout)
		return
	}
	node.ServeHTTP(w, r)
}

// putWithin10s has the default --timeout of raftd put.
func putWithin10s(t *testing.T, config client.Config, programs ...http.Handler) error {
	c, _ := listing(t, config, programs...)
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	return calls["put"](ctx, c)
}

func TestAWriteSucceedsAtNodesWithSlowDisks(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 3, 5} {
		synctest.Test(t, func(t *testing.T) {
			err := putWithin10s(t, client.Config{}, slices.Repeat([]http.Handler{slowDisk}, nodes)...)
			if err != nil {
				t.Errorf("%d nodes: %v", nodes, err)
			}
		})
	}
}

func TestAnAttemptGrowsToTheTimeoutOfAReadyNode(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		slowest := nodeOf{cluster: ours, takes: timeout.Default - time.Millisecond}
		disk := onKey(slowest.ServeHTTP)

		err := putWithin10s(t, client.Config{}, disk, disk, disk)
		if err != nil {
			t.Error(err)
		}
	})
}

func TestAnAttemptNeverExceedsTheLimitOfTheUser(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		err := putWithin10s(t, client.Config{Attempt: 2 * time.Second}, slowDisk)
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got the error %v, want the end of the deadline", err)
		}
	})
}

func TestAMinorityThatHangsGetsOnlyShortAttempts(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		node := nodeOf{cluster: ours}
		c, places := listing(t, client.Config{}, node, node, node, node, node)
		before := calls["get"](within(t), c)
		places[0].run(hanging)
		places[1].run(hanging)

		began := time.Now()
		err := errors.Join(before, calls["get"](within(t), c))
		if took := time.Since(began); err != nil || took > 5*time.Second {
			t.Errorf("the read has ended with the error %v after %v, want success after two attempts of 2 s", err, took)
		}
	})
}

func TestAClientRefusesAddressesOfSeveralClusters(t *testing.T) {
	t.Parallel()
	forEachCall(t, time.Minute, func(t *testing.T, call func(*client.Client) error) {
		later := nodeOf{cluster: ours, takes: 500 * time.Millisecond}
		c, places := listing(t, client.Config{}, nodeOf{cluster: other}, later, hanging)
		err := call(c)
		if codeOf(err) != "clusters_differ" || !strings.Contains(err.Error(), "node:0 is in "+other) || client.OutcomeOf(err) != client.Failed {
			t.Errorf("got the error %v, want one that names the clusters", err)
		}

		places[0].run(later)
		if err := call(c); err != nil {
			t.Errorf("after the node was replaced: %v", err)
		}
	})
}

// Go orders goroutines of the same virtual time at random, so a seed of the lab would not repeat its run.
func TestCallsThatWaitForTheSameProbesContinueAtDifferentTimes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var arrivals sync.Map
		node := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodGet {
				if _, isTaken := arrivals.LoadOrStore(time.Now().UnixNano(), true); isTaken {
					t.Error("two requests arrived at the same time")
				}
			}
			nodeOf{cluster: ours}.ServeHTTP(w, r)
		})
		c, _ := listing(t, client.Config{}, node, node, node)

		var calls sync.WaitGroup
		for range 50 {
			calls.Go(func() {
				if _, err := c.Get(t.Context(), "k"); err != nil {
					t.Error(err)
				}
			})
		}
		calls.Wait()
	})
}

func TestAClientChangesOnlyToAClusterThatHasReplacedItsOwn(t *testing.T) {
	t.Parallel()
	own, stranger := nodeOf{cluster: ours}, nodeOf{cluster: other}
	behindProxy := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Header.Del("Raft-Cluster")
		stranger.ServeHTTP(w, r)
	})

	for name, c := range map[string]struct {
		programs [3]http.Handler
		reads    string // empty if the read must fail
	}{
		"a node has lost its data":          {[3]http.Handler{stranger, own, own}, ours},
		"a proxy hides the header":          {[3]http.Handler{behindProxy, own, own}, ours},
		"one node of its own remains":       {[3]http.Handler{stranger, stranger, own}, ours},
		"its own nodes are down":            {[3]http.Handler{stranger, nil, hanging}, ""},
		"one node was restored":             {[3]http.Handler{nil, nodeOf{cluster: restored}, nil}, restored},
		"most addresses have a new cluster": {[3]http.Handler{nil, stranger, stranger}, other},
	} {
		synctest.Test(t, func(t *testing.T) {
			reader, places := listing(t, client.Config{}, own, own, own)
			if _, err := reader.Get(within(t), "k"); err != nil {
				t.Fatal(err)
			}
			for i, program := range c.programs {
				places[i].run(program)
			}

			if v, err := reader.Get(within(t), "k"); string(v.Data) != c.reads {
				t.Errorf("%s: the client reads %q with the error %v, want %q", name, v.Data, err, c.reads)
			}
		})
	}
}
