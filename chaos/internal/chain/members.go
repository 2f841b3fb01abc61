package chain

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"raftlab/harness"
	"raftlab/internal/virtual/bubble"
)

const (
	// commandMax ends a command at a leader that cannot commit it.
	commandMax = 3 * time.Second
	// readmitMax is the time that the fault leave also gives a change.
	readmitMax = time.Minute
)

// removal is a command that may take effect at any time until a later entry is committed.
type removal struct {
	node   string
	result atomic.Pointer[error] // nil while the command runs
}

func (r *removal) ended() bool { return r.result.Load() != nil }

// removed returns the nodes that may be no members.
func (c *Chain) removed() (nodes []string) {
	for _, r := range c.removals {
		nodes = append(nodes, r.node)
	}
	return nodes
}

// askToRemove starts the command at the leader. It prefers a node that is cut off, and still a member. The result is nil if no node leads.
func (c *Chain) askToRemove(ctx context.Context) *removal {
	leader := c.reign().Leader
	shared := c.reign().Shared
	choices := append(without(without(c.Nodes, c.reign().Majority...), shared...), shared...)
	choices = slices.Concat(without(choices, c.removed()...), choices)
	if c.status(ctx, leader).Role != "leader" {
		c.miss("%s no longer led when it was to remove a node", leader)
		return nil
	}

	system, _ := harness.Capability[harness.Administrator](c.System)
	r := &removal{node: choices[0]}
	c.removals = append(c.removals, r)
	go func() { // readmit waits for the result
		bubble.Apart(c.Cluster, "remove", r.node)
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), commandMax)
		defer cancel()
		err := system.Perform(ctx, c.Cluster, harness.RemoveTask, leader, r.node)
		r.result.Store(&err)
	}()
	return r
}

// remove waits only until the command has reached the leader. A correct one may refuse it.
func (c *Chain) remove(ctx context.Context, word Word) {
	r := c.askToRemove(ctx)
	if r == nil {
		return
	}
	c.note(Event{What: word, Node: c.reign().Leader, Peer: r.node})

	arrival := asking
	if c.gate == nil { // the command may start a program in a container
		arrival = statusMax
	}
	if !await(ctx, arrival, r.ended) {
		return
	}

	// The leader has no reason to refuse the first change of a round, so the command itself may be wrong.
	if err := *r.result.Load(); err != nil && word == Remove && len(c.removals) == 1 {
		c.miss("%s refused to remove %s: %v", c.reign().Leader, r.node, err)
	}
}

// shrink waits until the change is committed.
func (c *Chain) shrink(ctx context.Context) {
	r := c.askToRemove(ctx)
	if r == nil || !await(ctx, answerMax, r.ended) {
		return
	}

	if err := *r.result.Load(); err != nil {
		c.miss("%s did not remove %s: %v", c.reign().Leader, r.node, err)
		return
	}
	c.note(Event{What: Shrink, Node: c.reign().Leader, Peer: r.node})
}

// awaitRemovals returns when no command runs.
func (c *Chain) awaitRemovals(ctx context.Context) {
	for _, r := range c.removals {
		await(ctx, answerMax, r.ended)
	}
}

// readmit makes all nodes members again.
func (c *Chain) readmit(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, readmitMax)
	defer cancel()
	c.awaitRemovals(ctx)

	for _, r := range slices.Backward(c.removals) {
		if err := c.Readmit(ctx, r.node); err != nil {
			c.fail(fmt.Errorf("add %s again: %w", r.node, err))
			return
		}
		c.readmitted = append(c.readmitted, r.node)
	}
	c.removals = nil
}
