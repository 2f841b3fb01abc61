package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	goclient "raftlab/node/client"
	"raftlab/node/internal/kv"
)

// A caller can't tell a merged Get from a single one, so each guarantee is tested in both forms. All times are virtual.
var guaranteesOfGet = map[string]func(*testing.T, *readers){
	"it returns what is stored":                    getReturnsWhatIsStored,
	"a cancelled call ends at once, and no other":  cancelledGetEndsNoOther,
	"the node notices that its callers have gone":  nodeNoticesCancelledGets,
	"a deadline ends only its own call":            deadlineEndsOnlyItsGet,
	"a refusal of the node needs one round trip":   refusalReachesEachGet,
	"each key has its own rights":                  eachGetHasItsOwnRights,
	"a proxy may pass only GET":                    getPassesAProxyForGET,
	"small values need no budget":                  smallGetsNeedNoBudget,
	"a large value delays only its reader":         largeValueDelaysOnlyItsGet,
	"no reply to small reads takes much memory":    repliesToSmallGetsStaySmall,
	"a value shows one state while its key is hot": getShowsOneState,
}

func TestEachGuaranteeOfAGetHoldsAloneAndMerged(t *testing.T) {
	for name, guarantee := range guaranteesOfGet {
		for form, merges := range map[string]bool{"alone": false, "merged": true} {
			t.Run(name+"/"+form, func(t *testing.T) {
				inVirtualTime(t, func(t *testing.T) {
					r := newReaders(t, merges)
					guarantee(t, r)
					if r.sawMerged.Load() != merges {
						t.Errorf("a request was merged: %t, want %t", !merges, merges)
					}
				})
			})
		}
	}
}

// readers are the callers of Get in a test, and the proxy through which they reach a node. They may read the keys below "a/".
type readers struct {
	*member
	t      *testing.T
	proxy  string
	shared *goclient.Client // nil if each call has a client of its own

	handle    http.HandlerFunc // by default, the node
	perByte   time.Duration    // the time that a reply takes on its connection
	sawMerged atomic.Bool
}

func newReaders(t *testing.T, merges bool) *readers {
	tokens := new(Tokens)
	setGrants(t, tokens, Grant{Name: "shop", Token: "secret", Read: []string{"a/"}})
	r := &readers{t: t, member: startOne(t, func(c *Config) { c.Tokens = tokens })}
	r.handle = r.server.ServeHTTP

	arrived := make(chan struct{})
	r.proxy = startProxy(t, func(w http.ResponseWriter, request *http.Request) {
		if request.URL.Path == keysPrefix+"busy" {
			arrived <- struct{}{}
			<-request.Context().Done()
			return
		}
		if request.URL.Path == txnPath {
			r.sawMerged.Store(true)
		}
		r.handle(w, request)
	})

	if merges {
		r.shared = r.connect()
		for range 2 { // while these two hang, the client merges all others
			go r.shared.Get(t.Context(), "busy")
			<-arrived
		}
	}
	return r
}

// startProxy returns the address of a handler.
func startProxy(t *testing.T, handle http.HandlerFunc) string {
	listener, err := listenFor(t)
	if err != nil {
		t.Fatal(err)
	}
	run(t, &http.Server{Handler: handle}, listener)
	return listener.Addr().String()
}

func (r *readers) connect() *goclient.Client {
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := memoryOf(r.t).dial(ctx, network, address)
		return slowConn{conn, &r.perByte}, err
	}
	c, err := goclient.New(goclient.Config{Nodes: []string{r.proxy}, Token: "secret", Attempt: time.Minute, Dial: dial})
	if err != nil {
		panic(err)
	}
	r.t.Cleanup(c.Close)
	return c
}

type slowConn struct {
	net.Conn
	perByte *time.Duration
}

func (c slowConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if n > 0 {
		time.Sleep(time.Duration(n) * *c.perByte)
	}
	return n, err
}

func (r *readers) put(target, value string, headers ...string) {
	do(r.t, r.member, "PUT", keysPrefix+target, value, append(headers, "Authorization", "Bearer all")...).want(r.t, 200)
}

// fill writes some keys with values of one size.
func (r *readers) fill(count, bytes int) (keys []string) {
	for i := range count {
		keys = append(keys, fmt.Sprint("a/", bytes, "/", i))
		r.put(keys[i], strings.Repeat("v", bytes))
	}
	return keys
}

// delay makes each request wait for a second.
func (r *readers) delay() {
	serve := r.handle
	r.handle = func(w http.ResponseWriter, request *http.Request) {
		select {
		case <-time.After(time.Second):
			serve(w, request)
		case <-r.t.Context().Done():
		}
	}
}

// outcomeOfGet is what a caller sees.
type outcomeOfGet struct {
	value goclient.Value
	err   error
	took  time.Duration
}

// begin calls Get, and returns a function that waits for it.
func (r *readers) begin(ctx context.Context, key string) func() outcomeOfGet {
	c := r.shared
	if c == nil {
		c = r.connect()
	}

	done := make(chan outcomeOfGet, 1)
	go func() {
		began := time.Now()
		value, err := c.Get(ctx, key)
		done <- outcomeOfGet{value, err, time.Since(began)}
	}()
	return func() outcomeOfGet { return <-done }
}

// getAll reads the keys at the same time.
func (r *readers) getAll(keys ...string) (outcomes []outcomeOfGet) {
	var calls []func() outcomeOfGet
	for _, key := range keys {
		calls = append(calls, r.begin(r.t.Context(), key))
	}
	for _, wait := range calls {
		outcomes = append(outcomes, wait())
	}
	return outcomes
}

// want checks the error of a call, and that it has taken no longer than merging may add to `took`.
func (o outcomeOfGet) want(t *testing.T, err error, took time.Duration) {
	t.Helper()
	if !errors.Is(o.err, err) || o.took > took+2*time.Millisecond {
		t.Errorf("Get returned %v after %v, want %v after %v", o.err, o.took, err, took)
	}
}

func (o outcomeOfGet) wantCode(t *testing.T, code string) {
	t.Helper()
	if e, ok := errors.AsType[*goclient.Error](o.err); !ok || e.Code != code {
		t.Errorf("Get returned %v, want the code %s", o.err, code)
	}
}

func getReturnsWhatIsStored(t *testing.T, r *readers) {
	large := strings.Repeat("v", kv.ValueBytesMax)
	r.put("a/text?ttl=1h", "grün <\n\u2028", "Content-Type", "text/plain")
	r.put("a/json", `{"a": 1}`, "Content-Type", typeJSON)
	r.put("a/binary", "\xff\x00")
	r.put("a/%20%3F%22", "")
	r.put("a/lock?ttl=1h", `{"token":0}`, "Raft-Lock", "true", "If-None-Match", "*")
	r.put("a/large", large)
	want := []goclient.Value{
		{Data: []byte("grün <\n\u2028"), ContentType: typeText, TTL: time.Hour, ExpiresIn: time.Hour},
		{Data: []byte(`{"a": 1}`), ContentType: typeJSON},
		{Data: []byte{0xff, 0}, ContentType: typeBinary},
		{Data: []byte{}, ContentType: typeBinary},
		{Data: []byte(`{"token":0}`), ContentType: typeBinary, TTL: time.Hour, ExpiresIn: time.Hour, IsLock: true},
		{Data: []byte(large), ContentType: typeBinary},
	}

	keys := []string{"a/text", "a/json", "a/binary", `a/ ?"`, "a/lock", "a/large", "a/missing"}
	got := r.getAll(keys...)
	for i := range want {
		item, _, _ := r.store.Get(keys[i])
		want[i].Version = goclient.Version(item.ModIndex)
		got[i].value.ExpiresIn = got[i].value.ExpiresIn.Round(time.Hour)
		if !reflect.DeepEqual(got[i].value, want[i]) {
			t.Errorf("%s is read as %.40v with the error %v, want %.40v", keys[i], got[i].value, got[i].err, want[i])
		}
	}
	got[len(want)].want(t, goclient.ErrNotFound, 0)
}

func cancelledGetEndsNoOther(t *testing.T, r *readers) {
	r.put("a/k", "v")
	r.delay()
	ctx, cancel := context.WithCancel(t.Context())
	defer time.AfterFunc(100*time.Millisecond, cancel).Stop()

	cancelled, other := r.begin(ctx, "a/k"), r.begin(t.Context(), "a/k")
	cancelled().want(t, context.Canceled, 100*time.Millisecond)
	other().want(t, nil, time.Second)
}

func nodeNoticesCancelledGets(t *testing.T, r *readers) {
	var running atomic.Int32
	r.handle = func(_ http.ResponseWriter, request *http.Request) {
		running.Add(1)
		defer running.Add(-1)
		_, _ = io.Copy(io.Discard, request.Body) // only then does net/http watch the connection
		<-request.Context().Done()
	}

	ctx, cancel := context.WithCancel(t.Context())
	first, second := r.begin(ctx, "a/1"), r.begin(ctx, "a/2")
	time.Sleep(100 * time.Millisecond)
	cancel()
	first()
	second()

	synctest.Wait()
	if running.Load() != 0 {
		t.Errorf("%d requests go on", running.Load())
	}
}

func deadlineEndsOnlyItsGet(t *testing.T, r *readers) {
	r.put("a/k", "v")
	r.delay()
	ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
	defer cancel()

	hurried, other := r.begin(ctx, "a/k"), r.begin(t.Context(), "a/k")
	hurried().want(t, context.DeadlineExceeded, 500*time.Millisecond)
	other().want(t, nil, time.Second)
}

func refusalReachesEachGet(t *testing.T, r *readers) {
	r.server.keys.inFlight.Add(r.server.keys.inFlightMax)
	r.delay()
	ctx, cancel := context.WithTimeout(t.Context(), 1500*time.Millisecond)
	defer cancel()

	r.begin(ctx, "a/k")().wantCode(t, "too_many_requests")
}

func eachGetHasItsOwnRights(t *testing.T, r *readers) {
	r.put("a/k", "v")
	r.put("b/k", "hidden")

	got := r.getAll("a/k", "b/k")
	got[0].want(t, nil, 0)
	got[1].wantCode(t, "forbidden")
}

func getPassesAProxyForGET(t *testing.T, r *readers) {
	keys := r.fill(3, 1)
	r.handle = onlyGET(r.handle)
	for _, got := range r.getAll(keys...) {
		got.want(t, nil, 0)
	}
}

func onlyGET(serve http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet {
			w.WriteHeader(http.StatusMethodNotAllowed)
			return
		}
		serve(w, r)
	}
}

func smallGetsNeedNoBudget(t *testing.T, r *readers) {
	keys := slices.Concat(r.fill(40, 1000), r.fill(10, 4000), r.fill(2, largeValue-1))
	for _, b := range []*replyBudget{r.server.keys.values, r.server.keys.lists, r.server.keys.results} {
		if !b.memory.TryAcquire(b.bytesMax) {
			t.Fatal("a budget is in use")
		}
	}

	for _, got := range r.getAll(keys...) {
		got.want(t, nil, 0)
	}
}

func largeValueDelaysOnlyItsGet(t *testing.T, r *readers) {
	keys := slices.Concat(r.fill(5, 2), r.fill(1, 900_000), r.fill(1, 15_000))
	r.perByte = 4 * time.Microsecond

	got := r.getAll(keys...)
	for _, small := range got[:5] {
		small.want(t, nil, 10*time.Millisecond)
	}
	got[5].want(t, nil, 4*time.Second)
}

func repliesToSmallGetsStaySmall(t *testing.T, r *readers) {
	r.handle = func(w http.ResponseWriter, request *http.Request) {
		r.server.ServeHTTP(w, request)
		if length, _ := strconv.Atoi(w.Header().Get("Content-Length")); length >= largeValue {
			t.Errorf("a reply has %d bytes", length)
		}
	}
	r.put("a/escaped", strings.Repeat("\x01", 2000)) // six times as long in JSON

	r.getAll(r.fill(100, 1)...) // so that the client expects tiny values
	for _, got := range r.getAll(slices.Repeat([]string{"a/escaped"}, 128)...) {
		if len(got.value.Data) != 2000 {
			t.Errorf("got %d bytes and the error %v", len(got.value.Data), got.err)
		}
	}
}

func getShowsOneState(t *testing.T, r *readers) {
	r.put("a/k", "v")
	var writes atomic.Int32
	var writers sync.WaitGroup
	defer writers.Wait()
	r.handle = func(w http.ResponseWriter, request *http.Request) {
		target := []string{"a/k", "a/k?ttl=1h"}[writes.Add(1)%2]
		writers.Go(func() { r.put(target, "v") })
		r.server.ServeHTTP(w, request)
	}

	for _, got := range r.getAll(slices.Repeat([]string{"a/k"}, 100)...) {
		if got.err != nil || (got.value.TTL == 0) != (got.value.ExpiresIn == 0) {
			t.Errorf("got %+v and the error %v", got.value, got.err)
		}
	}
}

func TestOnlyATransactionOfGetsMayOmitValues(t *testing.T) {
	m := startOne(t, nil)
	for _, body := range []string{`{"then":[{"delete":"k"}]}`, `{"if":[{"key":"k","absent":false}],"then":[{"get":"k"}]}`} {
		do(t, m, "POST", txnPath+"?omit_large", body).wantError(t, 400, "bad_parameter")
	}
}

func TestATransactionTellsTheTimeLeftOfTheValueThatItHasRead(t *testing.T) {
	m := startOne(t, nil)
	for target, next := range map[string]string{
		"/k?ttl=1h": `{"put":"k","value":"2"}`, "/k?ttl=2h": `{"delete":"k"}`, "/k?ttl=1m": `{"put":"k","value":"2","ttl":"1h"}`,
		"/k": `{"put":"k","value":"2","ttl":"1h"}`,
	} {
		do(t, m, "PUT", target, "1").want(t, 200)
		var reply txnReply
		decode(t, txn(t, m, `{"then":[{"get":"k"},`+next+`]}`).want(t, 200), &reply)

		read := reply.Results[0]
		if (read.TTL == 0) != (read.ExpiresIn == 0) || read.ExpiresIn > read.TTL {
			t.Errorf("after PUT %s, a get before %s has the TTL %d ms, of which %d are left", target, next, read.TTL, read.ExpiresIn)
		}
	}
}

func TestAWriteOfTheGoClientListsNothingAndNeedsOnlyItsOwnRight(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		tokens := new(Tokens)
		setGrants(t, tokens, Grant{Name: "shop", Token: "secret", Write: []string{"a/"}})
		m := startOne(t, func(c *Config) { c.Tokens = tokens })
		proxy := startProxy(t, func(w http.ResponseWriter, r *http.Request) {
			since := r.Header.Get("Idempotency-Since")
			hasOldIndex := since != "" && since != fmt.Sprint(m.store.Applied())
			if r.URL.Path == keysPath || hasOldIndex {
				t.Errorf("%s %s has the index %q, and the node %d", r.Method, r.URL, since, m.store.Applied())
			}
			m.server.ServeHTTP(w, r)
		})
		c := connectInMemory(t, proxy)

		for name, write := range map[string]func() error{
			"Put":          func() error { _, err := c.Put(t.Context(), "a/k", goclient.Value{}); return err },
			"Add":          func() error { _, err := c.Add(t.Context(), "a/n", 1); return err },
			"DeletePrefix": func() error { _, _, err := c.DeletePrefix(t.Context(), "a/"); return err },
		} {
			time.Sleep(2 * time.Second)
			do(t, m, "PUT", "/v1/kv/a/k", "v", "Authorization", "Bearer all").want(t, 200)
			err := write()
			if err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
	})
}

func connectInMemory(t *testing.T, address string) *goclient.Client {
	c, err := goclient.New(goclient.Config{Nodes: []string{address}, Token: "secret", Dial: memoryOf(t).dial})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}
