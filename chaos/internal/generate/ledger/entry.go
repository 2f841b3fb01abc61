package ledger

import (
	"slices"
	"time"

	"raftlab/chaos/schedule"
	"raftlab/internal/sets"
)

// Entry is one item on a hunt's list: one fault at one service, connection or request step, or one scenario of a cluster.
type Entry struct {
	Fault      string // such as "long-cut", or the name of the scenario
	Target     string // such as "api → db"; empty for a scenario
	TargetKind TargetKind
	Phase      Phase

	Events []schedule.Event // their times count from the first one
	Load   schedule.Load
	// RetryFaultDuration replaces the fault's duration after a run in which the fault was not verified. Zero keeps the duration.
	RetryFaultDuration time.Duration
	// EstimatedDuration covers the fault and the recovery, on the run's own clock, which may be virtual.
	EstimatedDuration time.Duration

	// Entries share a run only if they have the same RunGroup, and a batch only if they have the same non-empty BatchKey.
	RunGroup, BatchKey string
}

// Name identifies the entry across hunts, as in "kill at db".
func (e Entry) Name() string {
	if e.Target == "" {
		return e.Fault
	}
	return e.Fault + " at " + e.Target
}

// TargetKind says what a fault is aimed at. The most ordinary kind comes first.
type TargetKind int

const (
	ServiceTarget TargetKind = iota
	ConnectionTarget
	RequestStepTarget // one message that a request causes, such as the COMMIT of POST /orders
)

// Phase says when in a hunt an entry runs.
type Phase int

const (
	QuickWinPhase  Phase = iota // cheap, and likely to show a bug
	FirstPassPhase              // no hunt passes without it
	MainPhase
	RedundantPhase // after all others, because a similar entry covers it
)

// FaultBatch is a sequence of entries that share one wait for recovery. Only faults at request steps share a batch.
type FaultBatch []Entry

// Names returns the names of entries.
func Names(entries []Entry) []string {
	return sets.Map(entries, Entry.Name)
}

// Plan says what one run does.
type Plan struct {
	Batches   []FaultBatch
	Load      schedule.Load
	FinalWait time.Duration // extra time after the last batch, in addition to the usual observation at the end of a run
	RunGroup  string        // from which ExtendRun takes further batches; empty if the plan is final

	rerun rerunID
}

// Entries returns the entries of all batches, in order.
func (p *Plan) Entries() []Entry { return slices.Concat(p.Batches...) }

// IsProbe reports whether the plan examines an earlier failure.
func (p *Plan) IsRerun() bool { return p.rerun.original != nil }

// HasAtMostOneEntry reports whether a failure of this run would leave no doubt about which entry caused it.
func (p *Plan) HasAtMostOneEntry() bool { return len(p.Entries()) <= 1 }

// batchGap is the time between two batches. A run waits for recovery in each gap of this length: see application.Together.
const batchGap = time.Second

// Schedule returns the fault schedule of the plan. Adding a batch changes only the end of the schedule, so a run in progress can adopt
// it.
func (p *Plan) Schedule(seed uint64) schedule.Schedule {
	run := schedule.Schedule{Seed: seed, Load: p.Load}
	for _, batch := range p.Batches {
		run.End += batchGap
		for _, entry := range batch {
			start := run.End
			for _, event := range entry.Events {
				event.When.Time += start
				run.Events = append(run.Events, event)
				run.End = max(run.End, event.When.Time+event.For)
			}
		}
	}
	run.End += batchGap + p.FinalWait.Round(time.Second)
	return run
}
