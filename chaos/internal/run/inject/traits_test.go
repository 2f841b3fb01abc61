package inject

import (
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
)

func TestAnotherFaultExcusesMissingTrafficOnlyIfItLeftNoTime(t *testing.T) {
	const s = time.Second
	partition := fault.Record{From: 10 * s, InForce: 10 * s, To: 20 * s}
	for _, c := range []struct {
		from, healed time.Duration // zero while the other fault is in force
		want         bool
	}{{9 * s, 21 * s, true}, {12 * s, 0, true}, {13 * s, 17 * s, true}, {9 * s, 11 * s, false}, {19 * s, 0, false}} {
		idle := fault.Record{Fault: fault.Fault{Kind: fault.Idle}, From: c.from, HealedAt: c.healed}
		if got := hushed(partition, []fault.Record{idle}); got != c.want {
			t.Errorf("a fault from 10s to 20s, and idle clients from %v to %v: got %v", c.from, c.healed, got)
		}
	}
}
