package hunt

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/search/swarm"
	"raftlab/chaos/internal/steps"
	"raftlab/chaos/schedule"
	"raftlab/chaos/verdict"
	"raftlab/internal/sleep"
)

// stepped stands in for the runs of an application with three steps. Trials that follow each other at once share one check.
type stepped struct {
	*app
	// violation returns the output of the invariant after these trials.
	violation func([]steps.Trial) string
	absent    string // a message that never comes
}

func newStepped() *stepped {
	s := &stepped{app: newApp(), violation: func([]steps.Trial) string { return "" }}
	var listed []steps.Listed
	for _, message := range []string{"INSERT", "COMMIT", "UPDATE"} {
		listed = append(listed, steps.Listed{Step: steps.Step{Kind: steps.Kind{Sender: "api", Receiver: "db", Message: message}, Nth: 1}})
	}
	s.Baseline = &application.Baseline{Steps: steps.Catalog{Requests: []steps.Request{{Steps: listed}}}}
	return s
}

func (s *stepped) execute(ctx context.Context, file, out string, _ time.Duration) (r verdict.Result, err error) {
	text, _ := os.ReadFile(file)
	run, err := schedule.ParseSchedule(strings.NewReader(string(text)))
	if err != nil {
		return r, err
	}
	seen := s.Record
	seen.Invariants = slices.Clone(s.Invariants)
	rule := &seen.Invariants[0]
	r.Dir, r.Verdict, r.Application = out, verdict.Pass, &seen
	if !sleep.For(ctx, time.Minute) {
		r.Verdict, r.Interrupted = verdict.Unknown, true
		return r, nil
	}

	for i, e := range run.Events {
		at := time.Duration(i+1) * time.Minute
		trial, record := s.try(i+1, e, at)
		seen.Trials = append(seen.Trials, trial)
		r.Faults = append(r.Faults, record)
		if i+1 < len(run.Events) && run.Events[i+1].When.Time == e.When.Time+e.For {
			continue
		}

		seen.Recoveries = append(seen.Recoveries, application.Recovery{Fault: i + 1, From: record.HealedAt})
		if rule.Output = s.violation(seen.Trials); rule.Output != "" {
			rule.At = at + 10*time.Second
			r.Verdict, r.Reason = verdict.Fail, invariant
			r.Checks = []verdict.Check{{Name: invariant, Verdict: verdict.Fail, Class: verdict.Safety, Reason: rule.Output}}
			return r, nil
		}
		rule.HeldAt = at + 10*time.Second
	}
	rule.Final = true
	return r, nil
}

func (s *stepped) try(number int, e schedule.Event, at time.Duration) (steps.Trial, fault.Record) {
	strike, _ := application.StrikeOf(e.Fault)
	trial := steps.Trial{Number: number, Strike: strike, Struck: 1, Requests: []steps.Execution{{ID: 1e8 + int64(number)}}}
	trial.Lines = []steps.Line{{Sender: "api", Receiver: "db", Message: strike.Message, Note: "struck", Fault: true}}

	record := s.inject(number, e, at)
	record.Nodes = []string{"api", "db"}
	if strike.Message == s.absent {
		trial.Struck = 0
		record.Evidence.Outcome = fault.Unmet
	}
	return trial, record
}

func (s *stepped) hunt(t *testing.T) (Summary, string) {
	t.Helper()
	summary, _ := s.app.hunt(t, func(h *Hunt, subject *swarm.Subject) {
		h.Execute = s.execute
		h.Deadline = time.Now().Add(3 * time.Hour)
		subject.Only = []string{"step"}
	})
	return summary, summary.page()
}

func isLateCommit(t steps.Trial) bool {
	return t.Strike.Message == "COMMIT" && t.Strike.Label() == "late"
}

func TestAFindingNamesItsStepWhetherTheInvariantPrintsAnIdOrNot(t *testing.T) {
	for _, printsID := range []bool{true, false} {
		s := newStepped()
		s.violation = func(trials []steps.Trial) string {
			i := slices.IndexFunc(trials, isLateCommit)
			switch {
			case i < 0:
				return ""
			case printsID:
				return fmt.Sprint(trials[i].Requests[0].ID)
			}
			return "1 row"
		}

		summary, page := s.hunt(t)
		const title = `## Finding 1: the invariant "jobs are done" is violated if COMMIT from api to db comes late`
		if len(summary.Findings) != 1 || !strings.Contains(page, title) || !strings.Contains(page, "api → db  COMMIT  ✗ struck") {
			t.Errorf("prints the id: %v\n%s", printsID, page)
		}
		if !strings.Contains(summary.Reason, "one request has 3 steps; 18 of 18 faults at them were tried") {
			t.Errorf("prints the id: %v; the other trials of the batch were not all tried again: %s", printsID, summary.Reason)
		}
	}
}

func TestNoStepIsBlamedThatHasNotFailedAlone(t *testing.T) {
	s := newStepped()
	s.violation = func(trials []steps.Trial) string {
		if i := slices.IndexFunc(trials, isLateCommit); i > 0 {
			return fmt.Sprint(trials[i].Requests[0].ID)
		}
		return ""
	}

	summary, page := s.hunt(t)
	if summary.Verdict != verdict.Fail || summary.Findings[0].Step != nil || strings.Contains(summary.Findings[0].title(), "COMMIT") {
		t.Error(page)
	}
}

func TestAPassCountsTheStepsThatWereNotReached(t *testing.T) {
	s := newStepped()
	s.absent = "UPDATE"

	summary, page := s.hunt(t)
	const extent = "12 of 18 faults at them were tried, and 6 did not reach their step"
	if summary.Verdict != verdict.Pass || !strings.Contains(summary.Reason, extent) || !strings.Contains(page, "messages that are no steps") {
		t.Error(page)
	}
}

func TestAFindingByTheClockGetsTheStepThatExplainsItBeforeTheHuntEnds(t *testing.T) {
	s := newStepped()
	s.breaks = func(groups []string, _ time.Duration) bool { return slices.Contains(groups, "kill at api") }
	s.violation = func(trials []steps.Trial) string {
		isCause := func(t steps.Trial) bool { return t.Strike.Message == "COMMIT" && t.Strike.Fault == steps.KillSender }
		if slices.ContainsFunc(trials, isCause) {
			return "17"
		}
		return ""
	}

	summary, _ := s.app.hunt(t, func(h *Hunt, _ *swarm.Subject) {
		h.UntilFail = true
		h.Execute = func(ctx context.Context, file, out string, within time.Duration) (verdict.Result, error) {
			if text, _ := os.ReadFile(file); strings.Contains(string(text), " step ") {
				return s.execute(ctx, file, out, within)
			}
			return s.app.execute(ctx, file, out, within)
		}
	})
	if len(summary.Findings) != 1 || !strings.HasSuffix(summary.Findings[0].title(), "if api is killed after it has sent COMMIT to db") {
		t.Error(summary.page())
	}
}
