package history

import (
	"cmp"
	"context"
	"slices"

	"raftlab/chaos/internal/judge/anomaly"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/internal/sets"
	"raftlab/linearizability"
	judging "raftlab/linearizability/judge"
	"raftlab/linearizability/loss"
)

// This file classifies the violations of a failed checker, and picks the one that all output shows.

// momentsOf returns each violation of a checker with its kind and its guilty operations.
func momentsOf(ctx context.Context, rec *record.Record, name string, f linearizability.Finding) (all []verdict.Moment) {
	evidence, _ := f.Evidence.(judging.Result)
	switch {
	case f.Verdict != verdict.Fail:
	case f.Report != nil:
		for _, k := range f.Report.Failing() {
			if k.Explanation != nil {
				all = append(all, verdict.Moment{Check: name, Key: k.Key, Explanation: *k.Explanation})
			}
		}
		for _, v := range anomalies(ctx, rec, *f.Report) {
			all = append(all, verdict.Moment{Check: name, Kind: string(v.Symptom), Key: v.Key, Explanation: v.Explanation})
		}
	case len(evidence.Firsts) > 0:
		for _, v := range evidence.Firsts {
			all = append(all, verdict.Moment{Check: name, Kind: string(v.Pattern), Key: v.Key, Explanation: *v.Report(nil).Explanation})
		}
	default:
		all = append(all, verdict.Moment{Check: name, Sentence: f.Reason, Operations: f.Operations})
	}
	return all
}

// timed gives each violation the time at which the last of its operations has ended, and leaves out those without one.
func timed(rec *record.Record, moments []verdict.Moment) (all []verdict.Moment) {
	for _, m := range moments {
		for _, op := range rec.History.Operations {
			if slices.Contains(m.Operations, op.ID) {
				m.At = max(m.At, op.Call, op.Return)
			}
		}
		if m.At > 0 {
			all = append(all, m)
		}
	}
	return all
}

// anomalies returns the symptoms of a failed history of registers. If the run does not tell them apart, it returns the first violation.
func anomalies(ctx context.Context, rec *record.Record, report linearizability.Report) []anomaly.Violation {
	run := anomaly.Run{Operations: rec.History.Operations, Samples: rec.Samples, Timeline: rec.Timeline()}
	named := anomaly.Separate(ctx, run, report)
	if len(named) > 0 {
		return named
	}

	first, found := anomaly.Earliest(ctx, run, report)
	if !found {
		return nil
	}
	return []anomaly.Violation{first}
}

// examples returns the moments that may stand for a failed history of registers: its lost writes if it has any, and otherwise the
// violations that package anomaly has found.
func examples(rec *record.Record, all []verdict.Moment, report linearizability.Report) []verdict.Moment {
	named := sets.Filter(all, func(m verdict.Moment) bool { return m.Kind != "" })
	losses := sets.Filter(named, func(m verdict.Moment) bool { return anomaly.Symptom(m.Kind).Loses() })

	switch {
	case len(losses) > 0:
		return losses
	case len(named) > 0:
		return named
	}

	lost := loss.MissedWrites(report, rec.History.Operations).Lost
	if len(lost) == 0 {
		return all
	}
	return sets.Filter(all, func(m verdict.Moment) bool {
		return slices.Contains(lost, m.Key) && slices.ContainsFunc(report.Keys, func(k linearizability.KeyReport) bool {
			return k.Key == m.Key && k.Explanation != nil && k.Explanation.Sentence == m.Sentence
		})
	})
}

// withExample chooses the one violation of registers that all output shows: the earliest of the examples.
func withExample(rec *record.Record, moments []verdict.Moment, f linearizability.Finding) linearizability.Finding {
	if f.Verdict != verdict.Fail || f.Report == nil {
		return f
	}
	examples := examples(rec, moments, *f.Report)
	if len(examples) == 0 {
		return f
	}
	example := slices.MinFunc(examples, func(a, b verdict.Moment) int { return cmp.Compare(a.At, b.At) })

	report := *f.Report
	report.Keys = slices.Clone(report.Keys)
	for i, k := range report.Keys {
		if k.Key == example.Key && k.Verdict == verdict.Fail {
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
