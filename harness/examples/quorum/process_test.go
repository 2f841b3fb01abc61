package quorum

import (
	"testing"

	"raftlab/chaos"
	"raftlab/chaos/chaostest"
	"raftlab/harness"
	"raftlab/harness/cluster/process"
	"raftlab/harness/cluster/virtual"
	"raftlab/harness/systems/httpkv"
)

func TestOneTestRunsInVirtualTimeAndOnProcesses(t *testing.T) {
	binary := chaostest.Build(t, "./cmd/quorum")
	for name, backend := range map[string]harness.Backend{"virtual": virtual.Backend{Run: start}, "process": process.Backend{}} {
		t.Run(name, func(t *testing.T) {
			chaostest.Virtual(t, chaos.Test{
				System:  &httpkv.System{KeyPath: "/kv/{key}", Binary: binary, Args: []string{"-self={address}", "-peers={nodes}", "-data={data}"}},
				Backend: backend, Nodes: 3,
				Schedule: chaostest.Schedule(t, "at 500ms crash all for 500ms\nend 3s"),
			})
		})
	}
}
