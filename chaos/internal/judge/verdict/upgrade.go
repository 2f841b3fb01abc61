package verdict

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/observe/panics"
	"raftlab/chaos/internal/record"
	"raftlab/harness/workload"
	judging "raftlab/linearizability/judge"
	"raftlab/linearizability/transactions"
)

// This file converts the check.json of a run without a format version, as package record does for the other files.

// upgrade converts what check.json adds to the Summary.
func (r *Result) upgrade() {
	var old struct {
		Bugs map[string]string `json:"bugs_in_logs"` // "node: line" by "kind (in function)"
	}
	_ = record.ReadJSON(r.Dir, checksFile, &old) // the caller has read the same file, and reports its error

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
