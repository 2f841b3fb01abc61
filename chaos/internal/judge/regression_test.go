package judge

import (
	"testing"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/judge/verdict"
)

func TestASavedSchedulePassesOnlyIfItsCheckHasHeld(t *testing.T) {
	const api, db = "api works again", "db works again"

	for name, c := range map[string]struct {
		check, sick, known string
		want               verdict.Verdict
	}{
		"it holds":                       {api, "", "", verdict.Pass},
		"it fails":                       {api, "api", db, verdict.Fail},
		"it was not judged":              {application.WorkIsDone, "", "", verdict.Unknown},
		"another check fails":            {db, "api", "", verdict.Fail},
		"another one fails as known":     {db, "api", api, verdict.Pass},
		"a known finding overshadows it": {api, "db", db, verdict.Unknown},
	} {
		r := recovered()
		r.Application.Links = []application.Link{{Client: "api", Server: "db"}}
		r.Application.Regression = application.Regression{Check: c.check, Known: []string{c.known}}
		if c.sick != "" {
			r.Application.Recoveries[0].Troubles = []application.Trouble{{Service: c.sick, Container: c.sick, Symptom: application.Unhealthy}}
		}

		if got := Run(t.Context(), r); got.Verdict != c.want {
			t.Errorf("%s: %s %s", name, got.Verdict, got.Reason)
		}
	}
}

func TestKnownDamageExcusesNoOtherViolationBesideASavedSchedule(t *testing.T) {
	for scope, want := range map[application.Scope]verdict.Verdict{application.HitRequests: verdict.Pass, application.LaterRequests: verdict.Fail} {
		r := recovered()
		r.Application.Invariants = []application.Invariant{{Rule: application.Rule{Name: "shipped"}, Runs: 1, Final: true, Output: "17", Scope: scope}}
		r.Application.Regression = application.Regression{Check: "api works again", KnownDamage: []string{"shipped"}}

		if got := Run(t.Context(), r); got.Verdict != want {
			t.Errorf("with %s requests: %s %s", scope, got.Verdict, got.Reason)
		}
	}
}

func TestKnownDamageDoesNotExcuseAnInvariantThatThenGivesNoResult(t *testing.T) {
	r := recovered()
	r.Application.Invariants = []application.Invariant{
		{Rule: application.Rule{Name: "shipped"}, Runs: 1, Output: "17", Scope: application.HitRequests, Problem: "exit code 2"},
	}
	r.Application.Regression = application.Regression{Check: "api works again", KnownDamage: []string{"shipped"}}

	if got := Run(t.Context(), r); got.Verdict != verdict.Unknown {
		t.Errorf("%s %s", got.Verdict, got.Reason)
	}
}
