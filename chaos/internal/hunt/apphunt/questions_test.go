package apphunt

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/huntlist"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/declare"
	"raftlab/internal/backend/egress"
)

// withExits gives each copy of the application an undeclared exit.
func (a *app) withExits(h *hunt.Hunt, _ *swarm.Subject) {
	h.Guided = func(ctx context.Context, file, out string, guide application.Guide) (verdict.Result, error) {
		r, err := a.guided(ctx, file, out, guide)
		r.Verdict = verdict.Worst(r.Verdict, verdict.Unknown)
		r.Checks = append(r.Checks, verdict.Check{Name: checklist.ServiceExits, Verdict: verdict.Unknown})
		r.Undeclared = []declare.Missing{{Why: "worker exited with code 1", Field: "exits", Patterns: []string{"^worker"}}}
		return r, err
	}
}

func TestNoEntryPassesInACopyWithAnUndeclaredExit(t *testing.T) {
	a := newApp()
	s, dir := a.hunt(t, a.withExits)

	wantResult(t, s, verdict.Unknown)
	if s.Runs[string(verdict.Pass)] > 0 || s.Runs[summary.Asks] == 0 || !strings.Contains(s.Reason, "; 0 of ") {
		t.Errorf("the runs are %v, and the last line is: %s", s.Runs, s.Reason)
	}
	for entry, status := range statusesOf(s) {
		if status != ledger.Undeclared {
			t.Errorf("%s is %q", entry, status)
		}
	}
	for name, result := range testsOf(t, dir) {
		if result == "pass" {
			t.Errorf("%s passes in junit.xml", name)
		}
	}
}

func TestAnUndeclaredExitHidesNoFailureOfAnotherService(t *testing.T) {
	a := newApp().failing(after(killOfDB), apiWorks)
	s, _ := a.hunt(t, a.withExits)
	if s.Verdict != verdict.Fail {
		t.Errorf("%s: %s", s.Verdict, s.Reason)
	}
}

func TestTheFirstPassGoesOnToTheDependenciesOfAServiceWithAnUndeclaredExit(t *testing.T) {
	for container, wanted := range map[string]ledger.Status{"api": ledger.Undeclared, "worker": ledger.Pending} {
		a := newApp().withSteps()
		s, _ := a.hunt(t, func(h *hunt.Hunt, subject *swarm.Subject) {
			a.withExits(h, subject)
			exiting := h.Guided
			h.Until = huntlist.UntilFirstPass
			h.Guided = func(ctx context.Context, file, out string, guide application.Guide) (verdict.Result, error) {
				r, err := exiting(ctx, file, out, guide)
				r.Undeclared[0].Containers = []string{container}
				return r, err
			}
		})

		statuses := statusesOf(s)
		for _, entry := range []string{"long-cut at api → db", "stop at db", "step-reset-often at api → db: INSERT"} {
			if statuses[entry] != wanted || statuses["stop at api"] != ledger.Pending {
				t.Errorf("after an exit of %s, want %s to be %s, but the entries are %v", container, entry, wanted, statuses)
			}
		}
	}
}

func TestAHuntListsTheBlockedDestinationsOfAllCopiesOnce(t *testing.T) {
	a := newApp()
	var copies atomic.Int32
	s, _ := a.hunt(t, func(h *hunt.Hunt, _ *swarm.Subject) {
		h.Guided = func(ctx context.Context, file, out string, guide application.Guide) (verdict.Result, error) {
			r, err := a.guided(ctx, file, out, guide)
			attempt := egress.Attempt{Service: "api", Host: "db.example", Port: uint16(min(copies.Add(1), 2))}
			r.Verdict = verdict.Worst(r.Verdict, verdict.Unknown)
			r.Checks = append(r.Checks, verdict.Check{Name: checklist.Destinations, Verdict: verdict.Unknown})
			r.Undeclared = []declare.Missing{{Why: "blocked", Field: egress.OptionalField, Blocked: egress.Question{Attempts: []egress.Attempt{attempt}}}}
			return r, err
		}
	})

	wantResult(t, s, verdict.Unknown)
	for _, field := range []string{egress.OptionalField, egress.AllowedField} {
		if line := field + ": db.example:1,db.example:2"; strings.Count(s.Page(), line) != 1 {
			t.Errorf("want %s once in:\n%s", line, s.Page())
		}
	}
}

func TestAFailedGuardEndsTheHuntAndIsShownBesideAFinding(t *testing.T) {
	const attempt = "add this to x-raftlab: host-access: api"
	for want, a := range map[verdict.Verdict]*app{verdict.Unknown: newApp(), verdict.Fail: newApp().failing(after(killOfDB), invariant)} {
		s, _ := a.hunt(t, func(h *hunt.Hunt, _ *swarm.Subject) {
			h.Guided = func(ctx context.Context, file, out string, guide application.Guide) (verdict.Result, error) {
				r, err := a.guided(ctx, file, out, guide)
				if r.Verdict == verdict.Fail || want != verdict.Fail && len(r.Faults) > 0 {
					r.Obstacle = record.WrongDescription
					r.Checks = append(r.Checks, verdict.Check{Name: checklist.Run, Verdict: verdict.Environment, Reason: attempt})
				}
				if r.Obstacle != "" && r.Verdict != verdict.Fail {
					r.Verdict = verdict.Environment
				}
				return r, err
			}
		})

		if s.Verdict != want || s.GaveUp || !strings.Contains(s.Page(), "host-access: api") {
			t.Errorf("want %s, got %s after %v: %s\n%s", want, s.Verdict, s.Runs, s.Reason, s.Page())
		}
	}
}
