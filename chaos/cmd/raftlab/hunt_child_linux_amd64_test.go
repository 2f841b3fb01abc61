package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"raftlab/chaos/internal/child"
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

const storeWithClassicBugs = "../../../harness/examples/raft"

func TestOnlyAFailureThatWouldBeAFindingEndsARunOfAHunt(t *testing.T) {
	knownFile := filepath.Join(t.TempDir(), "known.yml")
	err := os.WriteFile(knownFile, []byte("findings:\n- check: one leader per term\n  reason: accepted\n  entries: [random]\n"), 0o644)
	if err != nil {
		t.Fatal(err)
	}

	for flag, keepsGoing := range map[string]bool{"--known=" + knownFile: true, "--not-promised=availability": true, "--not-promised=clocks": false} {
		var h huntOptions
		own := h.register()
		flags := launch.NewFlags()
		flags.Set.ParseErrorsAllowlist.UnknownFlags = true
		own.ParseErrorsAllowlist.UnknownFlags = true
		args := []string{"--system", storeWithClassicBugs, "--backend", "virtual", flag}
		err := errors.Join(own.Parse(args), flags.Set.Parse(args))
		if err != nil {
			t.Fatal(err)
		}

		_, err = h.plan(*flags, own)
		if err != nil || h.request.KeepGoing != keepsGoing {
			t.Errorf("%s: got KeepGoing %v and the error %v", flag, h.request.KeepGoing, err)
		}
	}
}
