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
func momentsOf(name string, f linearizability.Finding, found []anomaly.Violation) (all []verdict.Moment) {
	evidence, _ := f.Evidence.(judging.Result)
	switch {
	case f.Verdict != verdict.Fail:
	case f.Report != nil:
		for _, k := range f.Report.Failing() {
			if k.Explanation != nil {
				all = append(all, verdict.Moment{Check: name, Key: k.Key, Explanation: *k.Explanation})
			}
		}
		for _, v := range found {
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
func anomalies(ctx context.Context, rec *record.Record, f linearizability.Finding) []anomaly.Violation {
	if f.Verdict != verdict.Fail || f.Report == nil {
		return nil
	}

	run := observed(rec)
	named := anomaly.Separate(ctx, run, *f.Report)
	if len(named) > 0 {
		return named
	}

	first, found := anomaly.Earliest(ctx, run, *f.Report)
	if !found {
		return nil
	}
	return []anomaly.Violation{first}
}

func observed(rec *record.Record) anomaly.Run {
	return anomaly.Run{Operations: rec.History.Operations, Samples: rec.Samples, Timeline: rec.Timeline()}
}

// exampleOf returns the violation that stands for a failed history of registers: its first lost write if it has any, and otherwise the
// first of the anomalies.
func exampleOf(rec *record.Record, found []anomaly.Violation, report linearizability.Report) anomaly.Violation {
	byTime := func(a, b anomaly.Violation) int { return cmp.Compare(a.At, b.At) }

	losses := sets.Filter(found, func(v anomaly.Violation) bool { return v.Symptom.Loses() })
	if len(losses) > 0 {
		return slices.MinFunc(losses, byTime)
	}

	lostKeys := loss.MissedWrites(report, rec.History.Operations).Lost
	if lost, isLost := anomaly.NewTrace(observed(rec)).LostInTheEnd(lostKeys); isLost {
		return lost
	}
	return slices.MinFunc(found, byTime)
}

// withExample chooses the one violation of registers that all output shows.
func withExample(rec *record.Record, found []anomaly.Violation, f linearizability.Finding) linearizability.Finding {
	if len(found) == 0 {
		return f
	}
	example := exampleOf(rec, found, *f.Report)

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
