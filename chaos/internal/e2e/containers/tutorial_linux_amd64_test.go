package containers

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"raftlab/chaos/internal/e2e"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/launch"
	"raftlab/harness/cluster/docker"
	"raftlab/internal/testenv"
)

// tutorialFolder does the first step of the tutorial, but builds no lab.
func tutorialFolder(t *testing.T) string {
	t.Helper()
	_, err := docker.FindImage(t.Context(), launch.NodeImage)
	testenv.Require(t, err)

	dir := filepath.Join(t.TempDir(), "orders")
	for _, name := range []string{"docker-compose.yml", "Dockerfile", ".dockerignore", "main.go", "store.go"} {
		text, err := os.ReadFile(filepath.Join(e2e.ExampleFolder, name))
		if err != nil {
			t.Fatal(err)
		}
		e2e.WriteFiles(t, dir, map[string]string{name: string(text)})
	}

	if output, code := e2e.Shell(t, dir, "go mod init orders"); code != 0 {
		t.Fatal(output)
	}
	return dir
}

func TestTheApplicationTutorialFindsRepeatsAndFixesItsBug(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	codes := e2e.FollowTutorial(t, "../../../../harness/docs/tutorials/application.md", tutorialFolder(t), "", nil)
	if want := []int{verdict.ExitFail, 0, verdict.ExitFail, 0, verdict.ExitPass}; !slices.Equal(codes, want) {
		t.Errorf("the hunt, the copy, the run, the fix and the second run exit with %v, want %v", codes, want)
	}
}
