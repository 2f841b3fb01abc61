// Package declare describes the fields that a user must add to the x-raftlab section before a run can pass. When the lab sees behavior
// that may be intended, such as a slow election, it doesn't guess: the check reports a [Missing] field.
//
//	declare.Missing{Field: "election", Value: "20s"}.Line() // "election: 20s"
//
// A section can have each field only once, so a hunt merges the fields of all its runs with [Join].
package declare

import (
	"cmp"
	"slices"

	"raftlab/chaos/internal/observe/exits"
	"raftlab/internal/backend/egress"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
)

// Missing is a field of x-raftlab that would accept what the store has done.
type Missing struct {
	Why      string   `json:"why"` // what the store has done; empty if only Failing needs the field
	Field    string   `json:"field"`
	Value    string   `json:"value,omitempty"`    // in YAML
	Patterns []string `json:"patterns,omitempty"` // in place of Value; with the present one
	Failing  []string `json:"failing,omitempty"`  // further patterns, for what has failed a check
	Items    []string `json:"items,omitempty"`    // of a list, in YAML; in place of Value

	Containers []string `json:"containers,omitempty"` // of the services whose exits and crashes the patterns accept

	Blocked egress.Question `json:"blocked,omitzero"` // in place of Value; it has a second line to choose
}

// UnknownReplies is the only field below http. It has no items if no line settles the replies.
const UnknownReplies = "unknown"

// NoFailover is the field for a system in which no node takes over from a lost leader.
const NoFailover = "no-failover"

// The advice that a single run gives about NoFailover. A hunt leaves it out, because another run may show a failover.
const (
	OutageAdvice = "; one run cannot tell a stall from a system without failover; if another node should take over, set --election; " +
		"only if none does by design, add this to x-raftlab, which hides such stalls: " + NoFailover + `: "true"`
	FixedLeaderAdvice = "; if the system has a fixed leader, use --no-failover (in Go, Pace: harness.Pace{NoFailover: true})"
)

// Line returns the field for x-raftlab, or nothing.
func (m Missing) Line() string {
	if m.Blocked.IsOpen() {
		return m.Blocked.Answers()[0].Line
	}
	if m.Field == UnknownReplies {
		if len(m.Items) == 0 {
			return ""
		}
		return m.Field + ": " + control.YAMLList(m.Items)
	}

	patterns := sets.Union(m.Patterns, m.Failing)
	if len(patterns) > 0 {
		return exits.Line(m.Field, nil, patterns...)
	}
	return m.Field + ": " + m.Value
}

// Join returns one Missing for each field, with the first reason and all patterns.
func Join(all []Missing, more ...Missing) []Missing {
	all = slices.Clone(all)
	for _, m := range more {
		i := slices.IndexFunc(all, func(other Missing) bool { return other.Field == m.Field })
		if i < 0 {
			all = append(all, m)
		} else {
			all[i].Why = cmp.Or(all[i].Why, m.Why)
			all[i].Failing = sets.Union(all[i].Failing, m.Failing)
			all[i].Patterns = sets.Union(all[i].Patterns, m.Patterns)
			all[i].Items = sets.Union(all[i].Items, m.Items)
			all[i].Containers = sets.Union(all[i].Containers, m.Containers)
			all[i].Blocked = all[i].Blocked.Join(m.Blocked)
		}
	}
	return all
}

// Blocked returns the attempts to leave the private copy that some fields are about.
func Blocked(all []Missing) (q egress.Question) {
	for _, m := range all {
		if m.Blocked.IsOpen() {
			q = q.Join(m.Blocked)
		}
	}
	return q
}
