package mixed

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/internal/harness/deployment"
	"raftlab/linearizability"
	raftd "raftlab/node/client"
)

// routes are those of a fake node with a planted fault. Without a route, it acknowledges each request, and its metrics are 0.
type routes map[string]http.HandlerFunc

func replying(status int, body string, headers ...string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		for i := 0; i < len(headers); i += 2 {
			w.Header().Set(headers[i], headers[i+1])
		}
		w.WriteHeader(status)
		io.WriteString(w, body)
	}
}

// programsAt returns programs whose only node is a fake. It must be called in a bubble.
func programsAt(t *testing.T, planted routes) *programs {
	mux := http.NewServeMux()
	mux.Handle("/", replying(http.StatusOK, ""))
	for pattern, handler := range planted {
		mux.Handle(pattern, handler)
	}
	node := httptest.NewTestServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		w.Header().Set("Raft-Served-By", "n1:80")
		w.Header().Set("Raft-Index", "7")
		w.Header().Set("ETag", `"7"`)
		mux.ServeHTTP(w, r)
	}))

	cluster := Cluster{
		Dial:          node.Client().Transport.(*http.Transport).DialContext,
		CheckReply:    func(*http.Response, []byte) string { return "" },
		TimersChanged: func() bool { return false },
		Metrics: func(context.Context, string, string) ([]byte, error) {
			return []byte("\nraftd_watches 0\n" + installedSnapshots + " 0\n"), nil
		},
	}
	p, err := startPrograms(Application{}, cluster, map[string]string{"n1": "n1:80"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.end)
	return p
}

// pages answers the first pages of the lister, and then all others with `later`.
func pages(later http.HandlerFunc) routes {
	return routes{"GET /v1/kv": func(w http.ResponseWriter, r *http.Request) {
		switch query := r.URL.Query(); {
		case !query.Has("after"):
			io.WriteString(w, `{"keys":[{"key":"tree/0","value":"first_"}],"next":"tree/0"}`)
		case query.Get("after") == "tree/0":
			io.WriteString(w, `{"keys":[{"key":"tree/1","value":"first_"}],"next":"tree/1"}`)
		default:
			later(w, r)
		}
	}}
}

var listChanged = replying(http.StatusConflict, `{"error":"list_changed"}`)

func listAgain(p *programs, ctx context.Context, op linearizability.Operation) error {
	p.tree = "old"
	return p.list(ctx, op)
}

func TestEachRoleFindsItsPlantedFault(t *testing.T) {
	get := func(p *programs, ctx context.Context, op linearizability.Operation) error {
		return (&registerCall{client: p.first, op: op}).execute(ctx)
	}
	afterHolder := func(p *programs, ctx context.Context, op linearizability.Operation) error {
		p.hold(ctx, op)
		return p.hold(ctx, op)
	}
	slowly := func(http.ResponseWriter, *http.Request) { time.Sleep(100 * time.Millisecond) }
	queue := func(w http.ResponseWriter, r *http.Request) {
		own := r.URL.Query().Get("prefix") + r.Header.Get("Raft-Contender")
		fmt.Fprintf(w, `{"keys":[{"key":%q,"etag":"7","lock":true,"ttl_ms":1000,"value":"{\"token\":0}"}]}`, own)
	}
	fullBatch := `{"results":[` + strings.Repeat(`{"status":200},`, batchPuts-1) + `{"status":200}]}`

	for want, c := range map[string]struct {
		play    func(*programs, context.Context, linearizability.Operation) error
		planted routes
	}{
		"a Get mixes two states":     {get, routes{"GET /v1/kv/key": replying(200, "v_", "Raft-Ttl-Ms", "1000")}},
		"an Add of 1 returned 2":     {(*programs).increment, routes{"POST /v1/txn": replying(200, `{"succeeded":true,"results":[{"version":7,"value":"2"}]}`)}},
		"has overwritten a later":    {(*programs).cancelWrite, routes{"PUT /v1/kv/key": slowly, "GET /v1/kv/key": replying(200, "older 1")}},
		"a listing mixes two states": {listAgain, pages(replying(200, `{"keys":[{"key":"tree/2","value":"new_"}]}`))},
		"a page lacks the key":       {listAgain, pages(replying(200, `{"keys":[]}`))},
		"has neither restarted":      {listAgain, pages(listChanged)},
		"token has fallen":           {afterHolder, routes{"GET /v1/kv": queue}},
		"second PUT of an expired":   {(*programs).expire, routes{"GET /v1/kv/": replying(404, `{"error":"key_not_found"}`)}},
		"incomplete upload":          {(*programs).stallUpload, nil},
		"doesn't fit its results":    {(*programs).sendBatches, routes{"POST /v1/batch": replying(207, fullBatch)}},
		"only 3 of their keys": {(*programs).sendBatches, routes{
			"POST /v1/batch": replying(200, fullBatch), "POST /v1/txn": replying(200, `{"succeeded":true,"results":[{"deleted":3}]}`),
		}},
	} {
		t.Run(want, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), Patience)
				defer cancel()
				wantViolation(t, c.play(programsAt(t, c.planted), ctx, linearizability.Operation{ID: 1, Node: "n1", Key: "key"}), want)
			})
		})
	}
}

func wantViolation(t *testing.T, err error, text string) {
	t.Helper()
	if !isViolation(err) || !strings.Contains(err.Error(), text) {
		t.Errorf("got the error %v, want a violation with %q", err, text)
	}
}

func TestASnapshotExplainsAChangedListing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := programsAt(t, pages(listChanged))
		installed := 0
		p.Metrics = func(context.Context, string, string) ([]byte, error) {
			installed++
			return fmt.Appendf(nil, "\n%s %d\n", installedSnapshots, installed), nil
		}
		if err := listAgain(p, t.Context(), linearizability.Operation{Node: "n1"}); err != nil {
			t.Error(err)
		}
	})
}

func TestAnEarlierListingThatBrokeOffExplainsAChangedListing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := programsAt(t, pages(listChanged))
		p.listingBroke = time.Now()
		if err := listAgain(p, t.Context(), linearizability.Operation{Node: "n1"}); err != nil {
			t.Error(err)
		}
	})
}

func TestASlowSmallGetFailsOnlyForTheCheckOfGuarantees(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := programsAt(t, routes{"GET /v1/kv/": func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }})
		got := p.onRegister(t.Context(), linearizability.Operation{ID: 1, Kind: linearizability.Get, Key: smallPrefix})
		if got.Outcome != linearizability.Failed || got.Bug || got.Marks != (linearizability.Marks{AnyNode: true, NoReply: true}) {
			t.Errorf("got %+v", got)
		}
	})
}

func TestDamagedPaddingIsAValueThatNobodyWrote(t *testing.T) {
	whole := string(pad("c1-1", 100))
	if unpad(whole, 100) != "c1-1" || unpad(whole[:50], 100) == "c1-1" {
		t.Errorf("the whole value is %q, and half of it %q", unpad(whole, 100), unpad(whole[:50], 100))
	}
}

func TestAWatchMayRepeatAValueOnlyInAReset(t *testing.T) {
	events := func(isReset bool) func() (raftd.Event, error, bool) {
		values := []string{"before", "after"}
		return func() (raftd.Event, error, bool) {
			change := raftd.Change{Value: raftd.Value{Data: []byte(values[0])}}
			values = values[1:]
			return raftd.Event{Reset: isReset, Changes: []raftd.Change{change}}, nil, true
		}
	}

	if err := expectChange(events(true), "before", "after"); err != nil {
		t.Error(err)
	}
	wantViolation(t, expectChange(events(false), "before", "after"), `a watch got "before" after "before"`)
}

func TestEndedWatchesMustLeaveTheNodes(t *testing.T) {
	p := &programs{addresses: map[string]string{"n1": "n1:80", "n2": "n2:80"}}
	p.Metrics = func(context.Context, string, string) ([]byte, error) { return []byte("\nraftd_watches 1\n"), nil }
	wantViolation(t, p.checkWatchesLeft(t.Context()), "the nodes still have 2 watches")
}

func TestABurstMustLeaveFewConnections(t *testing.T) {
	var open openConnections
	for range idleMax + 1 {
		conn, _ := net.Pipe()
		open.add(&connection{Conn: conn, address: "n1:80"})
	}
	wantViolation(t, open.checkFew(), "65 idle connections to n1:80")

	open.all[0].Close()
	if err := open.checkFew(); err != nil {
		t.Error(err)
	}
}

func TestMostSeedsHaveEachRoleAndAllLeaveRoomForCallers(t *testing.T) {
	const seeds, callersMin = 100, 8
	present := map[*role]int{}
	for seed := range uint64(seeds) {
		a := Draw(rand.New(rand.NewPCG(seed, 0)), deployment.Deployment{ValueSize: deployment.MiB})
		if len(a.roles) > Clients-callersMin {
			t.Fatalf("%v leaves too few callers", a)
		}
		for _, r := range roles {
			present[r] += min(a.count(r), 1)
		}
	}

	for _, r := range roles {
		if present[r] < seeds*3/4 {
			t.Errorf("%d of %d seeds have %s", present[r], seeds, r.name)
		}
	}
}
