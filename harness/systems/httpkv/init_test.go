package httpkv_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"raftlab/harness"
	"raftlab/harness/systems/httpkv"
	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/grpc/grpctest"
	"raftlab/internal/testenv"
)

const withHeaders = `
message Header { uint64 member_id = 1; int64 revision = 2; uint64 raft_term = 3; }
message Key { string key = 1; } message Pair { string key = 1; string value = 2; } message None {}
message Read { Header header = 1; repeated Pair kvs = 2; bool more = 3; int64 count = 4; } message Done { Header header = 1; Pair prev_kv = 2; }
message State {
  Header header = 1; uint64 leader = 2; uint64 raftTerm = 3; uint64 raftIndex = 4; uint64 last_log_index = 5; uint64 snapshot_index = 6;
  uint64 voted_for = 7;
}
service Admin { rpc Status(None) returns (State); }` + threeMethods

// startWithHeaders starts a store in which each node serves, and puts its ID into each reply. n2 is the leader.
func startWithHeaders(t *testing.T) grpcProject {
	proto := grpctest.Write(t, withHeaders)
	p := grpcProject{cluster: twoNodes{endpoints: map[string]string{}}, lines: map[string][]string{"proto": {proto}}}
	var mu sync.Mutex
	data, revision := map[any]any{}, 0

	for node, id := range map[string]int{"n1": 4711, "n2": 5822} {
		handle := func(_ context.Context, method string, request map[string]any) (string, error) {
			mu.Lock()
			defer mu.Unlock()

			rest := ""
			switch value, exists := data[request["key"]]; {
			case method == "Status":
				rest = fmt.Sprintf(`,"leader":5822,"raftTerm":2,"raftIndex":%d,"last_log_index":%[1]d,"voted_for":5822`, revision)
			case method == "Put":
				data[request["key"]] = request["value"]
				revision++
			case method == "Delete":
				delete(data, request["key"])
			case exists:
				rest = fmt.Sprintf(`,"kvs":[{"value":%q}],"count":1`, value)
			}
			return fmt.Sprintf(`{"header":{"member_id":%d,"revision":%d,"raft_term":2}%s}`, id, revision, rest), nil
		}
		p.cluster.endpoints[node] = grpctest.Server{Proto: proto, Handle: handle}.Start(t)
	}
	return p
}

func (p grpcProject) wantLines(t *testing.T, want map[string]string) {
	t.Helper()
	for field, values := range want {
		if got := strings.Join(p.lines[field], ", "); got != values {
			t.Errorf("%s is %s; want %s", field, got, values)
		}
	}
}

func TestInitLeavesTheHeaderOutOfItsPatterns(t *testing.T) {
	p := startWithHeaders(t)
	p.initialise(t)

	p.wantLines(t, map[string]string{"confirmed": "put OK, delete OK", "missing": `OK "kvs":[],"more":false,"count":"0"`})
}

func TestInitKeepsAConstantNumberButNeitherASizeNorABucket(t *testing.T) {
	proto := grpctest.Write(t, `
message Key { string key = 1; } message Pair { string key = 1; string value = 2; } message Read { string value = 1; }
message Done { int32 written = 1; int32 size = 2; int32 bucket = 3; }`+threeMethods)
	var mu sync.Mutex
	data := map[any]string{}
	handle := func(_ context.Context, method string, request map[string]any) (string, error) {
		mu.Lock()
		defer mu.Unlock()

		value, _ := request["value"].(string)
		if method == "Get" {
			return fmt.Sprintf(`{"value":%q}`, data[request["key"]]), nil
		}
		data[request["key"]] = value
		return fmt.Sprintf(`{"written":1,"size":%d,"bucket":%d}`, len(value), len(data)/4%3), nil
	}
	endpoint := grpctest.Server{Proto: proto, Handle: handle}.Start(t)
	p := grpcProject{cluster: twoNodes{endpoints: map[string]string{"n1": endpoint, "n2": endpoint}}, lines: map[string][]string{"proto": {proto}}}
	p.initialise(t)

	p.wantLines(t, map[string]string{"confirmed": `put OK "written":1, delete OK "written":1,"size":0`})
}

func TestInitLearnsAStoreWhoseKeysHaveDifferentLeaders(t *testing.T) {
	style := grpcStyles["a redirect in a message, and a cas"]
	style.proto = strings.ReplaceAll(style.proto, "Redirect redirect", "Redirect not_leader")
	style.refused = `{"not_leader":{"address":"elsewhere"}}`
	store := &grpcStore{grpcStyle: style, data: map[string]string{}, latest: map[string]float64{}}

	proto := grpctest.Write(t, style.proto)
	p := grpcProject{cluster: twoNodes{endpoints: map[string]string{}}, lines: map[string][]string{"proto": {proto}}}
	var mu sync.Mutex
	nodes := []string{"n1", "n2"}
	leaders := map[any]string{} // by key
	for _, node := range nodes {
		handle := func(ctx context.Context, method string, request map[string]any) (string, error) {
			mu.Lock()
			defer mu.Unlock()

			key := request["key"]
			if leaders[key] == "" && method == "Put" { // so that the first puts find a writer
				leaders[key] = node
			}
			leaders[key] = cmp.Or(leaders[key], nodes[len(leaders)%2])
			return store.node(leaders[key] == node)(ctx, method, request)
		}
		p.cluster.endpoints[node] = grpctest.Server{Proto: proto, Handle: handle}.Start(t)
	}
	p.initialise(t)

	p.wantLines(t, map[string]string{
		"cas": `KV/CompareAndSwap {"key":"{key}","expected":"{expect}","value":"{value}"}`, "follower": `OK "not_leader":{`,
	})
}

func TestInitWidensAPatternThatHasTheIDOfOneNode(t *testing.T) {
	p := startWithHeaders(t)
	p.initialise(t)
	p.lines["confirmed"] = []string{`OK "member_id":"4711"`}

	if p.initialise(t); !slices.Contains(p.lines["confirmed"], "put OK") {
		t.Errorf("confirmed is %q", p.lines["confirmed"])
	}
}

func TestInitWritesOrMentionsEachFieldOfAStatus(t *testing.T) {
	p := startWithHeaders(t)
	notes, err := p.initialise(t).Try(t.Context(), p.cluster)

	p.wantLines(t, map[string]string{
		"node-id": "header.member_id", "leader-id": "leader", "term": "raftTerm", "commit": "raftIndex", "last-index": "last_log_index",
		"snapshot": "snapshot_index", "vote": "",
	})
	if err != nil || !strings.Contains(fmt.Sprint(notes), "vote: voted_for") {
		t.Errorf("got the notes %q and the error %v", notes, err)
	}
}

func TestTheTrialRefusesANodeIDThatTwoNodesShare(t *testing.T) {
	testenv.Long(t) // the trial waits for the IDs to change
	p := startWithHeaders(t)
	store := p.initialise(t)
	store.Paths.NodeID, store.Paths.LeaderID = "raftTerm", "raftTerm"

	_, err := store.Try(t.Context(), p.cluster)
	if !strings.Contains(fmt.Sprint(err), "have the same value at raftTerm") {
		t.Errorf("got the error %v", err)
	}
}

func TestTheLeaderIsTheNodeWhoseIDEqualsThatOfTheLeader(t *testing.T) {
	for body, want := range map[string]string{
		`{"id":"17237436991929493444","leader":"17237436991929493444","term":2}`: "leader",
		`{"id":17237436991929493444,"leader":17237436991929493445,"term":2}`:     "follower",
		`{"id":0,"leader":0,"term":2}`:                                           "leader",
		`{"id":"n1","term":2}`:                                                   "follower",
		`{"id":"","leader":"","term":2}`:                                         "",
	} {
		got, err := inspect(t, &httpkv.System{Paths: httpkv.Paths{NodeID: "id", LeaderID: "leader", Term: "term"}}, body)
		if got.Role != want || (err != nil) != (want == "") {
			t.Errorf("%s: got %+v and the error %v", body, got, err)
		}
	}
}

func TestAStatusHasEitherARoleOrBothIDs(t *testing.T) {
	for _, paths := range []httpkv.Paths{{LeaderID: "leader", Term: "term"}, {Role: "role", NodeID: "id", LeaderID: "leader", Term: "term"}} {
		store := fitting()
		store.Paths = paths

		if err := store.Validate(); !strings.Contains(fmt.Sprint(err), "either role, or both node-id and leader-id") {
			t.Errorf("%+v: got the error %v", paths, err)
		}
	}
}

func TestASecondInitLearnsAgainWhatNoLongerHolds(t *testing.T) {
	testenv.Long(t) // some trials wait for an effect that never comes

	for name, c := range map[string]struct{ field, old string }{
		"followers have stopped serving reads":     {"follower", `put OK {"leader_hint":"*"} !"leader_hint":""`},
		"missing matches their refusal":            {"missing", `OK "found":false`},
		"confirmed matches their refusal":          {"confirmed", "put OK"},
		"an item names a field that was renamed":   {"missing", `OK "exists":false`},
		"the value is in a field that was renamed": {"value", "data"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := startGRPC(t, grpcStyles["only a hint at the leader"])
			p.initialise(t)
			p.lines["follower"] = nil
			p.lines[c.field] = []string{c.old}

			if got := p.verdict(t, p.initialise(t), ""); got != "PASS" {
				t.Errorf("got %s with %q", got, p.lines)
			}
		})
	}
}

func TestASecondInitRemovesFollowerIfAllNodesServeNow(t *testing.T) {
	node := listen(t, inMemory())
	store := fitting()
	store.Replies.Follower = []string{"503"}

	_, err := store.Try(t.Context(), twoNodes{endpoints: map[string]string{"n1": node, "n2": node}})
	if lacking, _ := errors.AsType[*httpkv.Incomplete](err); lacking == nil || fmt.Sprint(lacking.Lines) != "[follower: []]" {
		t.Errorf("got the error %v", err)
	}
}

func TestARemovedFollowerItemStaysForTheTasks(t *testing.T) {
	node := listen(t, inMemory())
	store := fitting()
	store.Replies.Follower = []string{"200 ask"}
	store.Tasks = map[harness.Task]string{harness.MemberTask: "GET /members/{name}"}

	_, err := store.Try(t.Context(), twoNodes{endpoints: map[string]string{"n1": node, "n2": node}})
	if lacking, _ := errors.AsType[*httpkv.Incomplete](err); lacking == nil || fmt.Sprint(lacking.Lines) != "[follower: member 200 ask]" {
		t.Errorf("got the error %v", err)
	}
}

func TestInitNeverRemovesAGuaranteeThatTheStoreBreaks(t *testing.T) {
	s := &styledStore{style: style{created: "200 busy"}, data: map[string]string{}, term: 1}
	node := listen(t, s.node(true))
	store := described()
	store.Replies.NotExecuted = []string{"delete 200 busy"}

	_, err := store.Try(t.Context(), twoNodes{endpoints: map[string]string{"n1": node, "n2": node}})
	if errors.As(err, new(*httpkv.Incomplete)) || !strings.Contains(fmt.Sprint(err), "not-executed: delete 200 busy matches the reply") {
		t.Errorf("got the error %v", err)
	}
}

// severalPorts is a cluster whose nodes listen on several ports.
type severalPorts struct {
	twoNodes
	listener listener
}

type listener struct {
	containers.Containers
	ports map[int]string // their endpoints
}

func (l listener) Listening(context.Context, string) ([]int, error) {
	return slices.Sorted(maps.Keys(l.ports)), nil
}

func (c severalPorts) Inside() containers.Containers { return c.listener }

func (c severalPorts) EndpointOf(_ context.Context, _ string, port int) (string, error) {
	return c.listener.ports[port], nil
}

// withDashboard returns a cluster whose selected port serves HTTP, but no store.
func withDashboard(t *testing.T, ports map[int]string) harness.Cluster {
	dashboard := listen(t, http.NotFound)
	ports[8000] = dashboard
	return severalPorts{twoNodes{endpoints: map[string]string{"n1": dashboard, "n2": dashboard}}, listener{ports: ports}}
}

func TestInitFindsThePortOnWhichTheRequestsWork(t *testing.T) {
	p := startGRPC(t, grpcStyles["plain errors"])
	raft := grpctest.Server{Proto: grpctest.Write(t, "message M {} service Raft { rpc Vote(M) returns (M); }")}.Start(t)

	for store, endpoint := range map[*httpkv.System]string{p.system(): p.cluster.endpoints["n1"], fitting(): listen(t, inMemory())} {
		_, err := store.Try(t.Context(), withDashboard(t, map[int]string{7000: raft, 9000: endpoint}))
		if wrong, _ := errors.AsType[*httpkv.WrongPort](err); wrong == nil || wrong.Ports["n2"] != 9000 {
			t.Errorf("got the error %v", err)
		}
	}
}

func TestInitStopsAtOnceIfNoPortServesGRPC(t *testing.T) {
	p := startGRPC(t, grpcStyles["plain errors"])

	_, err := p.system().Try(t.Context(), withDashboard(t, map[int]string{}))
	if errors.Is(err, httpkv.ErrNotServed) || !strings.Contains(fmt.Sprint(err), "on port 8000") || !strings.Contains(fmt.Sprint(err), "port: ") {
		t.Errorf("got the error %v", err)
	}
}
