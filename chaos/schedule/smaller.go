package schedule

import (
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/internal/sets"
)

// This file makes the smaller candidates that a Shrinker tries.

const (
	forMin   = 500 * time.Millisecond // shortest duration of a fault
	quietMin = 500 * time.Millisecond // shortest time between faults
	fewMax   = 4                      // number of faults of which a quick search tries to leave out each
)

// inBackground reports whether an event is a property of the whole run, such as its latency.
func (e Event) inBackground() bool {
	return e.When == At(0) && (e.Fault.Kind == fault.Delay || e.Fault.Kind.DiskHarm() == fault.SlowSyncs)
}

// aimed returns the positions of the events that are neither background nor idle times.
func (c Candidate) aimed() (positions []int) {
	for i, e := range c.Schedule.Events {
		if !e.inBackground() && e.Fault.Kind != fault.Idle {
			positions = append(positions, i)
		}
	}
	return positions
}

// gap is a planned time without a fault, apart from the background.
type gap struct{ from, to time.Duration }

func (s Schedule) gaps() (gaps []gap) {
	var before []Event
	for _, e := range s.Events {
		if e.inBackground() {
			continue
		}
		if from := plannedEnd(before); e.When.On == AtTime && e.When.Time > from {
			gaps = append(gaps, gap{from, e.When.Time})
		}
		before = append(before, e)
	}
	if from := plannedEnd(before); s.End > from {
		gaps = append(gaps, gap{from, s.End})
	}
	return gaps
}

// squeezed returns the candidate with no gap that is longer than `most`.
func (c Candidate) squeezed(most time.Duration) Candidate {
	gaps := c.Schedule.gaps()
	earlier := func(t time.Duration) time.Duration {
		var removed time.Duration
		for _, g := range gaps {
			removed += max(0, min(t, g.to)-g.from-most)
		}
		return t - removed
	}

	events := slices.Clone(c.Schedule.Events)
	for i, e := range events {
		if e.inBackground() {
			events[i].For = earlier(e.For)
		} else if e.When.On == AtTime {
			events[i].When = At(earlier(e.When.Time))
		}
	}

	c.Schedule.Events = events
	c.Schedule.End = max(earlier(c.Schedule.End), lastEnd(events))
	return c
}

// without returns the candidate without some of its events, and without the time that they took.
func (c Candidate) without(drops func(position int, e Event) bool) Candidate {
	longest := quietMin
	for _, g := range c.Schedule.gaps() {
		longest = max(longest, g.to-g.from)
	}

	var kept []Event
	var lost fault.Target // of the previous fault, if it is dropped
	for i, e := range c.Schedule.Events {
		if e.Fault.Target == fault.Same && lost != "" {
			e.Fault.Target = lost
		}
		dropped := drops(i, e)
		if !dropped {
			kept = append(kept, e)
		}
		if e.Fault.Kind != fault.Idle {
			lost = ""
			if dropped {
				lost = e.Fault.Target
			}
		}
	}

	c.Schedule.Events = kept
	return c.squeezed(longest)
}

// withoutGaps returns a candidate with little time between the faults, if this saves a tenth of its time.
func withoutGaps(c Candidate) []Candidate {
	next := c.squeezed(quietMin)
	if next.Schedule.End > c.Schedule.End/10*9 {
		return nil
	}
	return []Candidate{next}
}

// latestFaults returns candidates with only the last fault, the last two, and the last four. These are the cheapest runs that may fail.
func latestFaults(c Candidate) (smaller []Candidate) {
	aimed := c.aimed()
	for n := 1; n < len(aimed) && n <= fewMax; n *= 2 {
		smaller = append(smaller, c.without(func(i int, e Event) bool { return i < aimed[len(aimed)-n] && !e.inBackground() }))
	}
	return smaller
}

// earlierHalf returns a candidate with the first half of many faults, because the final reads can show what happened long before.
func earlierHalf(c Candidate) []Candidate {
	aimed := c.aimed()
	if len(aimed) <= fewMax {
		return nil
	}
	return []Candidate{c.without(func(i int, _ Event) bool { return i >= aimed[len(aimed)/2] })}
}

// withoutTypes returns candidates that lack all faults of one type.
func withoutTypes(c Candidate) (smaller []Candidate) {
	var kinds []fault.Kind
	for _, e := range c.Schedule.Events {
		kinds = sets.With(kinds, e.Fault.Kind)
	}
	for _, kind := range kinds {
		smaller = append(smaller, c.without(func(_ int, e Event) bool { return e.Fault.Kind == kind }))
	}
	return smaller
}

// withoutFaults returns candidates that lack one half of the faults, then candidates that lack a quarter of them, and so on.
func withoutFaults(c Candidate) (smaller []Candidate) {
	all := len(c.Schedule.Events)
	for size := (all + 1) / 2; size > 0 && size < all; size /= 2 {
		for from := 0; from < all; from += size {
			smaller = append(smaller, c.without(func(i int, _ Event) bool { return from <= i && i < from+size }))
		}
	}
	return smaller
}

// withoutOneOfFew returns candidates that each lack one fault, unless there are many.
func withoutOneOfFew(c Candidate) (smaller []Candidate) {
	aimed := c.aimed()
	if len(aimed) > fewMax || len(aimed) < 2 {
		return nil
	}
	for _, dropped := range aimed {
		smaller = append(smaller, c.without(func(i int, _ Event) bool { return i == dropped }))
	}
	return smaller
}

// withOneCommand returns candidates in which one command takes the place of all commands.
func (s *Shrinker) withOneCommand(c Candidate) (smaller []Candidate) {
	for _, name := range s.Commands {
		next := c
		next.Schedule.Events = slices.Clone(c.Schedule.Events)
		for i, e := range next.Schedule.Events {
			if e.Fault.Kind == fault.Command && e.Fault.Word("name") == "all" {
				next.Schedule.Events[i].Fault = withParam(e.Fault, "name", name)
			}
		}
		smaller = append(smaller, next) // without such a fault it is c, which is not tried again
	}
	return smaller
}

// withoutSettings returns a candidate with the default settings, and then candidates that each lack one setting.
func withoutSettings(c Candidate) []Candidate {
	next := c
	next.Schedule.Settings = nil
	smaller := []Candidate{next}
	for i := range c.Schedule.Settings {
		next.Schedule.Settings = slices.Delete(slices.Clone(c.Schedule.Settings), i, i+1)
		smaller = append(smaller, next)
	}
	return smaller
}

func withFewClients(c Candidate) []Candidate {
	c.Clients = min(c.Clients, max(c.Clients/4, 3))
	return []Candidate{c}
}

func withoutNodesOrClients(c Candidate) (smaller []Candidate) {
	for n := 3; n < c.Nodes; n++ {
		fewer := Candidate{c.Schedule, n, c.Clients}
		fewer.Schedule.Nodes = min(fewer.Schedule.Nodes, n)
		smaller = append(smaller, fewer)
	}
	for _, n := range []int{c.Clients / 4, c.Clients / 2, c.Clients * 3 / 4} {
		if n > 0 && n < c.Clients {
			smaller = append(smaller, Candidate{c.Schedule, c.Nodes, n})
		}
	}
	return smaller
}

// shorterFaults returns candidates in which one fault lasts half as long.
func shorterFaults(c Candidate) (smaller []Candidate) {
	for i, e := range c.Schedule.Events {
		if e.For/2 < forMin {
			continue
		}
		shorter := c
		shorter.Schedule.Events = slices.Clone(c.Schedule.Events)
		shorter.Schedule.Events[i].For = (e.For / 2).Round(durationsRound)
		shorter.Schedule.End -= lastEnd(c.Schedule.Events) - lastEnd(shorter.Schedule.Events)
		smaller = append(smaller, shorter)
	}
	return smaller
}

func lastEnd(events []Event) (last time.Duration) {
	for _, e := range events {
		if e.When.On == AtTime {
			last = max(last, e.When.Time+e.For)
		}
	}
	return last
}

// cutMargin is how long a schedule goes on after the moment at which it is cut.
const cutMargin = 100 * time.Millisecond

// Cut returns the part of the schedule that a run has executed until a moment. `faults` are the records of this run, and `start` is the
// end of its warm-up, on the same clock as `at`. In virtual time, a run of this part is usually the same up to that moment.
func (s Schedule) Cut(faults []fault.Record, start, at time.Duration) Schedule {
	since := func(from time.Duration) time.Duration { return max(0, at-from).Truncate(cutMargin) + 2*cutMargin }

	cut := s
	cut.Events = nil
	healed := start
	triggered := quietMin
	for _, f := range faults {
		if f.From > at || f.Number < 1 || f.Number > len(s.Events) {
			continue
		}

		e := s.Events[f.Number-1]
		if f.Chain != nil {
			e.Fault = withRoundsUntil(e.Fault, f.Chain, at)
		}
		if f.To > at {
			e.For = min(e.For, max(since(f.InForce), time.Second)) // the lab treats a shorter fault otherwise
		}
		if e.When.On != AtTime { // it may not begin after the end
			triggered = max(triggered, (f.From-start).Truncate(cutMargin)+2*cutMargin)
		}
		cut.Events = append(cut.Events, e)
		healed = max(healed, f.HealedAt)
	}

	cut.End = max(plannedEnd(cut.Events)+since(healed), min(triggered, s.End))
	if len(cut.Events) == len(s.Events) {
		cut.End = min(cut.End, s.End)
	}
	return cut
}
