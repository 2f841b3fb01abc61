package scope

import (
	"testing"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/record/promise"
)

func TestALinkAcrossACutNeedsThePromiseOfPartialPartitions(t *testing.T) {
	words := Exceptions{promise.PartialPartitions}
	for plan, want := range map[string]string{"cut:a,link:b@a,read:all": promise.PartialPartitions, "cut:a,read:all": ""} {
		f := fault.Fault{Kind: fault.Chain, Target: fault.All, Params: map[string]string{"plan": plan}}
		if got := words.Excludes(f, 3); got != want {
			t.Errorf("%s needs %q, want %q", plan, got, want)
		}
	}
}
