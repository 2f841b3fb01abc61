package verdict

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/observe/panics"
	"raftlab/chaos/internal/record"
	"raftlab/harness/workload"
	"raftlab/internal/harness/control"
	"raftlab/linearizability"
	judging "raftlab/linearizability/judge"
	"raftlab/linearizability/transactions"
)

// This file converts the runs without a format version, which 770ae26e and earlier have written, when they are opened. No other code knows
// their releases. The files stay as they are, and so does the stored verdict.
//
// What such a run has not measured stays zero, and the checks that need it do not apply:
//
//	up to 5f4722a8   the planned overlaps, and the baseline of an application
//	up to 94f2b095   the stalls, so that a long wait is a violation without a kind
//	up to b8737008   the commands
//	up to 4b77d795   the exits, the roster, and the state and the errors of a stall
//	up to 126c3f8e   the excuses, signals from outside, and the ends of the client program

// former has the fields of run.json, record.json and check.json that today's files lack.
type former struct {
	World  string            // the backend
	Bugs   map[string]string `json:"bugs_in_logs"` // "node: line" by "kind (in function)"
	Faults []struct {
		Chain struct {
			Stall *control.Interval // a majority was connected and elected no leader; 94f2b095 has it in place of states
		}
	}
}

func readFormer(dir, name string) (f former) {
	_ = readJSON(dir, name, &f) // the caller has read the same file, and reports its error
	return f
}

// BackendIn returns the backend that the header of a history names.
func BackendIn(h linearizability.Header) string { return cmp.Or(h.Meta["backend"], h.Meta["world"]) }

func (s *Summary) upgrade(old former) {
	s.System = humanize.System(s.System)
	if name, isText := s.Options["system"].(string); isText {
		s.Options["system"] = humanize.System(name)
	}

	s.Backend = cmp.Or(s.Backend, old.World)

	for i, f := range s.Faults {
		if f.Chain != nil && f.Parts == nil {
			s.Faults[i].Parts = record.PartsFromEvents(f)
		}
	}
}

func (r *Record) upgrade(old former) {
	r.Summary.upgrade(old)

	for i, f := range r.Faults[:min(len(r.Faults), len(old.Faults))] {
		stall := old.Faults[i].Chain.Stall
		if stall == nil || f.Chain == nil {
			continue
		}

		r.Observed.Leaderless = append(r.Observed.Leaderless, *stall)
		if len(f.Chain.Spans) == 0 {
			f.Chain.Spans = []chain.Span{{Interval: *stall, Voters: f.Members}}
		}
	}
}

// upgrade converts what check.json adds to the Summary.
func (r *Result) upgrade(old former) {
	if r.Gaps == nil {
		r.Gaps = r.Observed.Leaderless
	}
	r.renameOldGap()
	r.splitBugs(old.Bugs)

	hasOnlyWords := len(r.Checks) > 0 && r.Checks[0].Verdict == Fail && r.Evidence.Violation == nil && r.Cause == nil
	if hasOnlyWords {
		r.Cause = anomalyIn(record.Open(r.Dir), r.Checks[0].Name)
	}
}

// splitBugs takes apart the sentences in which the reports of the logs were stored.
func (r *Result) splitBugs(old map[string]string) {
	for _, named := range slices.Sorted(maps.Keys(old)) {
		var b Bug
		b.Kind, b.Function = panics.Unnamed(named)
		b.Node, b.Line, _ = strings.Cut(old[named], ": ")
		r.Bugs = append(r.Bugs, b)
	}

	for i, m := range r.Moments {
		if m.Check == PanicsCheck {
			r.Moments[i].Node, r.Moments[i].Line, _ = strings.Cut(m.Sentence, ": ")
		}
	}
}

// renameOldGap is for db393ea3 and earlier, which count a stream that begins again at an old position as a repeated event.
func (r *Result) renameOldGap() {
	const repeated, oldGap = "repeated-event", "old-gap"

	sentence := r.Evidence.Sentences[repeated]
	if strings.Contains(sentence, ") began again at position ") {
		delete(r.Evidence.Sentences, repeated)
		r.Evidence.Sentences[oldGap] = sentence
	}
}

// anomalyWithin limits the time for anomalyIn, because a report without a drawing is better than one that is late.
const anomalyWithin = 10 * time.Second

// anomalyIn judges the transactions of a run again, if this check has judged them. Its name is its level, unless that is the strictest one.
func anomalyIn(run *record.Run, check string) *judging.Cause {
	var o judging.Options
	if _, err := transactions.ParseLevel(check); err == nil {
		o.Level = check
	} else if check != workload.Transactions.Checkers[0].Name {
		return nil
	}

	history, _ := run.History() // the report names a damaged file
	if len(history.Operations) == 0 || history.Operations[0].Kind != workload.Txn {
		return nil
	}

	ctx, cancel := context.WithTimeout(context.Background(), anomalyWithin)
	defer cancel()
	result, _ := judging.History(ctx, history, o) // after an error, the result has no cause
	return result.Cause()
}
