package swarm

import (
	"testing"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/record/promise"
)

func TestTheWordNonePromisesEverything(t *testing.T) {
	words, err := ParseExceptions("none")
	if err != nil || len(words) > 0 {
		t.Errorf("got %q, and the error %v", words, err)
	}
}

func TestALinkAcrossACutNeedsThePromiseOfPartialPartitions(t *testing.T) {
	words := Exceptions{promise.PartialPartitions}
	for plan, want := range map[string]string{"cut:a,link:b@a,read:all": promise.PartialPartitions, "cut:a,read:all": ""} {
		f := fault.Fault{Kind: fault.Chain, Target: fault.All, Params: map[string]string{"plan": plan}}
		if got := words.excludes(f, 3); got != want {
			t.Errorf("%s needs %q, want %q", plan, got, want)
		}
	}
}
