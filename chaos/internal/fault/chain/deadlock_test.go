package chain

import (
	"slices"
	"testing"

	"raftlab/chaos/internal/observe/roster"
	"raftlab/harness"
	"raftlab/internal/harness/control"
)

func TestOnlyAChangeBetweenTwoVotersAndOneNeedsBothNodes(t *testing.T) {
	for _, test := range []struct {
		second, third roster.Standing
		word          Word // for the second node
		want          bool
	}{
		{voter, outside, Remove, true},
		{voter, learner, Learner, true},
		{outside, outside, Add, true},
		{voter, voter, Remove, false},
		{outside, voter, Add, false},
		{learner, outside, Remove, false},
		{learner, outside, Add, false},
		{voter, outside, Transfer, false},
	} {
		m := membersOf("n1", "n2", "n3")
		m.roster.NoteCommand("n1", "n2", test.second, 0)
		m.roster.NoteCommand("n1", "n3", test.third, 0)
		if m.needsBothNodes(test.word, "n2") != test.want {
			t.Errorf("%+v: got the opposite", test)
		}
	}
}

func TestADeadlockLastsFromAStallBesideAnOpenChangeUntilTheNextService(t *testing.T) {
	var r Record
	unsettled := []*command{{task: harness.RemoveTask, node: "n3"}}
	r.noteService(control.Interval{From: 1, To: 2}, false, unsettled)

	unsettled = []*command{{task: harness.RemoveTask, node: "n2", needsBothNodes: true}}
	r.noteService(control.Interval{From: 3, To: 4}, true, unsettled)
	r.noteService(control.Interval{From: 5, To: 6}, false, unsettled)
	r.noteService(control.Interval{From: 7, To: 8}, false, unsettled)
	r.noteService(control.Interval{From: 9, To: 10}, true, unsettled)

	unsettled = nil
	r.noteService(control.Interval{From: 11, To: 12}, false, unsettled)

	want := []Deadlock{{Interval: control.Interval{From: 5, To: 10}, Command: "remove n2"}}
	if !slices.Equal(r.Deadlocks, want) {
		t.Errorf("got %v, want %v", r.Deadlocks, want)
	}
}
