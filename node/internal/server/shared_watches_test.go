package server

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"raftlab/internal/testenv"
	goclient "raftlab/node/client"
	"raftlab/node/internal/sharedwatch"
)

// A caller can't tell a shared watch from a single one, so each guarantee is tested in both forms, behind each kind of proxy. All times
// are virtual.
var guaranteesOfWatch = map[string]func(*testing.T, *watchers){
	"an ended watch soon leaves its node, and no other notices": endedWatchLeavesItsNode,
	"a deadline ends only its own watch":                        deadlineEndsOnlyItsWatch,
	"each watch has its own rights":                             eachWatchHasItsOwnRights,
	"an ended watch frees its place in the limit":               endedWatchFreesItsPlace,
	"a stalled loop delays no other, and misses nothing":        stalledWatchDelaysNoOther,
}

// proxies pass requests to three nodes.
var proxies = map[string]func(nodes []*member) http.HandlerFunc{
	"round robin": roundRobin,
	"only GET":    func(nodes []*member) http.HandlerFunc { return onlyGET(roundRobin(nodes)) },
	"a node for each method": func(nodes []*member) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodDelete {
				nodes[0].server.ServeHTTP(w, r)
			} else {
				nodes[1].server.ServeHTTP(w, r)
			}
		}
	},
	"DELETE hangs": func(nodes []*member) http.HandlerFunc {
		serve := roundRobin(nodes)
		return func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodDelete {
				<-r.Context().Done()
			} else {
				serve(w, r)
			}
		}
	},
}

func roundRobin(nodes []*member) http.HandlerFunc {
	var requests atomic.Int64
	return func(w http.ResponseWriter, r *http.Request) { nodes[requests.Add(1)%3].server.ServeHTTP(w, r) }
}

func TestEachGuaranteeOfAWatchHoldsAloneAndShared(t *testing.T) {
	testenv.Long(t)
	for name, guarantee := range guaranteesOfWatch {
		t.Run(name+"/alone", func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) { guarantee(t, newWatchers(t, withoutSharing)) })
		})
		for kind, proxy := range proxies {
			t.Run(name+"/shared/"+kind, func(t *testing.T) {
				inVirtualTime(t, func(t *testing.T) { guarantee(t, newWatchers(t, proxy)) })
			})
		}
	}
}

func withoutSharing(nodes []*member) http.HandlerFunc {
	serve := roundRobin(nodes)
	return func(w http.ResponseWriter, r *http.Request) {
		r.Header.Del(sharedwatch.Header)
		serve(w, r)
	}
}

// watchers are the watches of one client, which may read the keys below "a/" and "b/".
type watchers struct {
	t      *testing.T
	nodes  []*member
	tokens *Tokens
	client *goclient.Client
	opened atomic.Int64 // requests for a watch
}

func newWatchers(t *testing.T, proxy func([]*member) http.HandlerFunc) *watchers {
	w := &watchers{t: t, tokens: new(Tokens)}
	setGrants(t, w.tokens, Grant{Name: "shop", Token: "secret", Read: []string{"a/", "b/"}})
	w.nodes, _ = startThree(t, func(c *Config) { c.Tokens = w.tokens }, "Authorization", "Bearer all")

	serve := proxy(w.nodes)
	w.client = connectInMemory(t, startProxy(t, func(to http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet && r.URL.Path == watchPath {
			w.opened.Add(1)
		}
		serve(to, r)
	}))
	return w
}

// loop is a watch whose loop the test advances. It asks for no progress in the time of a test.
type loop struct {
	t    *testing.T
	next func() (goclient.Event, error, bool)
	stop func()
}

// open returns after the state of the key.
func (w *watchers) open(ctx context.Context, key string) loop {
	w.t.Helper()
	next, stop := iter.Pull2(w.client.WatchWith(ctx, goclient.WatchOptions{Key: key, Progress: time.Minute}))
	w.t.Cleanup(stop)
	event, err, _ := next()
	if err != nil || !event.Reset {
		w.t.Fatalf("the watch of %s begins with %+v and the error %v", key, event, err)
	}
	return loop{w.t, next, stop}
}

func (w *watchers) openMany(count int, key string) (loops []loop) {
	for range count {
		loops = append(loops, w.open(w.t.Context(), key))
	}
	return loops
}

func (w *watchers) put(key, value string) {
	do(w.t, w.nodes[0], "PUT", keysPrefix+key, value, "Authorization", "Bearer all").want(w.t, 200)
}

func (w *watchers) countAtNodes() (count int64) {
	for _, m := range w.nodes {
		count += m.server.keys.waiting.Load()
	}
	return count
}

// want skips progress, and accepts no event with Down or Reset.
func (l loop) want(value string) {
	l.t.Helper()
	event, err, _ := l.next()
	for err == nil && event.Down == nil && !event.Reset && len(event.Changes) == 0 {
		event, err, _ = l.next()
	}
	if err != nil || event.Down != nil || event.Reset || string(event.Changes[0].Value.Data) != value {
		l.t.Fatalf("the watch has yielded %.80v and the error %v, want the change to %.40s", event, err, value)
	}
}

// endTime is the longest time for which an ended watch may stay at its node.
const endTime = 5 * time.Second

func endedWatchLeavesItsNode(t *testing.T, w *watchers) {
	lasting := w.openMany(3, "a/k")
	for round := range 5 {
		for _, brief := range w.openMany(30, "a/brief") {
			brief.stop()
		}
		time.Sleep(endTime)

		w.put("a/k", fmt.Sprint(round))
		for _, l := range lasting {
			l.want(fmt.Sprint(round))
		}
		if count := w.countAtNodes(); count != 3 {
			t.Fatalf("the nodes have %d watches, want 3", count)
		}
	}
}

func deadlineEndsOnlyItsWatch(t *testing.T, w *watchers) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	hurried := w.open(ctx, "a/k") // its request becomes a stream
	others := w.openMany(3, "a/k")

	_, err, _ := hurried.next()
	if !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("the watch ended with %v, want its deadline", err)
	}
	time.Sleep(endTime)
	w.put("a/k", "v")
	for _, l := range others {
		l.want("v")
	}
}

func eachWatchHasItsOwnRights(t *testing.T, w *watchers) {
	revoked, others := w.open(t.Context(), "b/k"), w.openMany(3, "a/k")
	setGrants(t, w.tokens, Grant{Name: "shop", Token: "secret", Read: []string{"a/"}})
	w.put("b/k", "hidden")
	w.put("a/k", "v")

	event, err, _ := revoked.next()
	if e, ok := errors.AsType[*goclient.Error](err); !ok || e.Code != "forbidden" {
		t.Errorf("without its right, the watch has yielded %+v and the error %v", event, err)
	}
	for _, l := range others {
		l.want("v")
	}
}

func endedWatchFreesItsPlace(t *testing.T, w *watchers) {
	for _, m := range w.nodes {
		m.server.keys.waitingMax = 4
	}
	w.openMany(3, "a/k")
	for range 10 { // more than the nodes have room for
		w.open(t.Context(), "a/brief").stop()
		time.Sleep(endTime)
	}
}

func stalledWatchDelaysNoOther(t *testing.T, w *watchers) {
	loops := w.openMany(4, "a/k") // the first and the last one have the same node
	stalled, quick := loops[0], loops[3]
	value := func(i int) string { return fmt.Sprint(i, strings.Repeat("v", 50_000)) }
	const writes = 8 // more than the client keeps for a watch

	began := time.Now()
	for i := range writes {
		w.put("a/k", value(i))
		quick.want(value(i))
	}
	if took := time.Since(began); took > time.Second {
		t.Errorf("the other watch has needed %v", took)
	}
	for i := range writes {
		stalled.want(value(i))
	}
}

func TestBehindARoundRobinNoWatchMovesForTheSakeOfAnother(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		w := newWatchers(t, roundRobin)
		endedWatchLeavesItsNode(t, w)
		if opened := w.opened.Load(); opened != 3+5*30 {
			t.Errorf("%d watches have needed %d requests", 3+5*30, opened)
		}
	})
}
