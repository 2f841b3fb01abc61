package ledger

import (
	"slices"
	"time"

	"raftlab/chaos/schedule"
	"raftlab/internal/sets"
)

// Entry is one fault at one service, connection or step, or a scenario of a cluster.
type Entry struct {
	Fault  string // such as "long-cut", or the name of the scenario
	Target string // such as "api → db"; empty for a scenario
	Place  Place
	Part   Part

	Events []schedule.Event // their times count from the first one
	Load   schedule.Load
	// Patient is the length of the fault after a try without evidence. Zero keeps the length.
	Patient time.Duration
	// Takes estimates its time on the clock of a copy, with the recovery.
	Takes time.Duration

	// Entries share a copy only if they have the same Lane, and a round only if they have the same Batch, which is not empty.
	Lane, Batch string
}

// Name is the same in each hunt, such as "kill at db".
func (e Entry) Name() string {
	if e.Target == "" {
		return e.Fault
	}
	return e.Fault + " at " + e.Target
}

// Place is the kind of a target, from the most ordinary one.
type Place int

const (
	AtService Place = iota
	AtLink
	AtStep
)

// Part says when an entry has its turn.
type Part int

const (
	Opening   Part = iota // cheap, and likely to show a bug
	FirstPass             // no hunt passes without it
	Main
	Alike // after the list, because another entry stands for it
)

// Round is the entries before one wait for a recovery.
type Round []Entry

// Names returns the names of entries.
func Names(entries []Entry) []string {
	return sets.Map(entries, Entry.Name)
}

// Plan is what one copy tries.
type Plan struct {
	Rounds []Round
	Load   schedule.Load
	Rest   time.Duration // after the last round, beside the last watch
	Lane   string        // from which it gets further rounds; empty for none

	probe probe
}

// Entries returns those of all rounds.
func (p *Plan) Entries() []Entry { return slices.Concat(p.Rounds...) }

// IsProbe reports whether the plan examines an earlier failure.
func (p *Plan) IsProbe() bool { return p.probe.of != nil }

// IsAlone reports whether the plan has at most one entry.
func (p *Plan) IsAlone() bool { return len(p.Entries()) <= 1 }

// roundGap is the time between two rounds. A run waits for a recovery in each gap of this length: see application.Together.
const roundGap = time.Second

// Schedule has the events of the entries in their order. A further round changes only its end.
func (p *Plan) Schedule(seed uint64) schedule.Schedule {
	run := schedule.Schedule{Seed: seed, Load: p.Load}
	for _, round := range p.Rounds {
		run.End += roundGap
		for _, entry := range round {
			begins := run.End
			for _, e := range entry.Events {
				e.When.Time += begins
				run.Events = append(run.Events, e)
				run.End = max(run.End, e.When.Time+e.For)
			}
		}
	}
	run.End += roundGap + p.Rest.Round(time.Second)
	return run
}
