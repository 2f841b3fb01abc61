package xraftlab

import "slices"

// HTTPField is a field below http or grpc.
type HTTPField struct {
	Field
	Form Form
}

// Form is the kind of value that a field below http has.
type Form int

const (
	Request  Form = iota // a method, a path and perhaps a body
	Requests             // one or several, in their order
	Replies              // one or several status codes, each perhaps with a text
	Pairs                // a mapping of names to texts
	Text
	Path // a place in a reply
	Secret
	Files // one or several, relative to the compose file
)

// HTTP has the fields below http and grpc, which describe the API of a store.
var HTTP = []HTTPField{
	{Field{"proto", "Only for `grpc`: the `.proto` files. Without any, the lab uses the server's reflection.", "[proto/kv.proto]"}, Files},

	{Field{"get", "Reads `{key}`. Required.", "GET /kv/{key}"}, Request},
	{Field{"put", "Writes `{value}` to `{key}`. Required.", `POST /set {"key":"{key}","value":"{value}"}`}, Request},
	{Field{"delete", "Deletes `{key}`.", "DELETE /kv/{key}"}, Request},
	{Field{"cas", "Writes `{value}` if `{key}` holds `{expect}`. `If-Match` means a put with the ETag of the old value.",
		"PUT /kv/{key}?expect={expect} {value}"}, Request},
	{Field{"value", "The value in the reply to a get. By default, it is the whole body.", "data.value"}, Path},

	{Field{"encoding", "`base64` if the value in that reply is encoded.", "base64"}, Text},

	{Field{"confirmed", "The write is committed. A 2xx other than 202 with an empty body needs no line.", `200 "ok":true`}, Replies},
	{Field{"missing", "The key does not exist. A 2xx applies only to a get, and without body text it means an empty body.", "404"}, Replies},
	{Field{"mismatch", "The cas found a different value. With `If-Match`, the default is 412.", "409"}, Replies},
	{Field{"not-executed", "The request had no effect and never will.", "[307, 503 no leader]"}, Replies},
	{Field{"unknown", "The request may or may not take effect. Needed only if the lab asks about such a reply.", "200 timeout"}, Replies},
	{Field{"follower", "The refusal of a node that isn't the leader. Declares that only the leader serves.", "503 not the leader"}, Replies},

	{Field{"status", "Returns what a node knows about itself. Needs `term`, and `role` or `leader-id`.", "GET /status"}, Request},
	{Field{"status-port", "The status port, if it differs from the client port; or one per node, as in `n1=9001,n2=9002`.", "9000"}, Text},
	{Field{"role", "`leader`, `follower`, `candidate` or `learner`, also as in `StateLeader`; or `true` for the leader.", "raft.state"}, Path},
	{Field{"roles", "The status value for each role, for example a number; separate several values with commas.", "{follower: 0, candidate: 1, leader: 2}"}, Pairs},
	{Field{"node-id", "The node's own ID, for `leader-id`.", "header.member_id"}, Path},
	{Field{"leader-id", "The ID of the leader, in place of `role`. A node is the leader if this equals `node-id`.", "leader"}, Path},
	{Field{"term", "The term.", "raft.term"}, Path},
	{Field{"commit", "The commit index.", "commitIndex"}, Path},
	{Field{"applied", "The index of the last applied entry.", "lastApplied"}, Path},
	{Field{"hash", "A hash of the node's data at exactly the index `applied`.", "hash"}, Path},
	{Field{"snapshot", "The index of the latest snapshot.", "snapshot.index"}, Path},
	{Field{"last-index", "The index of the last log entry.", "log.last"}, Path},
	{Field{"vote", "Raft's `votedFor`.", "votedFor"}, Path},

	{Field{"add", "Adds a node as a voter. Needs `member`. A list of requests is sent in order.", `POST /join {"id":"{name}","addr":"{host}:7000"}`}, Requests},
	{Field{"remove", "Removes a node. Needs `add`.", "DELETE /members/{name}"}, Requests},
	{Field{"member", "Lists the members. Without `voter`, it asks about one node, and succeeds only for a voter.", "GET /members"}, Request},
	{Field{"voter", "Selects something in the reply to `member` only if the node is a voter.",
		"servers[?@.id=='{name}' && @.suffrage=='Voter']"}, Path},
	{Field{"learner", "Makes a node a learner. Needs `add`.", "PUT /learners/{name}"}, Requests},
	{Field{"transfer", "Makes a node the leader.", "POST /leader?to={name}"}, Request},

	{Field{"register", "Sent by each client before its first operation, if the store assigns client IDs.", "POST /clients"}, Request},
	{Field{"client-id", "The value of `{client}` in the reply to `register`.", "client_id"}, Path},
	{Field{"headers", "Sent with every request; may contain `{id}` and `{client}`.", `{X-Client-ID: "{client}", X-Request-ID: "{id}"}`}, Pairs},
	{Field{"token", "Sent with every request, as `Authorization: Bearer TOKEN`.", "${DB_TOKEN}"}, Secret},
}

// grpcExamples replace the examples of requests and replies below grpc.
var grpcExamples = map[string]string{
	"get": `KV/Get {"key":"{key}"}`, "put": `KV/Put {"key":"{key}","value":"{value}"}`, "delete": `KV/Delete {"key":"{key}"}`,
	"cas":       `KV/Swap {"key":"{key}","old":"{expect}","new":"{value}"}`,
	"confirmed": `OK "ok":true`, "missing": "NOT_FOUND", "mismatch": `OK "swapped":false`, "not-executed": "UNAVAILABLE no leader",
	"unknown": "OK TIMEOUT", "follower": "OK WRONG_LEADER", "status": "Admin/Status {}", "register": "KV/RegisterClient {}",
	"add": `Admin/AddServer {"id":"{name}"}`, "remove": `Admin/RemoveServer {"id":"{name}"}`, "member": "Admin/Members {}",
	"learner": `Admin/AddLearner {"id":"{name}"}`, "transfer": `Admin/Transfer {"id":"{name}"}`,
}

// ExampleBelow returns the example of the field below http or grpc.
func (f HTTPField) ExampleBelow(parent string) string {
	if example := grpcExamples[f.Name]; example != "" && parent == "grpc" {
		return example
	}
	return f.Example
}

// HTTPNames returns the names in HTTP.
func HTTPNames() (names []string) {
	for _, f := range HTTP {
		names = append(names, f.Name)
	}
	return names
}

// FindHTTP returns the field below http that has this name.
func FindHTTP(name string) (HTTPField, bool) {
	i := slices.Index(HTTPNames(), name)
	if i < 0 {
		return HTTPField{}, false
	}
	return HTTP[i], true
}
