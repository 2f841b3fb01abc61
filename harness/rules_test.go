package harness_test

import (
	"testing"
	"testing/synctest"
	"time"

	"raftlab/harness"
)

func TestOnlyATermThatFallsWithinOneProcessIsAViolation(t *testing.T) {
	const fell = string(harness.TermMonotonic) + ": n1 went from term 2 to 1 without a restart"
	lower := harness.Status{Role: "follower", Term: 1}
	answers := func(n time.Duration) { <-time.After(n * time.Millisecond) } // see watch
	for name, c := range map[string]struct {
		change func(*scripted)
		want   string
	}{
		"it falls":     {func(s *scripted) { s.say("n1", &lower) }, fell},
		"a restart":    {func(s *scripted) { s.restart("n1", lower) }, ""},
		"by design":    {func(s *scripted) { s.say("n1", &harness.Status{Role: "follower", Term: 1, TermMayFall: true}) }, ""},
		"unknown term": {func(s *scripted) { s.say("n1", &harness.Status{Role: "follower"}) }, ""},
		"a restart inside the container": {func(s *scripted) {
			s.say("n1", nil)
			answers(1)
			s.say("n1", &lower)
		}, ""},
		"one stale answer": {func(s *scripted) {
			s.say("n1", &lower)
			answers(1)
			s.say("n1", &harness.Status{Role: "follower", Term: 2})
		}, ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newScripted("n1")
			s.say("n1", &harness.Status{Role: "follower", Term: 2})
			m := watch(t, s)
			<-time.After(5500 * time.Microsecond) // between two requests
			c.change(s)
			answers(10)
			if got := findings(m.Stop()); got != c.want {
				t.Errorf("%s: got %q, want %q", name, got, c.want)
			}
		})
	}
}
