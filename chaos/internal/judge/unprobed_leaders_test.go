package judge

import (
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/record"
	"raftlab/harness/workload"
	"raftlab/linearizability"
)

func TestClientsMustReadFromAnIsolatedOrPausedLeader(t *testing.T) {
	read := linearizability.Operation{Node: "n1", Kind: linearizability.Get, Call: 12 * time.Second} // the outcome of the read does not matter
	for name, c := range map[string]struct {
		fault   fault.Fault
		change  func(*linearizability.Operation)
		missing string
	}{
		"read from the leader":          {fault.Fault{Kind: fault.Partition, Target: fault.Leader}, func(*linearizability.Operation) {}, ""},
		"read from another node":        {fault.Fault{Kind: fault.Partition, Target: fault.Leader}, func(op *linearizability.Operation) { op.Node = "n2" }, "no client read from the isolated node n1 during fault #1 (partition leader)"},
		"write to the leader":           {fault.Fault{Kind: fault.Pause, Target: fault.Leader}, func(op *linearizability.Operation) { op.Kind = linearizability.Put }, "no client read from the paused node n1"},
		"read before the fault":         {fault.Fault{Kind: fault.Pause, Target: fault.Leader}, func(op *linearizability.Operation) { op.Call = 9 * time.Second }, "no client read"},
		"read after the fault":          {fault.Fault{Kind: fault.Pause, Target: fault.Leader}, func(op *linearizability.Operation) { op.Call = 21 * time.Second }, "no client read"},
		"a killed leader needs no read": {fault.Fault{Kind: fault.Crash, Target: fault.Leader}, func(op *linearizability.Operation) { op.Node = "n2" }, ""},
	} {
		w := fault.Record{Number: 1, Fault: c.fault, Nodes: []string{"n1"}, Leader: "n1", Term: 1, From: 9 * time.Second,
			InForce: 10 * time.Second, To: 20 * time.Second, Evidence: fault.Evidence{Outcome: fault.Verified}}
		w.SetEffects(five, fault.Effect{})
		op := read
		c.change(&op)
		got := coverageOf(kinds, planned(t)[:1], []fault.Record{w}, []linearizability.Operation{op}, nil).Reason
		if !strings.Contains(got, c.missing) || c.missing == "" && strings.Contains(got, "no client read") {
			t.Errorf("%s: the coverage check reports %q as missing, want %q", name, got, c.missing)
		}
	}
}

func TestNoWorkloadCountsAWriteAsAReadFromTheIsolatedLeader(t *testing.T) {
	isolated := fault.Record{Number: 1, Fault: fault.Fault{Kind: fault.Partition, Target: fault.Leader}, Nodes: []string{"n1"}, Leader: "n1", Term: 1,
		From: 10 * time.Second, To: 20 * time.Second, Evidence: fault.Evidence{Outcome: fault.Verified}}
	isolated.SetEffects(five, fault.Effect{})
	for _, c := range []struct {
		workload string
		kind     linearizability.Kind
		counts   bool
	}{
		{"registers", linearizability.CAS, false}, {"registers", linearizability.Get, true},
		{"lists", workload.Append, false}, {"lists", workload.Read, true},
		{"bank", workload.Transfer, false}, {"bank", workload.Read, true},
		{"queue", workload.Enqueue, false}, {"queue", workload.Dequeue, true},
	} {
		w, err := workload.Find(c.workload)
		if err != nil {
			t.Fatal(err)
		}
		ops := []linearizability.Operation{{Node: "n1", Kind: c.kind, Call: 12 * time.Second}}
		j := &trial{Record: record.Record{Summary: record.Summary{Faults: []fault.Record{isolated}}, Workload: w, History: linearizability.History{Operations: ops}}}
		if got := coverageIn(j.Record).Reason; strings.Contains(got, "no client read") == c.counts {
			t.Errorf("workload %s, only %s at the isolated leader: the coverage check misses %q; want that it counts as a read: %v", c.workload, c.kind, got, c.counts)
		}
	}
}
