package run_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	"raftlab/chaos"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
)

func chainTest(t *testing.T, plan string) chaos.Test {
	t.Helper()
	x := virtualTest(t, raftd(t), "seed 1\nat 100ms chain all plan="+plan+" for 100ms\nend 500ms")
	x.Nodes = 3
	return x
}

func TestEachFaultOfAChainHasARecordWithEvidence(t *testing.T) {
	const plan = "transfer:follower,serve:all,fast:a,delay:all+delay=2ms,pause:follower,serve:all,heal:all," +
		"crash:b,write:leader,fail:b@catch-up-1,need:b,power:all"
	r := judged(t, chainTest(t, plan))

	var got []fault.Kind
	for _, f := range r.Timeline().Injections {
		if f.Evidence.Outcome == fault.Verified && f.Done() {
			got = sets.Union(got, []fault.Kind{f.Fault.Kind})
		}
	}
	want := []fault.Kind{fault.Transfer, fault.ClockRate, fault.Delay, fault.Pause, fault.Crash, fault.DiskError, fault.Partition, fault.PowerCut}
	if r.Verdict != verdict.Pass || !slices.Equal(got, want) {
		t.Errorf("seed 1: got %s with %v, want PASS with %v", r.Verdict, got, want)
	}
}

// pretending is a cluster that reports faults as injected, and does nothing.
type pretending struct{ cluster }

func (pretending) Pause(context.Context, string) error { return nil }

func (pretending) CutPower(context.Context, []string, control.PowerCut) error { return nil }

func (p pretending) Cut(ctx context.Context, _ []control.Link) (control.Cut, error) {
	return p.cluster.Cut(ctx, nil)
}

func TestAChainWhoseFaultDidNotHappenIsUnknown(t *testing.T) {
	for step, lacks := range map[string]string{"pause:b": "was not paused", "power:b": "0 power cuts", "cut:b": "no drop rule"} {
		t.Run(step, func(t *testing.T) {
			r := judgedWith(t, chainTest(t, step+",serve:all"), func(x *chaos.Test, c cluster) { x.Cluster = pretending{c} })
			if r.Verdict != verdict.Unknown || !strings.Contains(r.Reason, lacks) {
				t.Errorf("seed 1: got %s: %s; want UNKNOWN with %q", r.Verdict, r.Reason, lacks)
			}
		})
	}
}
