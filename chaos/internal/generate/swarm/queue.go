package swarm

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"raftlab/chaos/schedule"
)

// Source is where a run comes from. If several are equally due, the first one has its turn.
type Source int

const (
	Scenarios Source = iota
	Rounds
	Storms
	Extremes // see DrawExtremes
	Timed    // see DrawTimed
	Sweep    // see rounds.Sweep

	sources
)

// Shares divides the cost of a search. Only the ratios matter, and a source without runs leaves its share to the others.
type Shares map[Source]int

var (
	duringList = Shares{Scenarios: 60, Storms: 20, Extremes: 15, Rounds: 15}
	afterList  = Shares{Storms: 45, Extremes: 20, Rounds: 45, Timed: 8}
	// Only timed runs end a node inside one of the store's own commands, or let the cluster recover after each restart.
	mostlyTimed   = Shares{Storms: 25, Extremes: 15, Rounds: 15, Timed: 55}
	withoutStorms = Shares{Rounds: 45, Timed: 55}
)

// The sweep comes on top of these shares, which add up to about 100. It gets a third of the first CPU minute.
const (
	sweepDuringList = 55
	sweepAfterList  = 75
	sweepOnceSwept  = 15
)

// Shares returns those for the time in which scenarios wait, or for the time after it.
func (s *Space) Shares(scenariosWait bool) Shares {
	shares := maps.Clone(s.sharesBesideSweep(scenariosWait))
	switch {
	case s.Swept:
		shares[Sweep] = sweepOnceSwept
	case scenariosWait:
		shares[Sweep] = sweepDuringList
	default:
		shares[Sweep] = sweepAfterList
	}
	return shares
}

func (s *Space) sharesBesideSweep(scenariosWait bool) Shares {
	switch {
	case scenariosWait:
		return duringList
	case !s.DrawsStorms():
		return withoutStorms
	case s.hasOwnCommands(), slices.Contains(s.NotPromised, majorityRestarts):
		return mostlyTimed
	}
	return afterList
}

// Queue gives each source its share, by start-time fair queueing (Goyal et al., SIGCOMM 1996). A source that begins late gets its share
// from then on, and does not catch up. The zero value is ready. It is not safe for concurrent use.
type Queue struct {
	now time.Duration          // when the latest turn was due
	due [sources]time.Duration // grows by the cost of each run, divided by the share

	lastCost  [sources]time.Duration
	fruitless [sources]int // runs in a row that have tested nothing
}

// Turn is a run that has begun.
type Turn struct {
	Source Source

	share     time.Duration
	estimate  time.Duration
	fruitless int // when it began, so that the runs that one outage hits count as one
}

// Order returns the sources that have a share, beginning with the one whose turn it is.
func (q *Queue) Order(shares Shares) []Source {
	return slices.SortedFunc(maps.Keys(shares), func(a, b Source) int {
		return cmp.Or(cmp.Compare(q.due[a], q.due[b]), cmp.Compare(a, b))
	})
}

// Begin charges an estimate at once, so that several workers do not all take the same source.
func (q *Queue) Begin(source Source, shares Shares) Turn {
	t := Turn{Source: source, share: time.Duration(shares[source]), fruitless: q.fruitless[source]}
	t.estimate = cmp.Or(q.lastCost[source], slices.Max(q.lastCost[:]), time.Second)

	q.now = max(q.now, q.due[source])
	q.due[source] = q.now + t.estimate/t.share
	return t
}

// doublingsMax lets a source whose runs test nothing still try again in a long hunt.
const doublingsMax = 8

// End replaces the estimate by the cost. This doubles with each further run in a row that has tested nothing.
func (q *Queue) End(t Turn, cost time.Duration, hasTested bool) {
	q.lastCost[t.Source] = cost
	q.fruitless[t.Source] = 0
	if !hasTested {
		q.fruitless[t.Source] = min(t.fruitless+1, doublingsMax)
		cost <<= t.fruitless
	}
	q.due[t.Source] += (cost - t.estimate) / t.share
}

// Sample returns one run of a hunt, for a test that knows only its seed. Consecutive seeds have the sources by their shares, as in a
// hunt that spends half of its time with its list.
func (s *Space) Sample(seed uint64) Run {
	if !s.DrawsStorms() { // the few scenarios of such a store would repeat
		return s.DrawTimed(seed)
	}

	var weighted []Source
	for source := range sources {
		share := s.Shares(true)[source] + s.Shares(false)[source]
		weighted = append(weighted, slices.Repeat([]Source{source}, share)...)
	}

	switch inTurn(weighted, seed, sourceStream)[0] {
	case Scenarios:
		if fitting, _ := s.Scenarios(); len(fitting) > 0 {
			return s.ScenarioRun(pick(schedule.Random(seed, runStream), fitting), seed, true)
		}
	case Rounds:
		if g := s.Rounds(func(string) bool { return true }, nil); g != nil {
			run, _ := s.RoundsRun(g, seed)
			return run
		}
	case Sweep:
		if sweep := s.Sweep(func(string) bool { return true }, nil); sweep != nil {
			return s.runOfSweep(sweep.Guess(schedule.Random(seed, runStream), roundsInVirtualTime), seed)
		}
	case Extremes:
		withoutBacklog := *s // a test cannot learn that its store refuses large values
		withoutBacklog.SmallBacklog = true
		return withoutBacklog.DrawExtremes(seed, schedule.Random(seed, varietyStream).IntN(len(allExtremes())*len(extremeRuns)))
	case Timed:
		return s.DrawTimed(seed)
	}
	return s.Draw(seed)
}
