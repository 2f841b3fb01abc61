package pending

import (
	"fmt"
	"testing"
	"time"

	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
)

func TestANodeOwesWhatItLacksOfTheGoal(t *testing.T) {
	goal := harness.Status{Applied: 9, Commit: 9, Hash: "a"}
	for want, status := range map[string]*harness.Status{
		"[]":                              &goal,
		"[n2 returns no status: timeout]": nil,
		"[n2 is at applied index 0 instead of 9]":            {Commit: 9},
		"[n2 is at applied index 9 instead of 10]":           {Applied: 9, Commit: 10, Hash: "a"},
		"[n2 has a different state hash at applied index 9]": {Applied: 9, Commit: 9, Hash: "b"},
	} {
		tracker := Tracker{Goal: &goal}
		tracker.Sample(monitoring.Sample{Node: "n2", Status: status, Error: "timeout"})

		got := fmt.Sprint(tracker.Pending(Demand{Nodes: []string{"n2"}, SameHash: true, AppliesCommit: true}))
		if got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestAWaitForEntriesBeginsWithTheLastAdvanceAndOutlastsALostStatus(t *testing.T) {
	tracker := Tracker{Goal: &harness.Status{Commit: 9}}
	for i, status := range []*harness.Status{{Commit: 1}, {Commit: 2}, nil, {Commit: 2}} {
		tracker.Sample(monitoring.Sample{At: time.Duration(i) * time.Second, Node: "n2", Status: status})
	}

	got := tracker.Pending(Demand{Nodes: []string{"n2"}})
	if len(got) != 1 || got[0].Interval != (control.Interval{From: time.Second, To: 3 * time.Second}) {
		t.Errorf("got %#v, want a wait from 1s to 3s", got)
	}
}
