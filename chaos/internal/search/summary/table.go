package summary

import (
	"slices"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/search/ledger"
	"raftlab/chaos/internal/steps"
	"raftlab/internal/sets"
)

// Table says how an application has recovered from each fault at each service, link and step.
type Table struct {
	Services []string           `json:"services,omitempty"`
	Links    []application.Link `json:"links,omitempty"`
	Steps    steps.Catalog      `json:"steps,omitzero"`

	Cells       []Cell      `json:"cells"`
	Suspicions  []Suspicion `json:"suspicions,omitempty"`
	OpenSigns   []OpenSign  `json:"open_signs,omitempty"`
	Data        string      `json:"data"` // what a PASS shows about the data; empty after a FAIL
	NoInvariant bool        `json:"no_invariant,omitempty"`
	Shard       string      `json:"shard,omitempty"`
	Needs       string      `json:"-"` // the flag with which a hunt would finish the first pass

	Until      Until          `json:"until,omitempty"`
	Invariants []string       `json:"invariants,omitempty"`
	Known      []KnownFinding `json:"known,omitempty"`
	Alike      int            `json:"alike,omitempty"`          // number of the untried entries after the list
	Elsewhere  []Cell         `json:"other_shards,omitempty"`   // the entries that this shard leaves to the others
	Missing    []string       `json:"missing_shards,omitempty"` // of a merged hunt

	beforeLedger bool // see addStatuses
}

// OpenSign is a trouble that counts only if the control lacks it, and the control has not become as old. It is in an unconfirmed finding too.
type OpenSign struct {
	application.Trouble
	After string `json:"after,omitempty"` // the entries that may have caused it
	Dir   string `json:"run"`
}

// Cell is an entry of the ledger.
type Cell struct {
	Target    string `json:"target"`
	Link      bool   `json:"link,omitempty"`
	AtStep    bool   `json:"step,omitempty"`
	Fault     string `json:"fault"`
	Listed    bool   `json:"listed,omitempty"` // otherwise it comes after the list
	FirstPass bool   `json:"first_pass,omitempty"`
	Position  int    `json:"position,omitempty"` // in the list of all shards, from 1

	Status ledger.Status `json:"status"`
	Known  []string      `json:"known,omitempty"` // the checks that have failed as the team has accepted

	// LastTried is the start of the latest hunt that has tried it. FailedBefore is the result of that hunt, unless it is this one.
	LastTried    time.Time `json:"last_tried,omitzero"`
	FailedBefore bool      `json:"failed_before,omitempty"`

	Proven     int           `json:"proven"`               // number of tries with evidence and a recovery
	Unobserved int           `json:"unobserved,omitempty"` // those in which the target has shown no sign of work
	Unproven   int           `json:"unproven,omitempty"`   // number of tries without evidence
	GivenUp    bool          `json:"given_up,omitempty"`   // its second try had no result either
	Took       time.Duration `json:"took_ns"`              // the longest recovery that the lab has observed
	Failed     []string      `json:"failed,omitempty"`     // names of checks
	Suspect    bool          `json:"suspect,omitempty"`    // a check has failed, and this or another fault of the run is to blame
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

// CellOf returns the stored form of an entry.
func CellOf(e ledger.Entry, position int, tally ledger.Tally) Cell {
	return Cell{
		Target: e.Target, Link: e.Place == ledger.AtLink, AtStep: e.Place == ledger.AtStep, Fault: e.Fault,
		Listed: e.Part != ledger.Alike, FirstPass: e.Part == ledger.FirstPass, Position: position,
		Status: tally.Status(), Known: tally.Known, Failed: tally.Failed, Suspect: len(tally.Failed)+len(tally.Suspected) > 0,
		Proven: tally.Recovered, Unobserved: tally.Unobserved, Unproven: tally.Missed, Took: tally.Took,
		GivenUp: tally.Status() == ledger.NoResult,
	}
}

// Name is that of its entry.
func (c Cell) Name() string { return ledger.Entry{Fault: c.Fault, Target: c.Target}.Name() }

func (c Cell) place() ledger.Place {
	switch {
	case c.AtStep:
		return ledger.AtStep
	case c.Link:
		return ledger.AtLink
	}
	return ledger.AtService
}

// Listed returns the list. Its length is the one size that all results name.
func (t *Table) Listed() []Cell { return sets.Filter(t.Cells, func(c Cell) bool { return c.Listed }) }

// at returns the cells of one table.
func (t *Table) at(place ledger.Place) []Cell {
	return sets.Filter(t.Cells, func(c Cell) bool { return c.place() == place && (c.Listed || c.Status != ledger.Untried) })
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

// finding returns the finding that the fault has caused, or nil.
func (c Cell) finding(findings []*Finding) *Finding {
	var found *Finding
	for _, f := range findings {
		causes := f.Confirmed() && !f.Faultless && len(sets.Intersect(f.Checks, c.Failed)) > 0
		// Several findings can have the same check.
		if causes && (found == nil || slices.Contains(f.Entries, c.Name())) {
			found = f
		}
	}
	return found
}

// Until says where the hunt of an application ends, if its time allows.
type Until string

const (
	UntilDeadline  Until = "" // after the list come the entries that are like those in it, and then random faults
	UntilFirstPass Until = "first-pass"
	UntilList      Until = "list"
)

// IsDone reports whether an entry needs no further run.
func IsDone(status ledger.Status) bool { return status != ledger.Untried && status != ledger.Suspected }
