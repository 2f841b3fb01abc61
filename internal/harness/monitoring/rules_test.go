package monitoring_test

import (
	"testing"
	"testing/synctest"
	"time"

	"raftlab/harness"
	"raftlab/internal/harness/monitoring"
)

func TestOnlyATermThatFallsWithinOneProcessIsAViolation(t *testing.T) {
	const fell = string(monitoring.TermMonotonic) + ": n1 went from term 2 to 1 without a restart"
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

// answers is a part of a script: a node gives the same status several times.
type answers struct {
	node    string
	times   time.Duration
	status  harness.Status
	restart bool
}

// play returns what the monitor finds in the answers of a client program. A node answers only during its parts.
func play(t *testing.T, script []answers) (found string) {
	const interval = 100 * time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		s := newScripted("n1", "n2", "n3")
		m, err := monitoring.Watch(t.Context(), s, clientProgram{s}, monitoring.MonitorConfig{Interval: interval})
		if err != nil {
			t.Fatal(err)
		}

		<-time.After(interval / 2)
		for _, a := range script {
			s.say(a.node, &a.status)
			if a.restart {
				s.restart(a.node, a.status)
			}
			<-time.After(a.times * interval)
			s.say(a.node, nil)
		}
		for _, f := range m.Stop().Findings {
			found += f.Text
		}
	})
	return found
}

func says(node string, times time.Duration, role string, term uint64) answers {
	return answers{node: node, times: times, status: harness.Status{Role: role, Term: term}}
}

func (a answers) voting(vote string) answers {
	a.status.Vote = &vote
	return a
}

func (a answers) at(applied, commit, last uint64) answers {
	a.status.Applied, a.status.Commit, a.status.LastIndex = applied, commit, last
	return a
}

func (a answers) restarted() answers {
	a.restart = true
	return a
}

type scripts map[string]struct {
	script []answers
	want   string
}

func (all scripts) check(t *testing.T) {
	for name, c := range all {
		if got := play(t, c.script); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestTwoBriefLeadersOfATermAreAViolationUnlessTheStatusCanExplainThem(t *testing.T) {
	const both = "n1 and n2 are both leaders in term 2"
	first, second, candidate := says("n1", 2, "leader", 2), says("n2", 2, "leader", 2), says("n3", 1, "candidate", 3)
	scripts{
		"a candidate before":            {[]answers{first, candidate, second}, both},
		"a candidate afterwards":        {[]answers{first, second, candidate}, both},
		"one answer between two others": {[]answers{first, candidate, says("n2", 1, "candidate", 2), says("n2", 1, "leader", 2), says("n2", 1, "follower", 2)}, both},
		"deposed at once":               {[]answers{first, candidate, says("n2", 1, "candidate", 1), says("n2", 1, "leader", 2), says("n2", 1, "follower", 2)}, ""},
		"cut off before a commit":       {[]answers{first, says("n2", 50, "leader", 2).at(5, 0, 0)}, ""},
		"commits in the old term":       {[]answers{first, says("n2", 50, "leader", 2).at(5, 0, 0), second.at(6, 0, 0)}, both},
		"votes":                         {[]answers{first.voting("n1"), second.voting("n2")}, both},
		"a term that lags":              {[]answers{first, says("n2", 1, "follower", 2), says("n2", 3, "candidate", 2), says("n2", 20, "leader", 2), says("n1", 40, "leader", 2)}, ""},
		"an old term with a new role":   {[]answers{first, candidate, says("n2", 1, "leader", 2), says("n2", 9, "leader", 3)}, ""},
		"an old role with a new term":   {[]answers{first, candidate, says("n1", 5, "leader", 3), says("n2", 40, "leader", 3)}, ""},
	}.check(t)
}

func TestANodeMustKeepADurableVoteForTheWinner(t *testing.T) {
	leader := says("n1", 3, "leader", 2).voting("n1")
	voter := says("n2", 2, "follower", 2).voting("n1")
	working := voter.at(5, 5, 5)
	blank := voter.voting("").restarted()
	scripts{
		"forgotten":       {[]answers{leader, voter, working, blank}, "n2 lost its term 2 vote for n1"},
		"changed":         {[]answers{leader, voter, working, working.voting("n3")}, "n2 voted for both n1 and n3 in term 2"},
		"kept":            {[]answers{leader, voter, working, voter.restarted()}, ""},
		"not yet durable": {[]answers{leader, voter, voter, blank}, ""},
		"for a loser":     {[]answers{leader, voter.voting("n2"), working.voting("n2"), working}, ""},
		"not yet loaded":  {[]answers{leader, voter, working, says("n2", 5, "follower", 0).voting("").restarted(), voter}, ""},
		"read apart":      {[]answers{leader, voter, working, says("n2", 1, "follower", 2).voting("n3"), says("n2", 3, "follower", 3).voting("n3")}, ""},
	}.check(t)
}

func TestCommittedEntriesMustStay(t *testing.T) {
	const fell = "n1 went from commit index 8 to 6 without a restart"
	follower, leader := says("n1", 4, "follower", 2).at(8, 8, 10), says("n1", 4, "leader", 2).at(8, 8, 10)
	next := says("n2", 4, "leader", 3)
	scripts{
		"a leader lowers its commit index": {[]answers{leader, leader.at(8, 6, 10)}, fell},
		"a state goes back":                {[]answers{follower, follower.at(6, 6, 10)}, fell},
		"a request with old entries":       {[]answers{follower, follower.at(8, 6, 10)}, ""},
		"a restart":                        {[]answers{follower, follower.at(1, 1, 7).restarted()}, ""},
		"a conflict":                       {[]answers{follower, follower.at(8, 8, 8)}, ""},
		"a deposed leader":                 {[]answers{leader, next.at(20, 20, 20), leader}, ""},
		"truncated":                        {[]answers{follower, follower.at(8, 8, 7)}, "n1 truncated its log to index 7, although it had committed index 8"},
		"a leader with a short log": {[]answers{leader, next.at(5, 5, 7)},
			"n2 is the leader of term 3 with a log that ends at index 7, although index 8 was already committed"},
	}.check(t)
}
