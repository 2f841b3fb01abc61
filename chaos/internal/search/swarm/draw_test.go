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
