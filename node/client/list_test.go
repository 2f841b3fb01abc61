package client_test

import (
	"fmt"
	"iter"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"raftlab/internal/testenv"
	"raftlab/node/client"
)

func collect(listing iter.Seq2[client.Entry, error]) (entries []client.Entry, err error) {
	for e, err := range listing {
		if err != nil {
			return entries, err
		}
		entries = append(entries, e)
	}
	return entries, nil
}

// transact executes any number of operations.
func transact(t *testing.T, c *client.Client, ops ...client.Op) {
	t.Helper()
	for chunk := range slices.Chunk(ops, 128) {
		_, err := c.Txn(within(t), client.Txn{Then: chunk})
		if err != nil {
			t.Fatal(err)
		}
	}
}

// plant writes the keys PREFIX000000, PREFIX000001 and so on.
func plant(t *testing.T, c *client.Client, prefix string, keys int, value string) {
	t.Helper()
	var puts []client.Op
	for i := range keys {
		puts = append(puts, client.OpPut(fmt.Sprintf("%s%06d", prefix, i), client.Value{Data: []byte(value)}))
	}
	transact(t, c, puts...)
}

// A node keeps the changes of fewer than 20,000 such keys.
func TestAJobRewritesOrDeletesEachKeyOfALargeTree(t *testing.T) {
	testenv.Long(t)
	const keys = 300_000
	nodes := prepare(t)
	nodes.run(t, 0)
	c := connect(t, nodes.addresses[0])
	plant(t, c, "users/", keys, strings.Repeat("x", 200))

	var writes []client.Op
	seen := 0
	for e, err := range c.List(t.Context(), "users/") {
		if err != nil {
			t.Fatalf("after %d keys: %v", seen, err)
		}
		seen++
		writes = append(writes, []client.Op{client.OpPut(e.Key, e.Value), client.OpDelete(e.Key)}[seen%2])
		if len(writes) == 100 {
			transact(t, c, writes...)
			writes = nil
		}
	}
	if seen != keys {
		t.Errorf("the job has seen %d of %d keys", seen, keys)
	}
}

func TestAListingShowsItsFirstStateWhileTheKeysAheadChange(t *testing.T) {
	c := connect(t, sharedNode(t))
	plant(t, c, "ahead/", 5, "old")

	var got string
	for e, err := range c.ListWith(within(t), client.ListOptions{Prefix: "ahead/", PageSize: 2}) {
		if err != nil {
			t.Fatal(err)
		}
		got += string(e.Value.Data) + " "
		transact(t, c, client.OpDeletePrefix("ahead/"), client.OpPut("ahead/000003", client.Value{}), client.OpPut("ahead/new", client.Value{}))
	}
	if got != strings.Repeat("old ", 5) {
		t.Errorf("the listing has the values %q, want five old ones", got)
	}
}

func TestAListingAfterAKeyDoesNotDependOnAnAbandonedOne(t *testing.T) {
	c := connect(t, sharedNode(t))
	plant(t, c, "events/", 3, "e")
	var last string
	for e := range c.ListWith(within(t), client.ListOptions{Prefix: "events/", PageSize: 1}) {
		last = e.Key
		break
	}

	transact(t, c, client.OpPut("events/new", client.Value{}))
	rest, err := collect(c.ListWith(within(t), client.ListOptions{Prefix: "events/", After: last, KeysOnly: true}))
	if err != nil || len(rest) != 3 || rest[0].Size != 1 || rest[0].Value.Data != nil {
		t.Errorf("the rest is %+v with the error %v, want three keys with sizes and without values", rest, err)
	}
}

func TestAListingGoesOnAtAnotherNodeAlthoughKeysAheadHaveChanged(t *testing.T) {
	testenv.Long(t)
	nodes := prepare(t)
	for i := range nodes.processes {
		nodes.run(t, i)
	}
	c := connect(t, nodes.addresses...)
	plant(t, c, "a/", 3, "old")

	reader := connect(t, nodes.addresses...) // its first request goes to the first node
	next, stop := iter.Pull2(reader.ListWith(within(t), client.ListOptions{Prefix: "a/", PageSize: 1}))
	defer stop()
	_, _, _ = next()
	transact(t, c, client.OpDeletePrefix("a/"), client.OpPut("a/0000005", client.Value{}))
	nodes.kill(0)

	for _, want := range []string{"a/000001", "a/000002"} {
		e, err, _ := next()
		if err != nil || e.Key != want {
			t.Errorf("the listing goes on with %q and the error %v, want %s", e.Key, err, want)
		}
	}
}

func TestAWatchFromAListingBeginsWithTheFirstChangeAfterIt(t *testing.T) {
	c := connect(t, sharedNode(t))
	plant(t, c, "followed/", 3, "old")
	var cursor string
	for e, err := range c.ListWith(within(t), client.ListOptions{Prefix: "followed/", PageSize: 1}) {
		if err != nil {
			t.Fatal(err)
		}
		cursor = e.Cursor
		transact(t, c, client.OpDelete(e.Key))
	}

	for event, err := range c.WatchWith(within(t), client.WatchOptions{Prefix: "followed/", Cursor: cursor}) {
		if err != nil || event.Reset || len(event.Changes) != 1 || event.Changes[0].Key != "followed/000000" {
			t.Errorf("the first event is %+v with the error %v, want the first deletion", event, err)
		}
		break
	}
}

func TestAListingFindsItsNodeBehindALoadBalancer(t *testing.T) {
	plant(t, connect(t, sharedNode(t)), "balanced/", 3, "v")
	var requests atomic.Int64
	c := through(t, func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		if requests.Add(1)%3 == 1 {
			node.ServeHTTP(w, r)
			return
		}
		answerAs(w, "another node")
		http.Error(w, `{"error":"list_changed"}`, http.StatusConflict)
	})

	entries, err := collect(c.ListWith(within(t), client.ListOptions{Prefix: "balanced/", PageSize: 1}))
	if err != nil || len(entries) != 3 {
		t.Errorf("the listing has %d of 3 keys, and the error %v", len(entries), err)
	}
}

func TestAListingReturnsToItsNodeAfterAShortFailure(t *testing.T) {
	for name, fail := range map[string]func(http.ResponseWriter){
		"busy":   func(w http.ResponseWriter) { w.WriteHeader(http.StatusServiceUnavailable) },
		"broken": func(http.ResponseWriter) { panic(http.ErrAbortHandler) },
	} {
		var requests atomic.Int64
		own := httptest.NewServer(onlyCalls(func(w http.ResponseWriter, r *http.Request) {
			answerAs(w, r.Host)
			w.Header().Set("Connection", "close") // or net/http would repeat the broken request by itself
			switch requests.Add(1) {
			case 1:
				fmt.Fprint(w, `{"keys":[{"key":"a","etag":"1"}],"next":"a","index":1}`)
			case 2:
				fail(w)
			default:
				fmt.Fprint(w, `{"keys":[{"key":"b","etag":"1"}],"index":1}`)
			}
		}))
		defer own.Close()
		other := httptest.NewServer(onlyCalls(func(w http.ResponseWriter, r *http.Request) {
			answerAs(w, r.Host)
			http.Error(w, `{"error":"list_changed"}`, http.StatusConflict)
		}))
		defer other.Close()

		c := connect(t, own.Listener.Addr().String(), other.Listener.Addr().String())
		entries, err := collect(c.List(within(t), ""))
		if err != nil || len(entries) != 2 {
			t.Errorf("%s: the listing has %d of 2 keys, and the error %v", name, len(entries), err)
		}
	}
}
