package judge

import (
	"slices"
	"testing"
	"time"

	"raftlab/internal/history/calls"
	"raftlab/linearizability"
)

// executedAt returns the operation with an attempt that a node has executed at each index.
func (o treeOp) executedAt(indexes ...uint64) treeOp {
	o.trail = new(linearizability.Trail)
	for _, index := range indexes {
		o.trail.Add(linearizability.Attempt{Outcome: linearizability.OK, Index: index})
	}
	return o
}

// until returns the operation with a reply that comes so many seconds after its call.
func (o treeOp) until(seconds time.Duration) treeOp {
	o.lasts = seconds * time.Second
	return o
}

func TestEachAnomalyOfATreeHasItsNameAndItsGuiltyOperations(t *testing.T) {
	const (
		hasV1  = `"a":{"value":"v1","version":1}`
		hasV2  = `"a":{"value":"v2","version":2}`
		hasTen = `"n":{"value":"10"}`
	)
	first := updated(putA, done, 1)
	second := updated(putAgain, done, 2)
	failedAdd := treeOp{kind: calls.Update, request: addFive, outcome: linearizability.Failed}

	for name, c := range map[string]struct {
		ops     []treeOp
		pattern linearizability.Pattern
		guilty  []int64
	}{
		"no read shows the write":        {[]treeOp{first, second, listed(hasV1, 2), listed(hasV1, 3)}, linearizability.LostWrite, []int64{3, 2}},
		"a later read shows it":          {[]treeOp{first, second, listed(hasV1, 2), listed(hasV2, 3)}, "stale-state", []int64{3, 2}},
		"no later read tells":            {[]treeOp{first, second, listed(hasV1, 2)}, "missed-write", []int64{3, 2}},
		"an add counts twice":            {[]treeOp{updated(addFive, done, 1), updated(putA, done, 3), listed(hasTen+`,"a":{}`, 3)}, "applied-twice", []int64{3, 1}},
		"its own reply shows that":       {[]treeOp{updated(addFive, `{"results":[{"keys":{`+hasTen+`}}]}`, 2)}, "applied-twice", []int64{1}},
		"a retry runs again":             {[]treeOp{first.withKey(), updated(putA, done, 2).withKey()}, "reapplied-retry", []int64{2, 1}},
		"a late attempt undoes a write":  {[]treeOp{first.executedAt(1, 3), second, listed(`"a":{"value":"v1"}`, 3)}, "applied-twice", []int64{3, 1}},
		"a read sees its first attempt":  {[]treeOp{updated(putA, done, 5).executedAt(1, 5).until(9), listed(hasV1, 2)}, "applied-twice", []int64{2, 1}},
		"a failed add has been executed": {[]treeOp{failedAdd.executedAt(1), failedAdd, listed(`"n":{"value":"5"}`, 3)}, linearizability.PhantomFailure, []int64{3, 1}},
		"nothing explains the value":     {[]treeOp{first, listed(`"a":{"value":"v9"}`, 2)}, "wrong-reply", []int64{2, 1}},
	} {
		f := judgeTree(t, c.ops...)
		v := f.Evidence.(Result).Violation
		if v == nil || v.Pattern != c.pattern || !slices.Equal(f.Operations, c.guilty) {
			t.Errorf("%s: got %+v, want %s of %v", name, v, c.pattern, c.guilty)
		}
	}
}
