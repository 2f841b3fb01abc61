package containers

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"raftlab/chaos/internal/e2e"
	"raftlab/harness/cluster/docker"
	"raftlab/internal/testenv"
)

// fileBlock captures the kind of a block that changes a file, the path in its first line, and the rest.
var fileBlock = regexp.MustCompile("(?s)^```(go|diff)\n(?://|---) ([^\n]+)\n(.*)```$")

// copyOfClone returns a copy of the source, which a test may edit.
func copyOfClone(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	output, code := e2e.Shell(t, topDirectory, "cp -R go.mod go.sum Dockerfile chaos harness internal linearizability node raft "+dir)
	if code != 0 {
		t.Fatal(output)
	}
	return dir
}

// applyDiff changes a file as a reader would: it looks for the old lines, wherever they are.
func applyDiff(t *testing.T, dir, name, diff string) {
	t.Helper()
	var before, after string
	for line := range strings.Lines(diff) {
		if line[0] != '+' {
			before += line[1:]
		}
		if line[0] != '-' {
			after += line[1:]
		}
	}

	text, err := os.ReadFile(filepath.Join(dir, name))
	if strings.Count(string(text), before) != 1 {
		t.Fatalf("%s must have these lines once (error: %v):\n%s", name, err, before)
	}
	e2e.WriteFiles(t, dir, map[string]string{name: strings.Replace(string(text), before, after, 1)})
}

func TestTheTutorialOnChangingRaftdFindsAndFixesItsBug(t *testing.T) {
	testenv.Long(t)
	testenv.Require(t, docker.Available(t.Context()))
	t.Parallel()

	dir := copyOfClone(t)
	edit := func(block string) {
		parts := fileBlock.FindStringSubmatch(block)
		if parts == nil {
			t.Fatalf("this block is neither a command, a file nor a diff:\n%s", block)
		}

		kind, name, body := parts[1], parts[2], parts[3]
		if kind == "diff" {
			applyDiff(t, dir, name, body)
		} else {
			e2e.WriteFiles(t, dir, map[string]string{name: body})
		}
	}

	codes := e2e.FollowTutorial(t, "../../../../harness/docs/tutorials/change-raftd.md", dir, "env TMPDIR="+t.TempDir()+" ", edit)
	if want := []int{1, 0}; !slices.Equal(codes, want) {
		t.Errorf("before and after the fix, go test exits with %v, want %v", codes, want)
	}
}
