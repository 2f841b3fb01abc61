package swarm

import (
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/schedule"
	"raftlab/internal/sets"
	"raftlab/internal/testenv"
)

// drawn returns the runs of the first seeds for a system that has everything.
func drawn(t *testing.T, count uint64) (runs []Run) {
	s := timedSpace(t, Subject{Leader: true, Virtual: true, Commands: []string{"compact", "defragment"}})
	for seed := range count {
		run := s.Draw(seed)
		run.Schedule.Events = faultsIn(run.WithoutClosingRestart())
		runs = append(runs, run)
	}
	return runs
}

// during reports whether the second event begins while the first is in force. Otherwise, the lab would wait for the end of the first.
func during(first, second schedule.Event) bool {
	return first.When.Time <= second.When.Time && second.When.Time < ends(first)
}

func is(e schedule.Event, text string) bool { return strings.HasPrefix(e.Fault.String(), text) }

// These were patterns with code of their own. Each function gets three faults that follow each other.
var formerPatterns = map[string]func(a, b, c schedule.Event) bool{
	"burst": func(a, b, c schedule.Event) bool {
		return is(a, "crash all") && is(b, "crash all") && is(c, "crash all")
	},
	"overlap": func(a, b, _ schedule.Event) bool {
		return hard(a.Fault.Kind) && hard(b.Fault.Kind) && a.Fault.Kind != b.Fault.Kind && during(a, b)
	},
	"weaken": func(a, b, _ schedule.Event) bool {
		return is(a, "delay leader") && growing(a.Fault) && is(b, "one-way same direction=out") && ends(a) == ends(b)
	},
	"relay": func(a, b, c schedule.Event) bool {
		nodes := slices.Concat(a.Fault.Target.Names(), b.Fault.Target.Names(), c.Fault.Target.Names())
		return len(sets.Union(nil, nodes)) == 3 && is(b, "power-cut") && during(a, b) && ends(c) > max(ends(a), ends(b))+time.Second
	},
	"heir": func(a, b, c schedule.Event) bool {
		return a.Fault.Params["signal"] == "TERM" && is(b, "bit-flip "+string(a.Fault.Target)) && len(c.Fault.Target.Names()) == 2
	},
	"interrupt": func(a, b, _ schedule.Event) bool {
		return is(a, "command") && is(b, "crash same") && b.Fault.BreaksDisk() && during(a, b) && ends(a) < ends(b)
	},
	"tear": func(a, b, c schedule.Event) bool {
		return tears(a.Fault) && tears(b.Fault) && tears(c.Fault) && a.Fault.Target == c.Fault.Target && len(a.Fault.Target.Names()) == 1
	},
	"absence": func(a, b, _ schedule.Event) bool {
		return a.For >= 12*time.Second && is(b, "disk-slow "+string(a.Fault.Target))
	},
}

func TestEachFormerPatternIsACaseOfAStateAndItsStrikes(t *testing.T) {
	testenv.Long(t)
	runs := drawn(t, 600)
	for name, matches := range formerPatterns {
		count := 0
		for _, run := range runs {
			for events := run.Schedule.Events; len(events) >= 3; events = events[1:] {
				if matches(events[0], events[1], events[2]) {
					count++
					break
				}
			}
		}
		t.Log(name, count)
		if count < 2 {
			t.Errorf("the seeds 0 to 599 have %d runs with the pattern %s, want at least 2", count, name)
		}
	}
}

func TestInOneRunOfAHundredANodeMissesFiveThousandOperationsAndIsThenStruck(t *testing.T) {
	testenv.Long(t)
	count := 0
	for _, run := range drawn(t, 1000) {
		away := run.Schedule.Events[0]
		strikes := func(e schedule.Event) bool { return !slows(e.Fault.Kind) && e.When.Time >= ends(away) }
		if hard(away.Fault.Kind) && away.For.Seconds()*run.Schedule.Load.Rate >= 5000 && slices.ContainsFunc(run.Schedule.Events, strikes) {
			count++
		}
	}
	if count < 10 {
		t.Errorf("the seeds 0 to 999 have %d such runs, want at least 10", count)
	}
}

func TestARandomRunHasATypeWithoutProof(t *testing.T) {
	testenv.Long(t)
	s := space(t, Subject{Leader: true, Virtual: true})
	for seed, kind := range s.Kinds() {
		s.Unproven = []fault.Kind{kind}
		draw := s.DrawTimed
		if inStorms(kind) {
			draw = s.Draw
		}

		if run := draw(uint64(seed)); !slices.Contains(kindsOf(run.Schedule.Planned()), kind) {
			t.Errorf("seed %d: the run %q has no %s", seed, run.About, kind)
		}
	}
}

func TestDamageStaysAtOneNodeOfARun(t *testing.T) {
	for _, run := range drawn(t, 300) {
		var damaged []fault.Target
		for _, e := range run.Schedule.Events {
			if e.Fault.Kind == fault.BitFlip && e.Fault.Target.Names() != nil {
				damaged = sets.Union(damaged, []fault.Target{e.Fault.Target})
			}
		}
		if len(damaged) > 1 {
			t.Errorf("seed %d damages %v", run.Schedule.Seed, damaged)
		}
	}
}

func TestARunWithAFixedNodeDamagesNoOther(t *testing.T) {
	testenv.Long(t)
	for _, run := range drawn(t, 600) {
		var damaged []fault.Target
		for _, e := range run.Schedule.Events {
			if damages(e.Fault.Kind) {
				damaged = sets.Union(damaged, []fault.Target{e.Fault.Target})
			}
		}
		if len(damaged) > 1 && slices.ContainsFunc(damaged, func(target fault.Target) bool { return len(target.Names()) > 0 }) {
			t.Errorf("seed %d damages %v, want one node", run.Schedule.Seed, damaged)
		}
	}
}

func TestABriefSpaceHasShortRunsAndSomeLongOnes(t *testing.T) {
	long := timedSpace(t, Subject{Leader: true, Only: []string{"pause"}})
	brief, shorter := *long, 0
	brief.Brief = true
	for seed := range uint64(100) {
		if brief.Draw(seed).Schedule.End < long.Draw(seed).Schedule.End {
			shorter++
		}
	}
	if shorter < 60 || shorter > 80 {
		t.Errorf("%d of the seeds 0 to 99 give a shorter run, want 60 to 80", shorter)
	}
}
