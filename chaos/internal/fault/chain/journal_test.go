package chain

import (
	"slices"
	"testing"
)

// inRound returns a journal whose first round has begun.
func inRound() *journal {
	j := &journal{stop: func() {}}
	j.beginRound()
	return j
}

func TestARoundKeepsTheReasonOfItsFirstMiss(t *testing.T) {
	j := inRound()
	j.beginItem()
	j.miss("first")
	j.beginItem()
	j.beginItem()
	j.miss("second")

	if r := j.Rounds[0]; r.Missed != "first" || !slices.Equal(r.Met, []bool{false, true, false}) {
		t.Errorf("the reason is %q, and the conditions are %v", r.Missed, r.Met)
	}
}

func TestAnEventBelongsToAReignOnlyWhileThatRuns(t *testing.T) {
	j := inRound()
	j.beginReign(Item{Write}, nil)
	j.noteAt(Kill, "n1")
	j.endReign()
	j.noteAt(Heal, "n1")

	r := j.Rounds[0]
	if len(r.Reigns[0].Events) != 1 || len(r.Steps) != 1 || r.Steps[0].What != Heal {
		t.Errorf("the reign has %v, and the steps have %v", r.Reigns[0].Events, r.Steps)
	}
}
