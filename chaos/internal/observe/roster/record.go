// Package roster is the one record of who votes. The waits of a run, its chains and the judge all read it.
//
// Stores drop, demote and promote members by themselves, so the lab's commands alone do not tell the configuration. A node is a voter
// until the store says otherwise, in one of three ways:
//
//   - It acknowledges the command add, learner or remove.
//   - Its leader answers the command member.
//   - The node takes or gives up the role "learner" in its status.
//
// A stalled cluster cannot answer. So a long wait puts its nodes in doubt, and the lab asks as soon as a leader serves. If the answer
// is news, the change may be as old as the wait.
package roster

import (
	"fmt"
	"slices"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/internal/sets"
)

// Standing is the place of a node in the Raft configuration.
type Standing string

const (
	Voter   Standing = "voter"
	Learner Standing = "learner" // has no vote, but must get the log
	Outside Standing = "outside" // has no vote, and is not known to get the log
)

// Change is a new standing of a node. It has happened between From and At, when the lab learnt of it.
type Change struct {
	Node     string        `json:"node"`
	Standing Standing      `json:"standing"`
	From     time.Duration `json:"from_ns"`
	At       time.Duration `json:"at_ns"`
	Witness  string        `json:"witness"` // the node that has said so
}

func (c Change) String() string {
	standing := "a " + string(c.Standing)
	if c.Standing == Outside {
		standing = "not a voter"
	}
	return fmt.Sprintf("%s reported at %v that %s was %s", c.Witness, humanize.Duration(c.At), c.Node, standing)
}

// Record has the changes of a run, in the order in which the lab learnt of them.
type Record []Change

// Known returns the changes that had surely happened at a time.
func (r Record) Known(at time.Duration) Record {
	return sets.Filter(r, func(c Change) bool { return c.At <= at })
}

// Possible returns the changes that may have happened at a time.
func (r Record) Possible(at time.Duration) Record {
	return sets.Filter(r, func(c Change) bool { return c.From <= at })
}

// Last returns the latest change of a node. Without one, the result is a voter without a witness.
func (r Record) Last(node string) Change {
	for _, c := range slices.Backward(r) {
		if c.Node == node {
			return c
		}
	}
	return Change{Node: node, Standing: Voter}
}

// With returns those of the nodes that have one of these standings in the end.
func (r Record) With(nodes []string, standings ...Standing) []string {
	return slices.DeleteFunc(slices.Clone(nodes), func(node string) bool { return !slices.Contains(standings, r.Last(node).Standing) })
}

// Apply returns the voters after the changes, given those before them.
func (r Record) Apply(voters []string) []string {
	nodes := voters
	for _, c := range r {
		nodes = sets.With(nodes, c.Node)
	}
	return r.With(nodes, Voter)
}

// MayBeOutside reports whether a leader may have had no duty to send its log to a node at a time.
func (r Record) MayBeOutside(node string, at time.Duration) bool {
	return r.Known(at).Last(node).Standing == Outside || r.Possible(at).Last(node).Standing == Outside
}
