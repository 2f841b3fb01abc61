// Package apptable is the part of a hunt's result that only an application has: how it has recovered from each fault at each service, link
// and step, which of its checks were judged, and the tables and pictures that show this.
package apptable

import (
	"cmp"
	"slices"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt/huntlist"
	"raftlab/chaos/internal/wire/steps"
	"raftlab/internal/sets"
)

// Table says how an application has recovered from each fault at each service, link and step.
type Table struct {
	huntlist.List

	Services []string           `json:"services,omitempty"`
	Links    []application.Link `json:"links,omitempty"`
	Steps    steps.Catalog      `json:"steps,omitzero"`

	Suspicions  []Suspicion `json:"suspicions,omitempty"`
	OpenSigns   []OpenSign  `json:"open_signs,omitempty"`
	Data        string      `json:"data"` // what a PASS shows about the data; empty after a FAIL
	NoInvariant bool        `json:"no_invariant,omitempty"`
	Needs       string      `json:"-"` // the flag with which a hunt would finish the first pass

	Invariants []string `json:"invariants,omitempty"`
	Alike      int      `json:"alike,omitempty"` // number of the untried entries after the list

	FirstRun string `json:"first_run,omitempty"` // its directory; it has no faults

	Load         []application.Command `json:"load,omitempty"`
	Reservations []string              `json:"reservations,omitempty"` // the end of Data

	BeforeLedger bool `json:"-"` // the saved hunt had only counts, and no statuses
}

// OpenSign is a trouble that counts only if the control lacks it, and the control has not become as old. It is in an unconfirmed finding too.
type OpenSign struct {
	application.Trouble
	After string `json:"after,omitempty"` // the entries that may have caused it
	Dir   string `json:"run"`
}

// Suspicion is an application.Suspicion, with the entry after which it came first.
type Suspicion struct {
	Container string     `json:"container"`
	Text      string     `json:"text"`
	Check     string     `json:"check,omitempty"`
	After     string     `json:"after,omitempty"`
	Step      *StepStory `json:"step,omitempty"` // if that entry is at a step
	Dir       string     `json:"dir,omitempty"`  // of the run that showed it first
}

func (s Suspicion) String() string {
	text := s.Container + ": " + s.Text
	if s.After != "" {
		text = "after " + s.After + ", " + text
	}
	return humanize.Printable(text)
}

// at returns the cells of one table.
func (t *Table) at(place ledger.TargetKind) []huntlist.Cell {
	return sets.Filter(t.Cells, func(c huntlist.Cell) bool { return c.Place() == place && (c.Listed || c.Status != ledger.Pending) })
}

// AddSuspicion adds one unless the table has its like.
func (t *Table) AddSuspicion(s Suspicion) (isNew bool) {
	isNew = !slices.ContainsFunc(t.Suspicions, func(other Suspicion) bool {
		return other.Container == s.Container && other.Text == s.Text || s.Check != "" && other.Check == s.Check
	})
	if isNew {
		t.Suspicions = append(t.Suspicions, s)
	}
	return isNew
}

// Join adds a shard.
func (t *Table) Join(shard *Table) {
	if len(shard.Services) > 0 { // otherwise it has not started
		t.Services = shard.Services
		t.Invariants = shard.Invariants
		t.NoInvariant = shard.NoInvariant
		t.Load = shard.Load
	}
	t.FirstRun = cmp.Or(t.FirstRun, shard.FirstRun)
	t.Needs = "more time with --for"
	t.Links = sets.Union(t.Links, shard.Links)
	t.OpenSigns = append(t.OpenSigns, shard.OpenSigns...)
	t.Alike += shard.Alike
	t.Reservations = sets.Union(t.Reservations, shard.Reservations)
	if len(shard.Steps.All()) > len(t.Steps.All()) {
		t.Steps = shard.Steps.WithoutVarying(t.Steps)
	}
	t.Steps = t.Steps.WithoutVarying(shard.Steps)

	t.List.Join(shard.List)
	for _, s := range shard.Suspicions {
		t.AddSuspicion(s)
	}
}
