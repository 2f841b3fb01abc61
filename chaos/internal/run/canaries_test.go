package run_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos"
	"raftlab/harness/cluster/virtual"
	"raftlab/internal/harness/monitoring"
)

// The lab must find each canary mutant in every run. It may miss other mutants in some runs.
func TestTheExpectedCheckFindsEachCanaryMutant(t *testing.T) {
	// If a lost write is overwritten before a client reads it, only the log positions or the state hashes show the loss.
	lost := []string{"linearizable", "log order", string(monitoring.EqualStateHash)}
	for id, c := range map[string]struct {
		schedule string
		all      []string // each of these checks must be FAIL
		any      []string // at least one of these checks must be FAIL
	}{
		"handler-panics":               {"seed 1\nat 1s pause follower for 1s\nend 2500ms", []string{"no panic in any log", "server errors"}, nil},
		"quorum-half":                  {"seed 1\nat 500ms partition leader-minority for 4s\nend 5s", nil, lost},
		"reply-before-write":           {"seed 1\nat 2s crash all for 500ms\nend 5s", nil, lost},
		"forgets-on-restart":           {"seed 1\nat 2s crash all for 500ms\nend 5s", nil, lost},
		"command-skipped-by-old-build": {"seed 1\nat 500ms upgrade all mixed=500ms for 1s\nend 2s", nil, append(lost, "everything healed")},
		"lazy-fsync":                   {"seed 1\nat 2s power-cut all older=kept for 500ms\nend 5s", nil, lost},
	} {
		t.Run(id, func(t *testing.T) {
			// Disable snapshots, because a snapshot could contain the entries that the log loses.
			x := virtualTest(t, mutant(t, id), c.schedule, "--snapshot-entries", "0")
			if x.Schedule.Upgrades() {
				backend := x.Backend.(virtual.Programs)
				backend.OldBinary = raftd(t).Binary
				x.Backend = backend
			}
			x.Bounds.Converge = 3 * time.Second // nodes with different states never converge, so do not wait long
			result := judged(t, x)
			if result.Verdict != chaos.Fail {
				t.Errorf("the verdict is %s (%s), want FAIL", result.Verdict, result.Reason)
			}
			convicts := func(name string) bool { return verdictOf(t, result, name).Verdict == chaos.Fail }
			if c.any != nil && !slices.ContainsFunc(c.any, convicts) {
				t.Errorf("want FAIL from at least one of the checks %q", c.any)
			}
			for _, name := range c.all {
				if check := verdictOf(t, result, name); check.Verdict != chaos.Fail {
					t.Errorf("the check %q is %s (%s), want FAIL", name, check.Verdict, check.Reason)
				}
			}
		})
	}
}

func TestACorrectClusterPassesAfterAPowerCutOfAllNodes(t *testing.T) {
	result := judged(t, virtualTest(t, raftd(t), "seed 1\nat 2s power-cut all older=kept for 500ms\nend 10s"))
	if result.Verdict != chaos.Pass {
		t.Errorf("the verdict is %s (%s), want PASS", result.Verdict, result.Reason)
	}
}

func TestACorrectClusterPassesAfterAKillOfAllNodesAndAPartition(t *testing.T) {
	result := judged(t, virtualTest(t, raftd(t), "seed 1\nat 1s crash all for 500ms\nat 4s partition leader-minority for 4s\nend 10s"))
	if result.Verdict != chaos.Pass {
		t.Errorf("the verdict is %s (%s), want PASS", result.Verdict, result.Reason)
	}
	if len(result.Claims) != 5 || !strings.Contains(result.Claims["n3"], "version") {
		t.Errorf("want a version from each of the five nodes, got %v", result.Claims)
	}
}
