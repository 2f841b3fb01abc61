package apphunt

import (
	"maps"
	"testing"
	"time"

	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/huntlist"
	"raftlab/chaos/internal/hunt/known"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/testenv"
)

// continuing lets a hunt begin some days after the first, and read an earlier one.
func continuing(day int, earlier string, lasts time.Duration) option {
	return func(h *hunt.Hunt, _ *swarm.Subject) {
		time.Sleep(time.Duration(day) * 24 * time.Hour) // in the bubble
		h.Earlier = []string{earlier}
		h.Deadline = time.Now().Add(lasts)
	}
}

func TestShortHuntsInARowCoverTheListButCountOnlyTheirOwnEntries(t *testing.T) {
	testenv.Long(t)
	var s summary.Summary
	dir := t.TempDir()
	covered := map[string]bool{}

	for day := range 6 {
		s, dir = newApp().withSteps().hunt(t, continuing(day, dir, 7*time.Minute))
		passed := huntlist.WithStatus(s.Table.Cells, ledger.Passed)
		if s.Verdict != verdict.Pass || len(passed) == len(s.Table.Cells) {
			t.Fatalf("day %d: %s %s", day, s.Verdict, s.Reason)
		}
		for _, c := range passed {
			covered[c.Name()] = true
		}
	}
	if len(covered) != len(s.Table.Cells) {
		t.Errorf("%d of %d entries are covered", len(covered), len(s.Table.Cells))
	}
}

func TestWhatHasFailedBeforeFollowsTheFirstPass(t *testing.T) {
	a := newApp().failing(after("crash db 1m5s"), workerWorks)
	_, dir := a.hunt(t)
	s, _ := a.hunt(t, continuing(1, dir, time.Hour), untilFirstPass)
	wantResult(t, s, verdict.Fail, deadWorker+" after long-kill at db")
}

func TestTheCellsOfAHuntWithoutStatusesGetThemFromTheirCounts(t *testing.T) {
	s, err := summary.Parse([]byte(`{"verdict": "FAIL", "findings": [{"checks": ["paid"], "safety": true}], "application": {"cells": [
		{"target": "a", "fault": "kill", "listed": true, "proven": 1},
		{"target": "b", "fault": "kill", "listed": true, "failed": ["paid"]},
		{"target": "c", "fault": "kill", "listed": true}]}}`))
	if err != nil {
		t.Fatal(err)
	}

	want := map[string]ledger.Status{"kill at a": ledger.Passed, "kill at b": ledger.Failed, "kill at c": ledger.Pending}
	if !maps.Equal(statusesOf(s), want) {
		t.Errorf("the entries are %v", statusesOf(s))
	}
}

func TestAnOldPassTakesNoStepOutOfAShortHunt(t *testing.T) {
	_, dir := newApp().withSteps().hunt(t)
	s, _ := newApp().withSteps().failing(after(lostUpdate), invariant).hunt(t, continuing(1, dir, time.Hour), untilFirstPass)
	wantResult(t, s, verdict.Fail, violated+" if UPDATE from api to db is lost with a reset")
}

func TestAFindingThatIsNoLongerKnownFollowsTheFirstPass(t *testing.T) {
	a := newApp().failing(after("crash db 1m5s"), workerWorks)
	_, dir := a.hunt(t, accepting(known.Finding{Check: workerWorks, Entries: []string{"long-kill at db"}}))
	s, _ := a.hunt(t, continuing(1, dir, time.Hour), untilFirstPass)
	wantResult(t, s, verdict.Fail, deadWorker+" after long-kill at db")
}
