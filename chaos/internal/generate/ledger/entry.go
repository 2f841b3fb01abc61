package ledger

import (
	"slices"
	"time"

	"raftlab/chaos/schedule"
	"raftlab/internal/sets"
)

// Entry is one fault at one service, connection or step, or a scenario of a cluster.
type Entry struct {
	Fault      string // such as "long-cut", or the name of the scenario
	Target     string // such as "api → db"; empty for a scenario
	TargetKind TargetKind
	Phase      Phase

	Events []schedule.Event // their times count from the first one
	Load   schedule.Load
	// Patient is the length of the fault after a try without evidence. Zero keeps the length.
	RetryFaultDuration time.Duration
	// Takes estimates its time on the clock of a copy, with the recovery.
	EstimatedDuration time.Duration

	// Entries share a copy only if they have the same Lane, and a round only if they have the same Batch, which is not empty.
	RunGroup, BatchKey string
}

// Name is the same in each hunt, such as "kill at db".
func (e Entry) Name() string {
	if e.Target == "" {
		return e.Fault
	}
	return e.Fault + " at " + e.Target
}

// Place is the kind of a target, from the most ordinary one.
type TargetKind int

const (
	ServiceTarget TargetKind = iota
	ConnectionTarget
	RequestStepTarget
)

// Part says when an entry has its turn.
type Phase int

const (
	QuickWinPhase  Phase = iota // cheap, and likely to show a bug
	FirstPassPhase              // no hunt passes without it
	MainPhase
	RedundantPhase // after the list, because another entry stands for it
)

// Round is the entries before one wait for a recovery.
type FaultBatch []Entry

// Names returns the names of entries.
func Names(entries []Entry) []string {
	return sets.Map(entries, Entry.Name)
}

// Plan is what one copy tries.
type Plan struct {
	Batches   []FaultBatch
	Load      schedule.Load
	FinalWait time.Duration // after the last round, beside the last watch
	RunGroup  string        // from which it gets further rounds; empty for none

	rerun rerunID
}

// Entries returns those of all rounds.
func (p *Plan) Entries() []Entry { return slices.Concat(p.Batches...) }

// IsProbe reports whether the plan examines an earlier failure.
func (p *Plan) IsRerun() bool { return p.rerun.original != nil }

// IsAlone reports whether the plan has at most one entry.
func (p *Plan) HasAtMostOneEntry() bool { return len(p.Entries()) <= 1 }

// roundGap is the time between two rounds. A run waits for a recovery in each gap of this length: see application.Together.
const batchGap = time.Second

// Schedule has the events of the entries in their order. A further round changes only its end.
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
