package etcd

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"raftlab/harness"
	"raftlab/harness/cluster/process"
	"raftlab/harness/cluster/proxy"
	"raftlab/harness/systems/program"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/kvdtest"
	"raftlab/internal/harness/polling"
	"raftlab/internal/testenv"
	"raftlab/linearizability"
)

// The tests do not compile etcd, because this takes a minute or more. RAFTLAB_ETCD names the binary, which CI builds before the
// tests.
func start(t *testing.T, o Options) (*System, *process.Cluster) {
	t.Helper()
	if testing.Short() {
		t.Skip("this test starts etcd; `make test-all` runs it")
	}
	o.Binary = os.Getenv("RAFTLAB_ETCD")
	if o.Binary == "" {
		testenv.Require(t, errors.New("RAFTLAB_ETCD does not name an etcd binary; run: make etcd && RAFTLAB_ETCD=$PWD/bin/etcd go test ./harness/systems/etcd"))
	}
	s := New(o)
	t.Cleanup(s.Close)
	c, err := process.Start(kvdtest.Deadline(t, 60*time.Second), s, process.Options{Nodes: 3, Dir: t.TempDir(), Grace: 10 * time.Millisecond})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close(context.Background()) })
	return s, c
}

func dial(t *testing.T, s *System, c harness.Cluster, node string) harness.Client {
	t.Helper()
	client, err := s.Dial(node, func(ctx context.Context) (string, error) { return c.Endpoint(ctx, node) })
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	return client
}

func TestAdapterAgainstTheRealEtcd(t *testing.T) {
	s, c := start(t, Options{})
	leader, status, err := polling.AwaitLeader(kvdtest.Deadline(t, 20*time.Second), c, s)
	if err != nil || status.Term == 0 || status.ID == "" {
		t.Fatalf("AwaitLeader returned %q with the status %+v and the error %v, want a leader with a term and an id", leader, status, err)
	}
	ops := kvdtest.AskEverything(t, s, dial(t, s, c, other(c, leader)))
	statuses, err := kvdtest.AwaitConverged(kvdtest.Deadline(t, 20*time.Second), c, s)
	if err != nil || statuses["n1"].Hash == "" {
		t.Fatalf("AwaitConverged returned %+v and the error %v, want statuses with a hash", statuses, err)
	}
	logs, failed, err := polling.ReadLogs(kvdtest.Deadline(t, 20*time.Second), c, s)
	if err != nil || len(failed) > 0 || len(logs) != 3 || len(logs[0].Entries) != 4 { // two puts, a successful cas and a delete
		t.Fatalf("ReadLogs returned %+v, the failures %v and the error %v; want three logs with four entries", logs, failed, err)
	}
	r := linearizability.CheckLogOrder(ops, logs)
	if r.Verdict != linearizability.Pass || r.Seen.Logs != 3 || r.Seen.Writes != 4 {
		t.Errorf("the log order check of a correct history returned %+v, want PASS for 3 logs and 4 writes", r)
	}
}

// An isolated node answers a serializable read from its own state.
func TestASerializableReadIsStaleOnAnIsolatedNode(t *testing.T) {
	s, c := start(t, Options{Serializable: true})
	leader, _, err := polling.AwaitLeader(kvdtest.Deadline(t, 20*time.Second), c, s)
	if err != nil {
		t.Fatal(err)
	}
	lonely := other(c, leader)
	put := linearizability.Operation{ID: 1, Kind: linearizability.Put, Key: "k", Value: "old"}
	if got := dial(t, s, c, lonely).Do(kvdtest.Deadline(t, 5*time.Second), put); got.Outcome != linearizability.OK {
		t.Fatalf("a put before the cut returned %+v, want the outcome ok", got)
	}
	var links []control.Link
	for _, node := range control.Names(c) {
		if node != lonely {
			links = append(links, control.Link{From: node, To: lonely}, control.Link{From: lonely, To: node})
		}
	}
	if _, err := c.Cut(t.Context(), links); err != nil {
		t.Fatal(err)
	}
	put.Value = "new"
	if got := dial(t, s, c, leader).Do(kvdtest.Deadline(t, 5*time.Second), put); got.Outcome != linearizability.OK {
		t.Fatalf("a put at the leader during the cut returned %+v, want the outcome ok", got)
	}
	get := linearizability.Operation{ID: 2, Kind: linearizability.Get, Key: "k"}
	if got := dial(t, s, c, lonely).Do(kvdtest.Deadline(t, 5*time.Second), get); got.Outcome != linearizability.OK || got.Got == nil || *got.Got != "old" {
		t.Fatalf("a serializable get at the isolated node returned %+v, want the old value", got)
	}
}

func other(c harness.Cluster, than string) string {
	for _, node := range control.Names(c) {
		if node != than {
			return node
		}
	}
	return ""
}

func TestEachReplyOfTheEtcdGatewayGivesTheRightOutcome(t *testing.T) {
	const header = `"header":{"member_id":"7","revision":"12","raft_term":"3"}`
	get, put, del, cas := linearizability.Get, linearizability.Put, linearizability.Delete, linearizability.CAS
	for _, row := range []struct {
		kind linearizability.Kind
		code int
		body string
		want linearizability.Result
	}{
		{get, 200, `{` + header + `,"kvs":[{"key":"aw==","value":"djE=","mod_revision":"9"}],"count":"1"}`,
			linearizability.Result{Outcome: linearizability.OK, Got: linearizability.Value("v1"), Version: 9}},
		{get, 200, `{` + header + `}`, linearizability.Result{Outcome: linearizability.OK}},
		{get, 503, `{"code":14}`, linearizability.Result{Outcome: linearizability.Failed}},
		{get, 200, `{"hea`, linearizability.Result{Outcome: linearizability.Failed}},
		{put, 200, `{` + header + `}`, linearizability.Result{Outcome: linearizability.OK}},
		{put, 503, `{"code":14,"message":"etcdserver: leader changed"}`, linearizability.Result{Outcome: linearizability.Unknown}},
		{put, 429, `{"code":8,"message":"etcdserver: mvcc: database space exceeded"}`, linearizability.Result{Outcome: linearizability.Unknown}},
		{put, 200, `{"hea`, linearizability.Result{Outcome: linearizability.Unknown}},
		{del, 200, `{` + header + `,"deleted":"1"}`, linearizability.Result{Outcome: linearizability.OK}},
		{del, 200, `{` + header + `}`, linearizability.Result{Outcome: linearizability.OK, NoEffect: true}},
		{cas, 200, `{` + header + `,"succeeded":true,"responses":[{"response_put":{}}]}`, linearizability.Result{Outcome: linearizability.OK, Swapped: true}},
		{cas, 200, `{` + header + `,"responses":[{"response_range":{"kvs":[{"mod_revision":"9"}]}}]}`, linearizability.Result{Outcome: linearizability.OK, Version: 9}},
	} {
		var asked string
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			sent, _ := io.ReadAll(r.Body)
			asked = r.Method + " " + r.URL.Path + " " + string(sent)
			w.WriteHeader(row.code)
			io.WriteString(w, row.body)
		}))
		client, err := New(Options{Serializable: row.code == 200}).Dial("n1", func(context.Context) (string, error) { return server.Listener.Addr().String(), nil })
		if err != nil {
			t.Fatal(err)
		}
		got := client.Do(t.Context(), linearizability.Operation{ID: 1, Kind: row.kind, Key: "k", Value: "v2", Expect: "v1"})
		client.Close()
		server.Close()
		same := got.Outcome == row.want.Outcome && got.Swapped == row.want.Swapped && got.NoEffect == row.want.NoEffect && got.Version == row.want.Version &&
			(got.Got == nil) == (row.want.Got == nil) && (got.Got == nil || *got.Got == *row.want.Got)
		if !same || got.Outcome == linearizability.OK && (got.Index != 12 || got.Term != 0) || (got.Error == "") != (got.Outcome == linearizability.OK) {
			t.Errorf("a %s with the reply %d %s returned %+v, want %+v", row.kind, row.code, row.body, got, row.want)
		}
		if row.kind == get && strings.Contains(asked, `"serializable":true`) != (row.code == 200) {
			t.Errorf("for a get with the option Serializable=%v, the client sent %s; want the same value in the field serializable", row.code == 200, asked)
		}
	}
}

func TestTheErrorOfACancelledWatchNamesOnlyAKnownRevision(t *testing.T) {
	for result, want := range map[string]string{
		`{"canceled":true,"cancel_reason":"permission denied"}`: "etcd: the server cancelled the watch: permission denied",
		`{"canceled":true,"compact_revision":"5"}`:              "etcd: the server cancelled the watch: its history was compacted at revision 5",
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			io.WriteString(w, `{"header":{"revision":"9"},"result":`+result+`}`)
		}))
		defer server.Close()
		s := New(Options{})
		defer s.Close()
		if _, err := s.ReadLog(t.Context(), server.Listener.Addr().String()); err == nil || err.Error() != want {
			t.Errorf("after the reply %s, ReadLog returned the error %v, want %s", result, err, want)
		}
	}
}

// Local processes connect to other nodes by name, through the lab's proxy. Containers connect to other nodes by address.
func TestEtcdHasSeparateAddressesForPeersAndClients(t *testing.T) {
	s := New(Options{})
	relayed := []harness.Node{{Name: "n1", Address: "127.0.0.1:7001", Listen: "127.0.0.1:7001", Data: "/d", PeerProxy: "127.0.0.1:9"}, {Name: "n2", Address: "127.0.0.1:7002", PeerProxy: "127.0.0.1:10"}}
	want := "--name n1 --data /d/etcd --client 127.0.0.2:7001 --peer 127.0.0.1:7001 --advertise https://n1:7001 --cluster n1=https://n1:7001,n2=https://n2:7002 --peer-proxy 127.0.0.1:9"
	if got := strings.Join(s.Spec(relayed[0], relayed).Args, " "); got != want {
		t.Errorf("the arguments of a local process are\n%s\nwant\n%s", got, want)
	}
	if got := s.ClientAddress("127.0.0.1:7001"); got != "127.0.0.2:7001" {
		t.Errorf("for a local process, ClientAddress returned %s, want 127.0.0.2:7001", got)
	}
	s = New(Options{})
	boxed := []harness.Node{{Name: "n1", Address: "10.0.0.11:8000", Listen: "0.0.0.0:8000", Data: "/data"}}
	want = "--name n1 --data /data/etcd --client 0.0.0.0:8000 --peer 0.0.0.0:2380 --advertise http://10.0.0.11:2380 --cluster n1=http://10.0.0.11:2380"
	if got := strings.Join(s.Spec(boxed[0], boxed).Args, " "); got != want {
		t.Errorf("the arguments in a container are\n%s\nwant\n%s", got, want)
	}
	if got := s.ClientAddress("127.0.0.1:32768"); got != "127.0.0.1:32768" {
		t.Errorf("for a container, ClientAddress returned %s, want the unchanged endpoint", got)
	}
}

// If a run contains the fault client-cut, clients reach the nodes through the lab's proxy.
func TestClientsReachEtcdThroughTheClientProxy(t *testing.T) {
	s, c := start(t, Options{})
	clients := proxy.NewClients(c, s)
	t.Cleanup(func() { clients.Close(context.Background()) })
	put := linearizability.Operation{ID: 1, Kind: linearizability.Put, Key: "k", Value: "v"}
	client, err := s.Dial("n1", func(ctx context.Context) (string, error) { return clients.Endpoint(ctx, "n1") })
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for ctx := kvdtest.Deadline(t, 20*time.Second); ; {
		if got := client.Do(ctx, put); got.Outcome == linearizability.OK {
			return
		} else if ctx.Err() != nil {
			t.Fatalf("a put through the client proxy returned %+v, want the outcome ok", got)
		}
	}
}

func TestTheExampleClientForEtcdReportsLostAnswersAndTheLeader(t *testing.T) {
	s, c := start(t, Options{})
	node, _, err := polling.AwaitLeader(kvdtest.Deadline(t, 20*time.Second), c, s)
	if err != nil {
		t.Fatal(err)
	}
	endpoint, err := c.Endpoint(t.Context(), node)
	if err != nil {
		t.Fatal(err)
	}
	_, err = exec.LookPath("python3")
	testenv.Require(t, err)
	client := program.Options{Command: []string{"../../examples/clients/etcd.py"}}
	endpoint = s.ClientAddress(endpoint)
	claims, err := program.Honesty{Options: client, Endpoint: endpoint, Timeout: 5 * time.Second}.Test(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range claims {
		if c.Wrong != "" || c.Required && c.Untested != "" {
			t.Errorf("%s: %s%s", c.Text, c.Wrong, c.Untested)
		}
	}
	asked, err := program.New(program.Server{Title: "etcd"}, client)
	if err != nil {
		t.Fatal(err)
	}
	defer asked.Close()
	status, err := (&program.LeaderSystem{System: asked}).Inspect(kvdtest.Deadline(t, 20*time.Second), endpoint)
	if err != nil || status.Role != "leader" || status.Term == 0 {
		t.Errorf("the client reports the status %+v (error %v), want the leader with its term", status, err)
	}
}
