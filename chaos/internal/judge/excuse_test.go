package judge

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/operator"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/observe/exits"
	"raftlab/chaos/internal/observe/roster"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/intervals"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
	"raftlab/internal/testenv"
	"raftlab/linearizability"
)

func hitting(kind fault.Kind, node string) []fault.Record {
	return []fault.Record{{Fault: fault.Fault{Kind: kind}, Nodes: []string{node}, From: time.Second, To: 2 * time.Second, HealedAt: 2 * time.Second}}
}

func forgottenVote(kind fault.Kind) (r record.Record) {
	r.Observed = monitoring.Observed{Samples: 9, Votes: 9, VotesCompared: 5}
	r.Observed.Findings = []monitoring.Finding{{Since: time.Second, At: time.Minute, Rule: monitoring.VotePersistent, Node: "n1", Text: "n1 forgot"}}
	r.Faults = hitting(kind, "n1")
	return r
}

func contradicted(name harness.Task, change func(*record.Record)) record.Record {
	r := withCommands(commandAboutN3(name, linearizability.OK, 20, 22)).Record
	r.Nodes = five[:3]
	r.Commands.Views = []operator.View{{Interval: fromSecond(30, 41), Witness: "n1", Leads: true, Term: 2, Node: "n3", Votes: name != harness.AddTask}}
	r.Autopilot = true
	change(&r)
	return r
}

// builtRecords need the excuses that the example store cannot show, because it has no such habit or status.
func builtRecords(t *testing.T) []record.Record {
	refusedAdd := func(r *record.Record) {
		r.Faults[0].Refused = fault.RefusedCommand{Interval: troubled, Command: "add n3"}
	}
	flood := func(r *record.Record) {
		r.Bounds = record.Bounds{Leader: time.Minute, Client: time.Minute, Converge: time.Minute}
		burst := liveness.Burst{Link: liveness.Link{From: "n1", To: "n2"}, At: intervals.Middle(troubled), Messages: 200_000}
		r.Work = liveness.Work{BusyRate: liveness.BusyRate(0), Bursts: []liveness.Burst{burst}}
	}
	unserved := func(change func(*operation)) func(*record.Record) { // a second client, which always fails during the trouble
		return func(r *record.Record) {
			r.TryAll = []int{2}
			for _, op := range r.History.Operations {
				op.Client = 2
				if isTroubled(op.Call) {
					op.Outcome = linearizability.Failed
					change(&op)
				}
				r.History.Operations = append(r.History.Operations, op)
			}
		}
	}

	transfers := withCommands(commandAboutN3(harness.TransferTask, linearizability.OK, 1, 2))
	transfers.Autopilot = true
	transfers.Commands.Commands[0].At = "n2"
	for at := 10; at < 50; at++ {
		alsoSent(harness.TransferTask, linearizability.Failed, at, at+1)(transfers)
	}

	declared := &exits.Record{Exits: []exits.Exit{{Node: "n1", Line: "panic: isolated", Reports: []string{"panic: isolated"}}}}
	declared.Deliberate = harmless(t, "isolated")

	return []record.Record{
		withLog(t, record.Record{Harmless: harmless(t, "panic: off")}, "panic: off\n"),
		withLog(t, record.Record{Ends: declared}, "panic: isolated\n"),

		forgottenVote(fault.Leave), forgottenVote(fault.OldCopy), forgottenVote(fault.Command), forgottenVote(fault.DiskHang),

		contradicted(harness.LearnerTask, func(*record.Record) {}),
		contradicted(harness.RemoveTask, func(r *record.Record) { r.Commands.Views[0].Started = 25 * time.Second }),
		contradicted(harness.AddTask, func(r *record.Record) { r.Commands.Commands[0].Effect = operator.Seen }),
		transfers.Record,

		healthy(t).refuseWrites().with(withoutWrites(11, 49)).Record,
		healthy(t).refuseWrites().with(func(r *record.Record) { r.Decided = &record.Decision{At: 12 * time.Second} }).Record,
		healthy(t).refuseWrites().with(func(r *record.Record) { r.Question = &control.Question{Why: "202 is not declared"} }).Record,
		healthy(t).chain().refuseWrites().Record,
		healthy(t).inject("crash n1,n2").refuseWrites().with(func(r *record.Record) {
			r.Faults[0].To = 20 * time.Second
			r.Observed.Leaderless = []control.Interval{troubled}
			r.Recovery = 25 * time.Second
			r.Bounds = record.Bounds{}.Or(3, harness.Pace{Recovery: r.Recovery})
		}).Record,
		healthy(t).inject("crash n3").refuseWrites().with(func(r *record.Record) { r.NoFailover = true }).Record,
		healthy(t).with(unserved(func(*operation) {})).with(func(r *record.Record) { r.Audits = []control.Interval{troubled} }).Record,
		healthy(t).with(unserved(func(op *operation) { op.Starting = op.Call/time.Second == 20 || op.Call/time.Second == 35 })).Record,
		healthy(t).inject("leave n3").with(refusedAdd).inject("pause n2").with(func(r *record.Record) { r.Faults[1].Effect = fault.Effect{} }).Record,
		healthy(t).inject("leave n3").with(refusedAdd).with(func(r *record.Record) { r.Observed.Inferred = true }).Record,
		healthy(t).inject("crash n2").with(func(r *record.Record) {
			for _, s := range r.Samples["n2"][10:85] {
				s.Status.Applied = 10
			}
		}).Record,
		healthy(t).freeze("n2").says("n2", roster.Outside, 11, 14).Record,

		healthy(t).inject("crash n1,n2").refuseWrites().with(func(r *record.Record) {
			r.Faults[0].To = 30 * time.Second
			r.Observed.Leaderless = []control.Interval{troubled}
			r.Observed.Elections = append(r.Observed.Elections, monitoring.Election{At: troubled.To, Node: "n1", Term: 2})
			r.Unmeasured = true
		}).Record,
		healthy(t).silence("n2").Record,
		healthy(t).hangWrites().Record,
		healthy(t).refuse(linearizability.Get).with(withoutWrites(9, 51)).Record,
		healthy(t).refuseWrites().spare("n3").with(flood).Record,
		healthy(t).refuseWrites().spare("n3").Record,
		{Converged: &record.Converged{Error: "404", Unreadable: "n2"}, Final: &record.FinalReads{Complete: []string{"n2"}}},
		{Summary: record.Summary{Halt: &record.Halt{}}, Converged: &record.Converged{Error: "n2 is dead"}},
	}
}

// Each rule is switched off in turn, for the first run whose record names it.
func TestEachRuleIsRecordedAndChangesARun(t *testing.T) {
	testenv.Long(t)
	names := excusedRuns(expectedChecks(t))
	var records []record.Record
	for _, name := range names {
		records = append(records, savedRecord(t, name))
	}
	records = append(records, builtRecords(t)...)

	var results []verdict.Result
	for _, r := range records {
		results = append(results, Run(t.Context(), r))
	}

	for i, row := range newJudge(record.Record{}).table.Rules {
		needs := func(n int) bool {
			if !slices.ContainsFunc(results[n].Excuses, func(e record.Excuse) bool { return e.Cause == row.Cause && e.Quote != "" }) {
				return false
			}

			j := newJudge(records[n])
			j.table.Rules = slices.Delete(j.table.Rules, i, i+1)
			strict := j.judge(t.Context())
			return checksOf(strict) != checksOf(results[n]) || results[n].Excuses[0].Verdict == verdict.Nothing && len(strict.Excuses) == 0
		}

		n := 0
		for n < len(records) && !needs(n) {
			n++
		}
		switch {
		case n == len(records):
			t.Errorf("no run needs the excuse %q; add one to write.sh", row.Cause)
		case n < len(names):
			t.Logf("%s needs: %s", names[n], row.Cause)
		}
	}
}

func TestAnExcuseHasItsCauseItsTimeAndWhatItExcused(t *testing.T) {
	r := Run(t.Context(), savedRecord(t, "majority-down-excused"))
	if len(r.Excuses) != 1 {
		t.Fatalf("want one excuse for one outage, got %+v", r.Excuses)
	}

	e := r.Excuses[0]
	crash := r.Faults[0]
	if e.Cause != "no leader could be elected" || e.Verdict != verdict.Pass || !strings.HasPrefix(e.Quote, "no leader for 2") || (e.During.From-crash.From).Abs() > time.Second {
		t.Errorf("got %+v for a fault at %v", e, crash.From)
	}
	if !slices.Contains(r.Lines(), "expected: "+e.String()) {
		t.Errorf("the console lacks it: %q", r.Lines())
	}
}

func TestARunInWhichNothingWouldFailHasNoExcuse(t *testing.T) {
	for _, name := range []string{"exit-kill-excused", "exit-stop-injected"} {
		if got := Run(t.Context(), savedRecord(t, name)).Excuses; len(got) > 0 {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}

func TestEachWarningOfAnExcuseHasAKindForHunts(t *testing.T) {
	for _, name := range []string{"tolerated-excused", "storm-excused", "autopilot-excused", "exit-disk-error-excused"} {
		r := Run(t.Context(), savedRecord(t, name))
		var warnings []string
		for _, e := range r.Excuses {
			if e.Warning != "" {
				warnings = append(warnings, e.Warning)
			}
		}
		if len(warnings) != 1 || !slices.Equal(warnings, slices.Collect(maps.Keys(r.WarningKinds))) || !slices.Contains(r.Warnings, warnings[0]) {
			t.Errorf("%s: got %+v, and the warnings %q", name, r.Excuses, r.Warnings)
		}
	}
}
