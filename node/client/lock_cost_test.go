package client_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/node/client"
)

// queueNode is a node at which each new contender has the same place in its queue.
type queueNode struct {
	ahead    int
	watch    http.Handler
	key      atomic.Value // of the last contender
	requests atomic.Int32
}

func (n *queueNode) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	const listed = `{"key":%q,"etag":"%d","ttl_ms":1,"lock":true,"content_type":"text/plain","value":"{\"token\":0}"}`
	n.requests.Add(1)
	answerAs(w, r.Host)

	switch {
	case r.Method == http.MethodPut:
		n.key.Store(strings.TrimPrefix(r.URL.Path, "/v1/kv/"))
	case r.URL.Path == "/v1/watch":
		n.watch.ServeHTTP(w, r)
	case r.URL.Query().Has("values"):
		keys := fmt.Sprintf(listed, n.key.Load(), 2)
		if n.ahead > 0 {
			keys += "," + fmt.Sprintf(listed, "job/holder", 1)
		}
		fmt.Fprintf(w, `{"keys":[%s],"ahead":%d}`, keys, n.ahead)
	}
}

func TestIdleHoldersSendFewRequestsWhateverBecomesOfTheirWatches(t *testing.T) {
	for _, c := range []struct {
		watch         http.Handler
		holders, most int32
	}{
		{hanging, 100, 32},
		{replying(http.StatusTooManyRequests), 1, 1},
		{replying(http.StatusBadGateway), 1, 10},
	} {
		synctest.Test(t, func(t *testing.T) {
			node := &queueNode{watch: c.watch}
			holder, _ := listing(t, client.Config{Attempt: time.Minute}, node)
			for i := range c.holders {
				lease, err := holder.Lock(t.Context(), fmt.Sprint("job", i), time.Hour)
				if err != nil {
					t.Fatal(err)
				}
				defer lease.Release(t.Context())
			}

			node.requests.Store(0)
			time.Sleep(20 * time.Second) // of virtual time
			if sent := node.requests.Load(); sent > c.most {
				t.Errorf("%d holders have sent %d requests, want at most %d", c.holders, sent, c.most)
			}
		})
	}
}

func TestAHolderRepeatsARefusedWatchLessOftenThanItRenews(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := &queueNode{watch: replying(http.StatusTooManyRequests)}
		c, _ := listing(t, client.Config{}, node)
		lease, err := c.Lock(t.Context(), "job", time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		defer lease.Release(t.Context())

		node.requests.Store(0)
		time.Sleep(15 * time.Minute) // of virtual time
		if sent := node.requests.Load(); sent > 1 {
			t.Errorf("the holder has sent %d requests before its first renewal, want one watch", sent)
		}
	})
}

func TestAWaiterFarBackRestsIfItGetsNoWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := &queueNode{ahead: 2000, watch: replying(http.StatusTooManyRequests)}
		c, _ := listing(t, client.Config{}, node)

		_, err := c.Lock(within(t), "job", time.Hour)
		if sent := node.requests.Load(); !errors.Is(err, client.ErrLocked) || sent > 20 {
			t.Errorf("the waiter has sent %d requests in 30 s, and has ended with %v", sent, err)
		}
	})
}

func TestCloseEndsALeaseAndItsRenewals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := &queueNode{watch: hanging}
		c, _ := listing(t, client.Config{}, node)
		lease, err := c.Lock(t.Context(), "job", 3*time.Second)
		if err != nil {
			t.Fatal(err)
		}
		defer lease.Release(t.Context())

		node.requests.Store(0)
		c.Close()
		cause := context.Cause(lease.Context())
		time.Sleep(time.Minute) // of virtual time
		if sent := node.requests.Load(); cause != client.ErrLeaseLost || sent > 0 {
			t.Errorf("after Close, the lease has the cause %v, and has sent %d requests", cause, sent)
		}
	})
}

func TestCloseEndsTheWaitForALock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := listing(t, client.Config{}, &queueNode{ahead: 1, watch: hanging})
		time.AfterFunc(time.Second, c.Close)

		_, err := c.Lock(within(t), "job", time.Hour)
		if !strings.Contains(fmt.Sprint(err), "is closed") || client.OutcomeOf(err) != client.Failed {
			t.Errorf("got the error %v", err)
		}
	})
}

// Half of the waiters get whole lists, because their proxy removes a header.
func TestWaitersTakeTurnsWithoutReadingTheQueueOrOtherValues(t *testing.T) {
	const waiters = 30
	plain, ctx := connect(t, sharedNode(t)), within(t)
	for key, ttl := range map[string]time.Duration{"long/data": 0, "long/cache": time.Hour} {
		if _, err := plain.Put(ctx, key, client.Value{Data: make([]byte, 2000), TTL: ttl}); err != nil {
			t.Fatal(err)
		}
	}
	holder, err := plain.Lock(ctx, "long", time.Hour)
	if err != nil {
		t.Fatal(err)
	}

	var longLists, holding atomic.Int32
	clients := []*client.Client{
		through(t, func(w http.ResponseWriter, r *http.Request, node http.Handler) {
			node.ServeHTTP(w, r)
			if size, _ := strconv.Atoi(w.Header().Get("Content-Length")); r.URL.Path == "/v1/kv" && size > 1000 {
				longLists.Add(1)
			}
		}),
		through(t, func(w http.ResponseWriter, r *http.Request, node http.Handler) {
			r.Header.Del("Raft-Contender")
			node.ServeHTTP(w, r)
		}),
	}

	var all sync.WaitGroup
	for i := range waiters {
		all.Go(func() {
			lease, err := clients[i%2].Lock(ctx, "long", time.Hour)
			if err != nil || holding.Add(1) > 1 {
				t.Errorf("a waiter is not the only holder: %v", err)
				return
			}
			_, token, _ := clients[1-i%2].Leader(ctx, "long")
			if token != lease.Token() {
				t.Errorf("the token %d got the lock before %d", lease.Token(), token)
			}
			holding.Add(-1)
			_ = lease.Release(ctx)
		})
	}
	awaitChanges(t, plain, "long/", waiters, func(c client.Change) bool { return c.Value.Version > holder.Token() })
	_ = holder.Release(ctx)
	all.Wait()

	if longLists.Load() > 0 {
		t.Errorf("%d lists had more than three contenders", longLists.Load())
	}
}
