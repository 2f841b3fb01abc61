package verdict

import (
	"testing"

	"raftlab/chaos/internal/application"
)

func TestASavedSchedulePassesOnlyIfItsCheckHasHeld(t *testing.T) {
	const api, db = "api works again", "db works again"

	for name, c := range map[string]struct {
		check, sick, known string
		want               Verdict
	}{
		"it holds":                       {api, "", "", Pass},
		"it fails":                       {api, "api", db, Fail},
		"it was not judged":              {application.WorkIsDone, "", "", Unknown},
		"another check fails":            {db, "api", "", Fail},
		"another one fails as known":     {db, "api", api, Pass},
		"a known finding overshadows it": {api, "db", db, Unknown},
	} {
		r := recovered()
		r.Application.Links = []application.Link{{Client: "api", Server: "db"}}
		r.Application.Regression = application.Regression{Check: c.check, Known: []string{c.known}}
		if c.sick != "" {
			r.Application.Recoveries[0].Troubles = []application.Trouble{{Service: c.sick, Container: c.sick, Symptom: application.Unhealthy}}
		}

		if got := Judge(t.Context(), r); got.Verdict != c.want {
			t.Errorf("%s: %s %s", name, got.Verdict, got.Reason)
		}
	}
}

func TestKnownDamageExcusesNoOtherViolationBesideASavedSchedule(t *testing.T) {
	for scope, want := range map[application.Scope]Verdict{application.HitRequests: Pass, application.LaterRequests: Fail} {
		r := recovered()
		r.Application.Invariants = []application.Invariant{{Rule: application.Rule{Name: "shipped"}, Runs: 1, Final: true, Output: "17", Scope: scope}}
		r.Application.Regression = application.Regression{Check: "api works again", KnownDamage: []string{"shipped"}}

		if got := Judge(t.Context(), r); got.Verdict != want {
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

	if got := Judge(t.Context(), r); got.Verdict != Unknown {
		t.Errorf("%s %s", got.Verdict, got.Reason)
	}
}
