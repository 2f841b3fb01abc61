package chain

import (
	"fmt"
	"slices"

	"raftlab/internal/harness/control"
)

// A change between two voters and one needs both nodes until both know its outcome. If a fault meets it, one node may go on alone or
// exit, while the other still waits for its vote. A correct store can then stop for good: see "Implementation notes" in the README of
// etcd's raft. The same holds for an added voter that has no log yet, but not for a learner that is promoted.
//
// A storm gives such commands like any other. This file records the stalls that they may explain, and package verdict excuses them.

// Deadlock is a stall during such a change.
type Deadlock struct {
	control.Interval        // To is zero if the cluster has not served again
	Command          string `json:"command"` // such as "remove n2"
}

// needsBothNodes reports whether a command may be a change between two voters and one.
func (c *Chain) needsBothNodes(word Word, node string) bool {
	if len(without(c.voters(), node)) != 1 {
		return false
	}

	standing := c.members.of(node)
	switch word {
	case Remove, Learner:
		return standing == voter || standing == inDoubt && node != c.named[TheNewNode]
	case Add:
		return standing == outside || standing == inDoubt
	}
	return false
}

// noteService follows a wait for a majority, which has begun at the given time. Only a change that is not settled explains a stall.
func (c *Chain) noteService(wait control.Interval, served bool) {
	deadlocks := c.record.Deadlocks
	if n := len(deadlocks); n > 0 && deadlocks[n-1].To == 0 {
		if served {
			deadlocks[n-1].To = wait.To
		}
		return
	}

	open := slices.IndexFunc(c.members.commands, func(cmd *command) bool { return cmd.needsBothNodes })
	if !served && open >= 0 {
		cmd := c.members.commands[open]
		deadlock := Deadlock{Interval: control.Interval{From: wait.From}, Command: fmt.Sprintf("%s %s", cmd.task, cmd.node)}
		c.record.Deadlocks = append(deadlocks, deadlock)
	}
}
