package etcd

import (
	"os/exec"
	"slices"
	"testing"

	"raftlab/harness"
	"raftlab/harness/systems/program"
	"raftlab/harness/workload"
	"raftlab/internal/harness/kvdtest"
	"raftlab/internal/testenv"
	"raftlab/linearizability"
)

func TestEtcdPassesTheWorkloadsWatchLeaseAndLock(t *testing.T) {
	s, c := start(t, Options{})
	kvdtest.Coordinates(t, c, func() harness.System { return s })
}

func TestTheClientOfInitPassesTheWorkloadsWatchLeaseAndLock(t *testing.T) {
	s, c := start(t, Options{})
	_, err := exec.LookPath("python3")
	testenv.Require(t, err)
	functions := slices.DeleteFunc(s.Kinds(), func(kind linearizability.Kind) bool { return kind == workload.Await })
	kvdtest.Coordinates(t, c, func() harness.System {
		client, _ := program.New(s, program.Options{Command: []string{"../../examples/clients/etcd.py"}, Functions: functions}) // fails only without a command
		return client
	})
}
