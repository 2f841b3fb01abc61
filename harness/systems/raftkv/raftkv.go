// Package raftkv is the lab's adapter for raftd. Begin with [New], whose result is the System of a chaos.Test.
//
// The adapter uses only the command line, the HTTP API
// and the Go client of raftd, and is an example of an adapter with all optional interfaces.
package raftkv

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"raftlab/harness"
	"raftlab/harness/systems/httpkv"
	"raftlab/harness/workload"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/deployment"
	"raftlab/internal/harness/mixed"
	"raftlab/linearizability"
)

// DefaultImage stands for an image that the lab builds from the current source of raftd.
const DefaultImage = "raftlab/node:lab"

// Options select the image or the binary of raftd.
type Options struct {
	Image  string   // default: $RAFTLAB_IMAGE, or DefaultImage
	Binary string   // path of raftd-lab, the build of raftd for tests; default: $RAFTLAB_RAFTD
	Args   []string // more arguments for every node
	NoLab  bool     // the nodes run already, without the flag --lab
	Token  string   // token that the nodes demand; default: $RAFTLAB_TOKEN

	// These are for the commands of raftlab, in virtual time. Leave them zero.
	Deployment deployment.Deployment
	Mixed      mixed.Application
}

// System is the adapter for raftd. Call Close after the last use of a System.
type System struct {
	httpkv.System
	deployment deployment.Deployment
	flags      nodeFlags // those of the deployment, and then the user's
	noLab      bool
	mixed      *mixed.Run // nil in other workloads

	seen    atomic.Uint64          // the highest Raft-Index of all replies
	cluster atomic.Pointer[string] // the id in the cursors of watches

	keyedRequests atomic.Int64 // requests with an idempotency key so far
	timersChanged atomic.Bool  // a fault has made the timers of a node fire early or late

	// located is true if Spec knows the addresses of the nodes. In other clusters, a redirect can name an address that only the nodes can
	// reach.
	located atomic.Bool

	simulated atomic.Bool // the nodes run in virtual time
	addresses sync.Map    // by node: the address that it advertises
	endpoints sync.Map    // by node: the function that Dial got
	holders   sync.Map    // by holderID: *holder
	caches    sync.Map    // by the filter of a watch: cache
	readiness readiness
	clusters  clusters

	joins    sync.Map     // by node: runbook.Join
	rotation atomic.Int64 // a deployment.Rotation

	inspect func(*http.Response, []byte) // gets what checkReply gets; only tests set it
}

var (
	_ harness.Membership    = (*System)(nil)
	_ harness.Inspector     = (*System)(nil)
	_ harness.Versioner     = (*System)(nil)
	_ harness.Transferrer   = (*System)(nil)
	_ harness.Snapshotter   = (*System)(nil)
	_ harness.LogNamer      = (*System)(nil)
	_ harness.Clocker       = (*System)(nil)
	_ harness.Failpointer   = (*System)(nil)
	_ harness.LogReader     = (*System)(nil)
	_ harness.SessionKeeper = (*System)(nil)
	_ harness.Specializer   = (*System)(nil)
	_ control.FileProvider  = (*System)(nil)
)

// New returns the adapter for raftd.
func New(o Options) *System {
	s := &System{deployment: o.Deployment, flags: append(o.Deployment.Args(), o.Args...), noLab: o.NoLab, System: httpkv.System{
		Image:     cmp.Or(o.Image, os.Getenv("RAFTLAB_IMAGE"), DefaultImage),
		Binary:    cmp.Or(o.Binary, os.Getenv("RAFTLAB_RAFTD")),
		Token:     cmp.Or(o.Deployment.Token(), o.Token, os.Getenv("RAFTLAB_TOKEN")),
		Functions: slices.Concat(workload.Registers.Functions, common.kinds()),
		ReadyPath: "/readyz", // answers 200 if the node knows a leader, has caught up, is a voter, and can write to its disk
		Outcome:   outcome,
	}}
	s.Vary = s.vary
	s.Complete = s.complete
	if !o.Mixed.IsZero() {
		s.mixed = o.Mixed.On(s.clusterOfMixed())
	}
	return s
}

func (s *System) Name() string { return "raftd" }

// Sessions returns true: if a client repeats one of the newest 10,000 writes, raftd does not execute it again.
func (s *System) Sessions() bool { return true }

// outcome implements the table of statuses in node/API.md.
func outcome(op linearizability.Operation, status int, body []byte) linearizability.Outcome {
	definite := errorOf(body).Definite
	refused := status == http.StatusServiceUnavailable || status >= 300 && status < 500
	switch {
	case status == http.StatusOK,
		status == http.StatusNotFound && op.Kind == linearizability.Get,
		status == http.StatusPreconditionFailed && op.Kind == linearizability.CAS:
		return linearizability.OK
	case refused && (definite == nil || *definite):
		return linearizability.Failed
	}
	return linearizability.Unknown
}

// vary chooses among the requests of node/API.md that must have the same result. A read with min_index, for example, takes another path
// through the node than a plain one. The choice depends only on the operation, so that a run can be repeated.
func (s *System) vary(op linearizability.Operation, target *url.URL) {
	random := rand.New(rand.NewPCG(uint64(op.ID), 0))
	query := url.Values{}
	if random.IntN(4) == 0 {
		target.RawPath = "/v1/kv" + target.EscapedPath()
		target.Path = "/v1/kv" + target.Path
	}
	if random.IntN(4) == 0 {
		query.Set("timeout", fmt.Sprintf("%ds", 2+random.IntN(9)))
	}
	if random.IntN(16) == 0 && s.located.Load() {
		query.Set("redirect", "true")
	}
	if op.Kind == linearizability.Get {
		if random.IntN(4) == 0 {
			query.Set("consistency", "linearizable")
		}
		if random.IntN(4) == 0 { // an index of any earlier reply is valid, and an old one must not make the read old
			query.Set("min_index", strconv.FormatUint(1+random.Uint64N(max(s.seen.Load(), 1)), 10))
		}
	}

	target.RawQuery = query.Encode()
}

// noteIndex returns the Raft-Index of a reply, or zero, and keeps the highest.
func (s *System) noteIndex(reply *http.Response) uint64 {
	index, _ := strconv.ParseUint(reply.Header.Get("Raft-Index"), 10, 64)
	for {
		seen := s.seen.Load()
		if index <= seen || s.seen.CompareAndSwap(seen, index) {
			return index
		}
	}
}

// complete checks a reply, and copies its log positions to the result. The ETag of a key is the log index of its last write.
func (s *System) complete(op linearizability.Operation, reply *http.Response, result *linearizability.Result) {
	result.Index = s.noteIndex(reply)
	term, _ := strconv.ParseUint(reply.Header.Get("Raft-Term"), 10, 64)
	result.Term = s.clusters.term(reply.Header.Get("Raft-Cluster"), term)
	result.ServedBy = reply.Header.Get("Raft-Served-By")

	s.countRequest(op.Once)
	body, _ := io.ReadAll(reply.Body) // it is in memory
	*result = withViolation(*result, s.checkReply(reply, body))

	switch {
	case result.Outcome != linearizability.OK:
	case result.Index == 0 && reply.StatusCode == http.StatusNotFound:
		result.Outcome = linearizability.Failed
		result.Error = "the reply has status 404 but no Raft-Index header, so it does not prove that the key is missing"
	default:
		result.Version, _ = strconv.ParseUint(strings.Trim(reply.Header.Get("ETag"), `"`), 10, 64)
	}
}

// PreVotes returns true: a node begins a term only after a majority has granted it a pre-vote.
func (s *System) PreVotes() bool { return true }

// ExpectedExits matches the errors with which raftd ends on purpose. Such an exit gives no warning, but still needs a fault as its cause.
// If closing the log fails too, that error is a second line.
func (s *System) ExpectedExits() *regexp.Regexp {
	causes := `input/output error|no space left|disk is full|damaged|older copy|excluded|removed|format|version`
	if s.deployment.JoinTimeout > 0 { // the lab keeps nodes waiting for longer than that
		causes += `|\(tried for |failed to join the cluster within`
	}
	return regexp.MustCompile(`^code 1: (raftd|wal): .*(` + causes + `)`)
}

// Promised adds to chaos.Test.Promised: raftd serves whenever a majority is connected.
func (s *System) Promised() []string { return []string{"all"} }

// Inspect reads /__pyraft/status.
func (s *System) Inspect(ctx context.Context, endpoint string) (harness.Status, error) {
	var reply struct {
		harness.Status        // its other fields have the names of the JSON reply
		Last           uint64 `json:"last"`
		Cluster        string `json:"cluster"`
	}
	err := s.get(ctx, endpoint, "/__pyraft/status", &reply)
	if reply.Role == "leader" {
		s.noteServing(reply.Cluster, endpoint)
	}

	reply.Term = s.clusters.term(reply.Cluster, reply.Term)
	reply.LastIndex = reply.Last
	return reply.Status, err
}

func (s *System) Snapshot(ctx context.Context, endpoint string) error {
	_, err := s.Call(ctx, http.MethodPost, endpoint, "/__pyraft/snapshot")
	return err
}

// LogSuffix returns the ending of the files in which raftd stores its Raft log.
func (s *System) LogSuffix() string { return ".wal" }

// UsesPeerProxy returns true: Spec sets the flag --peer-proxy.
func (s *System) UsesPeerProxy() bool { return true }

// Transfer asks the leader at `endpoint` to transfer its leadership to the voter with the longest log.
func (s *System) Transfer(ctx context.Context, endpoint string) error {
	_, err := s.Call(ctx, http.MethodPost, endpoint, "/__pyraft/leader")
	return err
}

// Version returns the reply of /version.
func (s *System) Version(ctx context.Context, endpoint string) (string, error) {
	body, err := s.Call(ctx, http.MethodGet, endpoint, "/version")
	return strings.TrimSpace(string(body)), err
}

// metric returns the lines of /metrics with one name. Those of the Go runtime would differ between two runs of a seed.
func (s *System) metric(ctx context.Context, endpoint, name string) ([]byte, error) {
	return s.Call(ctx, http.MethodGet, endpoint, "/metrics?name[]="+name)
}

func (s *System) get(ctx context.Context, endpoint, path string, reply any) error {
	body, err := s.Call(ctx, http.MethodGet, endpoint, path)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(body, reply); err != nil {
		return fmt.Errorf("raftkv: %s: %w", path, err)
	}
	return nil
}

// peerPath is the route that adds and removes members. Any node accepts such a request, and forwards it to the leader.
const peerPath = "/__pyraft/peer/"

// Admit returns when the new node has caught up and is a voter.
func (s *System) Admit(ctx context.Context, endpoint string, newcomer harness.Node) error {
	_, err := s.Call(ctx, http.MethodPut, endpoint, peerPath+newcomer.Address)
	return err
}

func (s *System) Expel(ctx context.Context, endpoint, address string) error {
	_, err := s.Call(ctx, http.MethodDelete, endpoint, peerPath+address)
	return err
}

// Configuration reads the members from /__pyraft/status.
func (s *System) Configuration(ctx context.Context, endpoint string) (harness.Configuration, error) {
	var reply struct {
		Commit uint64 `json:"commit"`
		Index  uint64 `json:"configuration_index"`
		Peers  []struct {
			ID      string `json:"id"`
			Address string `json:"address"`
			Learner bool   `json:"learner"`
		} `json:"peers"`
	}
	if err := s.get(ctx, endpoint, "/__pyraft/status", &reply); err != nil {
		return harness.Configuration{}, err
	}

	c := harness.Configuration{Index: reply.Index, Committed: reply.Commit >= reply.Index}
	for _, p := range reply.Peers {
		c.Members = append(c.Members, harness.Configured{ID: p.ID, Address: p.Address, Voter: !p.Learner})
	}
	return c, nil
}

// clockPath is the route that reads and changes the clock of a node. It exists only if the node was started with --lab.
const clockPath = "/__pyraft/lab/clock"

// FailpointAddress returns the path of raftd-lab's failpoints: apply delays the state machine, and log the writes to stderr.
func (s *System) FailpointAddress(endpoint string) string {
	return endpoint + "/__pyraft/lab/failpoints"
}

func (s *System) HasClock() bool { return !s.noLab }

// ReadClock returns the time on the node's clock, and the time on this machine's clock at the same moment.
func (s *System) ReadClock(ctx context.Context, endpoint string) (harness.ClockReading, error) {
	var reply struct {
		Now         time.Time `json:"now"`
		Ticks       uint64    `json:"ticks"`
		TickEveryMs float64   `json:"tick_every_ms"`
	}
	sent := time.Now()
	err := s.get(ctx, endpoint, clockPath, &reply)
	half := time.Since(sent) / 2
	return harness.ClockReading{Reads: reply.Now, At: sent.Add(half), Error: half, Ticks: reply.Ticks,
		TickEvery: time.Duration(reply.TickEveryMs * float64(time.Millisecond))}, err
}

func (s *System) ChangeClock(ctx context.Context, endpoint string, change harness.ClockChange) error {
	if change.Jump != 0 || change.Rate != 0 {
		s.timersChanged.Store(true)
	}

	query := url.Values{}
	for name, d := range map[string]time.Duration{"jump": change.Jump, "offset": change.Offset} {
		if d != 0 {
			query.Set(name, d.String())
		}
	}
	if change.Rate != 0 {
		query.Set("rate", strconv.FormatFloat(change.Rate, 'f', -1, 64))
	}
	_, err := s.Call(ctx, http.MethodPost, endpoint, clockPath+"?"+query.Encode())
	return err
}

// ResetClock removes all changes of the node's clock.
func (s *System) ResetClock(ctx context.Context, endpoint string) error {
	_, err := s.Call(ctx, http.MethodDelete, endpoint, clockPath)
	return err
}

// ReadLog returns the writes that the node has applied since its start, or since it received a snapshot. The result
// includes deletes of missing keys, because such deletes also have log entries.
func (s *System) ReadLog(ctx context.Context, endpoint string) (linearizability.Log, error) {
	if s.mixed != nil { // its logs have many megabytes, and its roles write much that the history lacks
		return linearizability.Log{}, harness.ErrUnsupported
	}

	var reply struct {
		From   uint64 `json:"from,string"`
		To     uint64 `json:"to,string"`
		Writes []struct {
			Index uint64 `json:"index,string"`
			Term  uint64 `json:"term,string"`
			Op    string `json:"op"`
			Key   string `json:"key"`
			Value []byte `json:"value"`
		} `json:"writes"`
	}
	if err := s.get(ctx, endpoint, "/__pyraft/lab/writes", &reply); err != nil {
		return linearizability.Log{}, err
	}

	log := linearizability.Log{From: reply.From, To: reply.To}
	for _, w := range reply.Writes {
		log.Entries = append(log.Entries, linearizability.LogEntry{
			Index: w.Index, Term: s.clusters.term("", w.Term), Kind: linearizability.Kind(w.Op), Key: w.Key, Value: string(w.Value)})
	}
	return log, nil
}
