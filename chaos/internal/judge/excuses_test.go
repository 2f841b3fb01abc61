package judge

import (
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
	"raftlab/linearizability"
)

// byFailure has a verdict for each column of the general excuses.
type byFailure [checklist.Remains + 1]verdict.Verdict

// failures contains, for each kind of failure, the check that reports it, and a change that plants it into a correct run. The run has the
// fault `pause n3` from 10 s to 30 s, and its load ends at 45 s.
var failures = [checklist.Remains + 1]struct {
	name, check string
	plant       func(*record.Record)
}{
	checklist.Wrong: {"wrong data", "server errors", func(r *record.Record) { r.History.Operations[5].Bug = true }},
	checklist.Waits: {"availability", checklist.Availability, func(r *record.Record) {
		r.Observed.Leaderless = []control.Interval{{From: 12 * time.Second, To: 28 * time.Second}}
		silence(*r, r.History.Operations)
	}},
	checklist.Terms: {"new terms", checklist.Availability, func(r *record.Record) {
		r.Observed.Terms = []monitoring.Term{{At: 0, Term: 1}, {At: 20 * time.Second, Term: 21}}
	}},
	checklist.Converges: {"converged", checklist.Converged, func(r *record.Record) { r.Converged.Error = "n1 has another state" }},
	checklist.Finals:    {"final reads", checklist.FinalReads, func(r *record.Record) { r.Final.Late, r.Final.Error = true, "no answer" }},
	checklist.Remains:   {"ended, left behind", "nothing left behind", func(r *record.Record) { r.Closed.Left = []string{"container n1"} }},
}

// correct returns the record of a run in which only the coverage check lacks evidence.
func correct(t *testing.T) record.Record {
	r, ops := lively()
	f, err := fault.ParseFault("pause n3")
	if err != nil {
		t.Fatal(err)
	}
	w := fault.Record{Number: 1, Fault: f, Nodes: []string{"n3"}, Leader: "n1", Term: 1, From: 10 * time.Second, To: 30 * time.Second, Evidence: fault.Evidence{Outcome: fault.Verified}}
	w.SetEffects(five, fault.Effect{})
	settled := control.Interval{From: 46 * time.Second, To: 50 * time.Second}
	return record.Record{Summary: record.Summary{Faults: []fault.Record{w}}, History: linearizability.History{Operations: ops}, TryAll: []int{1}, Bounds: record.Bounds{}.Or(5, harness.Pace{}),
		Healed: &record.Healed{}, Converged: &record.Converged{Interval: settled}, Final: &record.FinalReads{Interval: settled}, Closed: &record.Closed{}, Observed: r.Observed}
}

func verdictOf(r verdict.Result, check string) verdict.Check {
	for _, c := range r.Checks {
		if c.Name == check {
			return c
		}
	}
	return verdict.Check{}
}

// The rows repeat the table of package expected, so that nobody changes what excuses a failure by accident.
func TestEachCauseExcusesOnlyTheFailuresThatItCanExplain(t *testing.T) {
	during := func(r *record.Record, text string, waits bool, nodes ...string) {
		f, err := fault.ParseFault(text)
		if err != nil {
			t.Fatal(err)
		}
		w := fault.Record{Number: 2, Fault: f, Nodes: nodes, From: 31 * time.Second, To: 31 * time.Second, Leader: "n1", Evidence: fault.Evidence{Outcome: fault.Verified, Waits: waits}}
		if !waits {
			w.From, w.To = 11*time.Second, 29*time.Second
		} else {
			w.From, w.To = 5*time.Second, 6*time.Second
		}
		w.SetEffects(five, fault.Effect{})
		r.Faults = append(r.Faults, w)
	}
	for _, row := range []struct {
		cause   string
		present func(*record.Record)
		want    byFailure
	}{
		{"nothing", func(*record.Record) {}, byFailure{verdict.Fail, verdict.Fail, verdict.Fail, verdict.Fail, verdict.Fail, verdict.Fail}},
		{"three of five nodes were down", func(r *record.Record) { during(r, "crash n2,n4,n5", false, "n2", "n4", "n5") }, byFailure{verdict.Fail, verdict.Pass, verdict.Pass, verdict.Fail, verdict.Fail, verdict.Fail}},
		{"the lab did not forward connections", func(r *record.Record) {
			r.Interruptions = []control.Interval{{From: 11 * time.Second, To: 29 * time.Second}, {From: 45 * time.Second, To: 47 * time.Second}}
		}, byFailure{verdict.Fail, verdict.Pass, verdict.Fail, verdict.Environment, verdict.Environment, verdict.Fail}},
		{"one node at a time executes reads", func(r *record.Record) { r.Final.OneAtATime = true }, byFailure{verdict.Fail, verdict.Fail, verdict.Fail, verdict.Fail, verdict.Unknown, verdict.Fail}},
		{"a power cut failed", func(r *record.Record) { r.Failed.Disk = "no answer" }, byFailure{verdict.Unknown, verdict.Unknown, verdict.Unknown, verdict.Unknown, verdict.Unknown, verdict.Unknown}},
		{"the repair of a flipped bit took writes from a node", func(r *record.Record) {
			during(r, "bit-flip n3", true, "n3")
			r.Faults[1].Refusals = []fault.Refusal{{Node: "n3", Undone: true}}
		}, byFailure{verdict.Unknown, verdict.Unknown, verdict.Unknown, verdict.Unknown, verdict.Unknown, verdict.Unknown}},
		{"the platform was slow", func(r *record.Record) { r.Failed.Slow = "no answer" }, byFailure{verdict.Fail, verdict.Unknown, verdict.Unknown, verdict.Unknown, verdict.Unknown, verdict.Unknown}},
		{"a heal failed", func(r *record.Record) { r.Healed.Problems = []string{"n3 is paused"} }, byFailure{verdict.Fail, verdict.Unknown, verdict.Unknown, verdict.Unknown, verdict.Unknown, verdict.Fail}},
		{"all nodes were slow", func(r *record.Record) { during(r, "cpu all", false, five...) }, byFailure{verdict.Fail, verdict.Unknown, verdict.Pass, verdict.Fail, verdict.Fail, verdict.Fail}},
		{"a changed clock disturbed timers", func(r *record.Record) { during(r, "clock-skew n3", true, "n3") }, byFailure{verdict.Fail, verdict.Unknown, verdict.Fail, verdict.Unknown, verdict.Unknown, verdict.Fail}},
	} {
		for k, planted := range failures {
			r := correct(t)
			planted.plant(&r)
			row.present(&r)
			if c := verdictOf(Run(t.Context(), r), planted.check); c.Verdict != row.want[k] {
				t.Errorf("%s, and the planted failure is %q: want %s, got %+v", row.cause, planted.name, row.want[k], c)
			}
		}
	}
}

func TestACheckSaysThatItsFailureWasExcused(t *testing.T) {
	for want, problems := range map[bool][]string{false: nil, true: {"n3 is paused"}} {
		r := record.Record{Healed: &record.Healed{Problems: problems}, Final: &record.FinalReads{Late: true}}
		if c := checkOf(r, checklist.FinalReads); c.Excused != want {
			t.Errorf("after heals with the problems %q: got %+v", problems, c)
		}
	}
}
