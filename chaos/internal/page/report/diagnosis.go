package report

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/observe/exits"
	"raftlab/chaos/internal/observe/panics"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/chaos/internal/story/diagnosis"
	"raftlab/internal/harness/loadgen"
	"raftlab/internal/harness/monitoring"
	"raftlab/linearizability"
)

// diagnose explains the violation of a cluster.
func (r Run) diagnose(m verdict.Moment) diagnosis.Diagnosis {
	rivals, hasRivals := r.moment(string(monitoring.OneLeaderPerTerm), "")
	if m.Check == checklist.LogOrder && hasRivals { // each of them hands out the same positions
		m = rivals
	}

	v := diagnosis.Violation{Symptom: checklist.Named(m.Check).Symptom, At: m.At, Key: m.Key, Explanation: m.Explanation}
	_, v.Function = panics.Unnamed(m.Kind)
	v.Exit = r.exitOf(m)
	v.Stall = r.stallOf(m)
	for _, c := range r.Checks {
		if c.Name == m.Check {
			v.Reason = cmp.Or(m.Sentence, c.Reason)
		}
	}
	if m.Check == linearizableCheck {
		v.Symptom = diagnosis.Symptom(m.Kind)
	}

	run := diagnosis.Run{System: r.System, Samples: r.Samples, Timeline: r.Summary.Timeline(), Logs: r.timedLogs, Exceptions: r.exceptions}
	run.Commands = r.record.Commands.Commands
	run.Roster = r.record.Members
	run.Findings = r.Observed.Findings
	run.Output = r.output
	run.Waits = r.waits
	if r.record.Ends != nil { // nil would say that the record lacks them
		halt := r.record.Halt
		isKillAtHalt := func(e exits.Judged) bool { return halt != nil && e.At >= halt.At }
		run.Exits = slices.DeleteFunc(append([]exits.Judged{}, r.record.Ends.Judge()...), isKillAtHalt)
	}
	run.Traffic = r.traffic
	if r.Observed.Inferred { // they show a deposed leader as a follower
		run.Inferred = r.Samples
		run.Samples = nil
	}
	for _, op := range r.History.Operations {
		op.ServedBy = r.node(op.ServedBy)
		run.Operations = append(run.Operations, op)
	}
	return diagnosis.Explain(run, v)
}

// bugInLog returns the report of a kind, or else any. The moment of the check has only the first report, and only in virtual time.
func (r Run) bugInLog(first verdict.Moment, kind string) verdict.Moment {
	if r.bugs[kind] == "" && first.Sentence == "" && len(r.bugs) > 0 {
		kind = slices.Min(slices.Collect(maps.Keys(r.bugs)))
	}
	if r.bugs[kind] == "" {
		return first
	}

	m := verdict.Moment{Check: first.Check, Kind: kind}
	m.Sentence = r.bugs[kind]
	if m.Sentence == first.Sentence {
		m.At = first.At
	}
	return m
}

// stallOf returns the stall that a violation is about, or nil. A stall that has lasted to the end of the load, or after which no write
// has succeeded, also explains why the healed nodes do not agree or answer.
func (r Run) stallOf(m verdict.Moment) *liveness.Stall {
	for _, s := range r.stalls {
		if s.Check == m.Check && (m.Kind == "" || m.Kind == s.Kind()) {
			return &s
		}
	}
	if checklist.Named(m.Check).Class != checklist.Recovery {
		return nil
	}

	var lastCall, lastWrite time.Duration
	for _, op := range loadgen.LoadByReturn(r.History.Operations) {
		lastCall = max(lastCall, op.Call)
		if op.Outcome == linearizability.OK && op.Kind != linearizability.Get {
			lastWrite = max(lastWrite, op.Call)
		}
	}
	for _, s := range r.stalls {
		if s.To >= lastCall || s.From >= lastWrite {
			return &s
		}
	}
	return nil
}

// exitOf returns the exit of the node that a violation is about, or nil.
func (r Run) exitOf(m verdict.Moment) *diagnosis.Exit {
	_, function := panics.Unnamed(m.Kind)
	for _, exit := range r.exits {
		ofKind := m.Check == verdict.HealedCheck && slices.Contains([]string{"", exit.Kind(), panics.Named(exit.Kind(), exit.Function)}, m.Kind)
		ofPanic := m.Check == verdict.PanicsCheck && exit.HasReason(exit.Node, m.Sentence) && (function == "" || function == exit.Function)
		if ofKind || ofPanic {
			return &exit
		}
	}
	return nil
}

// symptoms returns the violations that the check "linearizable" has told apart, those with lost writes first.
func (r Run) symptoms() []verdict.Moment {
	var losses, others []verdict.Moment
	for _, m := range r.moments {
		switch {
		case m.Check != linearizableCheck || m.Kind == "":
		case diagnosis.Symptom(m.Kind).Loses():
			losses = append(losses, m)
		default:
			others = append(others, m)
		}
	}
	return append(losses, others...)
}

// wrongReply returns the violation of the check "linearizable" that has a kind, or else the gravest, which need not be the earliest.
func (r Run) wrongReply(kind string) verdict.Moment {
	for _, m := range r.symptoms() {
		if kind == "" || m.Kind == kind {
			return m
		}
	}

	failing := r.Linearizable.Failing()
	first := failing[0]
	lost := verdict.MissedWrites(r.Linearizable, r.History.Operations).Lost
	for _, k := range slices.Backward(failing) {
		if diagnosis.Symptom(kind).Loses() && slices.Contains(lost, k.Key) {
			first = k
		}
	}

	m := verdict.Moment{Check: linearizableCheck, Kind: kind, Key: first.Key}
	m.Sentence = first.Message
	if first.Explanation != nil {
		m.Explanation = *first.Explanation
	}
	for _, op := range r.shown(m.Explanation) {
		m.At = max(m.At, op.Call, op.Return)
	}
	return m
}

// furtherSymptoms returns a fact for each symptom of the history that the headline is not about.
func (r Run) furtherSymptoms() (facts []Fact) {
	all := r.symptoms()
	for _, m := range all[min(1, len(all)):] {
		s := r.StoryOf(m.Check, m.Kind)
		facts = append(facts, Fact{Label: "also", Text: s.Headline + " " + s.Lead})
	}
	return facts
}
