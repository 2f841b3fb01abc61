package run_test

import (
	"strings"
	"testing"
	"time"

	"raftlab/chaos"
	"raftlab/harness"
	"raftlab/harness/systems/kvd"
	"raftlab/harness/systems/raftkv"
)

// undeclared is a system that does not say how long an election takes.
type undeclared struct{ *raftkv.System }

func (undeclared) Pace() harness.Pace { return harness.Pace{} }

// With an election timeout of 6 s, an election takes 6 to 12 s, so the lab must extend both faults of 3 s. It measures the first election,
// and plans the second fault by it.
func TestAStoreThatElectsALeaderInEightSecondsCanPass(t *testing.T) {
	for name, seed := range map[string]string{
		"the second election ends just before the planned heal": "1",
		"the second election ends after the planned heal":       "7",
	} {
		t.Run(name, func(t *testing.T) {
			lines := "seed " + seed + "\nload rate=100\nat 100ms crash leader for 3s\nat 5s partition leader for 3s\nend 9s"
			x := virtualTest(t, raftd(t), lines, "--heartbeat", "500ms", "--election", "6s")
			x.System = undeclared{x.System.(*raftkv.System)}

			result := judged(t, x)
			if result.Verdict != chaos.Pass {
				t.Errorf("seed %s: the verdict is %s (%s), want PASS", seed, result.Verdict, result.Reason)
			}
		})
	}
}

func TestASlowElectionBesideAnotherFaultRaisesTheBound(t *testing.T) {
	const lines = "seed 1\nload rate=20\nat 100ms crash follower for 40s\nat 5s crash leader for 3s\nend 42s"
	x := virtualTest(t, raftd(t), lines, "--heartbeat", "500ms", "--election", "11s")
	x.System = undeclared{x.System.(*raftkv.System)}
	x.Nodes = 5

	result := judged(t, x)
	if result.Verdict != chaos.Unknown || !strings.Contains(result.Reason, "the first failover took") {
		t.Errorf("seed 1: got %s (%s), want UNKNOWN with the measured failover", result.Verdict, result.Reason)
	}
}

// kvdTest returns a test of three nodes of kvd in virtual time.
func kvdTest(t *testing.T, system harness.System, lines string) chaos.Test {
	t.Helper()
	x := virtualTest(t, virtualKVD(t), lines)
	x.System = system
	x.Nodes = 3
	return x
}

// The replicas lag by less than a millisecond, so only a read directly after a write can find a stale replica.
func TestTheLabFindsStaleReadsFromAsynchronousReplicas(t *testing.T) {
	result := judged(t, kvdTest(t, kvd.NewAsync("", ""), "seed 1\nload rate=100\nat 100ms pause n1 for 1s\nend 8s"))
	if c := verdictOf(t, result, "linearizable"); c.Verdict != chaos.Fail {
		t.Errorf("the replicas return stale reads, so want FAIL from the linearizability check, got %s: %s", c.Verdict, c.Looked)
	}
}

// In kvd, only one node stores data, so no other node can take over while this node is down.
func TestAStoreWithoutFailoverIsJudgedOnlyWhileItsLeaderRuns(t *testing.T) {
	const faults = "seed 1\nat 500ms crash leader for 1s\nat 3s pause follower for 1s\nend 5s"
	for name, c := range map[string]struct {
		system harness.System
		want   chaos.Verdict
		says   string
	}{
		"declared": {kvd.New("", ""), chaos.Pass, ""},
		"a declared failover that does not happen": {brokenFailover{kvd.New("", "")}, chaos.Fail, "no leader"},
	} {
		t.Run(name, func(t *testing.T) {
			result := judged(t, kvdTest(t, c.system, faults))
			if result.Verdict != c.want || !strings.Contains(result.Reason, c.says) {
				t.Errorf("the verdict is %s (%s), want %s", result.Verdict, result.Reason, c.want)
			}
		})
	}
}

// brokenFailover is a kvd that declares how long an election takes, so the lab expects another node to take over.
type brokenFailover struct{ *kvd.System }

func (brokenFailover) Pace() harness.Pace { return harness.Pace{Election: time.Second} }

func TestACorrectStoreCanPassWithASingleNodeOrASingleClient(t *testing.T) {
	for name, size := range map[string]struct{ nodes, clients int }{"one node": {1, 10}, "one client": {3, 1}} {
		t.Run(name, func(t *testing.T) {
			x := kvdTest(t, kvd.New("", ""), "seed 1\nat 500ms crash all for 1s\nend 4s")
			x.Nodes = size.nodes
			x.Clients = size.clients
			if result := judged(t, x); result.Verdict != chaos.Pass {
				t.Errorf("the verdict is %s (%s), want PASS", result.Verdict, result.Reason)
			}
		})
	}
}
