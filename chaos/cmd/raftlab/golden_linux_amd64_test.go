package main

import (
	"fmt"
	"os"
	"runtime"
	"strings"
	"testing"

	"raftlab/internal/testenv"
)

// A fingerprint covers all that the nodes have done, so it changes with the order of the lab's calls, and with the store or its compiler.
func TestFixedSeedsKeepTheirGoldenFingerprints(t *testing.T) {
	testenv.Slow(t)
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
