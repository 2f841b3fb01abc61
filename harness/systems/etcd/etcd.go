// Package etcd serves the lab. Users begin at package chaos/chaostest.
//
// It is the adapter for etcd. Package etcd sends JSON over HTTP, and imports no package of etcd. The server is a
// separate module in server/, so that users of this package do not depend on etcd.
package etcd

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"raftlab/harness"
	"raftlab/harness/attempt"
)

// DefaultImage is the image that `raftlab run --system etcd` builds if it is missing.
const DefaultImage = "raftlab/etcd:dev"

// Options select the program and the type of reads.
type Options struct {
	Image, Binary string // Image is for containers, and Binary is for local processes
	// Serializable makes a node answer reads from its own state. According to etcd's documentation, a serializable read can
	// be stale on an isolated node. With Serializable, the lab must find stale reads.
	Serializable bool
}

// System is the adapter for etcd. Call Close after the last use of a System.
type System struct {
	harness.Connector
	options Options
	ask     *attempt.Sender // sends requests that are not in the history, such as those of Ready

	lacksHashKV atomic.Bool

	mu    sync.Mutex
	nodes map[string]harness.Node // by name
	names map[string]string       // names of the nodes, by etcd's member id
}

var (
	_ harness.System    = (*System)(nil)
	_ harness.Inspector = (*System)(nil)
	_ harness.Versioner = (*System)(nil)
	_ harness.LogReader = (*System)(nil)
)

func New(o Options) *System {
	o.Image = cmp.Or(o.Image, DefaultImage)
	s := &System{options: o, nodes: map[string]harness.Node{}, names: map[string]string{}}
	s.ask = attempt.Through(s.DialContext)
	return s
}

// Close closes the idle connections of Ready, Inspect and ReadLog.
func (s *System) Close() { s.ask.Close() }

func (s *System) Name() string {
	if s.options.Serializable {
		return "etcd-serializable"
	}
	return "etcd"
}

// Spec returns the command line for one node. The members of the cluster never change. etcd has one port for clients and another
// port for other nodes. In containers, the port for nodes is 2380. A local process serves other nodes at Node.Address, and
// clients at the same port of 127.0.0.2.
func (s *System) Spec(self harness.Node, all []harness.Node) harness.Spec {
	s.mu.Lock()
	s.nodes[self.Name] = self
	s.mu.Unlock()

	client := self.Listen
	peer := "0.0.0.0:" + peerPort
	if self.PeerProxy != "" {
		client = clientOf(self.Address)
		peer = self.Listen
	}

	var members []string
	for _, node := range all {
		members = append(members, node.Name+"="+peerURL(node))
	}
	args := []string{"--name", self.Name, "--data", self.Data + "/etcd", "--client", client, "--peer", peer,
		"--advertise", peerURL(self), "--cluster", strings.Join(members, ",")}
	if self.PeerProxy != "" {
		args = append(args, "--peer-proxy", self.PeerProxy)
	}
	return harness.Spec{Image: s.options.Image, Binary: s.options.Binary, Args: args}
}

const peerPort = "2380"

// If nodes connect through a proxy, peerURL returns a URL with the node's name, because Go's net/http never uses a proxy for
// loopback addresses.
func peerURL(node harness.Node) string {
	host, port, _ := net.SplitHostPort(node.Address)
	if node.PeerProxy != "" {
		return "https://" + net.JoinHostPort(node.Name, port)
	}
	return "http://" + net.JoinHostPort(host, peerPort)
}

func clientOf(address string) string {
	_, port, _ := net.SplitHostPort(address)
	return net.JoinHostPort("127.0.0.2", port)
}

func (s *System) ClientAddress(endpoint string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, node := range s.nodes {
		if node.PeerProxy != "" && node.Address == endpoint {
			return clientOf(endpoint)
		}
	}
	return endpoint
}

// Pace returns how long etcd needs to replace a lost leader. This time includes the election timeout, which the program in
// server/ sets to 0.5 s.
func (s *System) Pace() harness.Pace { return harness.Pace{Election: 2 * time.Second} }

// Ready calls /health, which executes a linearizable read.
func (s *System) Ready(ctx context.Context, endpoint string) error {
	var reply struct {
		Health string `json:"health"`
		Reason string `json:"reason"`
	}
	if err := s.call(ctx, endpoint, "/health", nil, &reply); err != nil {
		return err
	}
	if reply.Health != "true" {
		return fmt.Errorf("etcd: not healthy: %s", reply.Reason)
	}
	return nil
}

func (s *System) Version(ctx context.Context, endpoint string) (string, error) {
	var reply json.RawMessage
	err := s.call(ctx, endpoint, "/version", nil, &reply)
	return string(reply), err
}

// number is a 64-bit number, which the gateway encodes as a string.
type number uint64

func (n *number) UnmarshalJSON(b []byte) error {
	_, err := fmt.Sscan(strings.Trim(string(b), `"`), (*uint64)(n))
	return err
}

type header struct {
	Member   number `json:"member_id"`
	Revision number `json:"revision"`
}

// memberStatus is the reply of maintenance/status. Inspect takes the term from raftVars, because raftTerm in this reply is the
// term of the last applied entry. A new leader would report the old term until it has committed an entry.
type memberStatus struct {
	Header  header `json:"header"`
	Commit  number `json:"raftIndex"`
	Applied number `json:"raftAppliedIndex"`
}

// raftVars is a consistent snapshot of the Raft state of an etcd member.
type raftVars struct {
	Status struct {
		ID     string `json:"id"` // in hexadecimal
		Term   uint64 `json:"term"`
		Leader string `json:"lead"` // "0" if the member knows no leader
		State  string `json:"raftState"`
		Commit uint64 `json:"commit"`
	} `json:"raft.status"`
}

// Inspect reads raft.status of /debug/vars, and maintenance/status. etcd returns the hash and the applied index in
// different replies. If some committed entries are not applied, or if the applied index changes between the replies,
// the hash may belong to another index. Inspect then returns an empty hash.
func (s *System) Inspect(ctx context.Context, endpoint string) (harness.Status, error) {
	var vars raftVars
	if err := s.call(ctx, endpoint, "/debug/vars", nil, &vars); err != nil {
		return harness.Status{}, err
	}
	raft := vars.Status
	if raft.ID == "" {
		return harness.Status{}, fmt.Errorf("etcd: /debug/vars has no raft.status")
	}

	status := harness.Status{ID: raft.ID, Term: raft.Term, Commit: raft.Commit}
	status.Role, _ = strings.CutPrefix(strings.ToLower(raft.State), "state")
	var err error
	if raft.Leader != "0" {
		if status.Leader, err = s.addressOf(ctx, endpoint, raft.Leader); err != nil {
			return harness.Status{}, err
		}
	}
	status.Applied, status.Hash, err = s.state(ctx, endpoint)
	return status, err
}

func (s *System) state(ctx context.Context, endpoint string) (applied uint64, hash string, err error) {
	before, err := s.status(ctx, endpoint)
	if err != nil || before.Commit != before.Applied {
		return uint64(before.Applied), "", err
	}

	if hash, err = s.hash(ctx, endpoint); err != nil {
		return 0, "", err
	}
	after, err := s.status(ctx, endpoint)
	if err != nil || after.Applied != before.Applied || after.Commit != before.Commit {
		hash = ""
	}
	return uint64(after.Applied), hash, err
}

func (s *System) status(ctx context.Context, endpoint string) (memberStatus, error) {
	var reply memberStatus
	err := s.call(ctx, endpoint, "/v3/maintenance/status", map[string]any{}, &reply)
	return reply, err
}

func (s *System) addressOf(ctx context.Context, endpoint, id string) (string, error) {
	s.mu.Lock()
	name := s.names[id]
	s.mu.Unlock()

	if name == "" {
		var list struct {
			Members []struct {
				ID   number `json:"ID"`
				Name string `json:"name"`
			} `json:"members"`
		}
		if err := s.call(ctx, endpoint, "/v3/cluster/member/list", map[string]any{"linearizable": false}, &list); err != nil {
			return "", err
		}

		s.mu.Lock()
		for _, m := range list.Members {
			if m.Name != "" { // a new member has no name until it has published its attributes
				s.names[fmt.Sprintf("%x", uint64(m.ID))] = m.Name
			}
		}
		name = s.names[id]
		s.mu.Unlock()
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	node, known := s.nodes[name]
	if !known {
		return "", fmt.Errorf("etcd: the leader has the id %s, which is not in the member list yet", id)
	}
	return node.Address, nil
}

// call sends a request to the node: a GET if body is nil, otherwise a POST.
func (s *System) call(ctx context.Context, endpoint, path string, body, reply any) error {
	resp, err := s.send(ctx, endpoint, path, body)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if err := json.NewDecoder(resp.Body).Decode(reply); err != nil {
		return fmt.Errorf("etcd: %s: %w", path, err)
	}
	return nil
}

func (s *System) send(ctx context.Context, endpoint, path string, body any) (*http.Response, error) {
	method := http.MethodGet
	var sent []byte
	if body != nil {
		method = http.MethodPost
		sent, _ = json.Marshal(body) // cannot fail, because body is a map of simple values
	}

	req, err := http.NewRequestWithContext(ctx, method, "http://"+s.ClientAddress(endpoint)+path, nil)
	if err != nil {
		return nil, fmt.Errorf("etcd: %w", err)
	}
	resp, _, err := s.ask.Do(req, sent)
	if err != nil {
		return nil, fmt.Errorf("etcd: %w", err)
	}

	if resp.StatusCode != http.StatusOK {
		defer resp.Body.Close()
		text, _ := io.ReadAll(io.LimitReader(resp.Body, 200))
		if resp.StatusCode == http.StatusNotFound {
			return nil, fmt.Errorf("etcd: %s returned %w: %s", path, errNoRoute, bytes.TrimSpace(text))
		}
		return nil, fmt.Errorf("etcd: %s returned %s: %s", path, resp.Status, bytes.TrimSpace(text))
	}
	return resp, nil
}
