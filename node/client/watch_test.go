package client_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"raftlab/node/client"
)

func TestWatchWithTellsWhenAndWhyItIsDown(t *testing.T) {
	var asked atomic.Int32
	c := connect(t, fakeNode(t, func(w http.ResponseWriter, _ *http.Request) {
		switch asked.Add(1) {
		case 1:
			w.WriteHeader(http.StatusTooManyRequests)
			fmt.Fprint(w, `{"error":"too_many_requests","message":"too many watches"}`)
		case 2:
			fmt.Fprintln(w, `{"type":"state","changes":[{"key":"a","version":1}]}`)
		case 3:
			fmt.Fprintln(w, `{"type":"synced","cursor":"c-1"}`+"\n"+`{"type":"progress"}`+"\n"+`{"type":"end","reason":"no_leader"}`)
		default:
			fmt.Fprintln(w, `{"type":"progress","cursor":"c-1"}`)
		}
	}))
	want := []string{"too many watches", "after 1 keys of the initial state", "up", "no_leader", "up"}
	for event, err := range c.WatchWith(within(t), client.WatchOptions{}) {
		got := "up"
		if event.Down != nil {
			got = event.Down.Error()
		}
		if err != nil || !strings.Contains(got, want[0]) {
			t.Fatalf("the watch says %q with the error %v, want %q", got, err, want[0])
		}
		want = want[1:]
		if len(want) == 0 {
			break
		}
	}
}

func TestWatchesAvoidANodeThatHangs(t *testing.T) {
	var stalls atomic.Int32
	hung := fakeNode(t, func(_ http.ResponseWriter, r *http.Request) {
		stalls.Add(1)
		panic(http.ErrAbortHandler)
	})
	works := fakeNode(t, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, `{"type":"synced"}`) })
	c, _ := client.New(client.Config{Nodes: []string{hung, works}, Attempt: time.Minute})
	defer c.Close()
	for range 40 {
		for range c.Watch(within(t), "") {
			break
		}
	}
	if stalls.Load() > 1 {
		t.Errorf("40 watches tried the node %d times, want at most once", stalls.Load())
	}
}

func TestAReplyWithoutAVersionIsAnError(t *testing.T) {
	for _, etag := range []string{"", `"5e1f"`, `"123-456"`} {
		c, ctx := connect(t, fakeNode(t, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("ETag", etag)
			w.Header().Del("Raft-Index")
			_, _ = io.WriteString(w, `{"keys":[{"key":"k"}],"succeeded":true,"results":[{"key":"k","existed":true}]}`)
		})), within(t)
		_, put := c.Put(ctx, "k", client.Value{})
		_, get := c.Get(ctx, "k")
		_, list := collect(c.List(ctx, ""))
		_, txn := c.Txn(ctx, client.Txn{Then: []client.Op{client.OpGet("k")}})
		_, lock := c.Lock(ctx, "k", time.Hour)
		errs := []error{put, get, list, txn, lock}
		if slices.ContainsFunc(errs, func(err error) bool { return err == nil || !strings.Contains(err.Error(), "no version") }) {
			t.Errorf("with the ETag %s, the errors are %q", etag, errs)
		}
		if client.OutcomeOf(put) != client.OK || client.OutcomeOf(lock) != client.Failed {
			t.Errorf("Put says %q, and Lock says %q; want that the write took effect, and that the lock has failed", put, lock)
		}
	}
}

func TestOnlyAWatchThatAsksForRenewalsGetsThem(t *testing.T) {
	c, ctx := connect(t, sharedNode(t)), within(t)
	for _, asks := range []bool{false, true} {
		key := fmt.Sprint("renewed/", asks)
		version, _ := c.Put(ctx, key, client.Value{TTL: time.Hour})
		for event, err := range c.WatchWith(ctx, client.WatchOptions{Key: key, Renewals: asks}) {
			if event.Reset {
				err = c.Renew(ctx, key, client.IfVersion(version))
				transact(t, c, client.OpDelete(key))
			}
			if err != nil {
				t.Fatal(err)
			}
			if !event.Reset && len(event.Changes) > 0 {
				if event.Changes[0].Renewed != asks {
					t.Errorf("with Renewals = %t, the first change is %+v", asks, event.Changes[0])
				}
				break
			}
		}
		if err := c.Renew(ctx, key); !errors.Is(err, client.ErrCondition) || client.OutcomeOf(err) != client.Failed {
			t.Errorf("the renewal of a deleted key returned %v", err)
		}
	}
}

func TestAWriteCanKeepTheTimeThatItsKeyHasLeft(t *testing.T) {
	c, ctx := connect(t, sharedNode(t)), within(t)
	_, _, first := c.AddInWindow(ctx, "kept", 1, time.Hour)
	_, _, second := c.AddInWindow(ctx, "kept", 1, 9*time.Hour)
	_, put := c.Put(ctx, "kept", client.Value{KeepTTL: true})
	v, get := c.Get(ctx, "kept")
	if err := errors.Join(first, second, put, get); err != nil || v.ExpiresIn.Round(time.Hour) != time.Hour {
		t.Errorf("the key has %v left, want an hour: %v", v.ExpiresIn, err)
	}
}
