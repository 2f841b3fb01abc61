package client_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"testing"
	"time"

	"raftlab/node/client"
)

// through returns a client whose requests pass `handle` on their way to the example node.
func through(t *testing.T, handle func(w http.ResponseWriter, r *http.Request, node http.Handler)) *client.Client {
	node := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: exampleNode()})
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { handle(w, r, node) }))
	t.Cleanup(proxy.Close)
	return connect(t, proxy.Listener.Addr().String())
}

// The waiters behind this one can have all watches of the nodes, and they never give one up before it has had its turn.
func TestAWaiterGetsTheLockAlthoughNoNodeHasRoomForItsWatch(t *testing.T) {
	ctx := within(t)
	holder, err := connect(t, exampleNode()).Lock(ctx, "crowd", time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	c := through(t, func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		if r.URL.Path != "/v1/watch" {
			node.ServeHTTP(w, r)
			return
		}
		_ = holder.Release(ctx)
		w.Header().Set("Raft-Served-By", "n1")
		w.WriteHeader(http.StatusTooManyRequests)
	})
	lease, err := c.Lock(ctx, "crowd", time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	_ = lease.Release(ctx)
}

func TestAReleaseWithoutAReplyDoesNotClaimThatNothingWasDone(t *testing.T) {
	releasing, giveUp := context.WithCancel(within(t))
	defer giveUp()
	c := through(t, func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		if r.Method != http.MethodDelete {
			node.ServeHTTP(w, r)
			return
		}
		node.ServeHTTP(httptest.NewRecorder(), r)
		giveUp()
		<-r.Context().Done()
	})
	lease, err := c.Lock(within(t), "unanswered", time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	if err := lease.Release(releasing); client.OutcomeOf(err) != client.Unknown {
		t.Errorf("the lock is free, but Release says: %v", err)
	}
}
