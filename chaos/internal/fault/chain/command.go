package chain

import (
	"fmt"
	"sync/atomic"

	"raftlab/chaos/internal/fault/operator"
	"raftlab/harness"
)

// command is an administrative command that the chain has sent: add, learner, remove, transfer or snapshot. Even if it fails, a membership
// change may take effect at any time until a later entry is committed.
type command struct {
	task harness.Task
	at   string // the node that receives it
	node string // the node that it is about; empty for a snapshot
	part int    // see operator.Request.Part

	isRaced        bool                  // a contrary command was still running when it began
	needsBothNodes bool                  // it belongs to a storm, and may explain a Deadlock
	result         atomic.Pointer[error] // nil while the command is running, in a goroutine of its own
}

func (c *command) String() string { return fmt.Sprintf("%s %s", c.task, c.node) }

func (c *command) request() operator.Request {
	return operator.Request{Name: c.task, At: c.at, Other: c.node, Part: c.part}
}

func (c *command) ended() bool { return c.result.Load() != nil }

// err returns the result of a command that has ended.
func (c *command) err() error { return *c.result.Load() }

func (c *command) succeeded() bool { return c.ended() && c.err() == nil }

func (c *command) changesMembers() bool {
	return c.task != harness.TransferTask && c.task != operator.Snapshot
}

// changes reports whether the command is a membership change of this node.
func (c *command) changes(node string) bool { return c.changesMembers() && c.node == node }

// taskOf returns the command that an event stands for.
func taskOf(e Event) harness.Task {
	if Removals.Has(e.What) {
		return harness.RemoveTask
	}
	return harness.Task(e.What)
}
