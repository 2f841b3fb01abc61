package guess

import (
	"fmt"
	"regexp"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"raftlab/internal/harness/grpc"
)

// This file proposes the requests that are no operations on keys.

// Status is a request that may return the state of a node, with the paths in its reply. Commit and Applied may be empty.
type Status struct{ Request, Role, Term, Commit, Applied string }

var (
	statusMethod = words("(get|query)?(node|raft|cluster|server)?(status|state|info|stats|metrics|health)")
	roleName     = words("(node|raft|current)?(role|state)|isleader")
	commitName   = words("commit(ted)?(index|idx)?")
	appliedName  = words("(last)?applied(index|idx)?")
)

// Statuses returns the requests whose replies have a role and a term.
func Statuses(schema grpc.Schema) (found []Status) {
	for _, m := range schema {
		if !m.IsUnary() || isAmongPeers(m) || !matches(statusMethod, m.Name()) {
			continue
		}

		reply := m.Output()
		s := Status{
			Request: schema.NameOf(m) + " {}", Role: pathTo(reply, roleName, 0), Term: pathTo(reply, termName, 0),
			Commit: pathTo(reply, commitName, 0), Applied: pathTo(reply, appliedName, 0),
		}
		if s.Role != "" && s.Term != "" {
			found = append(found, s)
		}
	}
	return found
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
