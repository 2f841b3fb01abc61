// Package pending says what a cluster still owes, and since when. It has the lab's definitions of "served" and "caught up".
//
//	var t pending.Tracker
//	t.Try(pending.Write, try)
//	t.Sample(sample)
//	waits := t.Pending(pending.Demand{Services: []pending.Lack{pending.Write}, Nodes: followers})
//
// The run and the chain feed a Tracker with what they see, and wait until nothing is pending. The judge feeds one with the record, and
// compares each wait with its bound. The caller knows the faults, so it says what the cluster must do.
//
// # The path of a stall
//
// If a follower deadlocks, its status requests time out. Tracker.Pending then says what the node owes, and since when. The run, a chain and
// the last wait change nothing until that wait is over, or beyond its bound.
//
// The judge feeds the recorded samples to a tracker, and gets the same wait. It keeps the wait as a stall if no fault explains it, and
// clients hung there too. Package diagnosis tells the story.
package pending

import (
	"fmt"
	"slices"
	"time"

	"raftlab/internal/harness/control"
)

// Lack is something that a cluster can owe.
type Lack string

// The services.
const (
	Write  Lack = "write"
	Read   Lack = "read"
	Answer Lack = "operation" // of any function
)

// What a single node can owe.
const (
	Status  Lack = "status"
	Entries Lack = "entries" // it is behind
	State   Lack = "state"   // it has all entries, but another hash
)

// Demand is what a cluster must do.
type Demand struct {
	Since     time.Duration // no wait begins earlier
	Services  []Lack        // the latest try of each must have succeeded
	Nodes     []string      // each must give its status, and catch up
	Witnesses []string      // those of the nodes that keep no state

	SameHash      bool // as that of the goal
	AppliesCommit bool // no node may have a committed entry that it has not applied
}

// Wait lasts from the last progress to the last try or sample that has shown none.
type Wait struct {
	control.Interval
	Lack     Lack
	Previous time.Duration // of a service: its last success before the wait; zero if there was none

	Node        string
	Leader      string // empty if no other node leads
	Index, Goal uint64
	Error       string // of the last request for the status
}

// Pending returns a wait for each part of the demand that the cluster has not met.
func (t *Tracker) Pending(d Demand) (waits []Wait) {
	t.mu.Lock()
	defer t.mu.Unlock()

	for _, lack := range d.Services {
		if s := t.services[lack]; !s.works {
			waits = append(waits, Wait{Interval: s.failing, Lack: lack, Previous: s.succeeded})
		}
	}
	for _, name := range d.Nodes {
		waits = append(waits, t.owedBy(name, d)...)
	}

	for i, w := range waits {
		waits[i].From = max(w.From, d.Since)
		waits[i].To = max(w.To, d.Since)
	}
	return waits
}

func (t *Tracker) owedBy(name string, d Demand) (waits []Wait) {
	n := t.nodes[name]
	leader, goal := t.goalOf(name, n.asked)
	owes := func(lack Lack, from, to time.Duration) {
		waits = append(waits, Wait{
			Interval: control.Interval{From: from, To: to}, Lack: lack,
			Node: name, Leader: leader, Index: Index(n.status, goal), Goal: Index(goal, goal), Error: n.err,
		})
	}

	if !n.answers {
		owes(Status, n.silentFrom, n.asked)
	}

	switch {
	case !n.isKnownAt(n.asked), slices.Contains(d.Witnesses, name):
	case n.isBehind:
		owes(Entries, n.behindFrom, n.answered)
	case d.AppliesCommit && n.status.Commit > n.status.Applied:
		goal.Applied = n.status.Commit
		owes(Entries, n.answered, n.answered)
	case d.SameHash && n.status.Hash != goal.Hash:
		owes(State, n.answered, n.answered)
	}
	return waits
}

// Nodes returns the nodes that have a wait, and one of these lacks.
func Nodes(waits []Wait, lacks ...Lack) (nodes []string) {
	for _, w := range waits {
		if slices.Contains(lacks, w.Lack) {
			nodes = append(nodes, w.Node)
		}
	}
	return slices.Compact(nodes)
}

func (w Wait) String() string {
	switch w.Lack {
	case Status:
		return fmt.Sprintf("%s returns no status: %s", w.Node, w.Error)
	case Entries:
		return fmt.Sprintf("%s is at applied index %d instead of %d", w.Node, w.Index, w.Goal)
	case State:
		return fmt.Sprintf("%s has a different state hash at applied index %d", w.Node, w.Index)
	}
	return fmt.Sprintf("no %s succeeds", w.Lack)
}
