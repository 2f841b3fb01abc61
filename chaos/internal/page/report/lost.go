package report

import (
	"fmt"
	"slices"

	"raftlab/chaos/internal/humanize"
	"raftlab/harness"
	"raftlab/linearizability"
	"raftlab/linearizability/loss"
)

// lostLabel begins the answer to the first question after a FAIL: were acknowledged writes lost?
const lostLabel = "lost writes"

// lostRegisters answers for registers. `proven` means that the first violation itself shows a lost write.
func (r Run) lostRegisters(missed loss.Missed, proven bool) Fact {
	final := map[string]bool{}
	for _, op := range r.History.Operations {
		final[op.Key] = final[op.Key] || op.Phase == harness.FinalReads && op.Outcome == linearizability.OK
	}
	failing := r.Linearizable.Failing()
	unread := slices.DeleteFunc(slices.Clone(failing), func(k linearizability.KeyReport) bool { return final[k.Key] })
	var text string
	switch {
	case len(missed.Lost) > 0 || proven:
		text = "Yes."
	case len(unread) > 0:
		text = fmt.Sprintf("Inconclusive: %s with a violation had no final read.", humanize.Count(len(unread), "key"))
	default:
		text = "None found by the final reads. They cannot detect a lost write that was later overwritten."
	}
	if details := missed.String(); details != "" {
		text += " " + sentenced(details)
	}
	return Fact{Label: lostLabel, Text: text}
}

// lostObjects answers for the other workloads, if their checker has stored its evidence.
func (r Run) lostObjects() []Fact {
	v := r.Evidence.Violation
	switch n := r.Evidence.Violations[linearizability.LostWrite]; {
	case v == nil:
		return nil
	case n > 0 || v.Pattern == linearizability.LostWrite:
		return []Fact{{Label: lostLabel, Text: "Yes: no operation ever returned what an acknowledged write had stored."}}
	}
	return []Fact{{Label: lostLabel, Text: "Inconclusive: this kind of violation can mask a lost write."}}
}
