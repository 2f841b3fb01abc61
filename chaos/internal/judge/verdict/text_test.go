package verdict

import (
	"strings"
	"testing"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/record"
	"raftlab/linearizability"
)

func TestEachVerdictNamesTheLimitsOfTheRun(t *testing.T) {
	const limit = "the program called sync, which was refused"
	for _, v := range []Verdict{Pass, Fail, Unknown, Environment} {
		r := Result{Summary: record.Summary{Verdict: v, Limits: []string{limit}}, Checks: []Check{{Name: "a", Verdict: v}}}
		if strings.Contains(r.reason(false), limit) || !strings.Contains(r.Text(), "\nnot covered: "+limit+"\n") {
			t.Errorf("%s: want the limit on a line of its own, and not in %q:\n%s", v, r.reason(false), r.Text())
		}
	}
}

func TestARunSaysWhatHeldInItsHistory(t *testing.T) {
	for want, c := range map[string]Check{
		"history strictly serializable: 9 transactions":         {Name: "strictly serializable", Verdict: Pass, Looked: "9 transactions"},
		"history not linearizable; 1 key checked by porcupine":  {Name: "linearizable", Verdict: Fail, Looked: "more", CheckedBy: "1 key checked by porcupine"},
		`history violates "one holder at a time"; 5 operations`: {Name: "one holder at a time", Verdict: Fail, Looked: "5 operations"},
		`history inconclusive for "keys expire on time"`:        {Name: "keys expire on time", Verdict: Unknown},
	} {
		r := Result{Checks: []Check{c, {Name: checklist.LogOrder, Verdict: Nothing}, {Name: checklist.Converged, Verdict: Pass}}}
		got := strings.Join(r.Lines(), "\n")
		if !strings.Contains(got, "\n"+want+"\n") || strings.Count(got, "history") != 1 {
			t.Errorf("want the line %q in\n%s", want, got)
		}
	}
}

func TestAFailedRunCountsTheKeysThatAreNotLinearizable(t *testing.T) {
	r := Result{Checks: []Check{{Name: "linearizable", Verdict: Fail, CheckedBy: "all 3 keys checked by porcupine"}, {Name: checklist.LogOrder}}}
	r.Linearizable.Keys = []linearizability.KeyReport{{Verdict: Fail}, {Verdict: Pass}, {Verdict: Fail}}

	if want := "\nhistory not linearizable on 2 keys; all 3 keys checked by porcupine\n"; !strings.Contains(r.Text(), want) {
		t.Errorf("want the line %q in\n%s", want, r.Text())
	}
}

func TestTheVerdictSaysThatTheLeaderWasNotKnown(t *testing.T) {
	r := Result{}
	r.Verdict = Pass
	r.Faults = []fault.Record{{Fault: fault.Fault{Kind: fault.Partition, Target: fault.Leader}, Nodes: []string{"n1"}}}
	if want := "the leader was unknown"; !strings.Contains(r.Text(), want) {
		t.Errorf("the lab did not know the target of a fault at the leader, but the summary is %q; want %q", r.Text(), want)
	}
	r.Faults[0].Leader, r.Faults[0].Evidence.Outcome = "n1", fault.Verified
	if want := "no violation found in 0 operations and 1 fault"; r.reason(false) != want || len(r.Caveats()) > 0 {
		t.Errorf("the leader was known, and the reason is %q; want %q", r.reason(false), want)
	}
}

func TestTheSummarySaysWhetherTheWorkloadIsEmulated(t *testing.T) {
	for _, emulated := range []bool{false, true} {
		text := Result{Emulated: emulated}.Text()
		if strings.Contains(text, Emulation) != emulated {
			t.Errorf("emulated is %v, and the summary:\n%s", emulated, text)
		}
	}
}
