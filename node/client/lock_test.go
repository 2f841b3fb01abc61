package client_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"raftlab/node/client"
)

// awaitChanges returns when the keys with the prefix have had n changes that `counts` accepts. Existing keys count too.
func awaitChanges(t *testing.T, c *client.Client, prefix string, n int, counts func(client.Change) bool) {
	t.Helper()
	for event, err := range c.Watch(within(t), prefix) {
		if err != nil {
			t.Fatal(err)
		}
		if n -= len(slices.DeleteFunc(event.Changes, func(c client.Change) bool { return !counts(c) })); n <= 0 {
			return
		}
	}
}

func TestWaitersGetTheLockInOrderAlsoIfOneGivesUp(t *testing.T) {
	c, ctx := connect(t, sharedNode(t)), within(t)
	holder, err := c.Lock(ctx, "order", time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	impatient, giveUp := context.WithCancel(ctx)
	defer giveUp()
	turns := make(chan string)
	for i, waits := range []context.Context{ctx, impatient, ctx, ctx} {
		go func() {
			lease, err := c.Lock(waits, "order", time.Minute)
			turns <- fmt.Sprint(i, err == nil)
			if err == nil {
				_ = lease.Release(ctx)
			}
		}()
		awaitChanges(t, c, "order/", 2+i, func(client.Change) bool { return true })
	}
	giveUp()
	got := []string{<-turns}
	if err := holder.Release(ctx); err != nil {
		t.Fatal(err)
	}
	if got = append(got, <-turns, <-turns, <-turns); !slices.Equal(got, []string{"1 false", "0 true", "2 true", "3 true"}) {
		t.Errorf("the waiters returned in the order %q", got)
	}
}

// watchingConn calls a function when its client begins a watch.
type watchingConn struct {
	net.Conn
	watches func()
}

func (c watchingConn) Write(b []byte) (int, error) {
	if strings.HasPrefix(string(b), "GET /v1/watch") {
		c.watches()
	}
	return c.Conn.Write(b)
}

func TestAWaiterThatGivesUpNamesTheHolder(t *testing.T) {
	holder, err := connect(t, sharedNode(t)).Lock(within(t), "held", time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	defer holder.Release(within(t))
	ctx, giveUp := context.WithCancel(within(t))
	defer giveUp()
	waiter, err := client.New(client.Config{Nodes: []string{sharedNode(t)}, Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, address)
		return watchingConn{conn, giveUp}, err
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer waiter.Close()
	_, err = waiter.Lock(ctx, "held", time.Minute)
	if !errors.Is(err, context.Canceled) || !strings.Contains(err.Error(), fmt.Sprint("holder has token ", holder.Token())) {
		t.Errorf("got the error %v", err)
	}
}

// cutConn fails while its client is cut off.
type cutConn struct {
	net.Conn
	cut *atomic.Bool
}

func (c cutConn) Write(b []byte) (int, error) {
	if c.cut.Load() {
		return 0, net.ErrClosed
	}
	return c.Conn.Write(b)
}

// renewedLock takes a lock, and returns it with the token that Leader reports after a renewal. A stall of the machine rightly ends a short
// lease, so each further attempt has a longer TTL.
func renewedLock(t *testing.T, c *client.Client, name string) (*client.Lease, client.Version) {
	t.Helper()
	for _, ttl := range []time.Duration{2 * time.Second, 8 * time.Second, 30 * time.Second} {
		lease, err := c.Lock(within(t), name, ttl)
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(lease.Context(), time.Minute)
		renewed := func(c client.Change) bool { return c.Renewed || c.Value.Version > lease.Token() }
		for event, err := range c.WatchWith(ctx, client.WatchOptions{Prefix: name + "/", Renewals: true}) {
			if err != nil || slices.ContainsFunc(event.Changes, renewed) {
				break
			}
		}
		_, token, err := c.Leader(ctx, name)
		cancel()
		if err == nil && lease.Context().Err() == nil {
			return lease, token
		} else if context.Cause(lease.Context()) != client.ErrLeaseLost {
			t.Fatalf("the lease with the TTL %v was neither renewed nor lost: %v", ttl, err)
		}
		_ = lease.Release(within(t))
	}
	t.Fatal("each lease was lost before its first renewal")
	return nil, 0
}

func TestAHolderKeepsItsTokenOverRenewalsAndStopsBeforeTheNextOneBegins(t *testing.T) {
	var cut atomic.Bool
	other := connect(t, sharedNode(t))
	c, _ := client.New(client.Config{Nodes: []string{sharedNode(t)}, Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := (&net.Dialer{}).DialContext(ctx, network, address)
		return cutConn{conn, &cut}, err
	}})
	defer c.Close()
	first, token := renewedLock(t, c, "cut")
	if token != first.Token() {
		t.Errorf("after a renewal, the holder has token %d, want %d", token, first.Token())
	}
	cut.Store(true)
	ctx := within(t)
	second, err := other.Lock(ctx, "cut", time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	if cause := context.Cause(first.Context()); cause != client.ErrLeaseLost || second.Token() <= first.Token() {
		t.Errorf("the second holder has token %d after %d, and the first context has the cause %v", second.Token(), first.Token(), cause)
	}
	_ = second.Release(ctx)
}

func TestAWaiterWhoseKeyIsGoneQueuesAgain(t *testing.T) {
	c, ctx := connect(t, sharedNode(t)), within(t)
	holder, err := c.Lock(ctx, "gone", time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	granted := make(chan *client.Lease)
	go func() { lease, _ := c.Lock(ctx, "gone", time.Minute); granted <- lease }()
	awaitChanges(t, c, "gone/", 1, func(change client.Change) bool {
		if change.Value.Version <= holder.Token() {
			return false
		}
		deleted, _ := c.Delete(ctx, change.Key)
		return deleted
	})
	_ = holder.Release(ctx)
	lease := <-granted
	if lease == nil {
		t.Fatal("the waiter did not get the lock")
	}
	if _, err := c.Txn(ctx, client.Txn{If: []client.Check{lease.Check()}}); err != nil {
		t.Errorf("the waiter got the lock without a key: %v", err)
	}
	_ = lease.Release(ctx)
}

func TestAJobThatWritesATreeBackCannotFreeItsLocks(t *testing.T) {
	c, ctx := connect(t, sharedNode(t)), within(t)
	holder, err := c.Lock(ctx, "rewritten", time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	entries, err := collect(c.List(ctx, "rewritten/"))
	if err != nil {
		t.Fatal(err)
	}

	_, errPut := c.Put(ctx, entries[0].Key, entries[0].Value)
	_, errTxn := c.Txn(ctx, client.Txn{Then: []client.Op{client.OpPut(entries[0].Key, entries[0].Value)}})
	for _, err := range []error{errPut, errTxn} {
		refusal, ok := errors.AsType[*client.Error](err)
		if !ok || refusal.Code != "key_is_lock" || client.OutcomeOf(err) != client.Failed {
			t.Errorf("a write over the holder's key gave the error %v, want key_is_lock", err)
		}
	}

	_, err = c.Txn(ctx, client.Txn{If: []client.Check{holder.Check()}})
	if err != nil {
		t.Errorf("the check of the holder gave the error %v", err)
	}
}

func TestWatchContinuesAtItsCursorAndYieldsNoHalfState(t *testing.T) {
	streams := []struct{ cursor, lines string }{
		{"", `{"type":"reset"}` + "\n" + `{"type":"state","changes":[{"key":"half","version":1}]}` + "\n"},
		{"", `{"type":"reset"}` + "\n" + `{"type":"state","changes":[{"key":"a","version":1}]}` + "\n" + `{"type":"synced","cursor":"c-1"}` + "\n" + `{"type":"change","cursor":"c-2"}`},
		{"c-1", `{"type":"change","cursor":"c-2","changes":[{"key":"b","version":2}]}` + "\n" +
			`{"type":"progress","cursor":"c-5"}` + "\n" + `{"type":"end"}` + "\n"},
		{"c-5", ""},
	}
	var asked atomic.Int32
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s := streams[asked.Add(1)-1]
		if got := r.URL.Query().Get("cursor"); got != s.cursor {
			t.Errorf("request %d has the cursor %q, want %q", asked.Load(), got, s.cursor)
		}
		if w.Header().Set("Raft-Served-By", "n1"); s.lines == "" {
			w.WriteHeader(http.StatusUnauthorized)
		}
		fmt.Fprint(w, s.lines)
	}))
	defer node.Close()
	c, _ := client.New(client.Config{Nodes: []string{node.Listener.Addr().String()}, Attempt: time.Minute})
	var got []string
	for event, err := range c.Watch(within(t), "") {
		for _, change := range event.Changes {
			got = append(got, fmt.Sprint(change.Key, " ", event.Reset))
		}
		if e := (*client.Error)(nil); errors.As(err, &e) {
			got = append(got, e.Code)
		}
	}
	if want := []string{"a true", "b false", "http_401"}; !slices.Equal(got, want) {
		t.Errorf("Watch yielded %q, want %q", got, want)
	}
}

func TestABadAddOrLockFailsAtOnce(t *testing.T) {
	c, ctx := connect(t, sharedNode(t)), within(t)
	if _, err := c.Put(ctx, "bad/text", client.Value{Data: []byte("five")}); err != nil {
		t.Fatal(err)
	}
	_, add := c.Add(ctx, "bad/text", 1)
	_, short := c.Lock(ctx, "short", time.Millisecond)
	for _, err := range []error{add, short} {
		if client.OutcomeOf(err) != client.Failed || ctx.Err() != nil || strings.Count(err.Error(), "nothing was done") != 1 {
			t.Errorf("got the error %v, want one before the deadline that says once that nothing was done", err)
		}
	}
}
