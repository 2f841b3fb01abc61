// Package huntlist is the list of a hunt as hunt.json stores it: the entries of an application or the scenarios of a cluster, each with its
// status, and the known findings that apply to them. Package ledger decides the statuses.
package huntlist

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"time"

	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/humanize"
	"raftlab/internal/sets"
)

// List is the stored ledger: the entries of an application, or the scenarios of a cluster.
type List struct {
	Cells []Cell         `json:"cells"`
	Until Until          `json:"until,omitempty"`
	Known []KnownFinding `json:"known,omitempty"`

	// Demanded means that the user has asked for the whole list. An application also ends with its list by default.
	Demanded bool `json:"demanded,omitempty"`
	// SmokeTests names those that a demanded list still lacks: see swarm.SmokeTest.
	SmokeTests []string `json:"smoke_tests,omitempty"`

	Shard      string   `json:"shard,omitempty"`
	Elsewhere  []Cell   `json:"other_shards,omitempty"`      // the entries that this shard leaves to the others
	Missing    []string `json:"missing_shards,omitempty"`    // of a merged hunt
	Stopped    []string `json:"stopped_shards,omitempty"`    // those that were interrupted
	Unfinished []string `json:"unfinished_shards,omitempty"` // those that have not finished a demanded list
}

// Until says where a hunt ends, if its time allows.
type Until string

const (
	UntilDeadline  Until = "" // the search goes on after the list
	UntilFirstPass Until = "first-pass"
	UntilList      Until = "list"
)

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

	NotJudged []ledger.InconclusiveCheck `json:"not_judged,omitempty"`

	// LastTried is the start of the latest hunt that has tried it. FailedBefore is the result of that hunt, unless it is this one.
	LastTried    time.Time `json:"last_tried,omitzero"`
	FailedBefore bool      `json:"failed_before,omitempty"`

	Proven     int           `json:"proven"`               // number of tries with evidence and a recovery
	Unobserved int           `json:"unobserved,omitempty"` // those in which the target has shown no sign of work
	Unproven   int           `json:"unproven,omitempty"`   // number of tries without evidence
	GivenUp    bool          `json:"given_up,omitempty"`   // its second try had no result either
	Took       time.Duration `json:"took_ns"`              // the longest recovery that the lab has observed
	Failed     []string      `json:"failed,omitempty"`     // names of checks; for a scenario, of symptoms
	Suspect    bool          `json:"suspect,omitempty"`    // a check has failed, and this or another fault of the run is to blame

	Evidence string `json:"evidence,omitempty"` // that the situation of a scenario arose, or why it has no result
	Unjudged bool   `json:"unjudged,omitempty"` // a scenario of a demanded list has had all its runs, and none had a verdict
	// WithoutWrite is the longest record.Summary.WithoutWrite of a scenario's runs, and Warning their first warning.
	WithoutWrite time.Duration `json:"without_write_ns,omitempty"`
	Warning      string        `json:"warning,omitempty"`
}

// CellOf returns the stored form of an entry.
func CellOf(e ledger.Entry, position int, tally ledger.Tally) Cell {
	return Cell{
		Target: e.Target, Link: e.TargetKind == ledger.ConnectionTarget, AtStep: e.TargetKind == ledger.RequestStepTarget, Fault: e.Fault,
		Listed: e.Phase != ledger.RedundantPhase, FirstPass: e.Phase == ledger.FirstPassPhase, Position: position,
		Status: tally.Status(), Known: tally.KnownChecks, Failed: tally.FailedChecks, Suspect: len(tally.FailedChecks)+len(tally.SuspectedChecks) > 0,
		Proven: tally.Recovered, Unobserved: tally.TargetIdle, Unproven: tally.FaultUnverified, Took: tally.LongestRecovery,
		GivenUp: tally.Status() == ledger.NoResult, NotJudged: tally.InconclusiveChecks,
	}
}

// Name is that of its entry.
func (c Cell) Name() string { return ledger.Entry{Fault: c.Fault, Target: c.Target}.Name() }

// IsScenario reports whether it belongs to a cluster.
func (c Cell) IsScenario() bool { return c.Target == "" }

// Place says where the fault of an entry hits.
func (c Cell) Place() ledger.TargetKind {
	switch {
	case c.AtStep:
		return ledger.RequestStepTarget
	case c.Link:
		return ledger.ConnectionTarget
	}
	return ledger.ServiceTarget
}

// Listed returns the list. Its length is the one size that all results name.
func (l *List) Listed() []Cell { return sets.Filter(l.Cells, func(c Cell) bool { return c.Listed }) }

// IsDone reports whether an entry needs no further run.
func IsDone(status ledger.Status) bool { return status != ledger.Pending && status != ledger.Suspected }

// WithStatus returns the cells that have it.
func WithStatus(cells []Cell, status ledger.Status) []Cell {
	return sets.Filter(cells, func(c Cell) bool { return c.Status == status })
}

// addCells adds those that the table lacks.
func (l *List) addCells(cells []Cell) {
	has := map[string]bool{}
	for _, c := range l.Cells {
		has[c.Name()] = true
	}
	for _, c := range cells {
		if !has[c.Name()] {
			has[c.Name()] = true
			l.Cells = append(l.Cells, c)
		}
	}
}

// Join adds a shard.
func (l *List) Join(shard List) {
	l.addCells(shard.Cells)
	l.Elsewhere = append(l.Elsewhere, shard.Elsewhere...)
	l.Missing = sets.Union(l.Missing, shard.Missing)
	l.Stopped = sets.Union(l.Stopped, shard.Stopped)
	l.Unfinished = sets.Union(l.Unfinished, shard.Unfinished)
	if len(shard.Rest()) > 0 {
		l.Unfinished = sets.With(l.Unfinished, cmp.Or(shard.Shard, "1/1"))
	}

	for _, f := range shard.Known {
		same := func(other KnownFinding) bool {
			hasSameEvidence := reflect.DeepEqual(other.NeedsFault, f.NeedsFault) && slices.Equal(other.Causes, f.Causes)
			return hasSameEvidence && other.Check == f.Check && other.Requests == f.Requests &&
				slices.Equal(other.Entries, f.Entries) && slices.Equal(other.Faults, f.Faults)
		}
		if i := slices.IndexFunc(l.Known, same); i >= 0 {
			l.Known[i].Runs += f.Runs
			l.Known[i].Consequences = sets.Union(l.Known[i].Consequences, f.Consequences)
			l.Known[i].Vaguer = sets.Union(l.Known[i].Vaguer, f.Vaguer)
			l.Known[i].Evidence = l.Known[i].Evidence.Join(f.Evidence)
			l.Known[i].Weaker = cmp.Or(l.Known[i].Weaker, f.Weaker)
		} else {
			l.Known = append(l.Known, f)
		}
	}
}

// Complete follows the last join. Each shard has its own first run, so one may lack an entry that another has left to it.
func (l *List) Complete() {
	l.addCells(l.Elsewhere)
	l.Elsewhere = nil
	slices.SortStableFunc(l.Cells, func(a, b Cell) int { return a.Position - b.Position })
}

// shardsTextMax limits a list of shards in a sentence.
const shardsTextMax = 200

// MissingText is the reason of a merged hunt that lacks shards.
func (l *List) MissingText() string {
	return "missing: shard " + humanize.Shorten(humanize.List(l.Missing), shardsTextMax)
}

// StoppedText is the reason of one with interrupted shards.
func (l *List) StoppedText() string {
	return "interrupted: shard " + humanize.Shorten(humanize.List(l.Stopped), shardsTextMax)
}

// Rest returns what a demanded list still has to run. A scenario whose situation did not arise has a second try.
func (l *List) Rest() (names []string) {
	if !l.Demanded {
		return nil
	}
	for _, c := range l.Listed() {
		if c.Status == ledger.Pending || c.Status == ledger.NotReached && !c.GivenUp {
			names = append(names, c.Name())
		}
	}
	return append(names, l.SmokeTests...)
}

// WholeList are the flags with which a hunt finishes its list. They replace a field `for` of the project too.
const WholeList = "--until list --for 24h"

// UnfinishedText is empty unless a list was demanded, and has not come to its end. The list may be nil.
func (l *List) UnfinishedText() string {
	switch {
	case l == nil:
		return ""
	case len(l.Unfinished) > 0:
		return fmt.Sprintf("the list is not finished in shard %s; hunt again with --shard %s %s, without --cpu or --count",
			humanize.Shorten(humanize.List(l.Unfinished), shardsTextMax), l.Unfinished[0], WholeList)
	case len(l.Rest()) > 0:
		return "the list is not finished: the hunt ended before " + l.Rest()[0]
	}
	return ""
}

// Size counts the entries, as in "5 scenarios of shard 1/4".
func (l *List) Size(noun string) string {
	text := humanize.Count(len(l.Listed()), noun)
	if l.Shard != "" {
		text += " of shard " + l.Shard
	}
	return text
}
