package virtual

import (
	"os"
	"regexp"
	"testing"

	"raftlab/chaos/internal/judge/verdict"
	"raftlab/harness/cluster/docker"
	"raftlab/internal/testenv"
	"raftlab/internal/virtual/machine"
)

func TestAMaelstromNodeFailsOnlyWithItsPlantedBug(t *testing.T) {
	testenv.Long(t)
	testenv.Require(t, docker.Available(t.Context()))
	testenv.Require(t, machine.CheckSupervisor())
	project := t.TempDir() // the project builds its programs into its folder
	err := os.CopyFS(project, os.DirFS("../../../../harness/examples/maelstrom"))
	if err != nil {
		t.Fatal(err)
	}

	for _, c := range []struct {
		bug  string
		code int
		want string
	}{
		{"", verdict.ExitPass, "a client read from the deposed"},
		// The title is that of one key, which the run may not have read again. The reason then names the stale reads of the others.
		{"local-read", verdict.ExitFail, "A stale read returned an old value|reads were stale, but no write was lost"},
	} {
		t.Setenv("MISTAKE", c.bug)
		code, said := withSeedOne(t, "run", "deposed-leader", "--system", project)
		if code != c.code || !regexp.MustCompile(c.want).MatchString(said) {
			t.Errorf("with the bug %q, want the exit code %d and %q, got %d: %s", c.bug, c.code, c.want, code, said)
		}
	}
}
