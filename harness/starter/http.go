package starter

import "go.yaml.in/yaml/v3"

// anyAPI is the field http for a store that raftlab does not know. It declares no reply, because init learns these from the store.
const anyAPI = `  http: # describe your store's requests, and raftlab init will add what the replies mean (see raftlab help client)
    get: GET /kv/{key}
    put: PUT /kv/{key} {value} # or, for example: POST /set {"key":"{key}","value":"{value}"}
    delete: DELETE /kv/{key}
    # not-executed: [307, 503 no leader] # replies that guarantee a write will never take effect
    # status: GET /status # lets the lab target the leader
    # role: state
    # term: term
    # add: PUT /members/{name} # these let the lab change the membership
    # remove: DELETE /members/{name}
    # member: GET /members
    # voter: members[?@.id=='{name}']
`

const (
	anyGRPC  = "  grpc: # raftlab init adds the requests that work, and what the replies mean (see raftlab help client)\n    proto: "
	noProtos = "[] # without .proto files, the lab uses the server's reflection\n"
)

// raftdAPI follows node/API.md.
const raftdAPI = `  http:
    get: GET /v1/kv/{key}
    put: PUT /v1/kv/{key} {value}
    delete: DELETE /v1/kv/{key}
    cas: If-Match
    confirmed: 200
    missing: 404 key_not_found
    not-executed: [307, 429, 503]
    status: GET /__pyraft/status
    role: role
    term: term
    applied: applied
    hash: hash
    snapshot: snapshot
`

// SpeaksHTTP reports whether the template for HTTP is the only client that raftlab has for the system.
func (p *Proposal) SpeaksHTTP() bool { return p.Client == unknown.client }

// Describe gives the section the field http in place of a client program.
func (p *Proposal) Describe() {
	p.Known = p.Known && p.SpeaksHTTP()
	p.Client = ""
	p.api = anyAPI
	if p.Known {
		p.api = raftdAPI
	}
}

// DescribeGRPC gives the section the field grpc in place of a client program. It has no requests, because init must first see their effects.
func (p *Proposal) DescribeGRPC(protos []string) {
	list := yaml.Node{Kind: yaml.SequenceNode, Style: yaml.FlowStyle}
	for _, path := range protos {
		list.Content = append(list.Content, &yaml.Node{Kind: yaml.ScalarNode, Value: path})
	}
	text, _ := yaml.Marshal(&list) // cannot fail for strings
	if len(protos) == 0 {
		text = []byte(noProtos)
	}

	p.Known = false
	p.Client = ""
	p.api = anyGRPC + string(text)
}
