package launch

import (
	"cmp"
	"context"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"raftlab/harness"
	"raftlab/harness/systems/httpkv"
	"raftlab/harness/systems/program"
	"raftlab/internal/compose/composefile"
	"raftlab/internal/compose/folder"
	"raftlab/internal/compose/xraftlab"
	"raftlab/linearizability"
)

// This file fills the adapter httpkv from the field http or grpc of x-raftlab.

// Described reports whether the field http or grpc takes the place of a client program.
func (p *Plan) Described() bool {
	return p.adapter.folder != nil && p.adapter.folder.HTTP != nil && p.Client == ""
}

// NewStore returns a new adapter for the field http or grpc of the plan.
func (p *Plan) NewStore() *httpkv.System { return storeOf(p.adapter.folder) }

func storeOf(f *folder.Folder) *httpkv.System {
	api := f.HTTP
	s := &httpkv.System{
		Requests: map[linearizability.Kind]string{}, Tasks: map[harness.Task]string{}, Places: map[string]string{},
		Token: api.Text("token"), Headers: api.Pairs("headers"), Roles: map[string]string{}, Reconnect: true,
		Register: api.Text("register"),
	}
	for role, codes := range api.Pairs("roles") { // a compose file cannot have a number as a key
		for _, code := range composefile.Names(codes) {
			s.Roles[code] = role
		}
	}
	s.StatusPorts, _ = parseStatusPorts(api.Text("status-port")) // checkDescription reports the error
	_, s.StatusPath, _ = strings.Cut(api.Text("status"), " ")
	s.StatusPath = strings.TrimSpace(s.StatusPath)

	if api.IsGRPC() {
		s.GRPC = &httpkv.GRPC{Protos: protosOf(api, f.Dir)}
		s.StatusPath = api.Text("status")
	} else {
		s.Requests[linearizability.Get] = "" // without any request, the adapter would send those of its defaults
	}

	for _, kind := range []linearizability.Kind{linearizability.Get, linearizability.Put, linearizability.Delete, linearizability.CAS} {
		if line := api.Text(string(kind)); line != "" {
			s.Requests[kind] = line
		}
	}
	for _, task := range []harness.Task{harness.AddTask, harness.RemoveTask, harness.MemberTask, harness.LearnerTask, harness.TransferTask} {
		if line := api.Text(string(task)); line != "" {
			s.Tasks[task] = line
		}
	}

	s.Replies = &httpkv.Replies{
		Confirmed: api.Fields["confirmed"].Values, Missing: api.Fields["missing"].Values, Mismatch: api.Fields["mismatch"].Values,
		NotExecuted: api.Fields["not-executed"].Values, Unknown: api.Fields["unknown"].Values, Base64: api.Text("encoding") == "base64",
		Follower: api.Fields["follower"].Values,
	}
	s.Paths = httpkv.Paths{
		Value: api.Text("value"), Role: api.Text("role"), Term: api.Text("term"), Commit: api.Text("commit"), Applied: api.Text("applied"),
		Hash: api.Text("hash"), Snapshot: api.Text("snapshot"), LastIndex: api.Text("last-index"), Vote: api.Text("vote"),
		NodeID: api.Text("node-id"), LeaderID: api.Text("leader-id"), Voter: api.Text("voter"), ClientID: api.Text("client-id"),
	}

	for _, name := range xraftlab.HTTPNames() {
		s.Places[name] = cmp.Or(api.Fields[name].Place, api.Place)
	}
	return s
}

func protosOf(api *folder.API, dir string) (paths []string) {
	for _, path := range api.Fields["proto"].Values {
		if !filepath.IsAbs(path) {
			path = filepath.Join(dir, path)
		}
		paths = append(paths, path)
	}
	return paths
}

// parseStatusPorts reads "9000", or "n1=9001,n2=9002".
func parseStatusPorts(text string) (ports map[string]int, isValid bool) {
	ports = map[string]int{}
	for _, item := range composefile.Names(text) {
		node, number, hasNode := strings.Cut(item, "=")
		if !hasNode {
			node = ""
			number = item
		}

		port, err := strconv.ParseUint(number, 10, 16)
		if err != nil || port == 0 {
			return nil, false
		}
		ports[node] = int(port)
	}
	return ports, true
}

// neededWith lists the fields below http that would have no effect without another one.
var neededWith = [][2]string{
	{"status", "role"}, {"mismatch", "cas"}, {"remove", "add"}, {"add", "member"}, {"learner", "add"}, {"transfer", "status"},
	{"status-port", "status"}, {"roles", "role"},
}

// checkDescription returns the first mistake in the field http, with its line.
func checkDescription(f *folder.Folder) error {
	api := f.HTTP
	status := strings.Fields(api.Text("status"))
	isGet := len(status) == 2 && status[0] == "GET" && strings.HasPrefix(status[1], "/")
	if len(status) > 0 && !isGet && !api.IsGRPC() {
		return usage("%s: status: must be a request such as \"GET /status\"; for another port, add a line such as status-port: 9000",
			api.Fields["status"].Place)
	}
	if _, isValid := parseStatusPorts(api.Text("status-port")); !isValid {
		return usage("%s: status-port: must be a port such as 9000, or one for each node, as in n1=9001,n2=9002", api.Fields["status-port"].Place)
	}
	if encoding := api.Text("encoding"); encoding != "" && encoding != "base64" {
		return usage("%s: encoding: unknown encoding %q; only base64 is supported", api.Fields["encoding"].Place, encoding)
	}

	roleOf := map[string]string{}
	roles := api.Pairs("roles")
	for _, role := range slices.Sorted(maps.Keys(roles)) {
		for _, code := range composefile.Names(roles[role]) {
			if other := roleOf[code]; other != "" && other != role {
				return usage("%s: roles: %s stands for both %s and %s", api.Fields["roles"].Place, code, other, role)
			}
			roleOf[code] = role
		}
	}

	hasIDs := api.Text("node-id")+api.Text("leader-id") != "" // they take the place of role
	for _, pair := range neededWith {
		hasOther := api.Text(pair[1]) != "" || f.Commands[pair[1]] != nil || pair == [2]string{"status", "role"} && hasIDs
		if api.Text(pair[0]) != "" && !hasOther {
			other, _ := xraftlab.FindHTTP(pair[1])
			return usage("%s: %s: requires %s, such as %[3]s: %s", api.Fields[pair[0]].Place, pair[0], other.Name, other.ExampleBelow(api.Name))
		}
	}
	for name := range f.Commands {
		field, _ := xraftlab.FindHTTP(name)
		isRequest := field.Form == xraftlab.Request || field.Form == xraftlab.Requests
		if isRequest && api.Text(name) != "" {
			return usage("%s: %s: also defined under commands; delete one of the two", api.Fields[name].Place, name)
		}
	}

	if err := storeOf(f).Validate(); err != nil {
		return usage("%w", err)
	}
	return nil
}

// describedStore is the system of a folder with the field http. The project starts its nodes.
type describedStore struct {
	program.Server
	store *httpkv.System
}

func (d describedStore) Unwrap() harness.System { return d.store }

func (d describedStore) Dial(node string, endpoint func(context.Context) (string, error)) (harness.Client, error) {
	return d.store.Dial(node, endpoint)
}

// describedClient is a system whose operations are the requests in the http or grpc field. It wraps the system and its commands, as a
// client program would.
type describedClient struct {
	harness.System
	store *httpkv.System
}

func (c describedClient) Unwrap() harness.System        { return c.System }
func (c describedClient) Kinds() []linearizability.Kind { return c.store.Kinds() }
func (c describedClient) Close()                        { c.store.Close() }

func (c describedClient) DoAt(ctx context.Context, endpoint string, op linearizability.Operation, timeout time.Duration) linearizability.Result {
	return c.store.DoAt(ctx, endpoint, op, timeout)
}

// withDescription wraps a system so that its operations are the requests in the http or grpc field of x-raftlab. If those include no status
// request, the lab infers the leader.
func (c clients) withDescription(system harness.System) (harness.System, error) {
	store, _ := harness.Capability[*httpkv.System](system)
	client := describedClient{System: system, store: store}
	if store.StatusPath == "" {
		return c.withInferredLeader(client)
	}
	return client, c.checkLeaderLog(true)
}

// MemberChange returns a fault, with its target, that sends all requests of the field http that change the members. It returns an empty
// string if that needs a spare node, and the project has none.
func (p *Plan) MemberChange() string {
	removes := p.adapter.folder.HTTP.Text("remove") != ""
	hasSpare := len(p.project.spares().services) > 0

	switch {
	case hasSpare && removes:
		return "replace one"
	case hasSpare:
		return "add one"
	case removes && !slices.Contains(p.notPromised, "leave"):
		return "leave one"
	}
	return ""
}
