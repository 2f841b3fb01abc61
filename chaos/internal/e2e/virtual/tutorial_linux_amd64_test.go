package virtual

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"raftlab/chaos/internal/e2e"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/mutants"
	"raftlab/internal/testenv"
)

// scheduleBlock matches a schedule that the reader saves in a file.
var scheduleBlock = regexp.MustCompile("(?s)```\n(seed .*?)```")

// linkedClone returns a folder with links to the source. The lab can plant a bug there, and writes its results outside of the clone.
func linkedClone(t *testing.T) string {
	t.Helper()
	root, err := mutants.ModuleRoot(".")
	if err != nil {
		t.Fatal(err)
	}

	dir := t.TempDir()
	for _, name := range []string{"go.mod", "go.sum", "chaos", "harness", "internal", "linearizability", "node", "raft"} {
		err := os.Symlink(filepath.Join(root, name), filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// The test leaves out `make chaos`, which is a step of .ci/all.
func TestTheRaftdTutorialPassesTwoRunsAndFindsThePlantedBug(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	const path = "../../../../harness/docs/tutorials/raftd.md"
	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	schedule := scheduleBlock.FindSubmatch(page)
	if schedule == nil {
		t.Fatal("the page has no schedule")
	}

	dir := linkedClone(t)
	e2e.WriteFiles(t, dir, map[string]string{"mine.txt": string(schedule[1])})

	codes := e2e.FollowTutorial(t, path, dir, withoutEngine, nil)
	if want := []int{verdict.ExitPass, verdict.ExitPass, verdict.ExitFail}; !slices.Equal(codes, want) {
		t.Errorf("the scenario, the schedule and the planted bug exit with %v, want %v", codes, want)
	}
}

// withoutEngine is the prefix of a command that finds no Docker.
const withoutEngine = "env DOCKER_HOST=unix://no-engine "

func copyOfRaftExample(t *testing.T) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "store")
	if err := os.CopyFS(dir, os.DirFS("../../../../harness/examples/raft")); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestTheRaftTutorialFindsAndFixesBothBugsWithoutDocker(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	codes := e2e.FollowTutorial(t, "../../../../harness/docs/tutorials/raft.md", copyOfRaftExample(t), withoutEngine, nil)

	failures := slices.DeleteFunc(slices.Clone(codes), func(code int) bool { return code == 0 })
	if !slices.Equal(failures, []int{verdict.ExitFail, verdict.ExitFail}) {
		t.Errorf("the commands exit with %v, want that only the two hunts fail", codes)
	}
}

func TestWithoutDockerInitFindsTheFunctionsOfAGoStoreInVirtualTime(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	dir := copyOfRaftExample(t)
	var output string
	for _, line := range []string{
		`sed -i '/^x-raftlab:/,$d' docker-compose.yml`,
		`raftlab init --language go`,
		`sed -i 's| /{key}| /kv/{key}|' raftlab-client.go`, // the default cas needs an ETag, which this store lacks
		`echo '  rate: 20' >> docker-compose.yml`,
		`raftlab init`,
		`cat docker-compose.yml`,
	} {
		var code int
		output, code = e2e.Shell(t, dir, withoutEngine+line)
		if code != 0 {
			t.Fatalf("%s: exit code %d:\n%s", line, code, output)
		}
	}

	if !strings.Contains(output, "\n  functions: get,put,delete\n") {
		t.Errorf("want all functions but cas in\n%s", output)
	}
}
