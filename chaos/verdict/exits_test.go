package verdict

import (
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/checklist"
	"raftlab/harness"
)

// leaderlessWithout judges a run of three nodes that has no leader from 10 s on. Some nodes have then ended by themselves.
func leaderlessWithout(t *testing.T, dead ...string) Result {
	r, ops := lively()
	r.Faults = nil
	r.Observed.Leaderless[0].To = 45 * time.Second
	silence(r, ops)

	r.History.Operations = ops
	r.Nodes = five[:3]
	r.TryAll = []int{1}
	r.Bounds = Bounds{}.Or(3, harness.Pace{})
	r.Healed = &Healed{}
	r.NodeLogs = []NodeLog{{Node: "n3", text: "KeyError: 'gone'\n"}}
	r.samples = map[string][]harness.Sample{}

	for _, node := range dead {
		r.Healed.Nodes = append(r.Healed.Nodes, Survivor{Node: node, Process: harness.Probe{State: harness.Exited, Exit: 1}})
		r.NodeLogs = append(r.NodeLogs, NodeLog{Node: node, text: "started\ncannot read the journal\n"})
		r.samples[node] = []harness.Sample{{At: 10 * time.Second, Status: &harness.Status{}}}
	}
	return Judge(t.Context(), r)
}

func TestTheVerdictQuotesTheLastLineOfADeadNode(t *testing.T) {
	r := leaderlessWithout(t, "n1")
	if r.Verdict != Fail || !strings.Contains(r.Reason, "cannot read the journal") {
		t.Errorf("got %s: %s", r.Verdict, r.Reason)
	}
}

func TestDeadNodesAreNoMajority(t *testing.T) {
	minority := verdictOf(leaderlessWithout(t, "n1"), checklist.Availability)
	majority := verdictOf(leaderlessWithout(t, "n1", "n2"), checklist.Availability)
	if minority.Verdict != Fail || majority.Verdict == Fail {
		t.Errorf("one dead node gives %+v, and two give %+v; want only the first to fail", minority, majority)
	}
}

func TestAnExceptionStandsBesideAFailureAndFailsNoCheck(t *testing.T) {
	r := leaderlessWithout(t)
	if !strings.Contains(r.Text(), "n3: KeyError: 'gone'") || verdictOf(r, PanicsCheck).Verdict != Pass {
		t.Error(r.Text())
	}
}
