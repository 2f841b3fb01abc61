package backends

import (
	"reflect"
	"testing"

	"raftlab/chaos/schedule"
	"raftlab/harness"
	"raftlab/harness/cluster/docker"
	"raftlab/harness/cluster/process"
	"raftlab/harness/systems/httpkv"
)

func TestOnlyASystemWithoutABinaryGetsContainers(t *testing.T) {
	for system, want := range map[*httpkv.System]harness.Backend{
		{Image: "store"}:                      docker.Backend{},
		{Binary: "bin/store"}:                 process.Backend{},
		{Image: "store", Binary: "bin/store"}: process.Backend{},
	} {
		got := Default(system, schedule.Schedule{})
		if !reflect.DeepEqual(got, want) {
			t.Errorf("the image %q and the binary %q get a %T, want a %T", system.Image, system.Binary, got, want)
		}
	}
}
