package harness

import (
	"context"
	"errors"
	"time"

	"raftlab/harness/workload"
	"raftlab/linearizability"
)

// Node describes one node of a cluster. The Cluster sets the fields, and the System reads them.
type Node struct {
	Name string // n1, n2, ...
	// Address is host:port at which other nodes reach this node.
	Address string
	// Listen is host:port on which this node must listen.
	Listen string
	// SecondPort is a free port for a node that needs two, such as one for clients and one for other nodes. It is zero if the node has an
	// IP address of its own, at which every port is free.
	SecondPort int
	// Data is the directory whose files survive a crash of the node.
	Data string
	// PeerProxy is host:port of an HTTP CONNECT proxy. The node must connect to other nodes through this proxy, so that the
	// lab can cut the links between processes. In containers, PeerProxy is empty, because the lab can cut the network of a
	// container.
	PeerProxy string
	// If this node joins a running cluster, Join contains the addresses of the running nodes. Otherwise, Join is empty.
	Join []string
}

// Spec says how to start one node. Containers run Image, and local processes run Binary.
type Spec struct {
	Image  string
	Binary string
	Args   []string
	Env    []string // KEY=value
}

// System describes a system under test. Every method of a System must be safe for concurrent use. A System can also implement
// optional interfaces, such as Inspector. With each of them, the lab can inject more types of faults, or check more properties.
type System interface {
	Name() string
	// Spec says how to start the node `self`. The slice `all` contains every node of the cluster, including `self`. The
	// node all[0] starts before the other nodes. A node that joins a running cluster is the last element.
	Spec(self Node, all []Node) Spec
	// Ready returns nil if the node can serve clients. The lab reaches the node at `endpoint`, which is host:port.
	Ready(ctx context.Context, endpoint string) error
	// Dial returns a client of one node. The client calls the function `endpoint` before each request, because the address
	// may change when the node restarts.
	Dial(node string, endpoint func(context.Context) (string, error)) (Client, error)
}

// Capability returns an optional interface of a system, such as Inspector. If a system wraps another system, it must have
// the method Unwrap, so that Capability can search both systems.
func Capability[T any](s System) (capability T, ok bool) {
	for {
		if capability, ok = s.(T); ok {
			return capability, true
		}
		wrapper, wraps := s.(interface{ Unwrap() System })
		if !wraps {
			return capability, false
		}
		s = wrapper.Unwrap()
	}
}

// Validator is a System that checks its own configuration. The lab calls Validate before it starts a node. It calls Validate again
// before the first fault, because the replies of the store can show that the configuration is wrong.
type Validator interface {
	Validate() error
}

// Inspector is a System whose nodes report their state. The lab needs an Inspector for faults that target the leader, and
// to compare the nodes after the faults.
type Inspector interface {
	Inspect(ctx context.Context, endpoint string) (Status, error)
}

// ErrStarting is an error of Inspect. It means that a client program is starting, so the status of the node is not known.
var ErrStarting = errors.New("harness: the client program is starting")

// LeaderReporter is an Inspector whose nodes report only Status.Role and Status.Term. The lab aims faults at the
// leader, but does not compare the states of the nodes. The lab assumes that each node with the role "follower" follows
// the leader of its term.
type LeaderReporter interface {
	Inspector
	ReportsOnlyLeader()
}

// AppliedReporter is a LeaderReporter whose nodes may also report Status.Applied and Status.Hash. The lab then compares their states.
type AppliedReporter interface {
	LeaderReporter
	// ReportsApplied reports whether a node has done so.
	ReportsApplied() bool
}

// LeaderFinder is a System that needs a running cluster to find out whether the nodes report their leader.
type LeaderFinder interface {
	// FindLeader returns a System that implements LeaderReporter. If the nodes do not report their leader, the error wraps
	// ErrUnsupported. The nodes must already serve clients.
	FindLeader(context.Context, Cluster) (System, error)
}

// ClientAddresser is a System with nodes that can have a separate address for clients. ClientAddress converts an address from
// Cluster.Endpoint to the one for clients. It returns an unknown address unchanged.
type ClientAddresser interface {
	ClientAddress(endpoint string) string
}

// Snapshotter is a System whose nodes take a snapshot on request. The lab needs a Snapshotter to kill a node during a
// snapshot.
type Snapshotter interface {
	// Snapshot returns when the node has written a snapshot, or has nothing to write. If the node does not reply to the request,
	// the error must wrap attempt.ErrNoReply. This error is the evidence that the node was killed during a snapshot.
	Snapshot(ctx context.Context, endpoint string) error
}

// LogNamer is a System whose nodes store their log in files with a known ending. The fault bit-flip damages only these files. In other
// systems, it damages any file.
type LogNamer interface {
	LogSuffix() string // such as .wal
}

// Transferrer is a System in which the leader can transfer leadership to another node.
type Transferrer interface {
	// Transfer asks the leader at endpoint to transfer leadership, and returns when another node leads.
	Transfer(ctx context.Context, endpoint string) error
}

// Failpointer is a System whose nodes contain failpoints of gofail, and serve the HTTP interface of gofail.
type Failpointer interface {
	// FailpointAddress returns the address of the gofail server (GOFAIL_HTTP) in the node at `endpoint`.
	FailpointAddress(endpoint string) string
}

// Proxier is a System that reports whether its nodes connect to each other through Node.PeerProxy. Without the proxy, the
// lab cannot cut or slow down the links between local processes.
type Proxier interface{ UsesPeerProxy() bool }

// Versioner is a System whose nodes return their version. The report of a run shows this version.
type Versioner interface {
	Version(ctx context.Context, endpoint string) (string, error)
}

// Pace says how fast a system reacts to faults. The lab extends faults and timeouts for a slow system. If Election or
// Recovery is zero, the lab measures this time during the run.
type Pace struct {
	Election time.Duration `json:"election_ns,omitempty"` // from the loss of the leader until another node leads
	Recovery time.Duration `json:"recovery_ns,omitempty"` // from the start of a node until it is ready
	// NoFailover means that no other node can take the place of the leader, so the lab expects answers only while the
	// leader runs.
	NoFailover bool `json:"no_failover,omitempty"`
}

type Pacer interface{ Pace() Pace }

// Status is the state that one node reports. The fields Role, Leader and Term are required. If a system does not report Commit, Applied
// or Hash, the lab omits the checks that compare this value.
type Status struct {
	ID      string   `json:"id,omitempty"`
	Role    string   `json:"role"`             // "leader", "follower", ...
	Leader  string   `json:"leader,omitempty"` // Node.Address of the leader that this node knows, or empty
	Term    uint64   `json:"term"`
	Commit  uint64   `json:"commit"`
	Applied uint64   `json:"applied"`
	Hash    string   `json:"hash,omitempty"` // hash of the state at the index Applied; nodes with equal Applied must have equal hashes
	Voters  []string `json:"voters,omitempty"`
	// Snapshot is the index of the node's latest snapshot, or zero if the node has none or does not report it.
	Snapshot uint64 `json:"snapshot,omitempty"`
	// Vote is Raft's votedFor in Term, in any form that all nodes share. It is empty if the node has not voted, and nil if it does not say.
	Vote *string `json:"vote,omitempty"`
	// LastIndex is the index of the last entry of the log, or zero if the node does not report it.
	LastIndex uint64 `json:"last_index,omitempty"`
	// Unready means that the system must do something before it can tolerate another fault, for example find a new synchronous
	// standby. The lab then waits with the next fault.
	Unready bool `json:"unready,omitempty"`
	// TermMayFall turns off the rule TermMonotonic, for a system in which a node can forget a term, such as a standby of PostgreSQL.
	TermMayFall bool `json:"term_may_fall,omitempty"`
	// Inferred means that the node has not reported this status: the lab has concluded it, for example from a log. It breaks no Rule.
	Inferred bool `json:"inferred,omitempty"`
}

// Client executes the operations of a workload on one node.
type Client interface {
	// Do sends the operation once, without retries, and returns the result. The outcome is Failed only if the operation
	// certainly did not take effect. If the node may have executed the operation before an error, the outcome is Unknown.
	// The client uses only the fields Kind, Key, Value, Expect, ID and Client of op, and Once if the System is a
	// SessionKeeper. Result.Bug marks an answer that only a bug of the node can explain.
	Do(ctx context.Context, op linearizability.Operation) linearizability.Result
	Close() error
}

// SessionKeeper is a System that executes a repeated write only once, and returns the first answer again. Operation.Once is
// the idempotency key.
type SessionKeeper interface {
	Sessions() bool
}

// HasSessions reports whether a system supports idempotency keys. It does not unwrap the system, because the clients
// of a wrapper may support other functions than the clients of the wrapped system. The same applies to Kinds.
func HasSessions(s System) bool {
	keeper, ok := s.(SessionKeeper)
	return ok && keeper.Sessions()
}

// Clocker is a System with node clocks that the lab can change. For other systems, the lab can only change the wall
// clock, which does not affect timeouts: see ClockChanger.
type Clocker interface {
	// HasClock returns false if the nodes were started without this clock.
	HasClock() bool
	ReadClock(ctx context.Context, endpoint string) (ClockReading, error)
	ChangeClock(ctx context.Context, endpoint string, change ClockChange) error
	// ResetClock reverts every change of the clock.
	ResetClock(ctx context.Context, endpoint string) error
}

// ClockChange changes a node's clock. A field that is zero has no effect.
type ClockChange struct {
	Jump   time.Duration // set the clock forward or back; timeouts expire earlier or later
	Offset time.Duration // add this time to the time that the clock shows; timeouts do not change
	Rate   float64       // number of seconds that the clock counts in one real second
}

// ClockReading contains the time of a node's clock and the time of the lab's clock.
type ClockReading struct {
	Reads time.Time     // time that the node's clock shows
	At    time.Time     // time of the lab's clock, halfway between the request and the reply
	Error time.Duration // largest error of At: half of the round-trip time
	// Ticks is the number of Raft ticks of the node, and TickEvery is the time between two ticks. The lab compares the
	// growth of Ticks with the real time, to prove that the timeouts of the node use the changed clock.
	Ticks     uint64
	TickEvery time.Duration
}

// Off returns how far the node's clock is ahead of the lab's clock. The result is negative if the node's clock is behind.
func (r ClockReading) Off() time.Duration { return r.Reads.Sub(r.At) }

// LogReader is a System whose nodes return the writes in their logs. The log order check compares the logs of all nodes
// with each other and with the answers that clients received. The logs also show which writes of unknown outcome took
// effect.
type LogReader interface {
	// ReadLog returns every write that the node at endpoint still has in its own copy of the log. ReadLog may leave the
	// field Node of the Log empty, because ReadLogs sets it.
	ReadLog(ctx context.Context, endpoint string) (linearizability.Log, error)
}

// Limited is a System that lists the functions of its clients. If a System is not Limited, its clients support get, put, delete
// and cas.
type Limited interface {
	// Kinds returns the functions that clients can execute, such as "enqueue" and "dequeue".
	Kinds() []linearizability.Kind
}

func Kinds(s System) []linearizability.Kind {
	if limited, ok := s.(Limited); ok {
		return limited.Kinds()
	}
	return workload.Registers.Functions
}

// Specializer is a System whose clients need to know the workload, because workloads share the names of operations: add increments a
// number in counter, and inserts an element in sets.
type Specializer interface {
	// KindsOf returns the operations that clients have only in the workload with this name, in addition to Kinds. Client.Do gets the name
	// from WorkloadOf.
	KindsOf(workload string) []linearizability.Kind
}

// KindsOf returns the operations that a system has only in one workload. Like Kinds, it does not unwrap the system.
func KindsOf(s System, workload string) []linearizability.Kind {
	if specializer, ok := s.(Specializer); ok {
		return specializer.KindsOf(workload)
	}
	return nil
}

type workloadKey struct{}

// WithWorkload returns the context for the operations of a workload.
func WithWorkload(ctx context.Context, name string) context.Context {
	return context.WithValue(ctx, workloadKey{}, name)
}

// WorkloadOf returns the name of the workload for which Client.Do was called. It is empty unless KindsOf has operations for this workload.
func WorkloadOf(ctx context.Context) string {
	name, _ := ctx.Value(workloadKey{}).(string)
	return name
}

// FinalReads is the value of Operation.Phase for the operations that ReadAll executes.
const FinalReads = linearizability.FinalReads

// Peek is an optional function of clients: see Limited. It is like get, but returns what the node's own copy has, without asking another
// node. After the final reads, the lab compares the replicas with it. It is not part of the history.
const Peek linearizability.Kind = "peek"
