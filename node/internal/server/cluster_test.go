package server

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"raftlab/internal/node/faultfs"
	"raftlab/node"
	"raftlab/node/internal/kv"
	"raftlab/node/internal/lab"
	"raftlab/node/internal/wal"
	"raftlab/node/storage"
	"raftlab/node/transport"
	"raftlab/raft"
)

// network carries messages between the nodes of a test, except to and from partitioned nodes.
type network struct {
	ticking   sync.Once
	remembers int // number of idempotency keys that a node remembers; zero selects kv.SessionsMax
	sync.Mutex
	nodes       map[raft.ID]*node.Node
	clocks      map[*node.Node]ticks
	cut         map[raft.ID]bool
	stuck       bool                             // the messages arrive without their log entries, so that leaders stay in office but commit nothing
	requests    map[raft.ID]*transport.Transport // send and receive forwarded requests over TCP
	members     map[raft.ID][]raft.Member        // the last value that each node passed to SetMembers
	beforeReply func()                           // called by the leader before it replies to a forwarded request; may be nil
}

func newNetwork() *network {
	return &network{nodes: map[raft.ID]*node.Node{}, cut: map[raft.ID]bool{}, clocks: map[*node.Node]ticks{},
		requests: map[raft.ID]*transport.Transport{}, members: map[raft.ID][]raft.Member{}}
}

func (n *network) Cut(id raft.ID, cut bool) {
	n.Lock()
	defer n.Unlock()
	n.cut[id] = cut
}

// port is the node.Transport of one node. It connects the node to the network.
type port struct {
	*network
	self raft.ID
}

func (p port) SetMembers(members []raft.Member) {
	p.Lock()
	defer p.Unlock()
	p.members[p.self] = members
	if t := p.requests[p.self]; t != nil {
		t.SetMembers(members)
	}
}

func (p port) Request(ctx context.Context, to raft.ID, request []byte) ([]byte, bool, error) {
	p.Lock()
	t := p.requests[p.self]
	p.Unlock()
	return t.Request(ctx, to, request)
}

// observedNode calls network.beforeReply before it replies to a forwarded request.
type observedNode struct {
	*node.Node
	network *network
}

func (o observedNode) Serve(request []byte, reply func([]byte)) {
	o.Node.Serve(request, func(b []byte) {
		if o.network.beforeReply == nil {
			reply(b)
			return
		}
		go func() { o.network.beforeReply(); reply(b) }()
	})
}

// connect lets a node exchange forwarded requests with the other nodes. The connections use the dialer, the token and the
// certificates of the node's server.
func (n *network) connect(t testing.TB, m *member, api *Config) {
	config := transport.Config{
		Self: m.id, Address: m.address, Dial: api.Dial,
		DialTimeout: time.Minute, WriteTimeout: time.Minute, IdleTimeout: time.Minute,
		Refuse: func(w http.ResponseWriter, r *http.Request, status int, reason string) {
			m.server.RefuseStream(w, r, status, reason)
		},
	}
	if api.Tokens != nil {
		config.Tokens = api.Tokens.Own
	}
	if config.Dial == nil {
		config.Dial = (&net.Dialer{}).DialContext
	}
	if api.TLS != nil {
		config.Dial = api.TLS.Dial(config.Dial)
	}
	requests := transport.New(config)
	requests.Attach(observedNode{m.node, n})
	t.Cleanup(func() { requests.Close() })
	if other := api.Stream; other == nil {
		api.Stream = requests
	} else {
		api.Stream = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Header.Get("Upgrade") == transport.RequestProtocol {
				requests.ServeHTTP(w, r)
				return
			}
			other.ServeHTTP(w, r)
		})
	}
	n.Lock()
	defer n.Unlock()
	n.requests[m.id] = requests
	requests.SetMembers(n.members[m.id])
}

func (p port) Start(*node.Node) {}
func (p port) SendSnapshot(context.Context, raft.Message, int64, io.Reader) error {
	return errors.New("no snapshot is sent in these tests")
}

func (p port) Send(messages []raft.Message) {
	for _, m := range messages {
		p.Lock()
		to := p.nodes[m.To]
		if p.cut[m.To] || p.cut[p.self] {
			to = nil
		}
		if p.stuck && m.Type == raft.MsgAppend {
			m.Entries = nil
		}
		p.Unlock()
		if to != nil {
			to.Step(m)
		}
	}
}

// member is a node with an HTTP server and an in-memory disk.
type member struct {
	id      raft.ID
	address string
	node    *node.Node
	store   *kv.Store
	server  *Server
}

const testCluster = raft.ClusterID(0xc1)

// start runs a node. If cluster is not zero, the node starts a new cluster with this id. If `change` is not nil, it can modify
// the configuration of the server.
func start(t testing.TB, network *network, id raft.ID, cluster raft.ClusterID, change func(*Config)) *member {
	t.Helper()
	listener, err := listenFor(t)
	if err != nil {
		t.Fatal(err)
	}
	m := &member{id: id, address: listener.Addr().String(), store: kv.NewRemembering(cmp.Or(network.remembers, kv.SessionsMax))}
	disk := faultfs.NewMem()
	log, err := wal.Create(disk, "data", wal.Identity{ID: id, Address: m.address}, wal.Sizes{})
	if err != nil {
		t.Fatal(err)
	}
	found := wal.Recovered{Identity: log.Identity()}
	if cluster != 0 {
		if found, err = storage.Bootstrap(log, cluster, raft.Member{ID: id, Address: m.address}); err != nil {
			t.Fatal(err)
		}
	}
	directory, err := storage.Join(log, found, disk, "data")
	if err != nil {
		t.Fatal(err)
	}
	quiet, ticks := slog.New(slog.DiscardHandler), network.newClock(t)
	if m.node, err = node.Start(node.Config{
		ID: id, Address: m.address, Storage: directory, Transport: port{network, id}, StateMachine: m.store, Logger: quiet,
		Clock: ticks, TickEvery: tickEvery, Raft: raft.Config{Seed: uint64(id), HeartbeatTicks: 2, ElectionTicks: 20},
	}); err != nil {
		t.Fatal(err)
	}
	network.Lock()
	network.nodes[id], network.clocks[m.node] = m.node, ticks
	network.Unlock()
	api := Config{Node: m.node, Store: m.store, Logger: quiet, Version: "test"}
	if memoryOf(t) != nil {
		api.Dial = memoryOf(t).dial
	}
	if change != nil {
		change(&api)
	}
	network.connect(t, m, &api)
	m.server = serve(t, listener, api)
	t.Cleanup(func() {
		m.node.Stop()
		log.Close()
	})
	return m
}

// serve serves HTTP on the listener until the test ends.
func serve(t testing.TB, listener net.Listener, config Config) *Server {
	t.Helper()
	server, err := New(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(server.Close)
	run(t, server.HTTPServer(), server.Listener(listener))
	return server
}

// run runs an HTTP server until the test ends.
func run(t testing.TB, server *http.Server, listener net.Listener) {
	var done sync.WaitGroup
	done.Go(func() { server.Serve(listener) })
	t.Cleanup(func() {
		server.Close()
		done.Wait()
	})
}

// runWithTimeout runs a second HTTP server for a node, with a short timeout for reads and writes, and returns its address.
func runWithTimeout(t testing.TB, m *member, timeout time.Duration) string {
	t.Helper()
	listener, err := listenFor(t)
	if err != nil {
		t.Fatal(err)
	}
	server := m.server.HTTPServer()
	server.ReadTimeout, server.WriteTimeout = timeout, timeout
	run(t, server, listener)
	return listener.Addr().String()
}

// expiring returns a value for Config.Clock, and a function that ends the timeouts of all requests at once. With this function, a test
// chooses the state in which a request times out, on a slow machine too.
func expiring(t testing.TB) (c *lab.Clock, expire func()) {
	c = lab.NewClock()
	return c, func() {
		if err := c.Change(lab.Change{Jump: time.Hour}); err != nil {
			t.Error(err)
		}
	}
}

// startOne starts a cluster of one node and waits until this node is the leader.
func startOne(t testing.TB, change func(*Config)) *member {
	t.Helper()
	return startOneOn(t, newNetwork(), change)
}

func startOneOn(t testing.TB, network *network, change func(*Config)) *member {
	t.Helper()
	m := start(t, network, 1, testCluster, change)
	eventually(t, "the only member leads and has caught up", func() bool {
		_, err := m.node.ReadIndex(t.Context())
		return err == nil && m.node.Status().CaughtUp && m.server.serving.problem() == ""
	})
	return m
}

// startThree starts a cluster of three nodes. The first node leads. The requests to join contain the given headers.
func startThree(t testing.TB, change func(*Config), headers ...string) ([]*member, *network) {
	t.Helper()
	return startThreeOn(t, newNetwork(), change, headers...)
}

func startThreeOn(t testing.TB, network *network, change func(*Config), headers ...string) ([]*member, *network) {
	t.Helper()
	members := []*member{start(t, network, 1, testCluster, change), start(t, network, 2, 0, change), start(t, network, 3, 0, change)}
	eventually(t, "the first member leads", func() bool { _, err := members[0].node.ReadIndex(t.Context()); return err == nil })
	for _, m := range members[1:] {
		callHandler(members[0].server, "PUT", "/__pyraft/peer/"+m.address+"?timeout=20s", "", headers...).want(t, 200)
	}
	for _, m := range members {
		eventually(t, "every node knows the leader and has caught up", func() bool {
			s := m.node.Status()
			return s.LeaderAddress == members[0].address && s.CaughtUp && m.server.serving.problem() == ""
		})
	}
	return members, network
}

func eventually(t testing.TB, what string, is func() bool) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !is(); {
		if time.Now().After(deadline) {
			t.Fatalf("condition not met after a minute: %s", what)
		}
		<-time.After(2 * time.Millisecond)
	}
}

type reply struct {
	what string
	code int
	h    http.Header
	body string
}

var client = &http.Client{
	CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	Transport:     &http.Transport{DisableKeepAlives: true},
}

// do sends a request to a node. The headers alternate between names and values.
func do(t testing.TB, m *member, method, path, body string, headers ...string) reply {
	t.Helper()
	return doAt(t, m.address, method, path, body, headers...)
}

func doAt(t testing.TB, address, method, path, body string, headers ...string) reply {
	t.Helper()
	return doWith(t, clientOf(t), "http://"+address, method, path, body, headers...)
}

func doWith(t testing.TB, client *http.Client, base, method, path, body string, headers ...string) reply {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method, base+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; i < len(headers); i += 2 {
		request.Header.Add(headers[i], headers[i+1])
	}
	response, err := client.Do(request)
	if err != nil {
		t.Fatalf("%s %s got no reply: %v", method, path, err)
	}
	defer response.Body.Close()
	got, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatalf("%s %s: cannot read the body of the reply: %v", method, path, err)
	}
	noteReply(request, response.StatusCode, response.Header, got)
	return reply{method + " " + path, response.StatusCode, response.Header, string(got)}
}

// callHandler calls the handler directly, so that the path can contain any bytes.
func callHandler(s http.Handler, method, target, body string, headers ...string) reply {
	r := httptest.NewRequest(method, target, bytes.NewReader([]byte(body)))
	for i := 0; i < len(headers); i += 2 {
		r.Header.Add(headers[i], headers[i+1])
	}
	w := httptest.NewRecorder()
	s.ServeHTTP(w, r)
	noteReply(r, w.Code, w.Header(), w.Body.Bytes())
	return reply{method + " " + target, w.Code, w.Header(), w.Body.String()}
}

func (r reply) want(t testing.TB, code int) reply {
	t.Helper()
	if r.code != code {
		t.Fatalf("%s: got status %d, want %d\n%s", r.what, r.code, code, r.body)
	}
	return r
}

// wantError checks the status, the code and the format of an error reply.
func (r reply) wantError(t testing.TB, status int, code string) failureReply {
	t.Helper()
	var f failureReply
	if err := json.Unmarshal([]byte(r.body), &f); err != nil {
		t.Errorf("%s: the body of the %d reply is not a JSON error: %v\n%s", r.what, r.code, err, r.body)
		return f
	}
	if r.code != status || f.Error != code {
		t.Errorf("%s: got status %d (want %d) and error %s (want %s)\n%s", r.what, r.code, status, f.Error, code, r.body)
	}
	if f.Definite != (status != 504 && status != 500) || (f.Status == "pending") != (status == 504) {
		t.Errorf("%s: the body of the %d reply has definite %v and status %q; want definite=false only with 500 and 504, and status=\"pending\" only with 504", r.what, r.code, f.Definite, f.Status)
	}
	if f.RequestID == "" || f.RequestID != r.h.Get("X-Request-Id") {
		t.Errorf("%s: the reply has request id %q in the body and %q in the header, want the same id in both", r.what, f.RequestID, r.h.Get("X-Request-Id"))
	}
	if f.Message == "" || strings.Contains(f.Message, "\n") || strings.Contains(f.Message, "goroutine ") {
		t.Errorf("%s: the error message is %q, want one line without a stack trace", r.what, f.Message)
	}
	if !strings.HasPrefix(r.h.Get("Content-Type"), "application/json") {
		t.Errorf("%s: the error reply has content type %q, want application/json", r.what, r.h.Get("Content-Type"))
	}
	return f
}

var _ Node = (*node.Node)(nil)

func decode(t testing.TB, r reply, into any) {
	t.Helper()
	if err := json.Unmarshal([]byte(r.body), into); err != nil {
		t.Fatalf("%s: the reply is not the expected JSON: %v\n%s", r.what, err, r.body)
	}
}

// TestMain fails if a reply has contradicted openapi.json, or if a goroutine is still running at the end.
// TestMain ignores the goroutine in which net/http waits half a
// second before it closes a connection with unread data (rstAvoidanceDelay).
func TestMain(m *testing.M) {
	requestTimeout = timeoutMax // a test about timeouts sets its own
	timeLeftPatience = timeoutMax
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("net/http.(*conn).closeWriteAndWait"), goleak.Cleanup(func(code int) {
		for problem := range undescribed.Range {
			fmt.Println("FAIL: a reply contradicts openapi.json:", problem)
			code = 1
		}
		os.Exit(code)
	}))
}
