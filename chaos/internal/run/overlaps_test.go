package run_test

import (
	"strings"
	"testing"
	"time"

	"raftlab/chaos"
)

// overlapping runs two faults on three nodes.
func overlapping(t *testing.T, faults string) chaos.Result {
	t.Helper()
	x := virtualTest(t, raftd(t), "seed 1\n"+faults+"\nend 3s")
	x.Nodes = 3

	result := judged(t, x)
	if result.Verdict != chaos.Pass || len(result.Faults) != 2 {
		t.Fatalf("the verdict is %s (%s) with %d faults, want PASS with 2 faults", result.Verdict, result.Reason, len(result.Faults))
	}
	return result
}

func TestFaultsOverlapAsPlanned(t *testing.T) {
	const slowCrash = "crash n1 before=rename file=none within=2s"
	const planned = 200 * time.Millisecond

	for name, faults := range map[string]string{
		"a node does not answer":         "at 0s pause n3 for 1s\nat 700ms crash n1,n2 for 200ms",
		"the inner fault needs a leader": "at 100ms pause follower for 1s\nat 900ms crash leader for 200ms",
		"the inner fault is slow":        "at 100ms partition n3 for 900ms\nat 800ms " + slowCrash + " for 300ms",
		"the outer fault is slow":        "at 100ms " + slowCrash + " for 900ms\nat 300ms pause n3 for 200ms",
		"the inner line comes first":     "at 300ms pause n3 for 200ms\nat 100ms " + slowCrash + " for 900ms",
		"both have the same time":        "at 100ms pause n3 for 200ms\nat 100ms " + slowCrash + " for 200ms",
	} {
		t.Run(name, func(t *testing.T) {
			result := overlapping(t, faults)

			a, b := result.Faults[0], result.Faults[1]
			if together := min(a.To, b.To) - max(a.InForce, b.InForce); together < planned || together > 2*planned {
				t.Errorf("both faults were in force for %v, want %v", together, planned)
			}
			if len(result.Overlaps) != 1 || result.Overlaps[0].MissedBy != 0 || strings.Contains(result.Text(), "planned overlap") {
				t.Errorf("the overlaps are %+v, and the reason is %q; want one overlap that was met", result.Overlaps, result.Reason)
			}
		})
	}
}

func TestAFaultWaitsForASlowOneWhoseTriggerHasFired(t *testing.T) {
	result := overlapping(t, "at 100ms pause n3 for 900ms\nwhen snapshot within 500ms crash n1 before=rename file=none for 200ms")
	if outer, inner := result.Faults[0], result.Faults[1]; inner.InForce > outer.To {
		t.Errorf("the crash came %v after the pause", inner.InForce-outer.To)
	}
}

func TestTheVerdictNamesAnOverlapThatIsImpossible(t *testing.T) {
	for _, faults := range []string{
		"at 100ms pause n1 for 900ms\nat 500ms crash same for 200ms",
		"at 100ms crash majority for 900ms\nat 500ms pause leader for 200ms",
	} {
		result := overlapping(t, faults)

		if outer := result.Faults[0]; outer.To-outer.InForce > time.Second {
			t.Errorf("%s: the first fault kept the second one out, and yet lasted %v", faults, outer.To-outer.InForce)
		}
		missed := len(result.Overlaps) == 1 && result.Overlaps[0].MissedBy > 0
		if !missed || !strings.Contains(result.Text(), "missed its planned overlap with #1") {
			t.Errorf("%s: the overlaps are %+v, and the reason is %q", faults, result.Overlaps, result.Reason)
		}
	}
}
