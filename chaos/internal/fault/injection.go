package fault

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/fault/operator"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/observe/pending"
	"raftlab/harness"
	"raftlab/harness/cluster/proxy"
	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/loadgen"
	"raftlab/internal/harness/monitoring"
	"raftlab/internal/sets"
	"raftlab/internal/sleep"
)

// Record describes one injection. The files faults.jsonl and run.json contain the records of a run. The times in a Record and in
// the history of client operations have the same zero point.
type Record struct {
	Number  int      `json:"fault"` // position in the schedule, from 1
	Fault   Fault    `json:"what"`
	Text    string   `json:"text,omitempty"` // the fault as in a schedule, for programs that do not know the fault type
	Nodes   []string `json:"nodes"`
	Members []string `json:"members"` // members of the cluster when the fault began
	// Learners lists the members that reported that they do not vote.
	Learners []string `json:"learners,omitempty"`
	// Services lists the services of the cluster that are not nodes. A fault can hit them too.
	Services []string `json:"services,omitempty"`
	Leader   string   `json:"leader,omitempty"` // the leader before the fault
	Term     uint64   `json:"term,omitempty"`   // the term of this leader
	// From is the time at which the lab began to apply the fault. InForce is the time at which the fault was completely in force.
	// Applying a fault can take seconds, so an election may begin between these times.
	From     time.Duration `json:"from_ns"`
	InForce  time.Duration `json:"in_force_ns"`
	To       time.Duration `json:"to_ns"`     // when the heal began
	HealedAt time.Duration `json:"undone_ns"` // when the heal was complete or had failed
	// ResentAt is the time by which TCP had sent again what the fault had dropped, if the backend knows it (control.Retransmitter).
	ResentAt time.Duration `json:"resent_ns,omitempty"`
	// Killed contains the nodes that the kernel has killed during the fault `memory`. Each interval begins with the first kill, and
	// ends with the last start of the node. The end is zero if the node did not start again.
	Killed map[string]control.Interval `json:"killed,omitempty"`
	// Rejoined has the time from which a target was a voter again, and ran. The heal then still waits until the node is ready, but the
	// fault no longer explains that wait.
	Rejoined map[string]time.Duration `json:"rejoined_ns,omitempty"`
	// Joined has the time from which each new node was a voter, and ran. It must advance from then on, like any other member.
	Joined map[string]time.Duration `json:"joined_ns,omitempty"`
	// Refusals are the parts of logs that nodes wrote while they refused to run with damaged files.
	Refusals []Refusal `json:"refusals,omitempty"`
	// Executions lists what the fault `command` has executed, in the order of the answers.
	Executions []Execution `json:"executions,omitempty"`
	// Chain lists the leaders of the fault `chain`, and what happened under each.
	Chain *chain.Record `json:"chain,omitempty"`
	// Parts are the faults that a chain has injected, each with the Number of the chain. Read them from a record.Timeline.
	Parts []Record `json:"parts,omitzero"`
	// Place is zero unless the fault is such a part.
	Place chain.Place `json:"place,omitzero"`
	// Mechanism says how a partition has cut its links. It is empty for other faults.
	Mechanism Mechanism `json:"mechanism,omitempty"`
	// Effect is the effect of this fault alone. The field With is the combined effect of all faults in force when this fault
	// began.
	Effect    Effect   `json:"effect"`
	With      Effect   `json:"effect_with_others"`
	Quorum    bool     `json:"quorum"`               // a majority could still elect a leader after the fault had begun
	HitLeader bool     `json:"hit_leader,omitempty"` // the leader lost its majority when the fault began, so an election must follow
	Evidence  Evidence `json:"evidence"`
	// Brief means that the fault was planned to end before a store can react. The lab then waits for no election and no client.
	Brief bool `json:"brief,omitempty"`
	// Unsettled means that the lab did not wait for the nodes to recover after the heal, because other faults were in force or due.
	Unsettled bool `json:"unsettled,omitempty"`
	// Unhealed means that the heal has failed, so that the fault may still be in force.
	Unhealed bool `json:"unhealed,omitempty"`
	// Refused is zero unless the store has refused the command that heals the fault.
	Refused RefusedCommand `json:"refused,omitzero"`
}

// RefusedCommand is a command, such as "add n3", that the lab has repeated for some time without success.
type RefusedCommand struct {
	control.Interval
	Command string `json:"command"`
	Error   string `json:"error,omitempty"` // of the last try
}

// Voters returns the members that count for a majority.
func (r Record) Voters() []string { return sets.Except(r.Members, r.Learners) }

// CutsPower reports whether a node has lost its power, and so has not closed its connections.
func (r Record) CutsPower() bool { return r.Fault.Kind == PowerCut || r.Evidence.CutsPower }

// Began returns the time at which the fault was in force. The verdict and all output date a fault by it.
func (r Record) Began() time.Duration { return max(r.From, r.InForce) }

// SetEffects computes the effects of the fault. It uses Services, so set this field first. The parameter `others` is the effect of
// all other faults in force.
func (r *Record) SetEffects(members []string, others Effect) {
	r.Members = members
	r.Effect = r.Fault.effect(r.Nodes, members, r.Services)
	r.Combine(others)
}

// Combine computes the fields With, Quorum and HitLeader from Effect and the effect of the other faults in force.
func (r *Record) Combine(others Effect) {
	r.With = others.And(r.Effect)
	r.Quorum = r.With.Quorum(r.Voters())
	r.HitLeader = r.Leader != "" && r.With.Loses(r.Leader, r.Voters())
}

// Name returns the fault in the format of a schedule, such as "partition leader". Of a plan with storms, it has only the size.
func (r Record) Name() string {
	if plan := r.Fault.Plan(); plan.HasStorm() {
		return fmt.Sprintf("%s of %s in %s", Chain, humanize.Count(len(plan), "action"), humanize.Count(len(plan.StormStarts()), "storm"))
	}
	return cmp.Or(r.Text, r.Fault.String())
}

// Done returns false if the lab skipped the fault.
func (r Record) Done() bool { return r.To > r.From }

// Injection is one occurrence of a fault at known nodes. Only one goroutine may call the methods of an Injection. Call Heal even
// if Inject returned an error, because the fault may be partly in force.
type Injection struct {
	Record
	Cluster harness.Cluster
	System  harness.System
	Front   *proxy.Clients      // the proxy between clients and nodes; nil if no fault in the schedule needs it
	Load    *loadgen.Load       // the clients; nil if the fault is injected by hand
	Monitor *monitoring.Monitor // on the clock of the history; may be nil
	Random  *rand.Rand          // seeded with the seed of the run and the number of the fault
	Seen    Observations
	// Patience returns how long a stall must last until the rule of progress can decide. A chain keeps a stalled situation for so long.
	// It is nil if the fault is injected by hand.
	Patience func() time.Duration
	// IsOverdue reports whether a wait has used up a bound, in time or in messages. It may be nil.
	IsOverdue func(pending.Wait, time.Duration) bool
	// Past returns the faults of the run that have ended, so that a chain need not measure the store again. It may be nil.
	Past func() []Record
	// Commands records the commands of the run. It may be nil.
	Commands *operator.Log

	order chain.Order          // zero unless the fault is a part of a chain
	trap  containers.ArmedTrap // nil unless that order waits for a disk call
	down  []string             // the nodes that may have been without a process during such a part

	action Action
	stops  stops
	causes []func() // each ends a cause of exits
	tried  bool     // Inject has begun to apply the fault

	ignoresTerm bool      // see Evidence.IgnoresTerm
	exited      time.Time // when the last target of a kill exited; zero unless the backend can tell
}

// ProbeTimeout is the time limit of each probe. Without any limit, a container engine that hangs could prevent the next heal.
const ProbeTimeout = 10 * time.Second

// timeout returns the time limit for each call of Inject or Heal.
func (i *Injection) timeout() time.Duration {
	return cmp.Or(i.Fault.Kind.Type().Timeout, restartMax) + i.stops.grace()
}

// Prepare reads the state of the targets. Prepare must not change the cluster: the fault is not in the journal yet, so
// `raftlab clean` could not report it after a crash of the lab.
func (i *Injection) Prepare(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, ProbeTimeout)
	defer cancel()
	i.action = i.Fault.Kind.Type().New()
	if i.order.Does == chain.Fast {
		i.action = &simulatedClock{}
	}
	i.Seen.Relayed = control.Relayed(i.Cluster)
	var err, unread error
	i.Seen.Before, err = Probe(ctx, i.Cluster, i.Nodes)
	i.stops, unread = readStops(ctx, i)
	err = errors.Join(err, unread)
	if p, ok := i.action.(Preparer); ok {
		err = errors.Join(err, p.Prepare(ctx, i))
	}
	return err
}

// Inject applies the fault, if the backend and the system support it.
func (i *Injection) Inject(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, i.timeout())
	defer cancel()

	err := i.Fault.reaches(i.Nodes, sets.Except(i.Nodes, i.Services))
	if err == nil && i.order.Does == "" { // a chain has asked for all its parts
		err = i.Fault.Supports(i.Cluster, i.System)
	}
	if err == nil {
		i.tried = true
		i.noteImpact()
		err = i.action.Apply(ctx, i)
	}

	i.Seen.ApplyError = humanize.Error(err)
	i.Seen.Unsupported = errors.Is(err, harness.ErrUnsupported)
	i.ignoresTerm = errors.Is(err, ErrIgnoresTerm)
	return err
}

// Hold keeps the fault in force for the duration d, or until ctx ends. If the Action implements Acting, Hold also waits
// until Act returns. Call Hold after Inject has succeeded.
func (i *Injection) Hold(ctx context.Context, d time.Duration) error {
	until := time.Now().Add(d)
	var err error
	if a, ok := i.action.(Acting); ok {
		err = a.Act(ctx, i)
		i.Seen.ApplyError = humanize.Error(err)
		i.ignoresTerm = errors.Is(err, ErrIgnoresTerm)
	}

	sleep.For(ctx, time.Until(until))
	return err
}

// Observe reads the state of the targets while the fault is in force. Each call of Observe replaces the previous observations.
func (i *Injection) Observe(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, ProbeTimeout)
	defer cancel()
	i.Seen.During, err = Probe(ctx, i.Cluster, i.Nodes)
	if o, ok := i.action.(Observer); ok && i.tried {
		err = errors.Join(err, o.Observe(ctx, i))
	}
	return err
}

// Heal heals the fault and reads the state of the targets again.
func (i *Injection) Heal(ctx context.Context) error {
	healing, cancel := context.WithTimeout(ctx, i.timeout()) // not for the probe, which would blame the engine for a heal that was late
	defer cancel()
	var err error
	if i.tried {
		err = i.action.Heal(healing, i)
	}
	i.endCauses()
	i.Seen.HealError = humanize.Error(err)
	i.Seen.Gone = sets.Except(i.Nodes, control.Names(i.Cluster))
	var probed error
	i.Seen.After, probed = Probe(ctx, i.Cluster, i.Nodes)
	return errors.Join(err, probed)
}

// Verify compares the observations with the expected effect of the fault, and stores the evidence in the record. Call Verify after
// Heal.
func (i *Injection) Verify() Evidence {
	// Other faults can leave no node to take over.
	if i.Fault.Kind == Transfer && i.Seen.Hushed && i.Seen.ApplyError != "" && !i.Seen.Unsupported {
		i.Evidence = (&Findings{unmet: []string{i.Seen.ApplyError}}).evidence()
		return i.Evidence
	}
	f := checkTargets(i.Nodes, i.Seen)
	needsTime := i.Fault.Kind != PowerCut || i.order.Timed // outside of a storm, clients write before a power cut
	f.quiet = i.Seen.Hushed || i.Brief && needsTime
	f.named = nil // checkTargets names each target, but does not look at the fault
	i.action.Verify(i, f)
	observed := f.requireEach(i.Nodes)
	if i.Leader == "" && i.Fault.Target.NeedsLeader() {
		f.Say("the leader is unknown, so faults with the target %s hit all nodes in turn", i.Fault.Target)
	}
	i.Evidence = f.evidence()
	i.Evidence.At = observed
	i.Evidence.IgnoresTerm = i.ignoresTerm || slices.ContainsFunc(i.Nodes, i.stops.killed)
	return i.Evidence
}

// HealsAlone reports whether the lab can heal the fault without the help of a node. This depends on the fault type, except that
// the lab can always reset a wall clock that it changed from outside the node.
func (i *Injection) HealsAlone() bool {
	_, churns := i.action.(*churn)
	if churns && !hasMembership(i.System) || i.Fault.Kind == Leave { // the heal is a command of the user, so its failure proves nothing against the system
		return true
	}
	if skewed, ok := i.action.(*skewedClock); ok {
		_, ok = skewed.Action.(*wallClock)
		return ok
	}
	return i.Fault.Kind.Type().Impact.HealsAlone()
}

// The function each calls `do` for one node after the other. If a call fails, it continues with the next node. The returned error
// contains all failures.
func each(nodes []string, what string, do func(node string) error) error {
	var failed []error
	for _, node := range nodes {
		if err := do(node); err != nil {
			failed = append(failed, fmt.Errorf("%s %s: %w", what, node, err))
		}
	}
	return errors.Join(failed...)
}

// eachEndpoint is like the function each, but also passes `do` the address at which the lab reaches the node.
func eachEndpoint(ctx context.Context, i *Injection, what string, do func(node, endpoint string) error) error {
	return each(i.Nodes, what, func(node string) error {
		endpoint, err := i.Cluster.Endpoint(ctx, node)
		if err != nil {
			return err
		}
		return do(node, endpoint)
	})
}

// atOnce is like the function each, but calls `do` for all nodes at the same time.
func atOnce(nodes []string, what string, do func(node string) error) error {
	return control.Parallel(nodes, func(node string) error { return each([]string{node}, what, do) })
}

// poll calls the function done repeatedly, until done returns true or an error. If ctx ends first, poll returns an error that
// begins with the text `missed`.
func poll(ctx context.Context, missed string, done func() (bool, error)) error {
	for {
		if ok, err := done(); ok || err != nil {
			return err
		}

		sleep.For(ctx, 10*time.Millisecond)
		if ctx.Err() != nil {
			return fmt.Errorf("%s: %w", missed, context.Cause(ctx))
		}
	}
}
