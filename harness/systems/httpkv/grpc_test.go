package httpkv_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"raftlab/harness"
	"raftlab/harness/systems/httpkv"
	"raftlab/internal/harness/grpc/grpctest"
	"raftlab/internal/testenv"
	"raftlab/linearizability"
)

// grpcStyle is the API of a store. A reply is a message, which may have {value}, or the name of a code and a text.
type grpcStyle struct {
	proto               string
	done, found, absent string
	refused             string // by the follower
	notSwapped          string
	hasOnlyReflection   bool

	lines string // some of what init must write
}

const oneMethod = `
enum Op { GET = 0; PUT = 1; DELETE = 2; }
enum Err { OK = 0; ERR_WRONG_LEADER = 1; ERR_NO_KEY = 2; }
message Args { Op op = 1; string key = 2; string value = 3; string client_id = 4; uint64 seq = 5; }
message Reply { Err err = 1; string value = 2; string leader_hint = 3; }
message Node { string id = 1; string addr = 2; }
message None {}
message State { string role = 1; uint64 term = 2; uint64 commit_index = 3; uint64 last_applied = 4; repeated string voters = 5; }
service KV { rpc Command(Args) returns (Reply); rpc AddServer(Node) returns (Reply); rpc Watch(Args) returns (stream Reply); }
service Admin { rpc Status(None) returns (State); }`

const threeMethods = `service KV { rpc Get(Key) returns (Read); rpc Put(Pair) returns (Done); rpc Delete(Key) returns (Done); }`

// grpcStyles has each way in which the stores of a public sample reply.
var grpcStyles = map[string]grpcStyle{
	"one method, and success as the zero of an enum": {
		proto: oneMethod, done: `{}`, found: `{"value":"{value}"}`, absent: `{"err":"ERR_NO_KEY"}`, refused: `{"err":"ERR_WRONG_LEADER","leader_hint":"n1"}`,
		lines: `put: KV/Command {"op":"PUT","key":"{key}","value":"{value}","client_id":"{client}","seq":{id}}
			status: Admin/Status {}
			commit: commit_index
			follower: OK "err":"ERR_WRONG_LEADER"`,
	},
	"status codes, bytes and reflection": {
		proto: `message Key { bytes key = 1; } message Pair { bytes key = 1; bytes value = 2; } message Read { bytes value = 1; } message Done {}` + threeMethods,
		done:  `{}`, found: `{"value":"{value}"}`, absent: "NOT_FOUND no key", refused: "FAILED_PRECONDITION ask n1", hasOnlyReflection: true,
		lines: "get: KV/Get {\"key\":\"{key64}\"}\nencoding: base64\nmissing: NOT_FOUND\nfollower: FAILED_PRECONDITION =ask *",
	},
	"plain errors": {
		proto: `message Key { string key = 1; } message Pair { string key = 1; string value = 2; } message Read { string value = 1; } message Done {}` + threeMethods,
		done:  `{}`, found: `{"value":"{value}"}`, absent: "UNKNOWN key not found", refused: "UNKNOWN node is not the leader",
		lines: "missing: UNKNOWN =key not found",
	},
	"truth values, and IDs of 32 bits": {
		proto: `message Key { string key = 1; int32 client_id = 2; int32 request_id = 3; }
			message Pair { string key = 1; string value = 2; int32 client_id = 3; int32 request_id = 4; }
			message Read { bool found = 1; string value = 2; bool not_leader = 3; } message Done { bool ok = 1; bool not_leader = 2; }` + threeMethods,
		done: `{"ok":true}`, found: `{"found":true,"value":"{value}"}`, absent: `{}`, refused: `{"not_leader":true}`,
		lines: `follower: OK "not_leader":true`,
	},
	"only a hint at the leader": {
		proto: `message Key { string key = 1; } message Pair { string key = 1; string value = 2; }
			message Read { bool found = 1; string value = 2; string leader_hint = 3; } message Done { string leader_hint = 1; }` + threeMethods,
		done: `{}`, found: `{"found":true,"value":"{value}"}`, absent: `{}`, refused: `{"leader_hint":"10.0.0.1:80"}`,
		lines: `follower: OK {"leader_hint":"*"} !"leader_hint":""`,
	},
	"a redirect in a message, and a cas": {
		proto: `message Redirect { string address = 1; } message Key { string key = 1; } message Pair { string key = 1; string value = 2; }
			message Swap { string key = 1; string expected = 2; string value = 3; } message Swapped { Redirect redirect = 1; bool swapped = 2; }
			message Read { Redirect redirect = 1; optional string value = 2; } message Done { Redirect redirect = 1; }
			service KV { rpc Get(Key) returns (Read); rpc Put(Pair) returns (Done); rpc CompareAndSwap(Swap) returns (Swapped); }`,
		done: `{}`, found: `{"value":"{value}"}`, absent: `{}`, notSwapped: `{}`, refused: `{"redirect":{"address":"n1"}}`,
		lines: `cas: KV/CompareAndSwap {"key":"{key}","expected":"{expect}","value":"{value}"}`,
	},
	"the operation in a string, and registered clients": {
		proto: `message Args { string op = 1; string key = 2; string value = 3; int64 client_id = 4; int64 sequence_num = 5; } message None {}
			message Reply { bool success = 1; string value = 2; string error = 3; int64 client_id = 4; }
			service KV { rpc ClientRequest(Args) returns (Reply); rpc RegisterClient(None) returns (Reply); }`,
		done: `{"success":true}`, found: `{"success":true,"value":"{value}"}`, absent: `{"error":"no such key"}`, refused: `{"error":"not leader"}`,
		lines: "register: KV/RegisterClient {}\nclient-id: client_id",
	},
	"the reply in a oneof": {
		proto: `message Key { string key = 1; } message Pair { string key = 1; string value = 2; } message None {} message To { string leader = 1; }
			message Read { oneof result { string value = 1; None not_found = 2; To redirect = 3; } }
			message Done { oneof result { None done = 1; To redirect = 3; } }` + threeMethods,
		done: `{"done":{}}`, found: `{"value":"{value}"}`, absent: `{"not_found":{}}`, refused: `{"redirect":{"leader":"n1:7000"}}`,
		lines: "confirmed: put OK {\"done\":{}}\nmissing: OK \"not_found\":{}\nfollower: OK \"redirect\":{",
	},
	"a message named not_leader": {
		proto: `message Key { string key = 1; } message Pair { string key = 1; string value = 2; } message Hint { string address = 1; }
			message Read { Hint not_leader = 1; bool found = 2; string value = 3; } message Done { Hint not_leader = 1; bool ok = 2; }` + threeMethods,
		done: `{"ok":true}`, found: `{"found":true,"value":"{value}"}`, absent: `{}`, refused: `{"not_leader":{"address":"n1:7000"}}`,
		lines: "confirmed: put OK \"ok\":true\nfollower: OK \"not_leader\":{",
	},
	"only the number of the leader": {
		proto: `message Key { string key = 1; } message Pair { string key = 1; string value = 2; }
			message Read { string value = 1; int32 leader_id = 2; } message Done { int32 leader_id = 1; }` + threeMethods,
		done: `{}`, found: `{"value":"{value}"}`, absent: `{}`, refused: `{"leader_id":1}`,
		lines: `confirmed: put OK "leader_id":0`,
	},
	"the operation in a oneof": {
		proto: `message Key { string key = 1; } message Pair { string key = 1; string value = 2; }
			message Args { oneof op { Key get = 1; Pair put = 2; Key delete = 3; } } message Reply { optional string value = 1; }
			service KV { rpc Execute(Args) returns (Reply); }`,
		done: `{}`, found: `{"value":"{value}"}`, absent: `{}`, refused: "UNAVAILABLE try later",
		lines: `put: KV/Execute {"put":{"key":"{key}","value":"{value}"}}`,
	},
}

// grpcStore is a leader n1 and a follower n2 with one map. It drops a request whose number the client has used.
type grpcStore struct {
	grpcStyle
	mu             sync.Mutex
	data           map[string]string
	latest         map[string]float64 // by client
	index, applied int
	voters         []string
	trouble        string
}

func (s *grpcStore) node(isLeader bool) grpctest.Handler {
	return func(_ context.Context, method string, request map[string]any) (string, error) {
		s.mu.Lock()
		defer s.mu.Unlock()

		line := s.refused
		if method == "Status" {
			role := map[bool]string{true: "Leader", false: "Follower"}[isLeader]
			line = fmt.Sprintf(`{"role":%q,"term":1,"commit_index":%d,"last_applied":%d,"voters":["%s"]}`, role, s.index, s.applied, strings.Join(s.voters, `","`))
		} else if isLeader {
			line = s.execute(strings.ToLower(method), request)
		}

		var code codes.Code
		if name, text, _ := strings.Cut(line, " "); code.UnmarshalJSON([]byte(strconv.Quote(name))) == nil {
			return "", status.Error(code, text)
		}
		return line, nil
	}
}

func (s *grpcStore) execute(op string, request map[string]any) string {
	for name, field := range request {
		if inner, isMessage := field.(map[string]any); isMessage {
			return s.execute(name, inner)
		}
	}
	text := func(name string) string { return fmt.Sprint(cmp.Or(request[name], any(""))) }
	op = cmp.Or(strings.ToLower(text("op")), op)
	key := text("key")
	old, exists := s.data[key]

	client := text("client_id")
	number, _ := strconv.ParseFloat(cmp.Or(text("seq"), text("request_id"), text("sequence_num")), 64)
	last, isRegistered := s.latest[client]
	switch {
	case op == "registerclient":
		id := strconv.Itoa(len(s.latest) + 1)
		s.latest[id] = 0
		return `{"success":true,"client_id":` + id + `}`
	case strings.Contains(s.proto, "RegisterClient") && !isRegistered:
		return `{"error":"no session"}`
	case op == "addserver":
		s.voters = append(s.voters, text("id"))
		return s.done
	case op == "get" && (!exists || s.trouble == "lost key"):
		return s.absent
	case op == "get":
		return strings.Replace(s.found, "{value}", old, 1)
	case number > 0 && number <= last || s.trouble == "lost write":
		return s.done
	case op == "compareandswap" && (!exists || old != text("expected")):
		return s.notSwapped
	}

	s.index++
	if s.trouble != "constant index" {
		s.applied++
	}
	s.latest[client] = number
	s.data[key] = text("value")
	if op == "delete" {
		delete(s.data, key)
	}
	if op == "compareandswap" {
		return `{"swapped":true}`
	}
	return s.done
}

// grpcProject is a running store, and the lines of its description.
type grpcProject struct {
	*grpcStore
	cluster twoNodes
	lines   map[string][]string
}

func startGRPC(t *testing.T, st grpcStyle) grpcProject {
	s := &grpcStore{grpcStyle: st, data: map[string]string{}, latest: map[string]float64{}, voters: []string{"n1"}}
	p := grpcProject{grpcStore: s, cluster: twoNodes{endpoints: map[string]string{}}, lines: map[string][]string{}}
	server := grpctest.Server{Proto: grpctest.Write(t, st.proto)}
	if st.hasOnlyReflection {
		server.Reflection = "v1"
	} else {
		p.lines["proto"] = []string{server.Proto}
	}

	for _, node := range []string{"n1", "n2"} {
		server.Handle = s.node(node == "n1")
		p.cluster.endpoints[node] = server.Start(t)
	}
	return p
}

func (p grpcProject) system() *httpkv.System {
	line := func(field string) string { return strings.Join(p.lines[field], "") }
	s := &httpkv.System{
		GRPC: &httpkv.GRPC{Protos: p.lines["proto"]}, StatusPath: line("status"), Register: line("register"),
		Requests: map[linearizability.Kind]string{}, Tasks: map[harness.Task]string{},
		Paths: httpkv.Paths{
			Value: line("value"), Role: line("role"), Term: line("term"), Commit: line("commit"), ClientID: line("client-id"), Voter: line("voter"),
			NodeID: line("node-id"), LeaderID: line("leader-id"),
		},
		Replies: &httpkv.Replies{
			Confirmed: p.lines["confirmed"], Missing: p.lines["missing"], Mismatch: p.lines["mismatch"], NotExecuted: p.lines["not-executed"],
			Follower: p.lines["follower"], Base64: line("encoding") != "",
		},
	}
	for field := range p.lines {
		switch field {
		case "get", "put", "delete", "cas":
			s.Requests[linearizability.Kind(field)] = line(field)
		case "add", "member":
			s.Tasks[harness.Task(field)] = line(field)
		}
	}
	return s
}

// initialise adds the lines that raftlab init would write: first the requests, and then what the replies mean.
func (p grpcProject) initialise(t *testing.T) *httpkv.System {
	for range 3 {
		store := p.system()
		err := store.Validate()
		if err == nil {
			_, err = store.Try(t.Context(), p.cluster)
		}

		lacking, isIncomplete := errors.AsType[*httpkv.Incomplete](err)
		if err == nil {
			return store
		} else if !isIncomplete {
			t.Fatalf("%v\nwith %q", err, p.lines)
		}
		for _, line := range lacking.Lines {
			p.lines[line.Field] = line.Values
		}
	}
	t.Fatalf("two corrections were not enough: %q", p.lines)
	return nil
}

// verdict sends each operation to both nodes, and then lets the store show a bug.
func (p grpcProject) verdict(t *testing.T, store *httpkv.System, bug string) string {
	clients := map[string]harness.Client{}
	for node, endpoint := range p.cluster.endpoints {
		clients[node], _ = store.Dial(node, func(context.Context) (string, error) { return endpoint, nil })
	}

	var history []linearizability.Operation
	do := func(node string, kind linearizability.Kind, key, expect string) (value string) {
		n := len(history) + 1
		op := linearizability.Operation{ID: int64(n), Process: n, Node: node, Kind: kind, Key: key + bug, Call: time.Duration(2 * n)}
		if kind == linearizability.Put || kind == linearizability.CAS {
			op.Value = fmt.Sprintf("c1-%d", n)
		}
		if kind == linearizability.CAS {
			op.Expect = expect
		}
		op.Result = clients[node].Do(t.Context(), op)
		op.Return = op.Call + 1
		history = append(history, op)

		if isServed := op.Outcome == linearizability.OK; isServed != (node == "n1") || !isServed && !op.Marks.Follower {
			t.Errorf("a %s at %s has the result %+v", kind, node, op.Result)
		}
		return op.Value
	}

	for _, node := range []string{"n1", "n2"} {
		for _, kind := range store.Kinds() {
			do(node, kind, "k0", do("n1", linearizability.Put, "k0", ""))
			do("n1", linearizability.Get, "k0", "")
		}
	}
	for _, trouble := range []string{"", bug} {
		p.mu.Lock()
		p.trouble = trouble
		p.mu.Unlock()
		do("n1", linearizability.Put, "k1", "")
		do("n1", linearizability.Get, "k1", "")
	}

	if err := store.Err(); err != nil {
		return err.Error()
	}
	return string(linearizability.Check(t.Context(), history, linearizability.Options{}).Verdict)
}

func TestInEachStyleOfGRPCACorrectStorePassesAndABrokenOneFails(t *testing.T) {
	for name, st := range grpcStyles {
		for bug, want := range map[string]string{"": "PASS", "lost write": "FAIL", "lost key": "FAIL"} {
			t.Run(name+"/"+bug, func(t *testing.T) {
				t.Parallel()
				p := startGRPC(t, st)

				if got := p.verdict(t, p.initialise(t), bug); got != want {
					t.Errorf("got %s with %q", got, p.lines)
				}
			})
		}
	}
}

func TestInitWritesTheLinesOfEachStyleOfGRPC(t *testing.T) {
	for name, st := range grpcStyles {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := startGRPC(t, st)
			p.initialise(t)

			for line := range strings.Lines(st.lines) {
				field, want, _ := strings.Cut(strings.TrimSpace(line), ": ")
				if !slices.Contains(p.lines[field], want) {
					t.Errorf("%s is %q; want %s", field, p.lines[field], want)
				}
			}
		})
	}
}

func TestInitProposesNoRequestAndNoIndexThatHasNoEffect(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	st := grpcStyles["one method, and success as the zero of an enum"]
	p := startGRPC(t, st)
	p.trouble = "constant index"
	handle := p.node(true)
	p.cluster.endpoints["n1"] = grpctest.Server{Proto: p.lines["proto"][0], Handle: func(ctx context.Context, method string, request map[string]any) (string, error) {
		if request["op"] == "DELETE" {
			return st.done, nil
		}
		return handle(ctx, method, request)
	}}.Start(t)

	p.initialise(t)
	if p.lines["delete"] != nil || p.lines["applied"] != nil || p.lines["commit"] == nil {
		t.Errorf("got the lines %q", p.lines)
	}
}

func TestInitProposesNoPutThatAppends(t *testing.T) {
	p := startGRPC(t, grpcStyles["the operation in a string, and registered clients"])
	handle := p.node(true)
	appendsUnlessPut := func(ctx context.Context, method string, request map[string]any) (string, error) {
		if request["op"] == "PUT" || request["op"] == "put" {
			p.mu.Lock()
			request["value"] = p.data[request["key"].(string)] + request["value"].(string)
			p.mu.Unlock()
		}
		return handle(ctx, method, request)
	}
	p.cluster.endpoints["n1"] = grpctest.Server{Proto: p.lines["proto"][0], Handle: appendsUnlessPut}.Start(t)

	p.initialise(t)
	if put := p.lines["put"][0]; !strings.Contains(put, `"op":"Put"`) {
		t.Errorf("got the request %s", put)
	}
}

func TestARunWithoutRequestsPrintsThoseThatWork(t *testing.T) {
	p := startGRPC(t, grpcStyles["plain errors"])
	store := p.system()

	isProven := store.Prove(t.Context(), p.cluster, time.Minute, nil)
	if err := store.Err(); isProven || !strings.Contains(fmt.Sprint(err), `add this under grpc: get: 'KV/Get {"key":"{key}"}'`) {
		t.Errorf("proven: %t; the error is %v", isProven, err)
	}
}

// describedGRPC returns a running store with a whole description.
func describedGRPC(t *testing.T) grpcProject {
	p := startGRPC(t, grpcStyles["one method, and success as the zero of an enum"])
	maps.Copy(p.lines, map[string][]string{
		"get": {`KV/Command {"op":"GET","key":"{key}"}`}, "put": {`store.v1.KV/Command {"op":"PUT","key":"{key}","value":"{value}"}`},
		"value": {"value"}, "confirmed": {`OK "err":"OK"`}, "missing": {"OK ERR_NO_KEY"}, "follower": {"OK ERR_WRONG_LEADER"},
		"status": {"Admin/Status"}, "role": {"role"}, "term": {"term"},
		"add": {`KV/AddServer {"id":"{name}","addr":"{host}:7000"}`}, "member": {"Admin/Status {}"}, "voter": {"voters[?@=='{name}']"},
	})
	return p
}

func TestGRPCAddsAMember(t *testing.T) {
	p := describedGRPC(t)
	admin, _ := harness.Capability[harness.Administrator](p.system())
	perform := func(task harness.Task, at string) error { return admin.Perform(t.Context(), p.cluster, task, at, "n2") }

	if perform(harness.AddTask, "n2") == nil || perform(harness.MemberTask, "n1") == nil {
		t.Error("n2 is a member after a follower's refusal")
	}
	if err := cmp.Or(perform(harness.AddTask, "n1"), perform(harness.MemberTask, "n1")); err != nil {
		t.Error(err)
	}
}

func TestAMistakeInGRPCHasOneErrorBeforeAnyCall(t *testing.T) {
	invalid := grpctest.Write(t, "message M { string key = 1 }")
	withBytes := grpctest.Write(t, strings.Replace(oneMethod, "string key", "bytes key", 1))
	for _, c := range []struct{ field, value, want string }{
		{"proto", "gone.proto", "proto: open gone.proto: "},
		{"proto", invalid, "kv.proto:3:28: syntax error: expecting ';'"},
		{"proto", grpctest.Write(t, "service KV { rpc Get(M) returns (M); }"), "kv.proto:3:22: method store.v1.KV.Get: unknown request type M"},
		{"proto", grpctest.Write(t, "message M {}"), "kv.proto: no service is defined there"},
		{"proto", withBytes, "get: the field key has the type bytes, so it takes Base64, such as {key64}"},
		{"get", `KV/Comand {"key":"{key}"}`, "get: there is no method KV/Comand; did you mean KV/Command?"},
		{"get", `KV/Watch {"key":"{key}"}`, "get: KV/Watch is a streaming method"},
		{"get", `KV/Command {"key":"{key}","clent_id":"{client}"}`, `get: Args has no field "clent_id"; did you mean client_id?`},
		{"get", `KV/Command {"key":"{key}","op":"get"}`, `get: the field op has no value "get"; use GET, PUT, DELETE`},
		{"get", `KV/Command {"key":"k","seq":"{key}"}`, "get: this is no Args: invalid value for uint64 field seq"},
		{"get", `KV/Command {key:"{key}"}`, "is no valid JSON"},
		{"get", "GET /kv/{key}", `must be a request such as 'KV/Get {"key":"{key}"}'`},
		{"status", "Admin/Stats {}", "status: there is no method Admin/Stats"},
		{"add", `KV/AddServer {"name":"{name}"}`, `add: Node has no field "name"`},
		{"value", "valeu", `value: Reply has no field "valeu"; did you mean value?`},
		{"commit", "commitIndex", `commit: State has no field "commitIndex"; did you mean commit_index?`},
		{"voter", "votres[?@=='{name}']", `voter: State has no field "votres"`},
		{"confirmed", `OK "eror":"OK"`, `confirmed: the reply has no field "eror"`},
		{"missing", "404", `missing: "404" must be a status code, with an optional operation before it and body text after it, such as NOT_FOUND`},
		{"confirmed", "ABORTED", "ABORTED cannot confirm a write"},
		{"register", "KV/Command {}", "register: requires client-id"},
	} {
		p := describedGRPC(t)
		p.lines[c.field] = []string{c.value}

		if err := p.system().Validate(); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("with %s: %s, got the error %v", c.field, c.value, err)
		}
	}
}

func TestWithoutFilesATrialStopsAtOnceAtAMistake(t *testing.T) {
	for want, st := range map[string]grpcStyle{
		"proto: the server has no reflection, so list its .proto files": grpcStyles["plain errors"],
		`get: Key has no field "kye"`:                                   grpcStyles["status codes, bytes and reflection"],
	} {
		p := startGRPC(t, st)
		p.lines = map[string][]string{"get": {`KV/Get {"kye":"{key64}"}`}, "put": {`KV/Put {"key":"{key64}","value":"{value64}"}`}}
		store := p.system()

		if store.Prove(t.Context(), p.cluster, time.Hour, nil); !strings.Contains(fmt.Sprint(store.Err()), want) {
			t.Errorf("got the error %v, want %s", store.Err(), want)
		}
	}
}

func TestAWriteThatAFollowerRefusesHasFailedOnlyIfItIsAlsoNotExecuted(t *testing.T) {
	for want, notExecuted := range map[linearizability.Outcome][]string{linearizability.Unknown: nil, linearizability.Failed: {"503"}} {
		store := described()
		store.Replies.Follower = []string{"503 ask"}
		store.Replies.NotExecuted = notExecuted

		got := send(t, store, operation(linearizability.Put), replying("503 ask n1"))
		if got.Outcome != want || !got.Marks.Follower || store.Err() != nil {
			t.Errorf("with not-executed: %q, got %+v and the error %v", notExecuted, got, store.Err())
		}
	}
}

func TestRegularExpressionsReadAStatusInPlainText(t *testing.T) {
	store := described()
	store.StatusPath = "/status"
	store.Paths = httpkv.Paths{Role: `/^state: (\w+)$/`, Term: `/term=(\d+)/`, Applied: `/applied (\d+)/`}
	inspector, _ := harness.Capability[harness.Inspector](store)

	got, err := inspector.Inspect(t.Context(), listen(t, replying("200 last state: none\r\nstate: LEADER\r\nterm=7 applied 12")))
	if err := cmp.Or(store.Validate(), err); err != nil || got.Role != "leader" || got.Term != 7 || got.Applied != 12 {
		t.Errorf("got %+v and the error %v", got, err)
	}
}

func TestAnInvalidRegularExpressionIsRefused(t *testing.T) {
	store := described()
	store.Paths.Value = "/(/"

	if err := store.Validate(); !strings.Contains(fmt.Sprint(err), "value: /(/ is not a regular expression") {
		t.Errorf("got the error %v", err)
	}
}

func TestTheDefaultConfirmationOfGRPCIsInItsOwnWords(t *testing.T) {
	p := startGRPC(t, grpcStyles["plain errors"])

	got := p.initialise(t).DoAt(t.Context(), p.cluster.endpoints["n1"], operation(linearizability.Put), time.Minute)
	if got.Exchange.Line != "confirmed: OK with an empty message (the default)" {
		t.Errorf("got %+v", got.Exchange)
	}
}

func TestAClientRegistersAgainAfterTheStoreHasForgottenIt(t *testing.T) {
	p := startGRPC(t, grpcStyles["the operation in a string, and registered clients"])
	client, _ := p.initialise(t).Dial("n1", func(context.Context) (string, error) { return p.cluster.endpoints["n1"], nil })
	defer client.Close()
	put := func() linearizability.Outcome { return client.Do(t.Context(), operation(linearizability.Put)).Outcome }

	put()
	p.mu.Lock()
	clear(p.latest)
	p.mu.Unlock()

	got := []linearizability.Outcome{put(), put(), put()}
	p.mu.Lock()
	defer p.mu.Unlock()
	if !slices.Equal(got, []linearizability.Outcome{linearizability.Unknown, linearizability.OK, linearizability.OK}) || len(p.latest) != 1 {
		t.Errorf("got the outcomes %v and the sessions %v", got, p.latest)
	}
}
