package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"raftlab/chaos/internal/child"
	"raftlab/chaos/internal/judge/verdict"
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
	pool := newPool(variables...)
	t.Cleanup(pool.Close)
	traceOf := func(t *testing.T, scenario string, run childRunner) string {
		request := plan.Asked
		request.Scenario = scenario
		request.Seed = "1"
		request.Out = t.TempDir()

		r, err := inChild(t.Context(), request, run)
		if err != nil || r.Fingerprint == "" {
			t.Fatalf("seed 1: %v in %s", err, filepath.Base(r.Dir))
		}
		return fmt.Sprint(r.Verdict, " ", r.Fingerprint, " ", r.Digest)
	}
	traceOf(t, "no-faults", freshChild(variables...)) // it builds the store

	for _, scenario := range []string{"figure-8", "power-outage", "late-votes"} {
		t.Run(scenario, func(t *testing.T) {
			t.Parallel()
			want := traceOf(t, scenario, freshChild(variables...))
			for range 2 {
				if got := traceOf(t, scenario, pool.Run); got != want {
					t.Errorf("seed 1: got %s, want %s", got, want)
				}
			}
		})
	}
}

func TestAMistakeThatOnlyARunShowsStaysAMistakeOfTheUser(t *testing.T) {
	_, err := inChild(t.Context(), launch.Request{Out: t.TempDir()}, func(_ context.Context, dir string) (string, error) {
		run := filepath.Join(dir, "run")
		return "", errors.Join(os.Mkdir(run, 0o700), os.Symlink("run", filepath.Join(dir, "latest")),
			writeJSON(filepath.Join(run, "run.json"), struct{}{}), writeJSON(filepath.Join(run, "check.json"), struct{}{}),
			writeJSON(filepath.Join(dir, refusalFile), refusal{"line 7: get", verdict.ExitUsage}))
	})

	if e := exitFor(err); e.code != verdict.ExitUsage || e.Error() != "line 7: get" {
		t.Errorf("the exit code is %d, and the error %v", e.code, err)
	}
}
