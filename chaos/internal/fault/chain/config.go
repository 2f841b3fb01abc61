package chain

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"raftlab/chaos/internal/fault/operator"
	"raftlab/chaos/internal/observe/pending"
	"raftlab/harness"
	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/loadgen"
	"raftlab/internal/harness/monitoring"
)

// Config is the cluster on which a chain runs, and the functions through which package fault injects its faults.
type Config struct {
	Cluster harness.Cluster
	System  harness.System
	Load    *loadgen.Load
	Nodes   []string
	Random  *rand.Rand
	Zero    time.Time // the start of the history, from which all recorded times count

	Operator operator.Operator // sends and records administrative commands

	Earlier *Record // of the previous chain in this run; nil if there was none

	// Patience returns how long a stall must last before the liveness check can report it. It may be nil.
	Patience func() time.Duration
	// IsOverdue reports whether a wait has exceeded a limit, in time or in messages. If it is nil, only the time counts.
	IsOverdue func(pending.Wait, time.Duration) bool
	// Monitor polls the nodes throughout the run. The chain reuses its samples where they are fresh enough. It may be nil.
	Monitor *monitoring.Monitor
	// ReplacesRemoved lets an empty node take the place of a removed one. Otherwise, the same node returns with its data.
	ReplacesRemoved bool
	// MixedClients lets a third of the clients keep sending their own operations, so that the plan alone doesn't decide what the logs contain.
	MixedClients bool

	// Inject returns the faults that it has begun, even after an error. Cancelling ctx leaves none of them half done.
	// A storm injects and heals in several goroutines, but only one local fault per node at a time.
	Inject func(ctx context.Context, o Order) ([]*Injection, error)
	// Announce records a command of the plan just before it is sent, or the start of a new node. It returns operator.Request.Part.
	Announce func(round int, e Event) int
	// IsLocal reports whether the fault of a step hits a process, a disk or a clock, rather than the network.
	IsLocal func(Step) bool
}

// NodesMin is the size of the smallest cluster that has two different majorities.
const NodesMin = 3

// New returns a chain that is ready to run. The error wraps harness.ErrUnsupported if the cluster cannot execute the plan.
func New(config Config, plan Plan) (*Chain, error) {
	inspector, inspects := harness.Capability[harness.Inspector](config.System)
	_, tapped := config.Cluster.(containers.Tappable)
	simulated, _ := config.Cluster.(containers.Simulated)

	var lacks string
	switch {
	case !inspects:
		lacks = "a status with each node's role and term"
	case len(config.Nodes) < NodesMin:
		lacks = "at least three nodes"
	case config.Load == nil:
		lacks = "the clients of a run"
	case plan.Needs(Messages) && (!tapped || simulated == nil):
		lacks = "--backend virtual, because it delivers messages one at a time"
	default:
		return assemble(config, plan, inspector, simulated), nil
	}
	return nil, fmt.Errorf("the scenario needs %s: %w", lacks, harness.ErrUnsupported)
}

// assemble builds the parts from the bottom up. Each gets only parts that exist before it, so none can call back into its user.
func assemble(c Config, plan Plan, inspector harness.Inspector, simulated containers.Simulated) *Chain {
	// These parts own the state.
	journal := &journal{plan: plan, zero: c.Zero, stop: func() {}}
	view := &view{nodes: c.Nodes}
	pace := &pace{c.System, journal}
	clients := &clients{load: c.Load, mixed: c.MixedClients}
	gate := newGate(c.Cluster, c.Nodes)
	late := &lateMessages{journal: journal, gate: gate}
	faults := &faults{inject: c.Inject, cluster: c.Cluster, journal: journal, view: view}
	network := &network{simulated: simulated, journal: journal, view: view, gate: gate, faults: faults}
	members := newMembers(c.Operator.Log.Roster(), view, c.ReplacesRemoved)
	processes := &processes{c.Cluster, c.Operator.Log.Exits(), journal, view, faults, network, members}
	observer := &observer{
		inspector: inspector, monitor: c.Monitor, isVirtual: simulated != nil, latest: statuses{},
		journal: journal, view: view, faults: faults, members: members, processes: processes,
	}

	// These combine them into procedures.
	injector := &injector{c.Random, journal, view, clients, faults, network, processes, observer}
	progress := &progress{
		checkPatience: c.Patience, isOverdue: c.IsOverdue,
		journal: journal, view: view, pace: pace, clients: clients, gate: gate, late: late, faults: faults, network: network,
		members: members, processes: processes, observer: observer,
	}
	commands := &commands{c.Operator, c.Announce, journal, view, clients, late, faults, network, members, processes, observer, injector, progress}
	settler := &settler{journal, view, pace, members, processes, observer, progress, commands}
	resizer := &resizer{journal, view, network, members, processes, observer, progress, commands}
	snapshots := &snapshots{journal, view, pace, clients, members, processes, observer, progress, commands}

	// These execute the three kinds of items.
	steps := &steps{
		c.Random, journal, view, pace, clients, gate, faults, network, members, processes, observer,
		injector, progress, commands, settler, resizer, snapshots,
	}
	reigns := &reigns{
		random: c.Random, journal: journal, view: view, pace: pace, clients: clients, gate: gate, late: late, faults: faults, network: network,
		members: members, processes: processes, observer: observer, injector: injector, progress: progress, commands: commands, snapshots: snapshots,
	}
	storm := &storm{
		isLocal: c.IsLocal, journal: journal, view: view, clients: clients, faults: faults, network: network,
		members: members, processes: processes, observer: observer, commands: commands, resizer: resizer,
	}

	return &Chain{
		c.Earlier, c.Random, journal, view, clients, late, faults, network, members, processes, observer,
		progress, commands, settler, resizer, steps, reigns, storm,
	}
}
