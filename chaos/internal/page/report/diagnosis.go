package report

import (
	"cmp"
	"strings"
	"time"

	"raftlab/chaos/internal/judge/anomaly"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/observe/exits"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/chaos/internal/record/logs"
	"raftlab/chaos/internal/story/diagnosis"
	"raftlab/internal/harness/loadgen"
	"raftlab/internal/harness/monitoring"
	"raftlab/internal/sets"
	"raftlab/linearizability"
	"raftlab/linearizability/loss"
)

// diagnose explains the violation of a cluster.
func (r Run) diagnose(v verdict.Violation) diagnosis.Diagnosis {
	v = r.toldFor(v)
	m := v.Moment
	told := diagnosis.Violation{
		Symptom: cmp.Or(v.Diagnosed(), checklist.Named(v.Check.Name).Symptom), At: m.At, Key: m.Key, Explanation: m.Explanation,
		Node: m.Node, Logged: m.Line, Function: v.Function, Exit: r.exitOf(v), Stall: r.stallOf(v), Reason: cmp.Or(m.Sentence, v.Check.Reason),
		IsWait: v.Check.Is(verdict.Waiting, verdict.Recovery),
	}
	return diagnosis.Explain(r.diagnosed(), told)
}

// toldFor returns the violation whose story stands for v, with the best moment that the run has.
func (r Run) toldFor(v verdict.Violation) verdict.Violation {
	first := r.firstMomentOf(v.Check.Name)
	lacksReport := v.Check.Name == verdict.PanicsCheck && v.Moment.Line == "" && first.Line == ""
	for _, other := range r.Violations() {
		sharesPositions := v.Check.Name == checklist.LogOrder && other.Check.Name == string(monitoring.OneLeaderPerTerm) && other.Moment.At > 0
		if sharesPositions || lacksReport && other.Moment.Line != "" {
			return other
		}
	}

	if v.Check.Name == verdict.ServerErrorsCheck && v.Kind != "" {
		v.Moment = r.momentOfError(v)
	}

	isFirst := v.Moment.Sentence == "" || v.Moment.Sentence == first.Sentence
	if v.Moment.At == 0 && isFirst && first.At > 0 {
		v.Moment = first
	}
	return v
}

// contradictionBeforeFaults returns a reply that contradicted the log before any fault, and before the wrong reply of a history. The replies
// alone can fit another order for a long time, and faults that came meanwhile have no part in the bug.
func (r Run) contradictionBeforeFaults(wrong verdict.Moment) (verdict.Violation, bool) {
	return sets.Find(r.Violations(), func(other verdict.Violation) bool {
		m := other.Moment
		contradictsLog := m.Check == checklist.LogOrder && m.Pattern == linearizability.Pattern(linearizability.ReplayEqual)
		return contradictsLog && 0 < m.At && m.At < wrong.At && len(r.faultsDuring(0, m.At)) == 0
	})
}

// momentOfError returns the first reply with one kind of server error. The check has a moment only for its first error.
func (r Run) momentOfError(v verdict.Violation) verdict.Moment {
	m := v.Moment
	if op, found := r.operation(r.ServerErrorIDs[v.Kind]); found {
		m.At = max(op.Call, op.Return)
		m.Operations = []int64{op.ID}
		m.Sentence = strings.TrimPrefix(v.Reason, v.Check.Name+": ")
	}
	return m
}

// diagnosed returns the run as package diagnosis needs it.
func (r Run) diagnosed() diagnosis.Run {
	run := diagnosis.Run{System: r.System, Samples: r.Samples, Timeline: r.Summary.Timeline(), Logs: r.timedLogs, Exceptions: r.Exceptions}
	run.Commands = r.record.Commands.Commands
	run.Roster = r.record.Members
	run.Findings = r.Observed.Findings
	run.Output = r.output
	run.Waits = r.waits
	if r.record.Ends != nil { // nil would say that the record lacks them
		run.Exits = append([]exits.Judged{}, r.record.JudgedExits()...)
	}
	run.Traffic = r.traffic
	if r.record.Final != nil {
		run.Difference = r.record.Final.Difference
	}
	if r.Observed.Inferred { // they show a deposed leader as a follower
		run.Inferred = r.Samples
		run.Samples = nil
	}
	for _, op := range r.History.Operations {
		op.ServedBy = r.node(op.ServedBy)
		run.Operations = append(run.Operations, op)
	}
	return run
}

// stallOf returns the stall that a violation is about, or nil. A stall that has lasted to the end of the load, or after which no write
// has succeeded, also explains why the healed nodes do not agree or answer.
func (r Run) stallOf(v verdict.Violation) *liveness.Stall {
	if v.Stall != nil {
		return v.Stall
	}
	for _, s := range r.Stalls {
		if s.Check == v.Check.Name {
			return &s
		}
	}
	if checklist.Named(v.Check.Name).Class != checklist.Recovery {
		return nil
	}

	var lastCall, lastWrite time.Duration
	for _, op := range loadgen.LoadByReturn(r.History.Operations) {
		lastCall = max(lastCall, op.Call)
		if op.Outcome == linearizability.OK && op.Kind != linearizability.Get {
			lastWrite = max(lastWrite, op.Call)
		}
	}
	for _, s := range r.Stalls {
		if s.To >= lastCall || s.From >= lastWrite {
			return &s
		}
	}
	return nil
}

// exitOf returns the exit of the node that a violation is about, or nil. A report in a log may be the last words of its node.
func (r Run) exitOf(v verdict.Violation) *logs.Exit {
	if v.Exit != nil {
		return v.Exit
	}
	for _, exit := range r.Exits {
		hasEndedIt := v.Moment.Line != "" && exit.HasReason(v.Moment.Node, v.Moment.Line) && (v.Function == "" || v.Function == exit.Function)
		if v.Check.Name == verdict.HealedCheck || hasEndedIt {
			return &exit
		}
	}
	return nil
}

// wrongReply returns the moment that shows a violation of the check "linearizable" most clearly. The headline, the drawing, the events and
// the cause all come from it.
func (r Run) wrongReply(v verdict.Violation) verdict.Moment {
	trace := anomaly.NewTrace(r.diagnosed().Observed())
	shown := anomaly.Violation{Symptom: anomaly.Symptom(v.Moment.Kind), At: v.Moment.At, Key: v.Moment.Key, Explanation: v.Moment.Explanation}
	if shown.Symptom == "" {
		shown = r.example(trace, v.Diagnosed())
	}

	shown = trace.Clearest(shown)
	return verdict.Moment{Check: verdict.LinearizableCheck, Kind: string(shown.Symptom), At: shown.At, Key: shown.Key, Explanation: shown.Explanation}
}

// example returns the violation for a symptom without a moment of its own. It has a symptom only if its own operations show that.
func (r Run) example(trace *anomaly.Trace, symptom anomaly.Symptom) anomaly.Violation {
	if symptom.Loses() {
		lost, found := trace.LostInTheEnd(loss.MissedWrites(r.Linearizable, r.History.Operations).Lost)
		if found {
			return lost
		}
	}

	first := r.Linearizable.Failing()[0]
	v := anomaly.Violation{Key: first.Key}
	v.Sentence = first.Message
	if first.Explanation != nil {
		v.Explanation = *first.Explanation
	}
	for _, op := range r.shown(v.Explanation) {
		v.At = max(v.At, op.Call, op.Return)
	}
	return trace.BlameStaleRead(v)
}
