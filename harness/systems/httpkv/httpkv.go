// Package httpkv is the adapter for key-value stores that speak HTTP or gRPC. Begin with [System], and run it with package chaostest. It needs only
// a description of the store:
//
//	store := &httpkv.System{
//		Binary: "bin/mystore",
//		Args:   []string{"--listen={listen}", "--data={data}", "--peers={peers}", "--join={first}"},
//	}
//
// A client sends GET, PUT and DELETE to /{key}, with the value as the body. A follower may redirect the client to the
// leader. For another API, set the fields Requests, Replies and Paths, and for gRPC also [GRPC]. The fields http and grpc of a
// compose file fill these too.
package httpkv

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

	"raftlab/harness"
	"raftlab/harness/attempt"
	"raftlab/harness/workload"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// System describes one store. A field that is zero has its default value. After the first use of a System, do not change or
// copy it. Tests that run in parallel need a System each, because a System remembers the nodes and the ETags of one cluster.
type System struct {
	harness.Connector

	Image  string // image for containers, in which a node listens on port 8000 and keeps its data in /data: see docker.Options
	Binary string // program for local processes, which are the default if both are set

	// Args are the command-line arguments of one node. The lab replaces these placeholders, in Args and in Env:
	//
	//	{name}           n1, n2, ...
	//	{listen}         host:port on which the node must listen
	//	{address}        host:port at which the other nodes reach this node; {host} and {port} are its parts
	//	{listen2}        like {listen}, with a second port, such as one for Raft; so are {address2} and {port2}
	//	{data}           the directory that survives a crash
	//	{peers}          the other nodes, separated by commas, each in the format of Peer
	//	{nodes}          all nodes, separated by commas, each in the format of Peer
	//	{first}          the address of a node to join; empty for n1, which starts first
	//	{first2}         the same address with the second port; {firsthost} is its host
	//	{proxy}          host:port of an HTTP CONNECT proxy for connections to other nodes; empty in containers
	//
	// The lab omits an argument if one of its placeholders is empty. With "--join={first}", for example, the first node
	// gets no such argument and creates the cluster, and the others join it.
	Args []string
	Env  []string // KEY=value
	Peer string   // format of a node in {peers} and {nodes}, such as "{name}=http://{address}" or "{address2}"; default "{address}"

	// Requests has the requests for get, put, and perhaps delete and cas, in place of KeyPath, JSON and Functions. Each is a method, a path
	// and perhaps a body, which is JSON, a form or plain text. The adapter escapes {key}, {value} and {expect}. {key64}, {value64} and
	// {expect64} are the same in Base64. {id} is a number that grows with each request, and {client} one that identifies the sender, which has
	// one request open at a time.
	//
	//	linearizability.Get: "GET /get?key={key}",
	//	linearizability.Put: `POST /set {"key":"{key}","value":"{value}"}`,
	//	linearizability.CAS: "PUT /kv/{key}?expect={expect} {value}", // or IfMatch
	Requests map[linearizability.Kind]string
	Replies  *Replies // what the replies mean, in place of Outcome
	Paths    Paths    // where replies have the value, the status and the voters
	GRPC     *GRPC    // if set, the requests are gRPC calls
	// Register is a request that each client sends before its first operation. Its reply has the value of {client} at Paths.ClientID.
	Register string
	// Headers are sent with each request, such as "X-Request-ID": "{id}". They may have the placeholders {id} and {client}.
	Headers map[string]string
	// Reconnect opens a connection for each request. It is for a store in which an idle connection occupies one of a few threads.
	Reconnect bool
	// Places says where the user has written each field, such as "put": "compose.yml, line 7". Errors then begin with this place.
	Places map[string]string

	KeyPath string // path of a key in the URL, with the placeholder {key}; default "/{key}"
	// ReadyPath is the path of a readiness check. A node is ready when it answers a GET of this path with a status below
	// 300. By default, a node is ready when it reports its status, or without a StatusPath, when it answers a read of any key.
	ReadyPath string
	// StatusPath is the path at which a node reports its state as JSON, such as {"role":"leader","term":7}. The lab then aims faults at
	// the leader, and can run the scenarios for Raft. It also reads "commit", "applied", "hash" and "snapshot": see harness.Status.
	StatusPath string
	// StatusPorts has the port of the status by the name of the node, if it is not the port for clients. The name "" stands for all nodes.
	StatusPorts map[string]int
	// Roles translates what the status has at Paths.Role, such as "2": "leader".
	Roles map[string]string
	// ParseStatus, if set, reads a status of another form. It must return at least Role and Term.
	ParseStatus func(body []byte) (harness.Status, error)
	// Tasks has the requests that change the members, for the faults add, remove, replace and leave: see harness.Administrator. Each is a
	// method, a path and perhaps a body. {name}, {address}, {host}, {port}, {address2} and {port2} are those of the node that it concerns,
	// and {number} has the digits at the end of its name:
	//
	//	harness.AddTask:    `POST /join {"id":"{name}","addr":"{address2}"}`,
	//	harness.RemoveTask: "DELETE /members/{name}",
	//	harness.MemberTask: "GET /members/{name}", // 200 for a voter, otherwise 404
	//
	// A task of several requests has one in each line. Without Replies, a status below 300 is a success. A follower may redirect or refuse.
	// If the store has only a list of all its members, set Paths.Voter.
	Tasks map[harness.Task]string

	JSON bool // true: the body contains the value as a JSON string; false: the body is the value itself
	// Token, if set, is sent with each request, as the header `Authorization: Bearer TOKEN`.
	Token string

	// Functions are the calls that the store supports. By default, a store supports get, put and delete. The adapter sends
	// a cas as a PUT with If-Match, so the replies of the store must contain an ETag.
	Functions []linearizability.Kind
	// Vary, if set, can add parameters to the URL of an operation, so that clients use more of the store's API.
	Vary func(op linearizability.Operation, target *url.URL)
	// Outcome derives the outcome of an operation from the reply. The default is the function httpkv.Outcome.
	Outcome func(op linearizability.Operation, status int, body []byte) linearizability.Outcome
	// Complete, if set, adds data from the headers of the reply to the result, such as log positions.
	Complete func(op linearizability.Operation, reply *http.Response, result *linearizability.Result)

	asking    sync.Once
	asker     *attempt.Sender // sends requests that are not in the history, such as those of Ready
	nodes     sync.Map        // name of a node -> harness.Node
	probed    sync.Map        // has the endpoints that Ready has got as keys
	endpoints sync.Map        // name of a node -> func(context.Context) (string, error)
	etags     sync.Map        // keyValue -> ETag
	applied   atomic.Bool     // whether a status has contained an applied index or a hash
	tagged    atomic.Bool     // whether a reply has contained an ETag
	untagged  atomic.Int32    // number of values that clients have read without an ETag
	refused   sync.Map        // key -> weak ETag that the store has refused
	weak      atomic.Bool     // whether the store has refused the ETag that the value still has, because it is weak
	matched   atomic.Bool     // whether the store has accepted a weak ETag, contrary to RFC 9110

	parsing   sync.Once
	parsed    *interpreter
	malformed error       // about an item of Replies
	written   sync.Map    // has the hash of each value that was sent
	proven    atomic.Bool // whether the description has passed a trial

	firstID, idCount atomic.Int64 // give the values of {id}
	origin           *System      // if set, it numbers the requests of this one

	cluster  atomic.Pointer[harness.Cluster] // of the latest trial
	statusAt sync.Map                        // endpoint -> the endpoint of its status, for StatusPorts

	refusesStrangers atomic.Bool // whether the task member has failed for a node that does not exist
}

type keyValue struct{ key, value string }

var (
	_ harness.System    = (*System)(nil)
	_ harness.Limited   = (*System)(nil)
	_ harness.Validator = (*System)(nil)
)

const redirectsMax = 3

// Post is a function that adapters use for the other routes of a store. A client sends the JSON in Operation.Value to the path in
// Operation.Key, and returns the body of the reply in Result.Got.
const Post linearizability.Kind = "post"

// Name returns the file name of the binary, or the last part of the image name.
func (s *System) Name() string { return path.Base(cmp.Or(s.Binary, s.Image, "httpkv")) }

func (s *System) Kinds() []linearizability.Kind {
	if len(s.Requests) > 0 {
		return sets.Filter(workload.Registers.Functions, func(kind linearizability.Kind) bool { return s.Requests[kind] != "" })
	}
	if len(s.Functions) == 0 {
		return []linearizability.Kind{linearizability.Get, linearizability.Put, linearizability.Delete}
	}
	return s.Functions
}

// Spec fills in the placeholders for one node.
func (s *System) Spec(self harness.Node, all []harness.Node) harness.Spec {
	s.nodes.Store(self.Name, self)
	host, port, _ := net.SplitHostPort(self.Address) // both are empty when a backend calls Spec only to get the image
	_, port2, _ := net.SplitHostPort(second(self, self.Address))

	var nodes, peers []string
	for _, n := range all {
		placeholders := strings.NewReplacer("{name}", n.Name, "{address}", n.Address, "{address2}", second(n, n.Address))
		item := placeholders.Replace(cmp.Or(s.Peer, "{address}"))
		nodes = append(nodes, item)
		if n.Name != self.Name {
			peers = append(peers, item)
		}
	}

	first := ""
	if len(self.Join) > 0 {
		first = self.Join[0]
	} else if self.Name != all[0].Name {
		first = all[0].Address
	}
	firstHost, _, _ := net.SplitHostPort(first)
	first2 := ""
	if i := slices.IndexFunc(all, func(n harness.Node) bool { return n.Address == first }); i >= 0 {
		first2 = second(all[i], first)
	}

	values := []string{
		"{name}", self.Name,
		"{listen}", self.Listen,
		"{address}", self.Address,
		"{host}", host,
		"{port}", port,
		"{data}", self.Data,
		"{peers}", strings.Join(peers, ","),
		"{nodes}", strings.Join(nodes, ","),
		"{first}", first,
		"{first2}", first2,
		"{firsthost}", firstHost,
		"{proxy}", self.PeerProxy,
		"{listen2}", second(self, self.Listen),
		"{address2}", second(self, self.Address),
		"{port2}", port2,
	}
	return harness.Spec{Image: s.Image, Binary: s.Binary, Args: expand(s.Args, values), Env: expand(s.Env, values)}
}

// second replaces the port in an address of the node by its second port. For a node with an IP address of its own, this is the next port.
func second(n harness.Node, address string) string {
	host, port, err := net.SplitHostPort(address)
	first, _ := strconv.Atoi(port) // the lab sets only numbers
	if err != nil {
		return ""
	}
	return net.JoinHostPort(host, strconv.Itoa(cmp.Or(n.SecondPort, first+1)))
}

// UsesPeerProxy reports whether the arguments or the environment of a node contain the address of the proxy.
func (s *System) UsesPeerProxy() bool {
	return slices.ContainsFunc(slices.Concat(s.Args, s.Env), func(text string) bool { return strings.Contains(text, "{proxy}") })
}

// expand replaces the placeholders in `args`. It omits an argument if the value of one of its placeholders is empty.
func expand(args, values []string) []string {
	var full []string
	for _, arg := range args {
		empty := false
		for pair := range slices.Chunk(values, 2) {
			empty = empty || pair[1] == "" && strings.Contains(arg, pair[0])
		}
		if !empty {
			full = append(full, strings.NewReplacer(values...).Replace(arg))
		}
	}
	return full
}

// Ready requests ReadyPath or the status, or reads a key that no client writes.
func (s *System) Ready(ctx context.Context, endpoint string) error {
	s.probed.Store(endpoint, true)
	if s.ReadyPath != "" {
		_, err := s.Call(ctx, http.MethodGet, endpoint, s.ReadyPath)
		return hinted(err)
	}
	if s.StatusPath != "" && len(s.StatusPorts) == 0 {
		_, err := inspector{store: s}.Inspect(ctx, endpoint)
		return hinted(err)
	}

	if s.GRPC != nil { // a follower may refuse with any code
		return hinted(s.server(endpoint, s.header(request{})).Answers(ctx))
	}

	read, header := s.newClient(nil, nil).requestFor(linearizability.Operation{Kind: linearizability.Get, Key: "raftlab-ready"})
	resp, body, err := s.fetch(ctx, endpoint, read, header)
	// A lower status, such as 404 or a redirect, also shows that the node is ready.
	if err == nil && resp.StatusCode >= http.StatusInternalServerError {
		err = fmt.Errorf("%s: %s: %.200s", s.Name(), resp.Status, body)
	}
	return hinted(err)
}

// hinted adds a hint to the error of a node that does not listen on its address.
func hinted(err error) error {
	if errors.Is(err, syscall.ECONNREFUSED) {
		return fmt.Errorf("%w; check that the node listens on the address {listen}", err)
	}
	return err
}
