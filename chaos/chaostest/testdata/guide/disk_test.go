package guide

import (
	"testing"

	"raftlab/chaos"
	"raftlab/chaos/chaostest"
	"raftlab/harness/systems/kvd"
)

func TestDiskFaultsWorkWithoutConfiguration(t *testing.T) {
	chaostest.Run(t, chaos.Test{
		System: kvd.New("", chaostest.Build(t, "raftlab/harness/testdata/kvd")), Nodes: 3,
		Schedule: chaostest.Schedule(t, "at 500ms disk-slow n1 delay=20ms for 2s\nend 3s"),
	})
}
