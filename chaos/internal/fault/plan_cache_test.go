package fault

import (
	"fmt"
	"testing"

	"raftlab/chaos/internal/fault/chain"
)

func TestAChangeOfAPlanLeavesItsFaultAsItIs(t *testing.T) {
	const text = "write+kill,cut:b,heal:b"
	f := Fault{Kind: Chain, Target: All, Params: params{"plan": text}}

	for range 3 {
		plan := f.Plan()
		if plan.String() != text {
			t.Fatalf("got %s, want %s", plan, text)
		}
		plan[0][1] = chain.Pause
		plan[1] = chain.Item{"kill:c"}
	}
}

func TestTheCacheOfPlansStopsGrowing(t *testing.T) {
	cache := planCache{byText: map[string]chain.Plan{}}
	for n := range cachedPlansMax + 1 {
		if _, err := cache.parse(fmt.Sprintf("kill:b@vote-%d", n+1)); err != nil {
			t.Fatal(err)
		}
	}

	if len(cache.byText) > cachedPlansMax {
		t.Errorf("it holds %d plans, want at most %d", len(cache.byText), cachedPlansMax)
	}
}
