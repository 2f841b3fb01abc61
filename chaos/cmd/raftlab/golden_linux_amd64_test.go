package main

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/testenv"
)

// A fingerprint covers all that the nodes have done, so it changes with the order of the lab's calls, and with the store or its compiler.
func TestFixedSeedsKeepTheirGoldenFingerprints(t *testing.T) {
	testenv.Long(t)
	pinned, _ := os.ReadFile("testdata/golden/fingerprints.txt") // expectGolden reports a missing file
	compiler, _, _ := strings.Cut(string(pinned), "\n")
	if compiler != "" && compiler != runtime.Version() && !*update {
		t.Skipf("the fingerprints are those of %s; write them for %s with -update", compiler, runtime.Version())
	}

	got := runtime.Version() + "\n"
	for _, lines := range []string{
		"at 200ms partition leader for 2s\nend 3s",
		"at 200ms crash follower for 1s\nat 2s pause leader for 1s\nend 4s",
		restartInChain,
		"at 100ms chain all plan=" + overlappingFaults + " for 100ms\nend 500ms",
	} {
		result := runOfLines(t, storeWithClassicBugs, lines)
		got += fmt.Sprintf("%s %s %.60q\n", result.Verdict, result.Fingerprint, lines)
	}
	expectGolden(t, "fingerprints", got)
}

// fingerprintsIn returns the fingerprints of the runs in a folder, by their scenarios and seeds.
func fingerprintsIn(t *testing.T, out string) map[string]string {
	t.Helper()
	all := map[string]string{}
	for _, file := range archivesOf(t, filepath.Join(out, "2*", "run.json")) {
		run, err := verdict.ReadSummary(filepath.Dir(file))
		if err != nil || run.Fingerprint == "" {
			t.Fatalf("%s has no fingerprint: %v", file, err)
		}
		all[fmt.Sprint(run.Scenario, " ", run.Seed)] = run.Fingerprint
	}
	return all
}

func TestABatchHasTheFingerprintsOfItsSingleRunsAtAnyParallel(t *testing.T) {
	testenv.Long(t)
	flags := func(out string) []string {
		return []string{"--system", storeWithClassicBugs, "--backend", "virtual", "--rate", "20", "--out", out}
	}

	alone := t.TempDir()
	for _, scenario := range []string{"kill-leader", "pause-leader"} {
		for _, seed := range []string{"1", "2"} {
			callInClone(append([]string{"run", scenario, "--seed", seed}, flags(alone)...)...)
		}
	}
	want := fingerprintsIn(t, alone)

	for _, parallel := range []string{"1", "4"} {
		out := t.TempDir()
		got := callInClone(append([]string{"campaign", "run", "kill-leader", "pause-leader", "--count", "2", "--seed", "1", "--parallel", parallel, "--"}, flags(out)...)...)
		if found := fingerprintsIn(t, out); len(found) != 4 || !maps.Equal(found, want) {
			t.Errorf("with --parallel %s, got %v, want %v:\n%s%s", parallel, found, want, got.stdout, got.stderr)
		}
	}
}
