package verdict

import (
	"cmp"
	"context"
	"slices"
	"time"

	"raftlab/chaos/internal/judge/anomaly"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/internal/sets"
	"raftlab/linearizability"
	judging "raftlab/linearizability/judge"
	"raftlab/linearizability/loss"
)

// Moment says from when on the record of a run proves a violation. A check has one for each kind of violation that it tells apart. A long
// wait has none.
type Moment struct {
	Check string        `json:"check"`
	Kind  string        `json:"kind,omitempty"` // a pattern such as missed-event; empty for the check as a whole
	At    time.Duration `json:"at_ns"`
	Key   string        `json:"key,omitempty"`
	Node  string        `json:"node,omitempty"` // whose log has Line
	Line  string        `json:"line,omitempty"` // that reports a bug; empty for the other checks
	// Explanation has the operations that show the violation, if clients have seen it.
	linearizability.Explanation
}

// loggedBy returns the moment of a report in a log, without its time.
func loggedBy(node, line string) Moment {
	return Moment{Check: PanicsCheck, Node: node, Line: line, Explanation: linearizability.Explanation{Sentence: node + ": " + line}}
}

// noteFinding adds the moments of a checker of the history.
func (j *judge) noteFinding(ctx context.Context, check string, f linearizability.Finding) {
	evidence, _ := f.Evidence.(judging.Result)
	switch {
	case f.Verdict != Fail:
	case f.Report != nil:
		for _, k := range f.Report.Failing() {
			if k.Explanation != nil {
				j.noteShown(Moment{Check: check, Key: k.Key, Explanation: *k.Explanation})
			}
		}
		for _, v := range j.diagnose(ctx, *f.Report) {
			j.noteShown(Moment{Check: check, Kind: string(v.Symptom), Key: v.Key, Explanation: v.Explanation})
		}
	case len(evidence.Firsts) > 0:
		for _, v := range evidence.Firsts {
			j.noteShown(Moment{Check: check, Kind: string(v.Pattern), Key: v.Key, Explanation: *v.Report(nil).Explanation})
		}
	default:
		j.noteShown(Moment{Check: check, Explanation: linearizability.Explanation{Sentence: f.Reason, Operations: f.Operations}})
	}
}

// diagnose returns the symptoms of a failed history of registers. If the run does not tell them apart, it returns the first violation.
func (j *judge) diagnose(ctx context.Context, report linearizability.Report) []anomaly.Violation {
	named := anomaly.Separate(ctx, j.diagnosed(), report)
	if len(named) > 0 {
		return named
	}

	first, found := anomaly.Earliest(ctx, j.diagnosed(), report)
	if !found {
		return nil
	}
	return []anomaly.Violation{first}
}

// examples returns the moments that may stand for a failed history of registers: its lost writes if it has any, and otherwise the
// violations that package anomaly has found.
func (j *judge) examples(check string, report linearizability.Report) []Moment {
	all := sets.Filter(j.result.Moments, func(m Moment) bool { return m.Check == check })
	named := sets.Filter(all, func(m Moment) bool { return m.Kind != "" })
	losses := sets.Filter(named, func(m Moment) bool { return anomaly.Symptom(m.Kind).Loses() })

	switch {
	case len(losses) > 0:
		return losses
	case len(named) > 0:
		return named
	}

	lost := loss.MissedWrites(report, j.History.Operations).Lost
	if len(lost) == 0 {
		return all
	}
	return sets.Filter(all, func(m Moment) bool {
		return slices.Contains(lost, m.Key) && slices.ContainsFunc(report.Keys, func(k linearizability.KeyReport) bool {
			return k.Key == m.Key && k.Explanation != nil && k.Explanation.Sentence == m.Sentence
		})
	})
}

// withExample chooses the one violation of registers that all output shows: the earliest of the examples.
func (j *judge) withExample(check string, f linearizability.Finding) linearizability.Finding {
	if f.Verdict != Fail || f.Report == nil {
		return f
	}
	examples := j.examples(check, *f.Report)
	if len(examples) == 0 {
		return f
	}
	example := slices.MinFunc(examples, func(a, b Moment) int { return cmp.Compare(a.At, b.At) })

	report := *f.Report
	report.Keys = slices.Clone(report.Keys)
	for i, k := range report.Keys {
		if k.Key == example.Key && k.Verdict == Fail {
			report.Keys[i].Example = true
			report.Keys[i].Message = example.Sentence
			report.Keys[i].Explanation = &example.Explanation
		}
	}

	shown := report.Finding()
	f.Report = shown.Report
	f.Reason = shown.Reason
	f.Operations = shown.Operations
	return f
}

// noteShown adds a violation at the time at which the last of its operations has ended.
func (j *judge) noteShown(m Moment) {
	for _, op := range j.History.Operations {
		if slices.Contains(m.Operations, op.ID) {
			m.At = max(m.At, op.Call, op.Return)
		}
	}
	if m.At > 0 {
		j.result.Moments = append(j.result.Moments, m)
	}
}

// completeMoments adds the moments of the other checks, and keeps the earliest of each kind whose check has failed.
func (j *judge) completeMoments() {
	r := &j.result
	for _, v := range r.LogOrder.Violations {
		shown := linearizability.Explanation{Sentence: v.Sentence, Operations: v.Operations}
		j.noteShown(Moment{Check: checklist.LogOrder, Key: v.Key, Explanation: shown})
	}
	for _, f := range j.Observed.Findings {
		r.Moments = append(r.Moments, Moment{Check: string(f.Rule), At: f.At, Explanation: linearizability.Explanation{Sentence: f.Text}})
	}
	for _, log := range j.logs {
		if log.bugAt > 0 {
			m := loggedBy(log.Node, log.Bug)
			m.At = log.bugAt
			r.Moments = append(r.Moments, m)
		}
	}

	ops := j.History.Operations
	if i := slices.IndexFunc(ops, func(op linearizability.Operation) bool { return op.Bug }); i >= 0 {
		shown := linearizability.Explanation{Sentence: checkServerErrors(ops[i:i+1], j.AnsweredBy).Reason, Operations: []int64{ops[i].ID}}
		j.noteShown(Moment{Check: ServerErrorsCheck, Key: ops[i].Key, Explanation: shown})
	}

	slices.SortStableFunc(r.Moments, func(a, b Moment) int { return cmp.Compare(a.At, b.At) })
	var kept []Moment
	for _, m := range r.Moments {
		failed := slices.ContainsFunc(r.Checks, func(c Check) bool { return c.Name == m.Check && c.Verdict == Fail })
		known := slices.ContainsFunc(kept, func(other Moment) bool { return other.Check == m.Check && other.Kind == m.Kind })
		if failed && !known {
			kept = append(kept, m)
		}
	}
	r.Moments = kept
}
