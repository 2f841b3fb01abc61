package judge

import (
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/judge/check"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/observe/roster"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/intervals"
	"raftlab/internal/harness/control"
	"raftlab/linearizability"
)

// withCAS adds a cas after each put. It fails if `fails` says so.
func withCAS(fails func(operation) bool) func(*record.Record) {
	return func(r *record.Record) {
		for _, op := range r.History.Operations {
			if op.Kind != linearizability.Put {
				continue
			}

			op.Kind = linearizability.CAS
			if fails(op) {
				op.Outcome = linearizability.Failed
				op.Error = "not now"
			}
			r.History.Operations = append(r.History.Operations, op)
		}
	}
}

func within(during control.Interval, nodes ...string) func(operation) bool {
	return func(op operation) bool {
		return slices.Contains(nodes, op.Node) && during.From <= op.Call && op.Call < during.To
	}
}

func TestAFunctionThatHasWorkedFailsIfItDiesWithoutAFault(t *testing.T) {
	all := five[:3]
	mostlyAborted := func(op operation) bool { return op.Call > 80*time.Second || op.Call/time.Second%10 != 0 }
	servedAsLeader := func(op operation) bool { return op.Node == "n3" || op.Node == "n2" && op.Call > 10*time.Second }
	repeatedUntil82s := func(r *record.Record) { // only the time after the last fault is long enough for a bound
		for i := range 9 {
			f := r.Faults[0]
			f.Number = i + 2
			f.From = time.Duration(9*i+9) * time.Second
			f.InForce, f.To, f.HealedAt = f.From, f.From+time.Second, f.From+time.Second
			r.Faults = append(r.Faults, f)
		}
		r.Faults = r.Faults[1:]
	}
	ledAtFirst := func(r *record.Record) {
		for _, s := range r.Samples["n2"][:12] {
			s.Status.Role = "leader"
		}
	}

	for name, c := range map[string]struct {
		run   *cluster
		fails bool
	}{
		"at all nodes":                 {healthy(t).with(withCAS(within(fromSecond(80, 100), all...))), true},
		"at one node":                  {healthy(t).with(withCAS(within(fromSecond(60, 100), "n2"))), true},
		"at both followers":            {healthy(t).with(withCAS(within(fromSecond(60, 100), "n2", "n3"))), true},
		"beyond the heal":              {healthy(t).inject("pause n2").with(withCAS(within(fromSecond(10, 100), "n2"))), true},
		"since an earlier fault":       {healthy(t).inject("pause n2").with(repeatedUntil82s).with(withCAS(within(fromSecond(3, 100), all...))), true},
		"only during the fault":        {healthy(t).inject("pause n2").with(withCAS(within(troubled, "n2"))), false},
		"at all, within the bound":     {healthy(t).with(withCAS(within(fromSecond(90, 100), all...))), false},
		"at one, within its bound":     {healthy(t).with(withCAS(within(fromSecond(80, 100), "n2"))), false},
		"it has never worked":          {healthy(t).with(withCAS(within(intervals.Always, all...))), false},
		"followers never serve it":     {healthy(t).with(withCAS(within(intervals.Always, "n2", "n3"))), false},
		"it served only as the leader": {healthy(t).with(ledAtFirst).with(withCAS(servedAsLeader)), false},
		"it has always failed often":   {healthy(t).with(withCAS(mostlyAborted)), false},
	} {
		result, _ := c.run.judged()
		got := verdictOf(result, checklist.Function("cas"))
		if (got.Verdict == verdict.Fail) != c.fails || c.fails && !strings.Contains(got.Reason, "not now") {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}

func TestAFunctionWithoutASuccessIsUnknownAndItsLineLeavesItOut(t *testing.T) {
	run := healthy(t).with(withCAS(within(intervals.Always, five...)))
	run.Functions = []linearizability.Kind{linearizability.Get, linearizability.Put, linearizability.CAS}
	run.Declared = []string{"get", "put", "cas", "status"}

	result, _ := run.judged()
	got := verdictOf(result, checklist.Coverage)
	if got.Verdict != verdict.Unknown || !strings.HasSuffix(got.Reason, "functions: get,put,status") {
		t.Errorf("got %+v", got)
	}
}

func TestAVoterThatTheStoreDropsNeedsAnAutopilot(t *testing.T) {
	for _, c := range []struct {
		fault                 string
		autopilot, isDoubtful bool
	}{{"pause n2", false, true}, {"pause n2", true, false}, {"leave n2", false, false}} {
		run := healthy(t).inject(c.fault).says("n2", roster.Outside, 11, 14)
		run.Autopilot = c.autopilot

		result, _ := run.judged()
		got := verdictOf(result, checklist.Coverage)
		if strings.Contains(got.Reason, check.AutopilotLine) != c.isDoubtful {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}

func TestANodeThatHasNotJoinedBeforeTheFaultsNeedsAnAutopilot(t *testing.T) {
	for _, autopilot := range []bool{false, true} {
		run := healthy(t).inject("crash n3")
		run.Unjoined = []string{"n3"}
		run.Autopilot = autopilot

		result, _ := run.judged()
		got := verdictOf(result, checklist.Coverage)
		if strings.Contains(got.Reason, "n3 had not joined") == autopilot || (len(result.Undeclared) == 0) != autopilot {
			t.Errorf("autopilot %v: got %+v and %+v", autopilot, got, result.Undeclared)
		}
	}
}

func TestANodeThatHangsBeforeTheFaultsGetsNoAdviceAboutAnAutopilot(t *testing.T) {
	run := healthy(t).inject("crash n3").silence("n2")
	run.ScheduleFrom = intervals.Middle(troubled)
	run.Unjoined = []string{"n2"}

	result, _ := run.judged()
	got := verdictOf(result, checklist.Coverage)
	if got.Verdict != verdict.Unknown || !strings.Contains(got.Reason, "n2 returned no status") || len(result.Undeclared) > 0 {
		t.Errorf("got %+v and %+v", got, result.Undeclared)
	}
}
