package client_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync/atomic"
	"testing"
	"time"

	"raftlab/node/client"
)

// through returns a client whose requests pass `handle` on their way to the example node.
func through(t *testing.T, handle func(w http.ResponseWriter, r *http.Request, node http.Handler)) *client.Client {
	node := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: sharedNode(t)})
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { handle(w, r, node) }))
	t.Cleanup(proxy.Close)
	c, err := client.New(client.Config{Nodes: []string{proxy.Listener.Addr().String()}, Attempt: time.Minute}) // a slow machine causes no retry
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// The waiters behind this one can have all watches of the nodes, and they never give one up before it has had its turn.
func TestAWaiterGetsTheLockAlthoughNoNodeHasRoomForItsWatch(t *testing.T) {
	direct, ctx := connect(t, sharedNode(t)), within(t)
	holder, err := direct.Lock(ctx, "crowd", time.Minute)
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

func queueOf(t *testing.T, name string) []client.Entry {
	t.Helper()
	keys, err := collect(connect(t, sharedNode(t)).List(within(t), name+"/"))
	if err != nil {
		t.Fatal(err)
	}
	return keys
}

func TestACallerThatGivesUpLeavesNoKeyWhateverTheOrderOfItsRequests(t *testing.T) {
	for _, order := range []string{"put-first", "put-last"} {
		ctx, giveUp := context.WithCancel(within(t))
		defer giveUp()
		returned, arrived := make(chan struct{}), make(chan struct{})
		c := through(t, func(w http.ResponseWriter, r *http.Request, node http.Handler) {
			if r.Method != http.MethodPut {
				node.ServeHTTP(w, r)
				return
			}
			defer close(arrived)
			body, _ := io.ReadAll(r.Body)
			late := r.Clone(t.Context())
			late.Body = io.NopCloser(bytes.NewReader(body))
			if order == "put-last" {
				giveUp()
				<-returned
			}
			node.ServeHTTP(httptest.NewRecorder(), late)
			giveUp()
			<-returned
		})
		_, err := c.Lock(ctx, order, time.Hour)
		close(returned)
		<-arrived
		if left := queueOf(t, order); !errors.Is(err, context.Canceled) || len(left) > 0 {
			t.Errorf("%s: Lock returned %v, and left the keys %v", order, err, left)
		}
	}
}

func TestReleaseWorksWithAContextThatHasEnded(t *testing.T) {
	c := connect(t, sharedNode(t))
	lease, err := c.Lock(within(t), "ended", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	c.Close() // as at the end of a program, nothing happens after the call
	_ = lease.Release(lease.Context())
	awaitEmpty(t, "ended")
}

func awaitEmpty(t *testing.T, name string) {
	t.Helper()
	for event, err := range connect(t, sharedNode(t)).Watch(within(t), name+"/") {
		if err != nil {
			t.Fatalf("a key of the lock stays: %v", err)
		}
		if len(event.Changes) == 0 || event.Changes[0].Deleted {
			return
		}
	}
}

func TestAKeyThatCouldNotBeDeletedGoesWhenTheClusterIsBack(t *testing.T) {
	releasing, giveUp := context.WithCancel(within(t))
	defer giveUp()
	var refused atomic.Int32
	c := through(t, func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		if r.Method == http.MethodDelete && refused.Add(1) <= 3 {
			giveUp()
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		node.ServeHTTP(w, r)
	})
	lease, err := c.Lock(within(t), "outage", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	if lease.Release(releasing) == nil {
		t.Fatal("the release has succeeded during the outage")
	}
	awaitEmpty(t, "outage")
}

func TestTryLockRefusesATakenLockAndLeavesNoKey(t *testing.T) {
	c, ctx := connect(t, sharedNode(t)), within(t)
	holder, err := c.TryLock(ctx, "try", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	defer holder.Release(ctx)
	var lists atomic.Int32
	racing := through(t, func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		if r.URL.Query().Has("values") && lists.Add(1) == 1 {
			r.URL.RawQuery = "prefix=nothing" // the holder comes just after the first look
		}
		node.ServeHTTP(w, r)
	})
	for _, c := range []*client.Client{c, racing} {
		_, err = c.TryLock(ctx, "try", time.Hour)
		if keys := queueOf(t, "try"); !errors.Is(err, client.ErrLocked) || len(keys) != 1 {
			t.Errorf("TryLock returned %v, and the queue is %v; want ErrLocked, and only the holder", err, keys)
		}
	}
}

func TestAKeyThatNoContenderHasWrittenDoesNotBlockTheLock(t *testing.T) {
	c, ctx := connect(t, sharedNode(t)), within(t)
	for i, v := range []client.Value{
		{Data: []byte(`{"name":"Ada"}`)}, {Data: []byte(`{"token":1}`)}, {Data: []byte(`null`), TTL: time.Hour},
		{Data: []byte(`{"name":"Ada"}`), TTL: time.Hour}, {Data: []byte(`{"token":987654321}`), TTL: time.Hour},
		{Data: []byte(`{"token":"secret"}`), TTL: time.Hour}, {Data: []byte(`monday`)},
		{Data: []byte(`{"token":0}`), TTL: time.Hour}, {Data: []byte(`{"user":"ada","token":1}`), TTL: time.Hour},
	} {
		name := fmt.Sprint("users/", i)
		if _, err := c.Put(ctx, name+"/profile", v, client.IfAbsent()); err != nil {
			t.Fatal(err)
		}
		lease, err := c.TryLock(ctx, name, time.Hour)
		if err != nil {
			t.Fatalf("beside %s with the TTL %v, the error is %v", v.Data, v.TTL, err)
		}
		_ = lease.Release(ctx)
	}
}

func TestAContenderOfAnotherProgramCountsWhateverItsValueIs(t *testing.T) {
	c, ctx := connect(t, sharedNode(t)), within(t)
	curl := through(t, func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		r.Header.Set("Raft-Lock", "true")
		node.ServeHTTP(w, r)
	})
	if _, err := curl.Put(ctx, "curl/x81f", client.Value{Data: []byte(`{"token":0,"value":{"port":1}}`), TTL: time.Hour}); err != nil {
		t.Fatal(err)
	}
	if _, err := c.TryLock(ctx, "curl", time.Hour); !errors.Is(err, client.ErrLocked) {
		t.Errorf("got the error %v, want ErrLocked", err)
	}
}

func TestAHolderLearnsBeforeItsNextRenewalThatItWasRemoved(t *testing.T) {
	t.Parallel()
	c, ctx := connect(t, sharedNode(t)), within(t)
	breaker := through(t, func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		r.Header.Set("Raft-Lock", "false")
		node.ServeHTTP(w, r)
	})
	for name, remove := range map[string]func(key string) client.Op{
		"deleted":     func(key string) client.Op { return client.OpDelete(key) },
		"overwritten": func(key string) client.Op { return client.OpPut(key, client.Value{Data: []byte("free")}) },
	} {
		lease, err := c.Lock(ctx, name, time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := breaker.Txn(ctx, client.Txn{Then: []client.Op{remove(queueOf(t, name)[0].Key)}}); err != nil {
			t.Fatal(err)
		}

		select {
		case <-lease.Context().Done():
		case <-ctx.Done():
		}
		if cause := context.Cause(lease.Context()); cause != client.ErrLeaseLost {
			t.Errorf("the key was %s, and the context has the cause %v", name, cause)
		}
		_ = lease.Release(ctx)
	}
}

func TestALockHasItsTokenBehindAProxyThatDropsTheETag(t *testing.T) {
	c := through(t, func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		if coding := r.Header.Get("Accept-Encoding"); coding != "" {
			t.Errorf("the client asks for the coding %s", coding)
		}
		reply := httptest.NewRecorder()
		node.ServeHTTP(reply, r)
		maps.Copy(w.Header(), reply.Header())
		w.Header().Del("ETag")
		w.WriteHeader(reply.Code)
		_, _ = w.Write(reply.Body.Bytes())
	})
	lease, err := c.Lock(within(t), "untagged", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	defer lease.Release(within(t))
	if key := queueOf(t, "untagged")[0]; lease.Token() != key.Value.Version {
		t.Errorf("the token is %d, want %d", lease.Token(), key.Value.Version)
	}
}

func TestEveryReadShowsWhetherAKeyIsALock(t *testing.T) {
	c, ctx := connect(t, sharedNode(t)), within(t)
	lease, err := c.TryLock(ctx, "marks", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	defer lease.Release(ctx)
	transact(t, c, client.OpPut("marks/~data", client.Value{Data: []byte(`{"token":0}`), TTL: time.Hour}))

	entries, err := collect(c.List(ctx, "marks/"))
	if err != nil || len(entries) != 2 {
		t.Fatalf("the listing has %d of 2 keys, and the error %v", len(entries), err)
	}
	for _, e := range entries {
		got, _ := c.Get(ctx, e.Key)
		shown := map[string]bool{"List": e.IsLock, "the value of List": e.Value.IsLock, "Get": got.IsLock}
		for name, write := range map[string][]client.Op{"a reading Txn": nil, "a writing Txn": {client.OpDelete("none")}} {
			done, err := c.Txn(ctx, client.Txn{Then: append([]client.Op{client.OpGet(e.Key)}, write...)})
			shown[name] = err == nil && done.Results[0].Value.IsLock
		}
		for event, err := range c.WatchKey(ctx, e.Key) {
			shown["Watch"] = err == nil && event.Changes[0].IsLock
			break
		}

		for read, isLock := range shown {
			if isLock != (e.Key != "marks/~data") {
				t.Errorf("%s shows %s with IsLock %v", read, e.Key, isLock)
			}
		}
	}
}
