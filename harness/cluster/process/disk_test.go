package process

import (
	"errors"
	"strings"
	"testing"

	"raftlab/harness"
	"raftlab/internal/harness/kvdtest"
	"raftlab/internal/testenv"
)

func TestDisksOfProcessesPassTheConformanceTest(t *testing.T) {
	testenv.Long(t)
	if err := CheckDisks(t.Context(), []string{agent(t)}); errors.Is(err, harness.ErrUnsupported) {
		testenv.Require(t, err)
	} else if err != nil {
		t.Fatal(err)
	}
	kvdtest.Disks(t, func(t *testing.T, nodes int) (kvdtest.DiskCluster, *kvdtest.System) {
		return startWith(t, Options{Nodes: nodes, DiskAgent: []string{agent(t)}})
	})
}

func TestABrokenDiskAgentIsNotReportedAsUnsupported(t *testing.T) {
	testenv.Linux(t)
	if err := CheckDisks(t.Context(), []string{"/bin/sh", "-c", "exit 7"}); err == nil || errors.Is(err, harness.ErrUnsupported) || !strings.Contains(err.Error(), "exit status 7") {
		t.Errorf("with an agent that exits with code 7, CheckDisks returned %v; want an error with this code that does not wrap ErrUnsupported", err)
	}
}
