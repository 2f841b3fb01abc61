package diagnosis

import (
	"slices"
	"testing"

	"raftlab/chaos/internal/judge/anomaly"
	"raftlab/linearizability"
)

func unanswered(op operation) operation {
	op.Outcome = linearizability.Unknown
	op.Return = 0
	return op
}

func absent(read operation) operation {
	read.Got = nil
	return read
}

func deleting(op operation) operation {
	op.Kind = linearizability.Delete
	return op
}

func TestOneReadThatOrdersTwoWritesIsTheStaleOne(t *testing.T) {
	stale := get("n1", "x", 600)
	for name, run := range map[string]Run{
		"the earlier put has an unknown outcome": failover(unanswered(put("n1", "x", 400)), put("n1", "y", 500), stale, final("y")),
		"the puts overlap":                       failover(put("n1", "x", 499), put("n1", "y", 500), stale, get("n1", "y", 700), final("y")),
	} {
		all := separated(t, run)
		if len(all) != 1 || all[0].Symptom.Class() != anomaly.StaleRead || all[0].At != stale.Return {
			t.Errorf("%s: got %+v, want only the stale read at %v", name, all, stale.Return)
		}
	}
}

func TestOneReadProvesNoLoss(t *testing.T) {
	atCurrentState := []operation{elsewhere(put("n2", "x", 2100)), elsewhere(get("n2", "x", 2200))}
	for name, ops := range map[string][]operation{
		"one read misses the write": append(atCurrentState, put("n1", "b", 500), get("n2", "a", 2300), put("n2", "c", 2400)),
		"a put overlaps a delete":   {put("n1", "x", 499), deleting(put("n1", "", 500)), get("n1", "x", 600), absent(final(""))},
		"one read has seen it":      {unanswered(put("n1", "b", 500)), get("n1", "b", 600), final("a")},
	} {
		all := separated(t, failover(ops...))
		if len(all) == 0 || slices.ContainsFunc(all, func(v Violation) bool { return v.Symptom.Loses() }) {
			t.Errorf("%s: got %+v, want a violation without a loss", name, all)
		}
	}
}

func TestTwoReadsOfAnUnansweredWriteProveItsLoss(t *testing.T) {
	all := separated(t, failover(unanswered(put("n1", "b", 500)), get("n1", "b", 600), get("n1", "b", 700), final("a")))
	if len(all) != 1 || all[0].Symptom != anomaly.LostWrite {
		t.Errorf("got %+v", all)
	}
}
