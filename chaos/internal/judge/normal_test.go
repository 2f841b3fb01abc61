package judge

import (
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/operator"
	"raftlab/chaos/internal/record"
	"raftlab/harness"
	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
	"raftlab/linearizability"
)

// backToNormal returns a run with a fault from 5 s to 10 s. In each second, each node acknowledges a write, and takes a snapshot.
func backToNormal() *trial {
	j := &trial{}
	j.Nodes = []string{"n1", "n2", "n3"}
	j.Bounds = record.Bounds{}.Or(3, harness.Pace{})
	j.Faults = []fault.Record{{Number: 1, Fault: fault.Fault{Kind: fault.Pause}, Members: j.Nodes, From: 5 * time.Second, To: 10 * time.Second}}
	j.Usage = []map[string]containers.Usage{{}, {}}
	j.Samples = map[string][]monitoring.Sample{}

	for n := range uint64(30) {
		for _, node := range j.Nodes {
			at := time.Duration(n) * time.Second
			write := operation{Node: node, Kind: linearizability.Put, Call: at, Return: at + time.Millisecond}
			write.Outcome = linearizability.OK
			j.History.Operations = append(j.History.Operations, write)
			j.Samples[node] = append(j.Samples[node], monitoring.Sample{At: at, Node: node, Status: &harness.Status{Applied: n, Snapshot: n}})
			j.Usage[n%2][node] = containers.Usage{Files: 3, Open: 1}
		}
	}
	return j
}

func writesFailAt(nodes string, during control.Interval, after time.Duration) func(*trial) {
	return func(j *trial) {
		for i, op := range j.History.Operations {
			if strings.Contains(nodes, op.Node) && during.From <= op.Call && op.Call < during.To {
				j.History.Operations[i].Outcome = linearizability.Unknown
				j.History.Operations[i].Return += after
			}
		}
	}
}

func electionsAt(seconds ...time.Duration) func(*trial) {
	return func(j *trial) {
		for _, at := range seconds {
			j.Observed.Elections = append(j.Observed.Elections, monitoring.Election{At: at * time.Second, Term: uint64(at), Node: "n1"})
		}
	}
}

func lastSnapshotAt(index uint64) func(*trial) {
	return func(j *trial) {
		for _, s := range j.Samples["n2"] {
			s.Status.Snapshot = min(s.Status.Snapshot, index)
		}
	}
}

func holding(usage containers.Usage, nodes ...string) func(*trial) {
	return func(j *trial) {
		for _, node := range nodes {
			j.Usage[1][node] = usage
		}
	}
}

func onCommand(change func(*trial)) func(*trial) {
	return func(j *trial) {
		change(j)
		j.Commands.Commands = []operator.Command{{Interval: fromSecond(12, 28)}}
	}
}

func TestAHealedNodeGetsAWarningOnlyIfItDiffersFromItsPastAndItsPeers(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*trial)
		want   string
	}{
		"all is normal":            {func(*trial) {}, ""},
		"leaders keep changing":    {electionsAt(14, 17, 20, 23), "4 elections"},
		"elections near the fault": {electionsAt(6, 8, 9, 11, 13), ""},
		"transfers":                {onCommand(electionsAt(14, 17, 20, 23)), ""},
		"writes hang":              {writesFailAt("n2", fromSecond(10, 30), time.Second), "n2 did not answer"},
		"writes fail":              {writesFailAt("n2", fromSecond(10, 30), 0), "n2 failed"},
		"the node recovers":        {writesFailAt("n2", fromSecond(10, 25), time.Second), ""},
		"it has never served":      {writesFailAt("n2", fromSecond(0, 30), 0), ""},
		"only the leader serves":   {writesFailAt("n2 n3", fromSecond(10, 30), 0), ""},
		"compaction ends":          {lastSnapshotAt(12), "n2 took no snapshot"},
		"compaction is late":       {lastSnapshotAt(27), ""},
		"the peers were asked":     {onCommand(lastSnapshotAt(12)), ""},
		"descriptors leak":         {holding(containers.Usage{Files: 3, Open: 21}, "n2"), "n2 had 21 open files"},
		"files leak":               {holding(containers.Usage{Files: 40}, "n2"), "n2 had 40 files"},
		"the data grows":           {holding(containers.Usage{Files: 40, Open: 40}, "n1", "n2", "n3"), ""},
	} {
		j := backToNormal()
		c.change(j)

		j.check()
		got := strings.Join(j.result.Warnings, "; ")
		if !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s: got the warnings %q, want %q", name, got, c.want)
		}
	}
}
