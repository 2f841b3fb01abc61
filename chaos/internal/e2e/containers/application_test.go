package containers

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/chaos/internal/e2e"
	"raftlab/chaos/internal/fault"
	"raftlab/internal/testenv"
)

// The short limit only shortens the baseline. The verdict does not matter.
func TestTheExampleApplicationRunsInContainersOnACopyOfItsData(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	dir := e2e.ExampleProject(t, "", true)
	got, r := e2e.RunProject(t, dir, "at 1s new-address store for 1s\nend 3s\n", "--converge-within", "10s")
	if len(r.Faults) != 1 || r.Faults[0].Evidence.Outcome != fault.Verified || r.Counts.OK == 0 || r.Application.Invariants[0].Runs == 0 {
		t.Fatalf("the fault, the load or an invariant was not executed\n%s%s", got.Stdout, got.Stderr)
	}

	data, _ := os.ReadFile(filepath.Join(dir, "data", "journal"))
	log, _ := os.ReadFile(filepath.Join(r.Dir, "nodes", "worker", "log"))
	if string(data) != e2e.Journal || !strings.Contains(string(log), "old-1234") {
		t.Errorf("the user's data is now %.100q, and the worker has logged %.200q", data, log)
	}
}

func TestTheLabSeesTheConnectionsOfTheExampleApplicationInContainers(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	got, r := e2e.RunProject(t, e2e.ExampleProject(t, "dead-connection", false), "at 1s crash store for 1s\nend 3s\n", "--converge-within", "10s")
	if links := r.Application.LinksText(); links != "api → store, worker → store" {
		t.Errorf("the connections are %s\n%s%s", links, got.Stdout, got.Stderr)
	}

	worker := r.Application.Of("worker")[0]
	if len(worker.Uses) != 1 || len(worker.Errors) == 0 {
		t.Errorf("the lab has not seen the polls of the worker, or its errors after the kill: %+v\n%s", worker, got.Stdout)
	}
}
