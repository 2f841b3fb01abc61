package guide

import (
	"testing"

	"raftlab/chaos"
	"raftlab/chaos/chaostest"
	"raftlab/harness/systems/httpkv"
	"raftlab/harness/workload"
)

func TestQueuesInMyStore(t *testing.T) {
	store := &httpkv.System{
		Binary:    chaostest.Build(t, "raftlab/harness/testdata/kvd"),
		Args:      []string{"--listen={listen}", "--data={data}", "--primary={first}", "--peer-proxy={proxy}"},
		Functions: workload.Registers.Functions, // get, put, delete and cas
	}
	chaostest.Run(t, chaos.Test{
		System: store, Nodes: 3,
		Workload: workload.Queues, // or Locks, Lists, Sets, IDs, Banks
		Schedule: chaostest.Schedule(t, "at 500ms crash all for 500ms\nend 3s"),
	})
}
