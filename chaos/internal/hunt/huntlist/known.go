package huntlist

import (
	"slices"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/hunt/known"
	"raftlab/internal/sets"
)

// KnownFinding is a finding that the team has accepted.
type KnownFinding struct {
	known.Finding
	Expired bool `json:"expired,omitempty"` // it accepts nothing any more
	Runs    int  `json:"runs,omitempty"`    // of the search in a cluster, whose failure it has accepted

	Consequences []string `json:"consequences,omitempty"` // the symptoms of these runs that it has accepted because they follow
	Vaguer       []string `json:"vaguer,omitempty"`       // those that it has accepted because they show too little to tell them from it
	Weaker       string   `json:"weaker_model,omitempty"` // by which the hunt has judged its runs since the finding occurred

	Evidence known.Evidence `json:"evidence,omitzero"` // of the runs that it has accepted
}

// Accepts reports whether its check may fail under an entry.
func (f KnownFinding) Accepts(entry string) bool { return !f.Expired && f.Lists(entry) }

// Fate counts the entries of a known finding: all that the list has, those under which it has failed, and those that have passed.
func (l *List) Fate(f KnownFinding, load []application.Command) (listed, failed, passed int) {
	for _, c := range slices.Concat(l.Cells, l.Elsewhere) {
		if !f.Lists(c.Name()) || !c.Listed && c.Status == ledger.Pending {
			continue
		}

		listed++
		if len(sets.Intersect(c.Known, application.CoveredBy(f.Check, load))) > 0 {
			failed++
		} else if c.Status == ledger.Passed {
			passed++
		}
	}
	return listed, failed, passed
}
