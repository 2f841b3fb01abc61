package guide

import (
	"testing"

	"raftlab/chaos"
	"raftlab/chaos/chaostest"
	"raftlab/harness/systems/httpkv"
)

func TestMyStore(t *testing.T) {
	chaostest.Run(t, chaos.Test{
		System: &httpkv.System{
			Binary: chaostest.Build(t, "raftlab/harness/testdata/kvd"),
			Args:   []string{"--listen={listen}", "--data={data}", "--primary={first}", "--peer-proxy={proxy}"},
		},
		Nodes: 3,
		Schedule: chaostest.Schedule(t, `
			at 500ms pause n2 for 1500ms
			at 2500ms kill all for 500ms
			at 5s partition n3 for 1500ms
			end 8s`),
	})
}
