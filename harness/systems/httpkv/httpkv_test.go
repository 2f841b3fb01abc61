package httpkv_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/harness"
	"raftlab/harness/cluster/process"
	"raftlab/harness/systems/httpkv"
	"raftlab/harness/systems/pyraft"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/kvdtest"
	"raftlab/internal/testenv"
	"raftlab/linearizability"
)

// The test uses the adapter pyraft, because raftd also supports the API of the key-value store PyRaft.
func TestEveryFunctionWorksOnEachNodeOfRaftd(t *testing.T) {
	testenv.Long(t)
	testenv.Linux(t)
	binary, err := kvdtest.Build(t.TempDir(), "raftlab/node/cmd/raftd")
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir(t.TempDir()) // PyRaft has no flag for the data directory, so raftd stores its data below the working directory
	s := pyraft.New("", binary)
	c, err := process.Start(kvdtest.Deadline(t, 30*time.Second), s, process.Options{Nodes: 3, Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close(context.Background())
	for _, node := range control.Names(c) {
		client, err := s.Dial(node, func(ctx context.Context) (string, error) { return c.Endpoint(ctx, node) })
		if err != nil {
			t.Fatal(err)
		}
		if ops := kvdtest.AskEverything(t, s, client); len(ops) != 8 {
			t.Errorf("the client executed %d operations, want 8", len(ops))
		}
		client.Close()
	}
}

func TestTheStatusOfAReplyDecidesTheOutcome(t *testing.T) {
	get, put, del, cas := linearizability.Get, linearizability.Put, linearizability.Delete, linearizability.CAS
	ok, failed, unknown := linearizability.OK, linearizability.Failed, linearizability.Unknown
	for _, row := range []struct {
		kind   linearizability.Kind
		status int
		want   linearizability.Outcome
	}{
		{get, 200, ok}, {get, 404, ok}, {get, 307, failed}, {get, 500, failed},
		{put, 200, ok}, {put, 204, ok}, {put, 202, unknown}, {put, 404, unknown}, {put, 307, failed}, {put, 303, unknown}, {put, 503, unknown},
		{del, 200, ok}, {del, 404, ok}, {del, 500, unknown},
		{cas, 200, ok}, {cas, 412, ok}, {cas, 409, unknown},
	} {
		if got := httpkv.Outcome(linearizability.Operation{Kind: row.kind}, row.status, nil); got != row.want {
			t.Errorf("the outcome of a %s with status %d is %s, want %s", row.kind, row.status, got, row.want)
		}
	}
}

func TestAPendingWriteOfPyRaftHasAnUnknownOutcome(t *testing.T) {
	store := pyraft.New("image", "")
	body := []byte(`{"status":"pending"}`)
	for kind, want := range map[linearizability.Kind]linearizability.Outcome{
		linearizability.Put: linearizability.Unknown, linearizability.Get: linearizability.OK,
	} {
		if got := store.Outcome(linearizability.Operation{Kind: kind}, http.StatusOK, body); got != want {
			t.Errorf("the outcome of a %s with the status pending is %s, want %s", kind, got, want)
		}
	}
}

// A redirect from a follower contains the address that nodes use for the leader. The client must replace the address in
// the redirect, because the lab reaches the leader at another address.
func TestAClientFollowsARedirectToTheEndpointOfTheLeader(t *testing.T) {
	leader := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Write([]byte(r.Method + " " + r.URL.Path))
	}))
	defer leader.Close()
	follower := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, "http://10.0.0.11:8000"+r.URL.Path, http.StatusTemporaryRedirect)
	}))
	defer follower.Close()
	s := &httpkv.System{KeyPath: "/kv/{key}"}
	nodes := []harness.Node{{Name: "n1", Address: "10.0.0.11:8000"}, {Name: "n2", Address: "10.0.0.12:8000"}}
	clients := map[string]harness.Client{}
	for node, server := range map[string]*httptest.Server{"n1": leader, "n2": follower} {
		s.Spec(nodes[slices.IndexFunc(nodes, func(n harness.Node) bool { return n.Name == node })], nodes)
		client, err := s.Dial(node, func(context.Context) (string, error) { return strings.TrimPrefix(server.URL, "http://"), nil })
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		clients[node] = client
	}
	got := clients["n2"].Do(kvdtest.Deadline(t, 5*time.Second), linearizability.Operation{Kind: linearizability.Get, Key: "a"})
	if got.Got == nil || *got.Got != "GET /kv/a" {
		t.Errorf("a get at the follower returned %+v, want the reply of the leader", got)
	}
}

// Every run writes the same values, such as c0-1. In the second store of this test, the ETag from the first store belongs to
// another value, so a cas with this ETag would swap wrongly.
func TestACompareAndSetNeverSendsAnETagOfAnEarlierRun(t *testing.T) {
	put, get := linearizability.Operation{Kind: linearizability.Put, Key: "k", Value: "c0-1"}, linearizability.Operation{Kind: linearizability.Get, Key: "k"}
	cas := linearizability.Operation{Kind: linearizability.CAS, Key: "k", Expect: "c0-1", Value: "c0-2"}
	for _, status := range []int{http.StatusOK, http.StatusInternalServerError} { // after the status 500, the get shows that the value was written
		s := &httpkv.System{}
		var last linearizability.Result
		for _, etag := range []string{`"1"`, ""} {
			store := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("ETag", etag)
				if r.Method == http.MethodPut && r.Header.Get("If-Match") == "" {
					w.WriteHeader(status)
				}
				w.Write([]byte("c0-1"))
			}))
			defer store.Close()
			client, err := s.Dial("n1", func(context.Context) (string, error) { return store.Listener.Addr().String(), nil })
			if err != nil {
				t.Fatal(err)
			}
			defer client.Close()
			for _, op := range []linearizability.Operation{put, get, cas} {
				last = client.Do(kvdtest.Deadline(t, 5*time.Second), op)
			}
			if etag != "" && !last.Swapped {
				t.Fatalf("in the first store, the cas returned %+v, want a swap", last)
			}
		}
		if last.Outcome != linearizability.Failed || !strings.Contains(last.Error, "cannot send If-Match") {
			t.Errorf("the second store sends no ETag, and answers a put with status %d; the cas returned %+v, want the outcome failed", status, last)
		}
	}
}

func TestValidateReportsAStoreWithoutETagsOnlyIfClientsNeedThem(t *testing.T) {
	for _, row := range []struct {
		functions []linearizability.Kind
		etag      string // in the replies to a put
		want      string
	}{
		{nil, "", ""},
		{[]linearizability.Kind{linearizability.Get, linearizability.Put, linearizability.CAS}, `"1"`, ""},
		{[]linearizability.Kind{linearizability.Get, linearizability.Put, linearizability.CAS}, "", "no reply to 10 gets contained an ETag"},
	} {
		store := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodPut {
				w.Header().Set("ETag", row.etag)
			}
		}))
		defer store.Close()
		s := &httpkv.System{Functions: row.functions}
		client, err := s.Dial("n1", func(context.Context) (string, error) { return store.Listener.Addr().String(), nil })
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		client.Do(kvdtest.Deadline(t, 5*time.Second), linearizability.Operation{Kind: linearizability.Put, Key: "k", Value: "c0-1"})
		for range 10 {
			if err := s.Validate(); err != nil {
				t.Errorf("before the tenth get, Validate returned %v", err)
			}
			client.Do(kvdtest.Deadline(t, 5*time.Second), linearizability.Operation{Kind: linearizability.Get, Key: "k"})
		}
		if err := s.Validate(); row.want == "" && err != nil || row.want != "" && (err == nil || !strings.Contains(err.Error(), row.want)) {
			t.Errorf("functions %v, ETag %q: Validate returned %v, want %q", row.functions, row.etag, err, row.want)
		}
	}
}

// The first store follows RFC 9110, so If-Match never matches a weak ETag. The second one compares the text of the ETags.
func TestARefusedWeakETagDoesNotMeanThatTheKeyHadAnotherValue(t *testing.T) {
	for _, comparesText := range []bool{false, true} {
		version := 1
		store := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			tag := fmt.Sprintf(`W/"%d"`, version)
			if condition := r.Header.Get("If-Match"); condition != "" && (!comparesText || condition != tag) {
				w.WriteHeader(http.StatusPreconditionFailed)
				return
			}
			if r.Method == http.MethodPut {
				version++
				tag = fmt.Sprintf(`W/"%d"`, version)
			}
			w.Header().Set("ETag", tag)
			fmt.Fprint(w, "old")
		}))
		defer store.Close()
		s := &httpkv.System{Functions: []linearizability.Kind{linearizability.Get, linearizability.CAS}}
		client, err := s.Dial("n1", func(context.Context) (string, error) { return store.Listener.Addr().String(), nil })
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		get := linearizability.Operation{Kind: linearizability.Get, Key: "k"}
		client.Do(kvdtest.Deadline(t, 5*time.Second), get)
		swap := client.Do(kvdtest.Deadline(t, 5*time.Second), linearizability.Operation{Kind: linearizability.CAS, Key: "k", Expect: "old", Value: "new"})
		client.Do(kvdtest.Deadline(t, 5*time.Second), get)
		if err := s.Validate(); comparesText {
			if !swap.Swapped || err != nil {
				t.Errorf("the store accepts weak ETags, but the cas returned %+v, and Validate %v", swap, err)
			}
		} else if swap.Outcome != linearizability.Failed || err == nil || !strings.Contains(err.Error(), "weak ETags") {
			t.Errorf("the store refuses weak ETags; the cas returned %+v, want the outcome failed; Validate returned %v, want an error that names weak ETags", swap, err)
		}
	}
}

func TestArgumentsContainTheValuesOfTheirPlaceholders(t *testing.T) {
	nodes := []harness.Node{
		{Name: "n1", Address: "10.0.0.11:8000", Listen: "0.0.0.0:8000", Data: "/data"},
		{Name: "n2", Address: "10.0.0.12:8000", Listen: "0.0.0.0:8000", Data: "/data"},
	}
	s := &httpkv.System{
		Peer: "{name}=http://{address}",
		Args: []string{"--id={name}", "--listen={listen}", "--port={port}", "--cluster={nodes}", "--peers={peers}", "--join={first}", "--proxy={proxy}"},
	}
	for i, want := range []string{
		"--id=n1 --listen=0.0.0.0:8000 --port=8000 --cluster=n1=http://10.0.0.11:8000,n2=http://10.0.0.12:8000 --peers=n2=http://10.0.0.12:8000",
		"--id=n2 --listen=0.0.0.0:8000 --port=8000 --cluster=n1=http://10.0.0.11:8000,n2=http://10.0.0.12:8000 --peers=n1=http://10.0.0.11:8000 --join=10.0.0.11:8000",
	} {
		if got := strings.Join(s.Spec(nodes[i], nodes).Args, " "); got != want {
			t.Errorf("the arguments are %s\nwant %s", got, want)
		}
	}
}

func TestAWrongPlaceholderIsAnErrorBeforeAnyNodeStarts(t *testing.T) {
	testenv.Linux(t)
	for want, s := range map[string]*httpkv.System{
		`"--peers={peer}" contains the unknown placeholder {peer}; did you mean {peers}?`: {Args: []string{"--data={data}", "--peers={peer}"}},
		`unknown placeholder {url}`:     {Peer: "{url}"},
		`did you mean {key}?`:           {KeyPath: "/kv/{keys}"},
		`KeyPath "/kv" has no {key}`:    {KeyPath: "/kv"},
		`"DIR={dir}" contains the`:      {Env: []string{"DIR={dir}"}},
		`no argument contains {listen}`: {Args: []string{"--listen=127.0.0.1:0", "--data={data}"}},
		``:                              {Args: []string{`--json={"a":{"b":1}}`, "{}", "{name}{port}"}, KeyPath: "/v1/{key}"},
	} {
		s.Binary = "/usr/bin/true"
		if err := s.Validate(); want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("Validate returned %v, want %q", err, want)
		}
		if _, err := process.Start(t.Context(), s, process.Options{Nodes: 1, Dir: t.TempDir(), Grace: time.Millisecond}); want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("process.Start returned %v, want %s", err, want)
		}
	}
}

func TestTheErrorOfANodeThatDoesNotListenNamesThePlaceholder(t *testing.T) {
	closed := httptest.NewServer(nil)
	closed.Close()
	for _, path := range []string{"", "/ready"} {
		s := &httpkv.System{ReadyPath: path}
		defer s.Close()
		err := s.Ready(t.Context(), strings.TrimPrefix(closed.URL, "http://"))
		if want := "connection refused; check that the node listens on the address {listen}"; err == nil || !strings.HasSuffix(err.Error(), want) {
			t.Errorf("Ready returned %v, want an error that ends with %q", err, want)
		}
	}
}

func TestANodeCanHaveASecondPort(t *testing.T) {
	s := &httpkv.System{Args: []string{"{listen}", "{listen2}", "{address2}", "{port2}", "{peers}"}, Peer: "{address2}"}
	if err := s.Validate(); err != nil {
		t.Fatal(err)
	}
	all := []harness.Node{{Name: "n1", Address: "a:80", Listen: "0.0.0.0:80", SecondPort: 99}, {Name: "n2", Address: "b:80"}}
	if got, want := strings.Join(s.Spec(all[0], all).Args, " "), "0.0.0.0:80 0.0.0.0:99 a:99 99 b:81"; got != want {
		t.Errorf("the arguments are %q, want %q", got, want)
	}
}
