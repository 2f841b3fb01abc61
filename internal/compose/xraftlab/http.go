package xraftlab

import "slices"

// HTTPField is a field below http.
type HTTPField struct {
	Field
	Form Form
}

// Form is the kind of value that a field below http has.
type Form int

const (
	Request Form = iota // a method, a path and perhaps a body
	Replies             // one or several status codes, each perhaps with a text
	Path                // a place in a JSON reply
	Secret
)

// HTTP has the fields below http, which describe the API of a store.
var HTTP = []HTTPField{
	{Field{"get", "Reads `{key}`. Required.", "GET /kv/{key}"}, Request},
	{Field{"put", "Writes `{value}` to `{key}`. Required.", `POST /set {"key":"{key}","value":"{value}"}`}, Request},
	{Field{"delete", "Deletes `{key}`.", "DELETE /kv/{key}"}, Request},
	{Field{"cas", "Writes `{value}` if `{key}` has `{expect}`. `If-Match` means a put with the ETag of the old value.",
		"PUT /kv/{key}?expect={expect} {value}"}, Request},
	{Field{"value", "The value in the reply to a get. By default, it is the whole body.", "data.value"}, Path},

	{Field{"missing", "The key does not exist. Required. `200` alone means such a reply with nothing but empty fields, the key and `ok`.", "404"}, Replies},
	{Field{"mismatch", "The cas has found another value. Required with `cas`, except with `If-Match`.", "409"}, Replies},
	{Field{"not-executed", "The request has had no effect, and never will.", "[307, 503 no leader]"}, Replies},
	{Field{"confirmed", "The write is committed. By default 200, 201 and 204.", "200 committed"}, Replies},

	{Field{"status", "Returns what a node knows about itself. Needs `role` and `term`.", "GET /status"}, Request},
	{Field{"role", "`leader`, `follower`, `candidate` or `learner`, also as in `StateLeader`; or `true` for the leader.", "raft.state"}, Path},
	{Field{"term", "The term.", "raft.term"}, Path},
	{Field{"commit", "The commit index.", "commitIndex"}, Path},
	{Field{"applied", "The index of the last applied entry.", "lastApplied"}, Path},
	{Field{"hash", "A hash of the node's data at exactly the index `applied`.", "hash"}, Path},
	{Field{"snapshot", "The index of the latest snapshot.", "snapshot.index"}, Path},
	{Field{"last-index", "The index of the last entry of the log.", "log.last"}, Path},
	{Field{"vote", "Raft's `votedFor`.", "votedFor"}, Path},

	{Field{"add", "Adds a node as a voter. Needs `member`.", `POST /join {"id":"{name}","addr":"{host}:7000"}`}, Request},
	{Field{"remove", "Removes a node. Needs `add`.", "DELETE /members/{name}"}, Request},
	{Field{"member", "Lists the members. Without `voter`, it asks about one node, and succeeds only for a voter.", "GET /members"}, Request},
	{Field{"voter", "Selects something in the reply to `member` only if the node is a voter.",
		"servers[?@.id=='{name}' && @.suffrage=='Voter']"}, Path},
	{Field{"learner", "Makes a node a learner. Needs `add`.", "PUT /learners/{name}"}, Request},
	{Field{"transfer", "Makes a node the leader.", "POST /leader?to={name}"}, Request},

	{Field{"token", "Is sent with each request, as `Authorization: Bearer TOKEN`.", "${DB_TOKEN}"}, Secret},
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
