package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/launch"
	"raftlab/chaos/mutants"
	"raftlab/harness/cluster/docker"
	"raftlab/internal/testenv"
)

var (
	consoleBlock = regexp.MustCompile("(?s)```console(\n.*?)```")
	// scheduleBlock matches a schedule that the reader saves in a file.
	scheduleBlock = regexp.MustCompile("(?s)```\n(seed .*?)```")
	// lastingLine matches what a tutorial teaches: findings, their messages, and verdicts. Lines of progress depend on the machine.
	lastingLine = regexp.MustCompile(`(?m)^(Finding|PASS|FAIL|checks|broken| +\S+ → ).*`)
	// figure matches a number or a duration, such as 1m12s.
	figure = regexp.MustCompile(`\d(,\d|[\d.hms])*`)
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

// followTutorial types each command of a page after the prefix, and returns the exit codes. The output must have the parts of the page
// that `lasting` matches.
func followTutorial(t *testing.T, path, dir, prefix string, lasting *regexp.Regexp) (codes []int) {
	t.Helper()
	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}

	for _, block := range consoleBlock.FindAllStringSubmatch(string(page), -1) {
		for _, part := range strings.Split(block[1], "\n$ ")[1:] {
			line, shown, _ := strings.Cut(part, "\n")
			output, code := typeCommand(t, dir, prefix+line)
			t.Logf("$ %s\n%s", line, output)
			codes = append(codes, code)

			for _, want := range lasting.FindAllString(shown, -1) {
				if !strings.Contains(withoutFigures(output), withoutFigures(want)) {
					t.Fatalf("the output lacks this line of the page:\n%s", want)
				}
			}
		}
	}
	return codes
}

func TestTheApplicationTutorialFindsRepeatsAndFixesItsBug(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	codes := followTutorial(t, "../../../harness/docs/tutorials/application.md", tutorialFolder(t), "", lastingLine)
	if want := []int{verdict.ExitFail, 0, verdict.ExitFail, 0, verdict.ExitPass}; !slices.Equal(codes, want) {
		t.Errorf("the hunt, the copy, the run, the fix and the second run exit with %v, want %v", codes, want)
	}
}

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

// The test leaves out `make chaos`, which is a step of .ci/run.
func TestTheRaftdTutorialPassesTwoRunsAndFindsThePlantedBug(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	const path = "../../../harness/docs/tutorials/raftd.md"
	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	schedule := scheduleBlock.FindSubmatch(page)
	if schedule == nil {
		t.Fatal("the page has no schedule")
	}

	dir := linkedClone(t)
	writeFiles(t, dir, map[string]string{"mine.txt": string(schedule[1])})

	// These are the lines that the page explains. Which node wins an election does not matter.
	lasting := regexp.MustCompile(`(?m)^((run|clients|history|checks|PASS|title|likely|report|repeat) .*|FAIL)|(fault|healed) #\d \w+`)
	codes := followTutorial(t, path, dir, withoutEngine, lasting)
	if want := []int{verdict.ExitPass, verdict.ExitPass, verdict.ExitFail}; !slices.Equal(codes, want) {
		t.Errorf("the scenario, the schedule and the planted bug exit with %v, want %v", codes, want)
	}
}

// withoutEngine is the prefix of a command that finds no Docker.
const withoutEngine = "env DOCKER_HOST=unix://no-engine "

func copyOfRaftExample(t *testing.T) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "store")
	if err := os.CopyFS(dir, os.DirFS("../../../harness/examples/raft")); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestTheRaftTutorialFindsAndFixesBothBugsWithoutDocker(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	// The titles, the first causes and the verdicts do not depend on which node wins an election.
	lasting := regexp.MustCompile(`(?m)^(Finding[^,\n]*|(likely|found|wrote|not covered:|PASS|FAIL) .*)`)
	codes := followTutorial(t, "../../../harness/docs/tutorials/raft.md", copyOfRaftExample(t), withoutEngine, lasting)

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
		output, code = typeCommand(t, dir, withoutEngine+line)
		if code != 0 {
			t.Fatalf("%s: exit code %d:\n%s", line, code, output)
		}
	}

	if !strings.Contains(output, "\n  functions: get,put,delete\n") {
		t.Errorf("want all functions but cas in\n%s", output)
	}
}
