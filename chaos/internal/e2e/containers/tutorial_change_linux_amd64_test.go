package containers

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"raftlab/chaos/internal/e2e"
	"raftlab/harness/cluster/docker"
	"raftlab/internal/testenv"
)

// tutorialStep matches a block of the tutorial on changing raftd: its kind, the path or the command in its first line, and the rest.
var tutorialStep = regexp.MustCompile("(?s)```(go|diff|console)\n(?://|---|\\$) ([^\n]+)\n(.*?)```")

func changeTutorial(t *testing.T) (steps [][]string) {
	t.Helper()
	page, err := os.ReadFile("../../../../harness/docs/tutorials/change-raftd.md")
	steps = tutorialStep.FindAllStringSubmatch(string(page), -1)
	if len(steps) == 0 || 2*len(steps) != strings.Count(string(page), "```") {
		t.Fatalf("only %d blocks of the page are steps (error: %v)", len(steps), err)
	}
	return steps
}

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

func TestTheTutorialOnChangingRaftdFailsAndThenPasses(t *testing.T) {
	testenv.Long(t)
	testenv.Require(t, docker.Available(t.Context()))
	t.Parallel()

	dir := copyOfClone(t)
	verdicts := regexp.MustCompile(`want PASS, got FAIL: \w+|(?m)^ok\b`)
	for _, step := range changeTutorial(t) {
		kind, subject, body := step[1], step[2], step[3]
		switch kind {
		case "go":
			e2e.WriteFiles(t, dir, map[string]string{subject: body})
		case "diff":
			applyDiff(t, dir, subject, body)
		case "console":
			output, _ := e2e.Shell(t, dir, "env TMPDIR="+t.TempDir()+" "+subject)
			t.Logf("$ %s\n%s", subject, output)

			want := verdicts.FindString(body)
			if want == "" || verdicts.FindString(output) != want {
				t.Fatalf("the output lacks the verdict of the page, %q", want)
			}
		}
	}
}
