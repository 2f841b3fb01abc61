package httpkv_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"raftlab/harness"
	"raftlab/harness/attempt"
	"raftlab/harness/systems/httpkv"
	"raftlab/internal/testenv"
	"raftlab/internal/text/mask"
	"raftlab/linearizability"
)

// described returns a store with a thin description.
func described() *httpkv.System {
	return &httpkv.System{
		Requests: map[linearizability.Kind]string{
			linearizability.Get: "GET /kv/{key}", linearizability.Put: "PUT /kv/{key} {value}", linearizability.Delete: "DELETE /kv/{key}",
			linearizability.CAS: "PUT /kv/{key}?expect={expect} {value}",
		},
		Replies:   &httpkv.Replies{Missing: []string{"404"}, Mismatch: []string{"409"}},
		Reconnect: true,
	}
}

func listen(t *testing.T, handler http.HandlerFunc) string {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

func send(t *testing.T, store *httpkv.System, op linearizability.Operation, handler http.HandlerFunc) linearizability.Result {
	endpoint := listen(t, handler)
	client, _ := store.Dial("n1", func(context.Context) (string, error) { return endpoint, nil })
	defer client.Close()
	return client.Do(t.Context(), op)
}

// replying returns a node that answers with a line such as "404 no key".
func replying(line string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		var status int
		fmt.Sscan(line, &status)
		w.WriteHeader(status)
		io.WriteString(w, strings.TrimSpace(line[3:]))
	}
}

func operation(kind linearizability.Kind) linearizability.Operation {
	return linearizability.Operation{Kind: kind, Key: "k", Value: "new", Expect: "old"}
}

func TestKeysAndValuesStayTextInEachPlaceOfARequest(t *testing.T) {
	const key, value = `a/b?c#d&e=f g{value}`, `"},"x":"\ &=+%{key}`
	fromForm := func(r *http.Request) (string, string) { return r.FormValue("k"), r.FormValue("v") }
	for line, read := range map[string]func(*http.Request) (string, string){
		"POST /set?k={key}&v={value}": fromForm,
		"POST /set k={key}&v={value}": fromForm,
		"PUT /{key} {value}": func(r *http.Request) (string, string) {
			body, _ := io.ReadAll(r.Body)
			return r.URL.Path[1:], string(body)
		},
		`POST /set {"k":"{key}","v":"{value}","seq":{id}}`: func(r *http.Request) (string, string) {
			var body struct{ K, V string }
			json.NewDecoder(r.Body).Decode(&body)
			return body.K, body.V
		},
	} {
		store := described()
		store.Requests[linearizability.Put] = line
		var gotKey, gotValue string
		send(t, store, linearizability.Operation{Kind: linearizability.Put, Key: key, Value: value}, func(_ http.ResponseWriter, r *http.Request) {
			gotKey, gotValue = read(r)
			if len(r.TransferEncoding) > 0 {
				t.Errorf("%s: the body is %s", line, r.TransferEncoding)
			}
		})

		if err := store.Validate(); err != nil || gotKey != key || gotValue != value {
			t.Errorf("%s: the store got %q and %q (%v)", line, gotKey, gotValue, err)
		}
	}
}

func TestAWriteWithAnUndeclaredReplyHasAnUnknownOutcome(t *testing.T) {
	for _, line := range []string{
		"202", "302", "307", "400", "200 OK", "503 not the leader", `200 {"error":"lost"}`, `200 {"success":false}`, `200 {"Success":false}`,
		`200 {"error":{"code":5}}`, `200 {"error":true}`, `200 {"results":[{"error":"lost"}]}`, `200 {"Err":"ErrWrongLeader"}`,
		`200 {"status":"failed"}`,
	} {
		for _, kind := range []linearizability.Kind{linearizability.Put, linearizability.Delete, linearizability.CAS} {
			if got := send(t, described(), operation(kind), replying(line)); got.Outcome != linearizability.Unknown {
				t.Errorf("a %s with the reply %s is %+v", kind, line, got)
			}
		}
	}
}

func TestAnItemGivesAReplyItsMeaning(t *testing.T) {
	for _, c := range []struct {
		kind        linearizability.Kind
		reply, want string
	}{
		{linearizability.Put, "204", "ok"},
		{linearizability.Put, "200 stored", "ok"},
		{linearizability.Put, "200 not stored", "unknown"},
		{linearizability.Put, `200 {"by":"node 2","index":503}`, "ok"},
		{linearizability.Put, `200 {"by":"n2","index":7,"error":"lost"}`, "unknown"},
		{linearizability.Put, "200 gone", "unknown"},
		{linearizability.Delete, "200 gone", "ok"},
		{linearizability.Delete, "404 no key", "ok"},
		{linearizability.Delete, `200 {"found":false}`, "unknown"},
		{linearizability.Put, "200 10 -1", "failed"},
		{linearizability.Put, "200 c3-1", "unknown"},
		{linearizability.Put, "200 -12", "unknown"},
		{linearizability.CAS, "200 stored", "ok swapped"},
		{linearizability.CAS, "409", "ok"},
		{linearizability.Get, `200 {"value":"new"}`, `ok "new"`},
		{linearizability.Get, `200 {"value":""}`, "failed"},
		{linearizability.Get, `200 {"found":false}`, "ok"},
		{linearizability.Get, "404 no key", "ok"},
		{linearizability.Get, "404 no leader", "failed"},
	} {
		store := described()
		store.Paths.Value = "value"
		store.Replies.Confirmed = []string{"200 =stored", `200 {"by":"*","index":*}`, "delete 200 gone"}
		store.Replies.Missing = []string{"404 !no leader", `200 "found":false`}
		store.Replies.NotExecuted = []string{"200 -1", "404 no leader"}

		result := send(t, store, operation(c.kind), replying(c.reply))
		got := string(result.Outcome)
		if result.Swapped {
			got += " swapped"
		} else if result.Got != nil {
			got += fmt.Sprintf(" %q", *result.Got)
		}
		if err := store.Validate(); got != c.want || err != nil {
			t.Errorf("a %s with the reply %s is %s, want %s; the error is %v", c.kind, c.reply, got, c.want, err)
		}
	}
}

func TestAReplyWithTwoMeaningsIsAnErrorThatShowsBothLines(t *testing.T) {
	store := described()
	store.Places = map[string]string{"confirmed": "line 7", "mismatch": "line 8"}
	store.Replies.Confirmed = []string{`200 "found":true`}
	store.Replies.Mismatch = []string{`200 "ok":false`}

	got := send(t, store, operation(linearizability.CAS), replying(`200 {"found":true,"ok":false}`))
	const want = `line 7: confirmed: 200 "found":true contradicts mismatch: 200 "ok":false (line 8), because this reply to a cas matches both`
	if err := store.Err(); got.Outcome != linearizability.Unknown || !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("got %+v and the error %v", got, err)
	}
}

func TestAnOperationRecordsItsRequestItsReplyAndTheirLineMaskedAndBounded(t *testing.T) {
	mask.Add("made-up-4711")
	got := send(t, described(), operation(linearizability.Get), replying("404 made-up-4711 "+strings.Repeat("x", 1<<20)))

	e := got.Exchange
	if e.Request != "GET /kv/k" || e.Line != "missing: 404" || !strings.HasPrefix(e.Reply, "status 404 ************ xx") || len(e.Reply) > 310 {
		t.Errorf("got %.400v", *e)
	}
}

func TestHeadersHaveTheNumbersOfTheClientAndOfTheRequest(t *testing.T) {
	store := described()
	store.Headers = map[string]string{"X-Client-ID": "c{client}", "X-Request-ID": "{id}"}
	seen := make(chan [2]string, 3)
	record := func(_ http.ResponseWriter, r *http.Request) {
		seen <- [2]string{r.Header.Get("X-Client-ID"), r.Header.Get("X-Request-ID")}
	}

	endpoint := listen(t, record)
	client, _ := store.Dial("n1", func(context.Context) (string, error) { return endpoint, nil })
	client.Do(t.Context(), operation(linearizability.Put))
	client.Do(t.Context(), operation(linearizability.Put))
	send(t, store, operation(linearizability.Put), record)

	first, second, other := <-seen, <-seen, <-seen
	if first[0] != second[0] || first[0] == other[0] || first[1] >= second[1] || second[1] >= other[1] {
		t.Errorf("one client sent %v and %v, and another one %v", first, second, other)
	}
}

func TestARequestCanHaveItsKeyAndItsValueInBase64(t *testing.T) {
	store := described()
	store.Requests[linearizability.Put] = `POST /put {"key":"{key64}","value":"{value64}"}`

	got := send(t, store, operation(linearizability.Put), replying("204"))
	if err := store.Validate(); err != nil || got.Exchange.Request != `POST /put {"key":"aw==","value":"bmV3"}` {
		t.Errorf("got %+v and the error %v", got.Exchange, err)
	}
}

func TestTheStepsOfOneOperationHaveDifferentIDs(t *testing.T) {
	store := described()
	store.Requests[linearizability.Put] = "PUT /kv/{key}?id={id} {value}"

	ids := make(chan string, 2)
	for range 2 {
		send(t, store, operation(linearizability.Put), func(_ http.ResponseWriter, r *http.Request) { ids <- r.FormValue("id") })
	}
	if first := <-ids; first == <-ids {
		t.Errorf("both requests have the id %s", first)
	}
}

func TestACASExpectsTheSpaceAtTheEndOfAValue(t *testing.T) {
	store := described()
	store.Replies.Confirmed = []string{"200"}
	cas := operation(linearizability.CAS)
	cas.Expect = *send(t, store, operation(linearizability.Get), func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "7.0 ") }).Got

	send(t, store, cas, func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.RawQuery != "expect=7.0%20" {
			t.Errorf("the cas has the query %s", r.URL.RawQuery)
		}
	})
}

// A dial that outlasts its request leaves an idle connection too.
func TestAWriteByGETIsNotRepeatedAfterAnIdleConnectionBreaks(t *testing.T) {
	var writes atomic.Int32
	endpoint := listen(t, func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/set" && writes.Add(1) == 1 {
			panic(http.ErrAbortHandler)
		}
	})
	sender := attempt.New()
	defer sender.Close()
	if _, _, err := sender.Fetch(t.Context(), http.MethodGet, "http://"+endpoint, nil, nil); err != nil {
		t.Fatal(err)
	}

	_, _, got := sender.Send(t.Context(), linearizability.Put, http.MethodGet, "http://"+endpoint+"/set", http.Header{"Connection": {"close"}}, nil)
	if got.Outcome != linearizability.Unknown || writes.Load() != 1 {
		t.Errorf("got %+v after %d writes", got, writes.Load())
	}
}

func TestReconnectUsesNoConnectionTwiceEvenIfTheReplyAllowsIt(t *testing.T) {
	endpoint := listen(t, func(w http.ResponseWriter, _ *http.Request) {
		conn, _, _ := http.NewResponseController(w).Hijack()
		defer conn.Close()
		io.WriteString(conn, "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")
		conn.Read(make([]byte, 1)) // a second request gets no reply
	})
	client, _ := described().Dial("n1", func(context.Context) (string, error) { return endpoint, nil })
	defer client.Close()

	for range 2 {
		if got := client.Do(t.Context(), operation(linearizability.Put)); got.Outcome != linearizability.OK {
			t.Errorf("got %+v", got)
		}
	}
}

func TestADeclaredRedirectStaysInTheCluster(t *testing.T) {
	outside := listen(t, func(http.ResponseWriter, *http.Request) { t.Error("a request has left the cluster") })
	store := described()
	store.Replies.NotExecuted = []string{"307"}

	got := send(t, store, operation(linearizability.Put), http.RedirectHandler("http://"+outside+"/kv/k", http.StatusTemporaryRedirect).ServeHTTP)
	if got.Outcome != linearizability.Failed {
		t.Errorf("got %+v", got)
	}
}

func TestAReplyThatQuotesASecretIsMasked(t *testing.T) {
	mask.Add("made-up-4711")

	got := send(t, described(), operation(linearizability.Put), replying("401 made-up-4711 has expired"))
	if got.Error != "status 401 ************ has expired" {
		t.Errorf("got %+v", got)
	}
}

func TestPathsFindTheStatus(t *testing.T) {
	store := &httpkv.System{Paths: httpkv.Paths{Role: "raft.state", Term: "raft.term", Commit: "['commit-index']", Vote: "vote"}}
	got, err := inspect(t, store, `{"raft":{"state":"StateLeader","term":"7"},"commit-index":9007199254740993,"vote":-1,"applied":3}`)

	if err != nil || got.Role != "leader" || got.Term != 7 || got.Commit != 9007199254740993 || *got.Vote != "" || got.Applied != 0 {
		t.Errorf("got %+v and the error %v", got, err)
	}
}

func TestRolesTranslatesANumber(t *testing.T) {
	store := &httpkv.System{Paths: httpkv.Paths{Role: "role", Term: "term"}, Roles: map[string]string{"2": "leader"}}

	if got, err := inspect(t, store, `{"role":2,"term":7}`); err != nil || got.Role != "leader" {
		t.Errorf("got %+v and the error %v", got, err)
	}
}

// publishing is a cluster that publishes the port 9000 of each node at one address.
type publishing struct {
	twoNodes
	published string
}

func (c publishing) EndpointOf(_ context.Context, _ string, port int) (string, error) {
	return map[int]string{9000: c.published}[port], nil
}

func TestTheClusterSaysWhereTheSecondPortOfTheStatusIs(t *testing.T) {
	node := listen(t, inMemory())
	c := publishing{twoNodes{endpoints: map[string]string{"n1": node, "n2": node}}, listen(t, replying(`200 {"state":"leader","term":9}`))}
	store := fitting()
	store.StatusPorts = map[string]int{"": 9000}

	isProven := store.Prove(t.Context(), c, 0, nil)
	inspector, _ := harness.Capability[harness.Inspector](store)
	if got, err := inspector.Inspect(t.Context(), node); !isProven || err != nil || got.Term != 9 {
		t.Errorf("proven: %t; got %+v and the error %v", isProven, got, err)
	}
}

func TestTheTrialRefusesStatusPortsThatLeaveOutANode(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	serve := inMemory()
	nodes := twoNodes{endpoints: map[string]string{"n1": listen(t, serve), "n2": listen(t, serve)}}
	store := fitting()
	store.StatusPorts = map[string]int{"n1": 9000}

	_, err := store.Try(t.Context(), publishing{nodes, listen(t, serve)})
	if !strings.Contains(fmt.Sprint(err), "no port is given for n2") {
		t.Errorf("got the error %v", err)
	}
}

func TestAPathFindsAVoterInTheListOfMembers(t *testing.T) {
	list := listen(t, replying(`200 {"servers":[{"id":1,"voter":true},{"id":2,"voter":false,"error":"down"}]}`))
	store := described()
	store.Tasks = map[harness.Task]string{harness.MemberTask: "GET /members"}
	store.Paths.Voter = "servers[?@.id=={number} && @.voter==true]"
	administrator, _ := harness.Capability[harness.Administrator](store)

	for node, want := range map[string]bool{"n1": true, "n2": false} {
		err := administrator.Perform(t.Context(), twoNodes{endpoints: map[string]string{"n1": list}}, harness.MemberTask, "n1", node)
		if isVoter := err == nil; isVoter != want {
			t.Errorf("for %s, the task member returned %v", node, err)
		}
	}
}

func TestANodeCanJoinByTheHostOrTheSecondPortOfTheFirst(t *testing.T) {
	store := &httpkv.System{Image: "db", Args: []string{"--host={firsthost}", "--raft={first2}"}}
	nodes := twoNodes{}.Nodes()

	got := fmt.Sprint(store.Spec(nodes[0], nodes).Args, store.Spec(nodes[1], nodes).Args)
	if err := store.Validate(); err != nil || got != "[] [--host=10.0.0.1 --raft=10.0.0.1:8001]" {
		t.Errorf("got the arguments %s and the error %v", got, err)
	}
}

// inMemory returns a node with the API of `described`, and a status.
func inMemory() http.HandlerFunc {
	var data sync.Map
	routes := http.NewServeMux()
	routes.Handle("GET /status", replying(`200 {"state":"Leader","term":1}`))
	routes.HandleFunc("DELETE /kv/{key}", func(_ http.ResponseWriter, r *http.Request) { data.Delete(r.PathValue("key")) })
	routes.HandleFunc("GET /kv/{key}", func(w http.ResponseWriter, r *http.Request) {
		if value, exists := data.Load(r.PathValue("key")); exists {
			fmt.Fprintf(w, `{"value":%q}`, value)
		} else {
			http.Error(w, "no key", http.StatusNotFound)
		}
	})
	routes.HandleFunc("PUT /kv/{key}", func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if expect := r.URL.Query().Get("expect"); expect == "" {
			data.Store(r.PathValue("key"), string(body))
		} else if !data.CompareAndSwap(r.PathValue("key"), expect, string(body)) {
			w.WriteHeader(http.StatusConflict)
		}
	})
	return routes.ServeHTTP
}

func fitting() *httpkv.System {
	store := described()
	store.StatusPath = "/status"
	store.Paths = httpkv.Paths{Value: "value", Role: "state", Term: "term"}
	return store
}

func TestTryShowsTheFirstRequestThatDoesNotFitWithItsReply(t *testing.T) {
	for want, change := range map[string]func(*httpkv.System){
		"<nil>": func(*httpkv.System) {},
		"put: no node confirms a put · request to n1: PUT /set/raftlab-": func(s *httpkv.System) {
			s.Requests[linearizability.Put] = "PUT /set/{key} {value}"
		},
		"get: no node returns the value that was just": func(s *httpkv.System) { s.Requests[linearizability.Get] = "GET /get/{key}" },
		"under http: missing: [410, 404]":              func(s *httpkv.System) { s.Replies.Missing = []string{"410"} },
		"under http: value: value":                     func(s *httpkv.System) { s.Paths.Value = "" },
		"under http: mismatch: [412, '409 =']":         func(s *httpkv.System) { s.Replies.Mismatch = []string{"412"} },
		"cas: it changes a key that has another value": func(s *httpkv.System) { s.Requests[linearizability.CAS] = "PUT /kv/{key}?old={expect} {value}" },
		"delete: a get still returns the value":        func(s *httpkv.System) { s.Requests[linearizability.Delete] = "DELETE /{key}" },
		"term: no node's status has a valid value":     func(s *httpkv.System) { s.Paths.Term = "state" },
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			node := listen(t, inMemory())
			store := fitting()
			change(store)

			_, err := store.Try(t.Context(), twoNodes{endpoints: map[string]string{"n1": node, "n2": node}})
			if !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("got the error %v", err)
			}
		})
	}
}

func TestTryLetsTheCallerWaitForALeader(t *testing.T) {
	node := listen(t, replying("400 no leader"))

	_, err := fitting().Try(t.Context(), twoNodes{endpoints: map[string]string{"n1": node, "n2": node}})
	if !errors.Is(err, httpkv.ErrNotServed) {
		t.Errorf("got the error %v", err)
	}
}

func TestTryDoesNotBlameARequestThatADeposedLeaderRefuses(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	serve := inMemory()
	node := listen(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodDelete {
			replying("503")(w, r)
		} else {
			serve(w, r)
		}
	})
	store := fitting()
	store.Replies.NotExecuted = []string{"503"}

	_, err := store.Try(t.Context(), twoNodes{endpoints: map[string]string{"n1": node, "n2": node}})
	if !errors.Is(err, httpkv.ErrNotServed) {
		t.Errorf("got the error %v", err)
	}
}

func TestTrySaysThatARegularExpressionLacksItsGroup(t *testing.T) {
	for field, paths := range map[string]httpkv.Paths{
		"value": {Value: `/value=\S+/`}, "role": {Value: `/value=(\S+)/`, Role: `/state=\w+/`, Term: `/\d+/`},
	} {
		t.Run(field, func(t *testing.T) {
			t.Parallel()
			s := &styledStore{style: style{found: "200 value={value}"}, data: map[string]string{}, term: 1}
			routes := http.NewServeMux()
			routes.Handle("/kv/", s.node(true))
			routes.Handle("/status", replying("200 state=leader term=1"))
			node := listen(t, routes.ServeHTTP)
			store := fitting()
			store.Paths = paths

			_, err := store.Try(t.Context(), twoNodes{endpoints: map[string]string{"n1": node, "n2": node}})
			if !strings.Contains(fmt.Sprint(err), field+": ") || !strings.Contains(fmt.Sprint(err), "has no group") {
				t.Errorf("got the error %v", err)
			}
		})
	}
}

func TestARegistrationThatHangsDoesNotSwallowTheNextOperation(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	var isIsolated atomic.Bool
	node := listen(t, func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/clients" && isIsolated.Load():
			<-r.Context().Done()
		case r.URL.Path == "/clients":
			io.WriteString(w, `{"id":7}`)
		case r.Method == http.MethodPut:
			isIsolated.Store(true)
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	})
	store := described()
	store.Register = "POST /clients"
	store.Paths.ClientID = "id"
	client, _ := store.Dial("n1", func(context.Context) (string, error) { return node, nil })
	defer client.Close()
	client.Do(t.Context(), operation(linearizability.Put))

	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	got := client.Do(ctx, operation(linearizability.Delete))
	if got.Outcome == linearizability.Failed {
		t.Errorf("got %+v, want the delete to be sent with the old ID", got)
	}
}
