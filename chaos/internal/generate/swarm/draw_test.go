package swarm

import (
	"slices"
	"strings"
	"testing"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/scope"
	"raftlab/chaos/schedule"
	"raftlab/internal/testenv"
)

// briefSpace is that of a hunt in virtual time. Most of its runs have one or two attempts.
func briefSpace(t *testing.T, subject Subject) *Space {
	t.Helper()
	subject.Leader = true
	subject.Virtual = true
	s := timedSpace(t, subject)
	s.Brief = true
	return s
}

func TestARunHasItsAimedStrikeAndAllThatItsTitleNames(t *testing.T) {
	testenv.Long(t)
	for _, subject := range []Subject{{}, {Nameless: true}, {NotPromised: scope.Exceptions{majorityRestarts}}} {
		s := briefSpace(t, subject)
		for seed := range uint64(200) {
			run := s.Draw(seed)
			_, named, _ := strings.Cut(run.About, ": ")
			named, _, _ = strings.Cut(named, ";")
			strikes := strings.Split(strings.ReplaceAll(named, "kill", string(fault.Crash)), ", ")
			if !slices.Contains(strikes, string(run.Aims[0])) && !types[run.Aims[0]].once {
				t.Errorf("seed %d aims at %s, but is %q:\n%s", seed, run.Aims[0], run.About, run.Schedule)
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

func TestAStrikeThatWouldAwaitTheHealOfItsOuterFaultIsLeftOut(t *testing.T) {
	for text, want := range map[string]bool{
		"at 1s power-cut majority for 2s\nat 2s pause leader for 1s":   true,
		"at 1s disk-hang leader for 2s\nat 2s remove follower for 1s":  true,
		"at 1s crash one after=fsync for 2s\nat 2s crash all for 1s":   true,
		"at 1s power-cut majority for 2s\nat 3s pause leader for 1s":   false,
		"at 1s power-cut majority for 2s\nat 2s partition one for 1s":  false,
		"at 1s partition leader for 2s\nat 2s crash follower for 1s":   false,
		"at 1s delay all delay=50ms for 2s\nat 2s crash all for 500ms": false,
	} {
		events := eventsOf(t, text)
		d := &draft{plan: schedule.Schedule{Events: events[:1]}}

		if got := d.awaitsHeal(events[1]); got != want {
			t.Errorf("the second fault awaits the heal of the first: %v, want %v:\n%s", got, want, text)
		}
	}
}

func eventsOf(t *testing.T, text string) []schedule.Event {
	t.Helper()
	parsed, err := schedule.ParseSchedule(strings.NewReader(text + "\nend 9s"))
	if err != nil {
		t.Fatal(err)
	}
	return parsed.Events
}

func TestNoSecondStrikeIsPlannedInAStateAfterAChangeOfTheMembers(t *testing.T) {
	for text, want := range map[string]bool{"at 1s remove leader for 1s": false, "at 1s pause leader for 1s": true} {
		if got := stateSurvives(eventsOf(t, text)[0]); got != want {
			t.Errorf("the state holds again after `%s`: %v, want %v", text, got, want)
		}
	}
}
