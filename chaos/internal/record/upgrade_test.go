package record

import (
	"fmt"
	"slices"
	"testing"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
)

func TestTheNotesOfAnEarlierReleaseBecomeInjections(t *testing.T) {
	old := fault.Record{Fault: fault.Fault{Kind: fault.Chain}, Members: []string{"n1", "n2", "n3"}, To: 90}
	old.Chain = &chain.Record{Rounds: []chain.Round{{
		Steps:  []chain.Event{{At: 10, What: chain.Mute, Node: "n2"}, {At: 15, What: chain.Write, Node: "n1"}, {At: 20, What: chain.Heal, Node: "n2"}},
		Reigns: []chain.Reign{{From: 30, To: 40, Majority: []string{"n1", "n2"}, Events: []chain.Event{{At: 41, What: chain.Kill, Node: "n1"}}}},
	}}}

	old.Parts = PartsFromEvents(old)

	var got []string
	for _, f := range TimelineOf(old).Injections {
		got = append(got, fmt.Sprintf("%s %d-%d", f.Name(), f.From, f.To))
	}
	want := []string{"one-way n2 direction=out 10-20", "partition n3 30-40", "crash n1 41-90"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
