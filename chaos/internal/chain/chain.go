package chain

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"raftlab/harness"
	"raftlab/internal/containers"
	"raftlab/internal/sleep"
)

// Config is the cluster at which a chain runs.
type Config struct {
	Cluster harness.Cluster
	System  harness.System
	Load    *harness.Load
	Nodes   []string
	Random  *rand.Rand
	Zero    time.Time // of the history
	Journal bool      // see harness.PowerCut

	// Kill returns when the process of the node has ended.
	Kill func(ctx context.Context, node string) error
	// Readmit makes a node a member again, unless it is one.
	Readmit func(ctx context.Context, node string) error
}

// Chain executes a plan. One goroutine calls Run, and then Heal.
type Chain struct {
	Config
	plan      Plan
	inspector harness.Inspector
	record    Record

	// The first error of the lab ends the context of Run, and with it all waits.
	err  error
	stop context.CancelFunc

	// What Heal must undo.
	gate           *gate // nil if the backend has no tap
	removeGate     func()
	cuts           []harness.Cut
	cutLinks       []harness.Link
	clients        clients
	killed, paused []string
	removals       []*removal
	readmitted     []string // they may still apply their removal, and end

	// The state of one round.
	late     []lateMessage
	installs map[string]uint64 // by node: the snapshot that it must install
}

// New returns an error that wraps harness.ErrUnsupported if the cluster cannot execute the plan.
func New(config Config, plan Plan) (*Chain, error) {
	inspector, inspects := harness.Capability[harness.Inspector](config.System)
	_, tapped := config.Cluster.(containers.Tappable)

	var lacks string
	switch {
	case !inspects:
		lacks = "a status with the role and the term of each node"
	case len(config.Nodes) < NodesMin:
		lacks = "at least three nodes"
	case config.Load == nil:
		lacks = "the clients of a run"
	case plan.Needs(Messages) && !tapped:
		lacks = "--backend virtual, because its plan delivers single messages"
	default:
		return &Chain{Config: config, plan: plan, inspector: inspector, stop: func() {}}, nil
	}
	return nil, fmt.Errorf("the chain of leaders needs %s: %w", lacks, harness.ErrUnsupported)
}

// NodesMin is the size of the smallest cluster that has two different majorities.
const NodesMin = 3

// Run executes the plan several times. A situation that does not arise is no error: the record says why.
func (c *Chain) Run(ctx context.Context, rounds int) (*Record, error) {
	ctx, c.stop = context.WithCancel(ctx)
	defer c.stop()
	c.installGate(ctx)
	c.directClients(ctx)

	leader := c.catchUp(ctx)
	for len(c.record.Rounds) < rounds {
		c.record.Rounds = append(c.record.Rounds, Round{From: c.now()})
		if leader == "" {
			c.miss("the connected nodes had no leader that reports a term and takes writes")
			break
		}

		c.runRound(ctx, leader)
		if ctx.Err() != nil {
			c.miss("the chain was stopped")
			break
		}
		leader = c.catchUp(ctx)
		c.requireInstalls(ctx)
	}
	return &c.record, c.err
}

func (c *Chain) runRound(ctx context.Context, leader string) {
	c.installs = map[string]uint64{}
	followers := c.shuffled(without(c.Nodes, leader))
	majority := append(followers[:len(c.Nodes)/2], leader)

	for _, item := range c.plan {
		majority = c.runReign(ctx, item, majority)
		if majority == nil || ctx.Err() != nil {
			break
		}
	}

	if len(c.late) > 0 {
		c.miss("the moment for the late message to %s did not come", c.late[0].To)
	}
}

// catchUp connects all nodes, and returns their leader when they have applied the same entries.
func (c *Chain) catchUp(ctx context.Context) (leader string) {
	c.reunite(ctx)
	if len(c.removals) > 0 {
		c.awaitRemovals(ctx)
		c.awaitService(ctx) // a new commit decides the fate of all older changes
		c.readmit(ctx)
	}

	leader = c.awaitService(ctx)
	c.readmitted = nil
	return leader
}

// reunite undoes all that separates the nodes.
func (c *Chain) reunite(ctx context.Context) {
	for _, m := range c.late {
		m.late = false
	}
	c.late = nil

	c.connect(ctx, c.Nodes)
	c.resume(ctx)
	c.start(ctx, c.Nodes)
}

// awaitService returns a leader that has acknowledged a write, or nothing. A node that returns with a higher term can depose the first
// one that it finds.
func (c *Chain) awaitService(ctx context.Context) (leader string) {
	served := poll(ctx, c.electionMax(), func() bool {
		if len(c.removals) > 0 { // a removed node may have any term
			leader = LatestLeader(c.statuses(ctx, c.Nodes))
			return leader != "" && c.serves(ctx, leader)
		}

		leader = c.statuses(ctx, c.Nodes).leader(c.Nodes)
		if leader == "" {
			c.requireRunning(ctx, c.Nodes)
			return false
		}
		if !c.serves(ctx, leader) {
			return false
		}

		poll(ctx, c.elections(2), func() bool { return c.statuses(ctx, c.Nodes).agree() })
		sleep.For(ctx, sampling)
		return c.statuses(ctx, c.Nodes).leader(c.Nodes) == leader
	})

	if !served {
		return ""
	}
	return leader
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

	c.clients.dismiss()
	c.readmit(ctx)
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
	done := len(c.round().Reigns)
	if done == len(c.plan) {
		return nil
	}
	return c.plan[done]
}

// miss notes that the round does not count. It goes on all the same, because it can still show a bug.
func (c *Chain) miss(format string, args ...any) {
	c.round().Missed = cmp.Or(c.round().Missed, fmt.Sprintf(format, args...))
}

func (c *Chain) note(e Event) {
	e.At = c.now()
	c.reign().Events = append(c.reign().Events, e)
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

// poll is await for a condition that asks the nodes.
func poll(ctx context.Context, limit time.Duration, done func() bool) bool {
	return repeat(ctx, limit, asking, done)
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
