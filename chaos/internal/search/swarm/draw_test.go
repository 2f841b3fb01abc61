package swarm

import (
	"slices"
	"strings"
	"testing"

	"raftlab/chaos/fault"
	"raftlab/chaos/schedule"
)

// briefSpace is that of a hunt in virtual time. Most of its runs have one or two attempts.
func briefSpace(t *testing.T, subject Subject) *Space {
	t.Helper()
	subject.Leader = true
	subject.Virtual = true
	s := space(t, subject)
	s.Brief = true
	return s
}

func TestARunHasItsAimedStrikeAndAllThatItsTitleNames(t *testing.T) {
	for _, subject := range []Subject{{}, {Nameless: true}, {NotPromised: Exceptions{majorityRestarts}}} {
		s := briefSpace(t, subject)
		for seed := range uint64(200) {
			run := s.Draw(seed)
			_, named, _ := strings.Cut(run.About, ": ")
			named, _, _ = strings.Cut(named, ";")
			strikes := strings.Split(named, ", ")
			if !slices.Contains(strikes, string(run.Aim.Strike)) && !types[run.Aim.Strike].once {
				t.Errorf("seed %d aims at %s, but is %q:\n%s", seed, run.Aim.Strike, run.About, run.Schedule)
			}

			for _, kind := range strikes {
				isStrike := func(e schedule.Event) bool { return e.Fault.Kind == fault.Kind(kind) && !Background(e) }
				if !slices.ContainsFunc(run.Schedule.Events, isStrike) {
					t.Errorf("seed %d is %q, but has no %s:\n%s", seed, run.About, kind, run.Schedule)
				}
			}
		}
	}
}

func TestNoStrikeIsPlannedInsideAFaultThatExcludesItAtTheSameNode(t *testing.T) {
	s := briefSpace(t, Subject{})
	for seed := range uint64(500) {
		run := s.Draw(seed).Schedule
		faults := where(run.Events, func(e schedule.Event) bool { return e.Fault.Kind != fault.Idle })
		for i, e := range faults[1:] {
			outer := faults[i]
			isInside := e.When.On == schedule.AtTime && outer.When.On == schedule.AtTime && e.When.Time < ends(outer)
			if isInside && e.Fault.Target == fault.Same && outer.Fault.Bars(e.Fault.Kind) {
				t.Fatalf("seed %d: `%s` cannot begin during `%s`:\n%s", seed, e, outer, run)
			}
		}
	}
}
