package judge

import (
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/internal/harness/control"
)

// withDeadlock adds a chain that has ended long before the planted failures, so that only its deadlock can excuse them.
func withDeadlock(r *record.Record, from, to time.Duration) {
	deadlock := chain.Deadlock{Interval: control.Interval{From: from, To: to}, Command: "remove n2"}
	r.Faults = append(r.Faults, fault.Record{
		Number: 2, Fault: fault.Fault{Kind: fault.Chain, Target: fault.All}, From: time.Second, To: 2 * time.Second, Members: five,
		Parts: []fault.Record{}, Chain: &chain.Record{Deadlocks: []chain.Deadlock{deadlock}},
	})
}

func TestADeadlockExcusesOnlyTheStallsInItsTime(t *testing.T) {
	for _, c := range []struct {
		name     string
		from, to time.Duration
		want     byFailure
	}{
		{"it lasts", 11 * time.Second, 0, byFailure{verdict.Fail, verdict.Pass, verdict.Unknown, verdict.Unknown, verdict.Unknown, verdict.Fail}},
		{"it has ended before", time.Second, 2 * time.Second, byFailure{verdict.Fail, verdict.Fail, verdict.Fail, verdict.Fail, verdict.Fail, verdict.Fail}},
		{"it begins later", 31 * time.Second, 0, byFailure{verdict.Fail, verdict.Fail, verdict.Fail, verdict.Unknown, verdict.Unknown, verdict.Fail}},
	} {
		for k, planted := range failures {
			r := correct(t)
			planted.plant(&r)
			withDeadlock(&r, c.from, c.to)
			if got := verdictOf(Run(t.Context(), r), planted.check); got.Verdict != c.want[k] {
				t.Errorf("%s, and the planted failure is %q: want %s, got %+v", c.name, planted.name, c.want[k], got)
			}
		}
	}
}

func TestAWarningNamesTheChangeThatExcusesAStall(t *testing.T) {
	r := correct(t)
	failures[checklist.Waits].plant(&r)
	withDeadlock(&r, 11*time.Second, 0)

	warnings := Run(t.Context(), r).Warnings
	if !slices.ContainsFunc(warnings, func(text string) bool { return strings.Contains(text, "remove n2") }) {
		t.Errorf("got the warnings %q", warnings)
	}
}

func TestADeadlockExcusesNoStallUnderALeaderThatKeepsItsTerm(t *testing.T) {
	for want, run := range map[verdict.Verdict]*cluster{
		verdict.Fail: healthy(t).refuseWrites(),
		verdict.Pass: healthy(t).refuseWrites().report("n2", campaigning),
	} {
		withDeadlock(&run.Record, troubled.From, troubled.To)
		if _, got := run.judged(); got.Verdict != want {
			t.Errorf("want %s, got %+v", want, got)
		}
	}
}
