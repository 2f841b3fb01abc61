// Package declare has what a project must write into x-raftlab before a run can pass. A hunt joins what all its runs lack, because a
// project has each field only once.
package declare

import (
	"cmp"
	"slices"

	"raftlab/chaos/internal/observe/exits"
	"raftlab/internal/sets"
)

// Missing is a field of x-raftlab that would accept what the store has done.
type Missing struct {
	Why      string   `json:"why"` // what the store has done; empty if only Failing needs the field
	Field    string   `json:"field"`
	Value    string   `json:"value,omitempty"`    // in YAML
	Patterns []string `json:"patterns,omitempty"` // in place of Value; with the present one
	Failing  []string `json:"failing,omitempty"`  // further patterns, for what has failed a check
}

// Line returns the field for x-raftlab.
func (m Missing) Line() string {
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
		}
	}
	return all
}
