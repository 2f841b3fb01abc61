package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/observe/exits"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/chaos/internal/record/logs"
	"raftlab/chaos/internal/story/diagnosis"
	"raftlab/internal/harness/loadgen"
	"raftlab/internal/harness/monitoring"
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
		if sharesPositions || r.precedesFaults(other, v) || lacksReport && other.Moment.Line != "" {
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

// precedesFaults reports whether a reply contradicted the log before any fault, and so before the lost write that v seems to be. The
// replies alone can fit another order for a long time, and faults that came meanwhile have no part in the bug.
func (r Run) precedesFaults(other, v verdict.Violation) bool {
	m := other.Moment
	contradictsLog := m.Check == checklist.LogOrder && m.Pattern == linearizability.Pattern(linearizability.ReplayEqual)
	isEarlier := v.Check.Name == verdict.LinearizableCheck && 0 < m.At && m.At < v.Moment.At
	return contradictsLog && isEarlier && len(r.faultsDuring(0, m.At)) == 0
}

// momentOfError returns the reply that the reason of one kind of server error names. The check has a moment only for its first error.
func (r Run) momentOfError(v verdict.Violation) verdict.Moment {
	m := v.Moment
	for _, op := range r.History.Operations {
		if op.Bug && strings.Contains(v.Reason, fmt.Sprintf("(operation #%d)", op.ID)) {
			m.At = max(op.Call, op.Return)
			m.Operations = []int64{op.ID}
			m.Sentence = strings.TrimPrefix(v.Reason, v.Check.Name+": ")
			break
		}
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

// wrongReply returns the moment of a violation of the check "linearizable". Unless package diagnosis has told it apart, that is the one of
// the first failing key, or of the first with a lost write.
func (r Run) wrongReply(v verdict.Violation) verdict.Moment {
	if v.Moment.Kind != "" {
		return v.Moment
	}

	failing := r.Linearizable.Failing()
	first := failing[0]
	lost := loss.MissedWrites(r.Linearizable, r.History.Operations).Lost
	for _, k := range slices.Backward(failing) {
		if v.Diagnosed().Loses() && slices.Contains(lost, k.Key) {
			first = k
		}
	}

	m := verdict.Moment{Check: verdict.LinearizableCheck, Kind: v.Kind, Key: first.Key}
	m.Sentence = first.Message
	if first.Explanation != nil {
		m.Explanation = *first.Explanation
	}
	for _, op := range r.shown(m.Explanation) {
		m.At = max(m.At, op.Call, op.Return)
	}
	return m
}
