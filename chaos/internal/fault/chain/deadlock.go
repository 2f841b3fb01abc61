package chain

import (
	"slices"

	"raftlab/internal/harness/control"
)

// A membership change between two voters and one needs both nodes until both know its outcome. If a fault hits it, one node may go on
// alone or exit, while the other still waits for its vote. Even a correct store can then stop for good: see "Implementation notes" in the
// README of etcd's raft. The same holds for an added voter that has no log yet, but not for a learner that is promoted.
//
// A storm gives such commands like any other. This file adds the stalls that they may explain to Record.Deadlocks, so that the checks
// tolerate them. It changes nothing else.

// Deadlock is a stall during such a change.
type Deadlock struct {
	control.Interval        // To is zero if the cluster has not served again
	Command          string `json:"command"` // such as "remove n2"
}

// needsBothNodes reports whether a command may be a change between two voters and one.
func (m *members) needsBothNodes(word Word, node string) bool {
	if len(without(m.voters(), node)) != 1 {
		return false
	}

	standing := m.of(node)
	switch word {
	case Remove, Learner:
		return standing == voter || standing == inDoubt && node != m.view.newNode()
	case Add:
		return standing == outside || standing == inDoubt
	}
	return false
}

// noteService updates r.Deadlocks after a wait for a majority to serve. A stall begins a deadlock if a change between two voters and one is
// unsettled, and service ends the deadlock.
func (r *Record) noteService(wait control.Interval, served bool, unsettled []*command) {
	if n := len(r.Deadlocks); n > 0 && r.Deadlocks[n-1].To == 0 {
		if served {
			r.Deadlocks[n-1].To = wait.To
		}
		return
	}

	open := slices.IndexFunc(unsettled, func(cmd *command) bool { return cmd.needsBothNodes })
	if !served && open >= 0 {
		r.Deadlocks = append(r.Deadlocks, Deadlock{From: wait.From, Command: unsettled[open].String()})
	}
}
