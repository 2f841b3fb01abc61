package judge

import (
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
)

// recovered is the record of an application that has survived a crash of its database.
func recovered() record.Record {
	crash := fault.Record{Number: 1, Fault: fault.Fault{Kind: fault.Crash, Target: "db"}, Nodes: []string{"db"},
		Members: []string{"api", "db"},
		From:    time.Second, InForce: time.Second, To: 2 * time.Second, HealedAt: 2 * time.Second,
		Evidence: fault.Evidence{Outcome: fault.Verified}}
	r := record.Record{Planned: []string{"crash db"}, Healed: &record.Healed{}}
	r.Faults, r.Application = []fault.Record{crash}, &application.Record{
		Containers: []application.Container{{Name: "api", Service: "api"}, {Name: "db", Service: "db"}}, Bound: 30 * time.Second,
		Recoveries: []application.Recovery{{Fault: 1, From: 2 * time.Second}, {From: 2 * time.Second}},
	}
	return r
}

func TestAnApplicationPassesOnlyWithEvidenceForEachCheck(t *testing.T) {
	trouble := func(symptom application.Symptom) func(*record.Record) {
		return func(r *record.Record) {
			r.Application.Recoveries = []application.Recovery{{Fault: 1, From: 2 * time.Second, Took: 30 * time.Second,
				Troubles: []application.Trouble{
					{Service: "api", Container: "api", Symptom: symptom, Detail: "is " + string(symptom), Since: time.Second}}}}
		}
	}
	invariant := func(i application.Invariant) func(*record.Record) {
		i.Name = "charged once"
		return func(r *record.Record) { r.Application.Invariants = []application.Invariant{i} }
	}
	for name, c := range map[string]struct {
		change func(*record.Record)
		want   verdict.Verdict
		says   string
	}{
		"all works":           {func(*record.Record) {}, verdict.Pass, "2 services recovered from 1 fault; no data was checked"},
		"a service is sick":   {trouble(application.Unhealthy), verdict.Fail, "api does not recover: after fault #1 (kill db), api is unhealthy"},
		"the lab cannot look": {trouble(application.Unseen), verdict.Unknown, "api is not seen"},
		"no look at the end": {func(r *record.Record) { r.Application.Recoveries = r.Application.Recoveries[:1] }, verdict.Unknown,
			"before the final check"},
		"a fault is unproven":  {func(r *record.Record) { r.Faults[0].Evidence.Outcome = fault.Indeterminate }, verdict.Unknown, "not verified"},
		"a fault is left out":  {func(r *record.Record) { r.Planned = append(r.Planned, "pause api") }, verdict.Unknown, "never injected"},
		"an invariant holds":   {invariant(application.Invariant{Runs: 3, Final: true}), verdict.Pass, "1 invariant held"},
		"it is violated":       {invariant(application.Invariant{Runs: 3, Output: "7\n9"}), verdict.Fail, `"charged once" is violated: 7, 9`},
		"even without a fault": {invariant(application.Invariant{Runs: 1, Output: "7", Faultless: true}), verdict.Fail, "without any fault"},
		"it never ran":         {invariant(application.Invariant{Problem: "psql: not found"}), verdict.Unknown, "it never gave a result: psql: not found"},
		"not at the end":       {invariant(application.Invariant{Runs: 3}), verdict.Unknown, "did not run at the end"},
		"a heal has failed": {func(r *record.Record) {
			trouble(application.Down)(r)
			r.Healed.Problems = []string{"fault #1 may still be in force"}
		}, verdict.Unknown, "not fully healed"},
	} {
		r := recovered()
		c.change(&r)
		got := Run(t.Context(), r)
		if got.Verdict != c.want || !strings.Contains(got.Reason, c.says) || strings.Contains(got.Reason, "clients") {
			t.Errorf("%s: the verdict is %s (%s), want %s with %q", name, got.Verdict, got.Reason, c.want, c.says)
		}
	}
}

func TestAServiceBesideAClusterThatIsNoLongerHealthyFailsTheRun(t *testing.T) {
	beside := recovered().Application
	beside.Recoveries[1].Troubles = []application.Trouble{{Service: "api", Container: "api", Symptom: application.Unhealthy,
		Detail: "is sick"}}
	got := Run(t.Context(), record.Record{Beside: beside})
	if got.Verdict != verdict.Fail || !strings.HasPrefix(got.Reason, "api does not recover: api is sick") {
		t.Errorf("the verdict is %s (%s)", got.Verdict, got.Reason)
	}
}

func TestATroubleNamesEveryFaultSinceTheLastRecovery(t *testing.T) {
	for inside, want := range map[int]string{
		0: "after fault #2 (pause api), api has ended",
		1: "after faults #2 (pause api) and #3 (kill db), api has ended",
		4: "after faults #2, #3, #4, #5 and #6, api has ended",
	} {
		r := recovered()
		outer := r.Faults[0]
		outer.Number, outer.Fault, outer.Nodes = 2, fault.Fault{Kind: fault.Pause, Target: "api"}, []string{"api"}
		outer.From, outer.InForce, outer.To, outer.HealedAt = 10*time.Second, 10*time.Second, 20*time.Second, 20*time.Second
		r.Faults = append(r.Faults, outer)
		for i := range inside {
			f, at := r.Faults[0], time.Duration(11+2*i)*time.Second
			f.Number, f.From, f.InForce, f.To, f.HealedAt = 3+i, at, at, at+time.Second, at+time.Second
			r.Faults = append(r.Faults, f)
		}
		r.Application.Recoveries[1] = application.Recovery{Fault: 2, From: outer.HealedAt, Troubles: []application.Trouble{
			{Service: "api", Container: "api", Symptom: application.Down, Detail: "has ended", Since: 12 * time.Second}}}
		if got := Run(t.Context(), r); got.Verdict != verdict.Fail || !strings.Contains(got.Reason, want) {
			t.Errorf("with %d faults inside the pause, the verdict is %s (%s), want FAIL with %q", inside, got.Verdict, got.Reason, want)
		}
	}
}

func TestOnlyABurstWithAClearTrendShowsThatTheApplicationCatchesUp(t *testing.T) {
	for want, caughtUp := range map[verdict.Verdict][]int{verdict.Pass: {1}, verdict.Nothing: nil} {
		r := recovered()
		r.Faults[0].Fault = fault.Fault{Kind: fault.Burst, Target: fault.All}
		r.Application.CaughtUp = caughtUp

		checks := Run(t.Context(), r).Checks
		if !slices.ContainsFunc(checks, func(c verdict.Check) bool { return c.Name == "the application catches up" && c.Verdict == want }) {
			t.Errorf("want %s among %+v", want, checks)
		}
	}
}

func TestASlowRecoveryIsToldFromNone(t *testing.T) {
	for want, late := range map[string]application.Lateness{
		"api recovers too slowly: after fault #1 (kill db), api fails; back after 56 s; the limit is 30 s":       {BackAfter: 56 * time.Second},
		"api does not recover: after fault #1 (kill db), api fails; still broken after 180 s; the limit is 30 s": {BrokenAfter: 3 * time.Minute},
	} {
		r := recovered()
		sick := application.Trouble{Service: "api", Container: "api", Symptom: application.Unhealthy, Detail: "fails", Lateness: late}
		r.Application.Recoveries[0].Troubles = []application.Trouble{sick}

		if got := Run(t.Context(), r); got.Verdict != verdict.Fail || !strings.HasPrefix(got.Reason, want) {
			t.Errorf("the verdict is %s (%s), want FAIL (%s)", got.Verdict, got.Reason, want)
		}
	}
}

func TestACheckThatTheRunHasSkippedDoesNotPass(t *testing.T) {
	sickDB := func(r *record.Record) {
		r.Application.Recoveries[0].Troubles = []application.Trouble{{Service: "db", Container: "db", Symptom: application.Unhealthy}}
	}

	for name, c := range map[string]struct {
		check  string
		change func(*record.Record)
	}{
		"its server has failed": {"api works again", func(r *record.Record) {
			sickDB(r)
			r.Application.Links = []application.Link{{Client: "api", Server: "db"}}
		}},
		"the wait was interrupted": {"api works again", func(r *record.Record) {
			sickDB(r)
			r.Interrupted = true
		}},
		"a burst has locked it out": {"the load of api succeeds", func(r *record.Record) {
			r.Application.Load = []application.Command{{Service: "api"}}
			r.Application.LockedOut = true
		}},
	} {
		r := recovered()
		c.change(&r)

		checks := Run(t.Context(), r).Checks
		if got := checks[slices.IndexFunc(checks, func(other verdict.Check) bool { return other.Name == c.check })]; got.Verdict != verdict.Nothing {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

func TestAPassDoesNotSayThatAnOutsideServiceWorkedAgain(t *testing.T) {
	r := recovered()
	r.Application.Containers[1].Outside = true
	if got := Run(t.Context(), r); !strings.HasPrefix(got.Reason, "1 service recovered") {
		t.Errorf("the verdict is %s (%s)", got.Verdict, got.Reason)
	}
}
