package main

import (
	"fmt"
	"path/filepath"
	"testing"

	"raftlab/chaos/internal/child"
	"raftlab/chaos/internal/commands/execute"
	"raftlab/chaos/internal/launch"
	"raftlab/internal/testenv"
)

func TestARunInAUsedChildIsTheSameAsInAFreshOne(t *testing.T) {
	testenv.Long(t)
	flags := launch.NewFlags()
	flags.System = storeWithClassicBugs
	flags.Backend = "virtual"
	flags.Scenario = "no-faults"
	plan, err := flags.Plan()
	if err != nil {
		t.Fatal(err)
	}

	variables := []string{launch.BuiltVariable + "=" + t.TempDir(), child.FaultsVariable + "=0s"}
	pool := execute.NewPool(variables...)
	t.Cleanup(pool.Close)
	traceOf := func(t *testing.T, scenario string, run execute.ChildRunner) string {
		request := plan.Asked
		request.Scenario = scenario
		request.Seed = "1"
		request.Out = t.TempDir()

		r, err := execute.InChild(t.Context(), request, run)
		if err != nil || r.Fingerprint == "" {
			t.Fatalf("seed 1: %v in %s", err, filepath.Base(r.Dir))
		}
		return fmt.Sprint(r.Verdict, " ", r.Fingerprint, " ", r.Digest)
	}
	traceOf(t, "no-faults", execute.FreshChild(variables...)) // it builds the store

	for _, scenario := range []string{"figure-8", "power-outage", "late-votes"} {
		t.Run(scenario, func(t *testing.T) {
			t.Parallel()
			want := traceOf(t, scenario, execute.FreshChild(variables...))
			for range 2 {
				if got := traceOf(t, scenario, pool.Run); got != want {
					t.Errorf("seed 1: got %s, want %s", got, want)
				}
			}
		})
	}
}

const storeWithClassicBugs = "../../../harness/examples/raft"
