package invariants

import (
	"fmt"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/operator"
	"raftlab/chaos/internal/observe/exits"
	"raftlab/chaos/internal/observe/roster"
	"raftlab/chaos/internal/record"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
)

// withLogs returns a run in which the leader n1 commits index 20 after one second. Before that, all logs end at index 10. From then
// on, they end at these indexes, from n1 to n5.
func withLogs(ends ...uint64) *record.Record {
	r := &record.Record{}
	r.Ends = &exits.Record{}
	r.Faults = []fault.Record{{Fault: fault.Fault{Kind: fault.Partition}, Members: []string{"n1", "n2", "n3", "n4", "n5"}}}
	r.Samples = map[string][]monitoring.Sample{}

	for n, end := range ends {
		node := fmt.Sprintf("n%d", n+1)
		for poll := range 20 {
			status := harness.Status{Role: "follower", Term: 1, Commit: 10, LastIndex: 10}
			if poll >= 10 {
				status.LastIndex = end
			}
			if node == "n1" {
				status.Role = "leader"
				status.Commit = status.LastIndex
			}
			r.Samples[node] = append(r.Samples[node], monitoring.Sample{At: time.Duration(poll) * 100 * time.Millisecond, Node: node, Status: &status})
		}
	}
	return r
}

func TestACommitFailsOnlyIfTheRecordShowsThatNoMajorityHadIt(t *testing.T) {
	const commitAt = time.Second
	reportsVoters := func(addresses ...string) func(*record.Record) {
		return func(r *record.Record) {
			r.Addresses = map[string]string{"n1": "a", "n2": "b", "n3": "c", "n4": "d", "n5": "e"}
			for _, s := range r.Samples["n1"] {
				s.Status.Voters = addresses
			}
		}
	}
	hasNoLog := func(change func(*record.Record)) func(*record.Record) { // so the statuses of n5 do not show that it lacks the index
		return func(r *record.Record) {
			delete(r.Samples, "n5")
			change(r)
		}
	}
	wasRemoved := func(r *record.Record) { r.Members = roster.Record{{Node: "n5", Standing: roster.Outside}} }
	removes := func(from time.Duration) func(*record.Record) {
		return func(r *record.Record) {
			for _, node := range []string{"n4", "n5"} {
				request := operator.Request{Name: harness.RemoveTask, Other: node}
				r.Commands.Commands = append(r.Commands.Commands, operator.Command{Request: request, Interval: control.Interval{From: from}})
			}
		}
	}
	catchesUpAt := func(poll int) func(*record.Record) {
		return func(r *record.Record) {
			for _, s := range r.Samples["n3"][poll:] {
				s.Status.LastIndex = 20
			}
		}
	}

	for name, c := range map[string]struct {
		change func(*record.Record)
		fails  bool
	}{
		"two of five have it":              {func(*record.Record) {}, true},
		"three of five have it":            {catchesUpAt(10), false},
		"a third shows it at a later poll": {catchesUpAt(12), false},
		"a third gets it too late":         {catchesUpAt(13), true},
		"a third has it in a snapshot":     {func(r *record.Record) { r.Samples["n3"][12].Status.Snapshot = 20 }, false},
		"a third does not answer":          {func(r *record.Record) { r.Samples["n3"][11].Status = nil }, false},
		"a third has no statuses":          {func(r *record.Record) { delete(r.Samples, "n3") }, false},
		"a third has restarted meanwhile":  {func(r *record.Record) { r.Ends.Exits = []exits.Exit{{Node: "n3", At: commitAt}} }, false},
		"a third has lost its files": {func(r *record.Record) {
			r.Faults = append(r.Faults, fault.Record{Fault: fault.Fault{Kind: fault.Wipe}, Nodes: []string{"n3"}})
		}, false},
		"two may have been removed":          {removes(0), false},
		"two are removed later":              {removes(2 * commitAt), true},
		"the leader reports three voters":    {reportsVoters("a", "b", "c"), false},
		"the leader reports five voters":     {reportsVoters("a", "b", "c", "d", "e"), true},
		"the leader does not list the fifth": {hasNoLog(reportsVoters("a", "b", "c", "d")), true},
		"the leader lists the fifth":         {hasNoLog(reportsVoters("a", "b", "c", "d", "e")), false},
		"the fifth was removed":              {hasNoLog(wasRemoved), true},
		"the leader has unknown voters":      {reportsVoters("a", "b", "c", "d", "e", "x", "y"), false},
		"the store has an autopilot":         {func(r *record.Record) { r.Autopilot = true }, false},
		"the cluster is still forming":       {func(r *record.Record) { r.Faults[0].From = 2 * commitAt }, false},
		"the only other holder is a learner": {func(r *record.Record) {
			r.Members = roster.Record{{Node: "n2", Standing: roster.Learner}, {Node: "n5", Standing: roster.Outside}}
		}, true},
	} {
		r := withLogs(20, 20, 10, 10, 10)
		c.change(r)
		found, _ := withoutMajority(r)
		if (found != nil) != c.fails {
			t.Errorf("%s: the finding is %v, but the check must fail: %t", name, found, c.fails)
		}
	}
}
