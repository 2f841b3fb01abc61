package guess

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"raftlab/internal/harness/grpc"
)

// This file proposes the requests that are no operations on keys.

var statusMethod = words("(get|query)?(node|raft|cluster|server)?(status|state|info|stats|metrics|health)")

// statusNames matches the names in a status, by the field of a description.
var statusNames = map[string]*regexp.Regexp{
	"role":       words("(node|raft|current)?(role|state|status)|(is)?leader"),
	"node-id":    words("(node|member|server|self|my|raft)?(id|name|addr|address)|node|self|me"),
	"leader-id":  words("(current|known|raft)?lead(er)?(node|member)?(id|name|addr|address)?"), // no hint, which may be outdated
	"term":       termName,
	"commit":     words("(raft|last)?commit(ted)?(index|idx)?|raftindex"),
	"applied":    words("(raft|last)?appl(ied|y)(log)?(index|idx)?"),
	"hash":       words("(state|data|kv)?(hash|checksum)"),
	"snapshot":   words("(last)?snap(shot)?(last)?(included)?(index|idx)|lastincluded(index|idx)|snapshot"),
	"last-index": words("(raft|log)?last(log)?(index|idx)|loglast"),
	"vote":       words("votedfor|vote"),
}

// IsStatusPath reports whether the names in a path such as raft.commit_index suggest a field of a description, such as commit.
func IsStatusPath(field, path string) bool {
	names := strings.FieldsFunc(strings.ReplaceAll(path, "-", ""), func(r rune) bool { return strings.ContainsRune(".[]'", r) })
	if len(names) == 0 || slices.ContainsFunc(names[:len(names)-1], describesOthers.MatchString) {
		return false
	}

	lastTwo := strings.Join(names[max(0, len(names)-2):], "") // as in snapshot.index
	return matches(statusNames[field], names[len(names)-1]) || matches(statusNames[field], lastTwo)
}

// describesOthers matches the name of an object that has the state of other nodes.
var describesOthers = regexp.MustCompile(`(?i)peers|members|nodes|followers|progress|replicas`)

// Statuses returns the requests whose replies have a term.
func Statuses(schema grpc.Schema) (requests []string) {
	for _, m := range schema {
		if m.IsUnary() && !isAmongPeers(m) && matches(statusMethod, m.Name()) && pathTo(m.Output(), termName, 0) != "" {
			requests = append(requests, schema.NameOf(m)+" {}")
		}
	}
	return requests
}

// pathTo returns an empty string if the message has no such field. It doesn't look into lists, whose items may describe other nodes.
func pathTo(message protoreflect.MessageDescriptor, name *regexp.Regexp, depth int) string {
	if field := fieldNamed(message, name); field != nil {
		return string(field.Name())
	}
	for _, field := range grpc.Fields(message) {
		if field.Message() == nil || field.IsList() || field.IsMap() || depth == depthMax {
			continue
		}
		if path := pathTo(field.Message(), name, depth+1); path != "" {
			return string(field.Name()) + "." + path
		}
	}
	return ""
}

var registerMethod = words("register(client|session)?|(open|new|create)(client|session)")

// Registration returns the request with which a client gets its ID, and the path of that ID. Both are empty if there is none.
func Registration(schema grpc.Schema) (request, path string) {
	for _, m := range schema {
		if path := pathTo(m.Output(), clientName, 0); path != "" && m.IsUnary() && matches(registerMethod, m.Name()) {
			return schema.NameOf(m) + " {}", path
		}
	}
	return "", ""
}

var (
	addMethod    = words("add(server|node|member|peer|voter)|join(cluster)?")
	removeMethod = words("remove(server|node|member|peer|voter)")
	nodeName     = words("(node|server|member|peer)?(id|name)")
	addressName  = words(".*addr(ess)?")
)

// Membership returns lines such as `add: Admin/AddServer {"id":"{name}"}`.
func Membership(schema grpc.Schema) (lines []string) {
	for _, m := range schema {
		var members []string
		for _, field := range grpc.Fields(m.Input()) {
			switch {
			case matches(addressName, field.Name()):
				members = append(members, fmt.Sprintf(`%q:"{host}:PORT"`, field.Name()))
			case matches(nodeName, field.Name()) && field.Kind() == protoreflect.StringKind:
				members = append(members, fmt.Sprintf(`%q:"{name}"`, field.Name()))
			case matches(nodeName, field.Name()):
				members = append(members, fmt.Sprintf(`%q:{number}`, field.Name()))
			}
		}

		request := schema.NameOf(m) + " {" + strings.Join(members, ",") + "}"
		if matches(addMethod, m.Name()) {
			lines = append(lines, "add: "+request)
		} else if matches(removeMethod, m.Name()) {
			lines = append(lines, "remove: "+request)
		}
	}
	return lines
}
