package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"raftlab/chaos"
	"raftlab/chaos/internal/launch"
	"raftlab/harness/cluster/docker"
	"raftlab/harness/testenv"
)

var (
	consoleBlock = regexp.MustCompile("(?s)```console(\n.*?)```")
	// lastingLine matches what a tutorial teaches: findings, their messages, and verdicts. Lines of progress depend on the machine.
	lastingLine = regexp.MustCompile(`(?m)^(Finding|PASS|FAIL|checks|broken| +\S+ → ).*`)
	// figure matches a number or a duration, such as 1m12s.
	figure = regexp.MustCompile(`\d[\d.hms]*`)
)

func withoutFigures(text string) string {
	return strings.Join(strings.Fields(figure.ReplaceAllString(text, "N")), " ")
}

// tutorialFolder does the first step of the tutorial, but builds no lab.
func tutorialFolder(t *testing.T) string {
	t.Helper()
	_, err := docker.FindImage(t.Context(), launch.NodeImage)
	testenv.Require(t, err)

	dir := filepath.Join(t.TempDir(), "orders")
	for _, name := range []string{"docker-compose.yml", "Dockerfile", ".dockerignore", "main.go", "store.go"} {
		text, err := os.ReadFile(filepath.Join(exampleFolder, name))
		if err != nil {
			t.Fatal(err)
		}
		writeFiles(t, dir, map[string]string{name: string(text)})
	}

	if output, code := typeCommand(t, dir, "go mod init orders"); code != 0 {
		t.Fatal(output)
	}
	return dir
}

func typeCommand(t *testing.T, dir, line string) (output string, code int) {
	t.Helper()
	shell := exec.CommandContext(t.Context(), "sh", "-c", "exec "+line)
	shell.Dir = dir
	shell.Env = append(shell.Environ(), "PATH="+filepath.Dir(lab)+":"+os.Getenv("PATH"))

	said, err := shell.CombinedOutput()
	if shell.ProcessState == nil {
		t.Fatal(err)
	}
	return string(said), shell.ProcessState.ExitCode()
}

func TestTheFirstTutorialFindsRepeatsAndMendsItsBug(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	page, err := os.ReadFile("../../../harness/docs/tutorials/first-bug.md")
	if err != nil {
		t.Fatal(err)
	}
	dir := tutorialFolder(t)

	var codes []int
	for _, block := range consoleBlock.FindAllStringSubmatch(string(page), -1) {
		for _, part := range strings.Split(block[1], "\n$ ")[1:] {
			line, shown, _ := strings.Cut(part, "\n")
			output, code := typeCommand(t, dir, line)
			t.Logf("$ %s\n%s", line, output)
			codes = append(codes, code)

			for _, want := range lastingLine.FindAllString(shown, -1) {
				if !strings.Contains(withoutFigures(output), withoutFigures(want)) {
					t.Fatalf("the output lacks this line of the page:\n%s", want)
				}
			}
		}
	}

	if want := []int{chaos.ExitFail, 0, chaos.ExitFail, 0, chaos.ExitPass}; !slices.Equal(codes, want) {
		t.Errorf("the hunt, the copy, the run, the fix and the second run exit with %v, want %v", codes, want)
	}
}
