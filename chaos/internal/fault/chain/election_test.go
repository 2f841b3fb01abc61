package chain

import (
	"slices"
	"testing"
	"testing/synctest"
)

func TestALeaderCountsOnlyIfItsWholeGroupKnowsNoLaterTerm(t *testing.T) {
	for name, c := range map[string]struct {
		seen statuses
		want string
	}{
		"current":       {statuses{"n1": {Role: "leader", Term: 3}, "n2": {Term: 3}}, "n1"},
		"deposed":       {statuses{"n1": {Role: "leader", Term: 3}, "n2": {Term: 4}}, ""},
		"one is silent": {statuses{"n1": {Role: "leader", Term: 3}}, ""},
		"without terms": {statuses{"n1": {Role: "leader"}, "n2": {}}, ""},
	} {
		if got := c.seen.leader([]string{"n1", "n2"}); got != c.want {
			t.Errorf("%s: the leader is %q, want %q", name, got, c.want)
		}
	}
}

func TestANodeThatHasOnlyLearntATermIsNoCandidateOfIt(t *testing.T) {
	e := newCampaigns(1)
	e.told["n2"] = 2
	e.see(statuses{"n1": {Role: "follower", Term: 2}, "n2": {Role: "follower", Term: 2}})
	e.see(statuses{"n1": {Role: "follower", Term: 2}, "n2": {Role: "candidate", Term: 2}}) // its pre-vote for term 3

	if got := e.candidates([]string{"n1", "n2"}); !slices.Equal(got, []string{"n1"}) {
		t.Errorf("the candidates are %v, want n1", got)
	}
}

func TestTheLabDelaysAVoteAndNotTheGossipBeforeIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := gossiping(t)
		late := &lateMessages{journal: inRound(), gate: w.gate}
		e := &election{Reign: &Reign{Majority: group{"n1", "n2"}}, campaigns: newCampaigns(1), gate: w.gate, late: late}
		e.campaigns.see(statuses{"n1": {Term: 2}, "n2": {Role: "candidate", Term: 2}})

		e.holdVotes(t.Context(), "n2", w.gate.waiting(anyLink))
		if len(late.waiting) > 0 {
			t.Fatalf("%q has been taken for a vote", late.waiting[0].data)
		}

		w.send(0, "vote")
		e.holdVotes(t.Context(), "n2", w.gate.waiting(anyLink))
		if len(late.waiting) != 1 || string(late.waiting[0].data) != "vote" {
			t.Errorf("%d messages are late, want only the vote", len(late.waiting))
		}
	})
}

func TestAnInferredTermAloneProvesNoCampaign(t *testing.T) {
	e := newCampaigns(1)
	e.see(statuses{"n1": {Role: "follower", Term: 2, Inferred: true}, "n2": {Role: "follower", Term: 2, Inferred: true}})
	e.see(statuses{"n1": {Role: "follower", Term: 2, Inferred: true}, "n2": {Role: "candidate", Term: 2, Inferred: true}})

	if got := e.candidates([]string{"n1", "n2"}); !slices.Equal(got, []string{"n2"}) {
		t.Errorf("the candidates are %v, want n2", got)
	}
}
