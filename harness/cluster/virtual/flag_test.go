package virtual

import (
	"flag"
	"os"
	"os/exec"
	"strings"
	"testing"

	"raftlab/internal/virtual/bubble"
)

const ownSeeds = "RAFTLAB_TEST_OWN_SEEDS"

// This function runs after the one in flag.go, like those of a package that imports this one.
func init() {
	if os.Getenv(ownSeeds) != "" {
		flag.String("seeds", "", "a flag of the test program")
	}
}

func TestATestProgramKeepsItsOwnFlagSeeds(t *testing.T) {
	if os.Getenv(ownSeeds) != "" {
		t.Logf("own %v, lab %v", flag.Lookup("seeds").Value, flag.Lookup(bubble.SeedsFlag).Value)
		return
	}
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$", "-test.v", "-seeds=1,2", "-raftlab.seeds=3")
	cmd.Env = append(os.Environ(), ownSeeds+"=yes")
	if output, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(output), "own 1,2, lab 3") {
		t.Errorf("the program ended with %v:\n%s", err, output)
	}
}
