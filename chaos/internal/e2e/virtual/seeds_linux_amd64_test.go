package virtual

import (
	"fmt"
	"maps"
	"path/filepath"
	"testing"

	"raftlab/chaos/internal/e2e"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/internal/testenv"
)

// A fingerprint covers all that the nodes have done. It changes with the store and its compiler, so no test stores one.
func TestASeedRepeatsItsFingerprint(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	for _, lines := range []string{
		"at 200ms partition leader for 2s\nend 3s",
		"at 200ms crash follower for 1s\nat 2s pause leader for 1s\nend 4s",
		restartInChain,
		"at 100ms chain all plan=" + overlappingFaults + " for 100ms\nend 500ms",
	} {
		first := runOfLines(t, storeWithClassicBugs, lines)
		second := runOfLines(t, storeWithClassicBugs, lines)
		if first.Verdict != verdict.Pass || first.Fingerprint == "" || second.Fingerprint != first.Fingerprint {
			t.Errorf("seed 1, %q: got %s with the fingerprints %q and %q", lines, first.Verdict, first.Fingerprint, second.Fingerprint)
		}
	}
}

// fingerprintsIn returns the fingerprints of the runs in a folder, by their scenarios and seeds.
func fingerprintsIn(t *testing.T, out string) map[string]string {
	t.Helper()
	all := map[string]string{}
	files, _ := filepath.Glob(filepath.Join(out, "2*", "run.json")) // the pattern is valid
	for _, file := range files {
		run, err := record.ReadSummary(filepath.Dir(file))
		if err != nil || run.Fingerprint == "" {
			t.Fatalf("%s has no fingerprint: %v", file, err)
		}
		all[fmt.Sprint(run.Scenario, " ", run.Seed)] = run.Fingerprint
	}
	return all
}

func TestABatchHasTheFingerprintsOfItsSingleRunsAtAnyParallel(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	flags := func(out string) []string {
		return []string{"--system", storeWithClassicBugs, "--backend", "virtual", "--rate", "20", "--out", out}
	}

	alone := t.TempDir()
	for _, scenario := range []string{"kill-leader", "pause-leader"} {
		for _, seed := range []string{"1", "2"} {
			e2e.InvokeIn(t, ".", nil, append([]string{"run", scenario, "--seed", seed}, flags(alone)...)...)
		}
	}
	want := fingerprintsIn(t, alone)

	for _, parallel := range []string{"1", "4"} {
		out := t.TempDir()
		got := e2e.InvokeIn(t, ".", nil, append([]string{"campaign", "run", "kill-leader", "pause-leader", "--count", "2", "--seed", "1", "--parallel", parallel, "--"}, flags(out)...)...)
		if found := fingerprintsIn(t, out); len(found) != 4 || !maps.Equal(found, want) {
			t.Errorf("with --parallel %s, got %v, want %v:\n%s%s", parallel, found, want, got.Stdout, got.Stderr)
		}
	}
}
