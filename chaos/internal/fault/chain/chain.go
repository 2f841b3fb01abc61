package chain

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"raftlab/chaos/internal/fault/operator"
	"raftlab/chaos/internal/observe/pending"
	"raftlab/harness"
	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/loadgen"
	"raftlab/internal/harness/monitoring"
	"raftlab/internal/sets"
	"raftlab/internal/sleep"
)

// Config is the cluster at which a chain runs.
type Config struct {
	Cluster harness.Cluster
	System  harness.System
	Load    *loadgen.Load
	Nodes   []string
	Random  *rand.Rand
	Zero    time.Time // of the history

	Operator operator.Operator // sends and records the commands

	Earlier *Record // of the last chain of this run; nil if there was none

	// Patience returns how long a stall must last until the rule of progress can decide. It may be nil.
	Patience func() time.Duration
	// IsOverdue reports whether a wait has used up a bound, in time or in messages. If it is nil, only the time counts.
	IsOverdue func(pending.Wait, time.Duration) bool
	// Monitor may be nil. The chain takes its samples where they are as good as own requests.
	Monitor *monitoring.Monitor
	// ReplacesRemoved lets an empty node take the place of a removed one. Otherwise, the same node returns with its data.
	ReplacesRemoved bool
	// MixedClients lets a third of the clients go on with their own operations, so that the plan does not alone decide what the logs contain.
	MixedClients bool

	// Inject returns the faults that it has begun, also after an error. The end of ctx leaves none of them half done.
	// A storm injects and heals in several goroutines, but only one local fault of a node at a time.
	Inject func(ctx context.Context, o Order) ([]*Injection, error)
	// Announce records a command of the plan just before it is sent, or the start of a new node. It returns operator.Request.Part.
	Announce func(round int, e Event) int
	// IsLocal reports whether the fault of a step is at a process, a disk or a clock.
	IsLocal func(Step) bool
}

// Chain executes a plan. One goroutine calls Run, and then Heal.
type Chain struct {
	Config
	plan      Plan
	inspector harness.Inspector
	simulated containers.Simulated // nil outside of virtual time
	record    Record
	latest    statuses // the last answer of each node
	renamed   []string // the files at whose renames earlier rounds have killed a node
	exhausted bool     // a further round would only repeat an earlier one, or its stall
	flooded   bool     // the last wait has used up its bound in messages

	// The first error of the lab ends the context of Run, and with it all waits.
	err  error
	stop context.CancelFunc

	// What Heal must undo.
	gate             *gate // nil if the backend has no tap
	removeGate       func()
	inForce          []*Injection   // the oldest first
	cuts             []cut          // of steps
	linked           []control.Link // open despite these cuts
	held             []control.Link // closed at the gate, without a fault
	cutSince, resent time.Time      // of partitions
	clients          clients
	members          members

	// The state of one round.
	named    map[Word]string // the nodes that steps call a, b and so on
	leader   string          // the latest that the chain has seen
	majority []string        // of the reign that runs or follows; nil after a step
	electors []string        // the voters before the first reign, from which all majorities come
	late     []lateMessage
	installs map[string]uint64 // by node: the snapshot that it must install
	offered  []uint64          // the snapshots of leaders
}

// New returns an error that wraps harness.ErrUnsupported if the cluster cannot execute the plan.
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
		return &Chain{Config: config, plan: plan, inspector: inspector, simulated: simulated, latest: statuses{}, stop: func() {}}, nil
	}
	return nil, fmt.Errorf("the scenario needs %s: %w", lacks, harness.ErrUnsupported)
}

// NodesMin is the size of the smallest cluster that has two different majorities.
const NodesMin = 3

// Run executes the plan several times. A situation that does not arise is no error: the record says why.
func (c *Chain) Run(ctx context.Context, rounds int) (*Record, error) {
	ctx, c.stop = context.WithCancel(ctx)
	defer c.stop()
	c.installGate(ctx)
	c.directClients(ctx)

	obstacle := c.prepare(ctx)
	for len(c.record.Rounds) < rounds+c.members.extraRounds && !c.exhausted {
		c.awaitVoters(ctx)
		obstacle = cmp.Or(obstacle, c.obstacle())
		c.record.Rounds = append(c.record.Rounds, Round{From: c.now()})
		if obstacle != "" {
			c.miss("%s", obstacle)
			break
		}

		c.runRound(ctx)
		c.round().To = c.now()
		if ctx.Err() != nil {
			c.miss("the scenario was stopped")
			break
		}
		hasLivelock := c.exhausted && c.flooded // a second wait would cost more than the first
		c.record.Broken = hasLivelock || !c.catchUp(ctx)
		c.requireInstalls()
		c.record.Broken = c.record.Broken || !c.auditCommands(ctx)
	}

	c.record.Broken = c.record.Broken || c.err != nil
	return &c.record, c.err
}

// prepare finds the leader. It returns an obstacle if an earlier chain has left one.
func (c *Chain) prepare(ctx context.Context) (obstacle string) {
	if e := c.Earlier; e != nil {
		c.record = Record{Election: e.Election, SnapshotEvery: e.SnapshotEvery, NoSnapshots: e.NoSnapshots, Cautious: e.Cautious, Broken: e.Broken}
	}
	if c.record.Broken {
		return "the cluster had not recovered from earlier faults"
	}

	seen := c.statusesSince(ctx, c.now()-2*reaction)
	c.members = newMembers(c.Operator.Log.Roster(), c.Nodes, seen)
	c.leader = seen.leader(c.Nodes)

	hasJustServed := c.Earlier != nil && c.leader != ""
	c.record.Broken = !hasJustServed && !c.catchUp(ctx)
	return ""
}

func (c *Chain) obstacle() string {
	switch {
	case c.record.Broken:
		return "the connected nodes had no leader that reports a term and accepts writes, or a follower did not catch up"
	case len(c.voters()) < NodesMin:
		return "the cluster had fewer than three voters"
	}
	return ""
}

func (c *Chain) runRound(ctx context.Context) {
	c.installs = map[string]uint64{}
	if c.plan.Needs(Commands) {
		c.awaitCaution(ctx)
	}
	if c.plan.HasSteps() { // otherwise it would change which nodes a seed draws for the reigns
		c.nameNodes()
	}

	for goesOn := true; goesOn && c.nextItem() != nil; {
		goesOn = c.runNext(ctx) && ctx.Err() == nil
	}

	if len(c.late) > 0 {
		c.miss("there was no opportunity to deliver the late message to %s", c.late[0].To)
	}
	if c.majority == nil {
		c.noteEach(Heal, sets.Intersect(c.Nodes, slices.Concat(c.faulty(), c.fast())))
	}
	c.majority = nil
}

func (c *Chain) beginItem() {
	c.round().Met = append(c.round().Met, true)
	c.round().Began = append(c.round().Began, c.now())
}

// leaveReigns turns the bare majority of a reign into the cuts of steps.
func (c *Chain) leaveReigns(ctx context.Context) {
	if c.majority != nil {
		c.cut(ctx, Cut, without(c.Nodes, c.majority...))
		c.majority = nil
	}
}

// runNext executes a storm or one item, and reports whether the round can go on.
func (c *Chain) runNext(ctx context.Context) bool {
	if steps := c.plan[len(c.round().Met):].leadingStorm(); len(steps) > 0 {
		c.runStorm(ctx, steps)
		return true
	}

	item := c.nextItem()
	c.beginItem()
	if step, ok := item.Step(); ok {
		c.leaveReigns(ctx)
		return c.runStep(ctx, step)
	}

	if c.majority == nil {
		c.majority = c.firstMajority(ctx)
	}
	if c.majority != nil {
		c.majority = c.runReign(ctx, item, c.majority)
	}
	return c.majority != nil
}

// catchUp heals all faults, and restores the members. It reports whether all nodes then follow a leader that serves.
func (c *Chain) catchUp(ctx context.Context) bool {
	c.reunite(ctx)
	if c.members.changed() {
		c.awaitDroppedCommands(ctx)
		c.awaitCommands(ctx)
		c.requireProgress(ctx, c.Nodes) // a new commit decides the fate of all older changes
		c.auditMembers(ctx)
		if !c.restoreMembers(ctx) {
			return false
		}
	}

	// A node that returns with a higher term can depose the first leader that it finds.
	for range leadersAfterHeal {
		if !c.requireProgress(ctx, c.Nodes) {
			return false
		}
		if c.nextSamples(ctx).leader(c.Nodes) == c.leader {
			break
		}
	}

	c.awaitCommands(ctx)
	return c.requireRunning(ctx, c.Nodes)
}

// leadersAfterHeal limits how often catchUp begins again, because a status may never show one leader for all nodes.
const leadersAfterHeal = 5

// reunite undoes all faults.
func (c *Chain) reunite(ctx context.Context) {
	for _, m := range c.late {
		m.late = false
	}
	c.late = nil
	c.linked = nil

	c.cuts = nil
	c.applyCuts(ctx)
	c.end(ctx, c.inForce)
}

// Heal undoes all that Run has left. It can be repeated.
func (c *Chain) Heal(ctx context.Context) error {
	c.err = nil
	c.reunite(ctx)
	if c.removeGate != nil {
		c.fail(c.gate.tap.Intercept(ctx, false))
		c.removeGate()
		c.removeGate = nil
	}

	if c.simulated != nil {
		c.simulated.LimitBuffers(0)
	}

	c.clients.dismiss()
	c.awaitCommands(ctx)
	if c.members.changed() && !c.members.refused {
		c.fail(c.tryToRestore(ctx, restoreMax))
	}
	for _, node := range c.Nodes {
		c.revive(ctx, node)
	}
	return c.err
}

func (c *Chain) fail(err error) {
	if err != nil {
		c.err = cmp.Or(c.err, err)
		c.stop()
	}
}

func (c *Chain) round() *Round { return &c.record.Rounds[len(c.record.Rounds)-1] }

func (c *Chain) reign() *Reign { return &c.round().Reigns[len(c.round().Reigns)-1] }

// previous returns the reign before this one, which is empty at the start of a round.
func (c *Chain) previous() Reign {
	reigns := c.round().Reigns
	if len(reigns) < 2 {
		return Reign{}
	}
	return reigns[len(reigns)-2]
}

// nextItem is empty at the end of a round.
func (c *Chain) nextItem() Item {
	done := len(c.round().Met)
	if done == len(c.plan) {
		return nil
	}
	return c.plan[done]
}

// miss notes that the round does not count. It goes on all the same, because it can still show a bug.
func (c *Chain) miss(format string, args ...any) {
	c.round().Missed = cmp.Or(c.round().Missed, fmt.Sprintf(format, args...))
	if met := c.round().Met; len(met) > 0 {
		met[len(met)-1] = false
	}
}

func (c *Chain) note(e Event) {
	e.At = c.now()
	if c.majority == nil {
		c.round().Steps = append(c.round().Steps, e)
	} else {
		c.reign().Events = append(c.reign().Events, e)
	}
}

func (c *Chain) now() time.Duration { return time.Since(c.Zero) }

func (c *Chain) shuffled(nodes []string) []string {
	nodes = slices.Clone(nodes)
	c.Random.Shuffle(len(nodes), func(a, b int) { nodes[a], nodes[b] = nodes[b], nodes[a] })
	return nodes
}

// The chain looks at the gate and at its clients after a pause, and is never woken by them. The pauses have odd nanoseconds, so nothing
// else happens at the same moment, and a seed repeats the run.
const (
	tick     = 2*time.Millisecond + 173   // between two looks at the lab's own state
	reaction = 5*time.Millisecond + 311   // for a message, an fsync and a reply in virtual time
	asking   = 40*time.Millisecond + 419  // between two requests for the status
	sampling = 110*time.Millisecond + 523 // the monitor asks each node once in this time
)

// await reports whether a cheap condition has become true in time.
func await(ctx context.Context, limit time.Duration, done func() bool) bool {
	return repeat(ctx, limit, tick, done)
}

// poll is await for a condition that asks the nodes. Its pauses grow with the wait, so that a long one costs little.
func poll(ctx context.Context, limit time.Duration, done func() bool) bool {
	for began := time.Now(); ctx.Err() == nil && time.Since(began) < limit; {
		if done() {
			return true
		}
		sleep.For(ctx, asking+min(time.Since(began)/8, statusMax))
	}
	return false
}

func repeat(ctx context.Context, limit, pause time.Duration, done func() bool) bool {
	for end := time.Now().Add(limit); ctx.Err() == nil && time.Now().Before(end); sleep.For(ctx, pause) {
		if done() {
			return true
		}
	}
	return false
}

// uninterrupted is for a call of the backend that Heal could not undo if it ended halfway.
func uninterrupted(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
}
