package retest

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/story/diagnosis"
	"raftlab/chaos/schedule"
)

// The number in kill:b@snapshot-2 or in nth=2 counts the calls of the old program. An added fsync moves the bug to another number, where
// no seed finds it.

const (
	// shiftMax is how far a shift moves a number. It ends earlier at the last call of the moment.
	shiftMax = 16
	// Each number gets seeds until a bug at it would pass with at most this chance, or until it has had triesMin.
	shiftLuckMax = 0.05
)

// moment is a number in a schedule.
type moment struct {
	name  string // such as kill:b@snapshot-N
	event int
	item  int // of the plan, if the event is a chain
	nth   int
}

func momentsOf(event int, f fault.Fault) (moments []moment) {
	plan := f.Plan()
	for i, item := range plan {
		step, _ := item.Step()
		isChance := step.Timed && len(plan) > chain.FewActions // each seed of such a storm hits other calls
		if step.Nth > 0 && !isChance {
			moments = append(moments, moment{fmt.Sprintf("%s:%s@%s-N", step.Does, step.Node, step.At), event, i, step.Nth})
		}
	}
	for _, when := range []string{"before", "after"} {
		call := f.Params[when]
		if slices.Contains([]string{"write", "fsync", "rename"}, call) {
			moments = append(moments, moment{fmt.Sprintf("%s %s=%s nth=N", f.Kind, when, call), event, 0, int(f.Value("nth"))})
		}
	}
	return moments
}

func (m moment) shifted(f fault.Fault, by int) fault.Fault {
	plan := f.Plan()
	f.Params = maps.Clone(f.Params)
	if plan == nil {
		f.Params["nth"] = strconv.Itoa(m.nth + by)
		return f
	}

	step, _ := plan[m.item].Step()
	at := func(nth int) string { return fmt.Sprintf("@%s-%d", step.At, nth) }
	plan[m.item][0] = chain.Word(strings.Replace(string(plan[m.item][0]), at(m.nth), at(m.nth+by), 1))
	f.Params["plan"] = plan.String()
	return f
}

func (m moment) cameIn(r fault.Record) bool {
	if r.Chain == nil {
		return r.Evidence.Outcome == fault.Verified
	}
	return slices.ContainsFunc(r.Chain.Rounds, func(round chain.Round) bool { return m.item < len(round.Met) && round.Met[m.item] })
}

func executes(r fault.Record, f fault.Fault) bool {
	return r.Fault.Kind == f.Kind && maps.Equal(r.Fault.Params, f.Params)
}

// Shift moves some numbers of a schedule together.
type Shift struct {
	run     schedule.Schedule
	moments []moment
}

// Shifts returns one for each number that a failed run had used, and one for all of them. Of many rounds, only the failed one counts.
func (t *Test) Shifts(run schedule.Schedule, failed verdict.Result) (shifts []Shift) {
	at := failure.Of(failed).Like(t.Symptom).TimeIn(failed)
	records := diagnosis.WithoutOtherRounds(failed.Faults, at)

	var all []moment
	for i, e := range run.Events {
		matters := func(r fault.Record) bool { return executes(r, e.Fault) && (at == 0 || r.From <= at) }
		if slices.ContainsFunc(records, matters) {
			all = append(all, momentsOf(i, e.Fault)...)
		}
	}

	for _, m := range all {
		shifts = append(shifts, Shift{run, []moment{m}})
	}
	if len(all) > 1 {
		shifts = append(shifts, Shift{run, all})
	}
	return shifts
}

func (s Shift) String() string {
	var names []string
	for _, m := range s.moments {
		names = append(names, m.name)
	}
	return strings.Join(names, " with ")
}

// Each calls `try` with the other numbers, each with so many seeds, until it returns false.
func (s Shift) Each(seeds int, try func(run schedule.Schedule, nth, seed int) (verdict.Result, bool)) {
	least := slices.MinFunc(s.moments, func(a, b moment) int { return a.nth - b.nth }).nth
	for by := max(1-least, -shiftMax); by <= shiftMax; by++ {
		if by == 0 {
			continue
		}
		run := s.shifted(by)

		came := false
		for seed := 1; seed <= seeds; seed++ {
			result, goesOn := try(run, s.moments[0].nth+by, seed)
			if !goesOn {
				return
			}
			came = came || s.cameIn(run, result)
		}
		if by > 0 && !came {
			return
		}
	}
}

func (s Shift) shifted(by int) schedule.Schedule {
	run := s.run
	run.Events = slices.Clone(run.Events)
	for _, m := range s.moments {
		run.Events[m.event].Fault = m.shifted(run.Events[m.event].Fault, by)
	}
	return run
}

func (s Shift) cameIn(run schedule.Schedule, try verdict.Result) bool {
	return slices.ContainsFunc(s.moments, func(m moment) bool {
		return slices.ContainsFunc(try.Faults, func(r fault.Record) bool { return executes(r, run.Events[m.event].Fault) && m.cameIn(r) })
	})
}

// SeedsOfShift returns how often a shift tries each number.
func (s *Situation) SeedsOfShift() (seeds int) {
	for luck := 1.0; luck > shiftLuckMax && seeds < triesMin; seeds++ {
		luck *= s.passChance(seeds)
	}
	return seeds
}

// HasNumbers reports whether a change of the program can move a bug out of the schedule's reach.
func HasNumbers(run schedule.Schedule) bool {
	return slices.ContainsFunc(run.Events, func(e schedule.Event) bool { return len(momentsOf(0, e.Fault)) > 0 })
}
