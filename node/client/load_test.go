package client_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/internal/testenv"
	"raftlab/node/client"
)

// gauge counts the requests of one kind.
type gauge struct {
	mu                   sync.Mutex
	total, running, most int
}

// take counts a request that needs some virtual time.
func (g *gauge) take(needs time.Duration) {
	g.mu.Lock()
	g.total++
	g.running++
	g.most = max(g.most, g.running)
	g.mu.Unlock()

	time.Sleep(needs)
	g.mu.Lock()
	g.running--
	g.mu.Unlock()
}

// shardsNode grants each lock at once, and needs a second for each renewal. It refuses to renew the lock "forbidden", and has lost "deleted".
// Uploads have taken its memory for large bodies.
type shardsNode struct {
	keys     sync.Map // by the prefix of the lock
	renewals gauge
}

func (n *shardsNode) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	answerAs(w, r.Host)
	switch {
	case r.Method == http.MethodPut:
		key := strings.TrimPrefix(r.URL.Path, "/v1/kv/")
		n.keys.Store(key[:strings.Index(key, "/")+1], key)
	case r.URL.Path == "/v1/watch":
		w.WriteHeader(http.StatusTooManyRequests)
	case r.URL.Query().Has("values"):
		key, _ := n.keys.Load(r.URL.Query().Get("prefix"))
		fmt.Fprintf(w, `{"keys":[{"key":%q,"etag":"1","ttl_ms":1,"lock":true,"value":"{\"token\":0}"}]}`, key)
	case r.ContentLength >= 16<<10:
		w.WriteHeader(http.StatusTooManyRequests)
	case r.Method == http.MethodPost:
		n.renewals.take(time.Second)
		n.renew(w, r)
	}
}

func (n *shardsNode) renew(w http.ResponseWriter, r *http.Request) {
	var t struct{ Then []struct{ Renew string } }
	if key, isAlone := strings.CutPrefix(r.URL.Path, "/v1/renew/"); isAlone {
		t.Then = append(t.Then, struct{ Renew string }{key})
	} else {
		_ = json.NewDecoder(r.Body).Decode(&t) // the client notices the missing results
	}

	var results []string
	for _, step := range t.Then {
		switch name, _, _ := strings.Cut(step.Renew, "/"); name {
		case "forbidden":
			http.Error(w, `{"error":"forbidden"}`, http.StatusForbidden)
			return
		case "deleted":
			results = append(results, `{}`)
		default:
			results = append(results, `{"existed":true,"version":1}`)
		}
	}
	fmt.Fprintf(w, `{"succeeded":true,"results":[%s]}`, strings.Join(results, ","))
}

// holdAll holds locks for two of their TTLs, and returns the names of the lost ones.
func (n *shardsNode) holdAll(t *testing.T, ttl time.Duration, shards int, others ...string) (lost []string) {
	c, _ := listing(t, client.Config{}, n)
	names := others
	for i := range shards {
		names = append(names, fmt.Sprint("shard", i))
	}

	var leases []*client.Lease
	for _, name := range names {
		lease, err := c.Lock(t.Context(), name, ttl)
		if err != nil {
			t.Fatal(err)
		}
		leases = append(leases, lease)
	}

	time.Sleep(2 * ttl) // of virtual time
	for i, lease := range leases {
		if lease.Context().Err() != nil {
			lost = append(lost, names[i])
		}
	}
	return lost
}

func TestThousandsOfLocksAreKeptOverASlowLinkWithFewRequests(t *testing.T) {
	testenv.Long(t)
	synctest.Test(t, func(t *testing.T) {
		const locks = 10_000
		var n shardsNode
		lost := n.holdAll(t, 9*time.Second, locks)

		n.renewals.mu.Lock()
		defer n.renewals.mu.Unlock()
		if len(lost) > 0 || n.renewals.most > 64 || n.renewals.total > locks/10 {
			t.Errorf("%d locks were lost; the renewals were %d requests, and %d at a time", len(lost), n.renewals.total, n.renewals.most)
		}
	})
}

func TestRenewalsOfLocksWithLongNamesStaySmallerThanAnUpload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var names []string
		for i := range 130 {
			names = append(names, fmt.Sprint(strings.Repeat("<", i*3), i)) // JSON needs six bytes for this character
		}
		if lost := new(shardsNode).holdAll(t, time.Minute, 0, names...); len(lost) > 0 {
			t.Errorf("%d of %d locks were lost", len(lost), len(names))
		}
	})
}

func TestALostLockEndsNoOtherOneOfItsBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lost := new(shardsNode).holdAll(t, time.Minute, 50, "forbidden", "deleted")
		if !slices.Equal(lost, []string{"forbidden", "deleted"}) {
			t.Errorf("the lost locks are %q", lost)
		}
	})
}

func TestThousandsOfWatchesTakeTurnsAtASlowNodeAndShareTheirProbes(t *testing.T) {
	testenv.Long(t)
	synctest.Test(t, func(t *testing.T) {
		const watches = 5000
		var probes, connects gauge
		c, _ := listing(t, client.Config{}, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			answerAs(w, r.Host)
			if r.URL.Path == "/readyz" {
				probes.take(300 * time.Millisecond)
				return
			}
			connects.take(3 * time.Second) // longer than an attempt at a node that is not ready
			fmt.Fprintln(w, `{"type":"synced"}`)
		}))

		var up atomic.Int32
		var watchers sync.WaitGroup
		for range watches {
			watchers.Go(func() {
				for event := range c.WatchWith(t.Context(), client.WatchOptions{}) {
					if event.Reset {
						up.Add(1)
					}
					break
				}
			})
		}
		watchers.Wait()

		if up.Load() != watches || connects.most > 128 || probes.most > 1 {
			t.Errorf("%d of %d watches came up at once; %d connected at a time, beside %d probes", up.Load(), watches, connects.most, probes.most)
		}
	})
}
