package virtual

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/e2e"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/testenv"
)

var inVirtualTime = []string{"--backend", "virtual", "--seed", "1"}

func TestTheCorrectExamplePassesInVirtualTime(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	dir := e2e.ExampleProject(t, "", true)
	got, r := e2e.RunProject(t, dir, "at 1s new-address store for 1s\nend 3s\n", inVirtualTime...)
	if got.Code != verdict.ExitPass || !strings.Contains(r.Reason, "3 services recovered from 1 fault; 2 invariants held") {
		t.Errorf("seed 1: exit code %d\n%s%s", got.Code, got.Stdout, got.Stderr)
	}
}

func TestALostJobIsFoundWithItsLogLines(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	// A kill between two jobs loses none, so there are three.
	const kills = "at 1s pause worker for 3s\nat 4.3s crash worker for 1s\nat 5.7s pause worker for 1s\nat 7s crash worker for 1s\n" +
		"at 8.4s pause worker for 1s\nat 9.7s crash worker for 1s\nend 11s\n"
	got, r := e2e.RunProject(t, e2e.ExampleProject(t, "lost-job", true), kills, append(inVirtualTime, "--converge-within", "10s")...)

	page, _ := os.ReadFile(filepath.Join(r.Dir, "report.html"))
	hasTitle := strings.Contains(string(page), "<h1>The invariant &#34;all orders ship&#34; is violated.")
	if got.Code != verdict.ExitFail || !hasTitle || !strings.Contains(got.Stdout, "working on order") {
		t.Errorf("seed 1: exit code %d\n%s%s", got.Code, got.Stdout, got.Stderr)
	}
}

func TestAHuntFindsADeadConnectionWithNothingWrittenAndAReplayRepeatsIt(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	dir := e2e.ExampleProject(t, "dead-connection", false)
	out := filepath.Join(dir, "runs")
	got := e2e.Invoke(t, append([]string{"hunt", dir, "--count", "1", "--parallel", "1", "--converge-within", "5s", "--out", out}, inVirtualTime...)...)
	if got.Code != verdict.ExitFail || !strings.Contains(got.Stdout, "worker does not recover") {
		t.Fatalf("seed 1: exit code %d\n%s%s", got.Code, got.Stdout, got.Stderr)
	}

	runs, _ := filepath.Glob(filepath.Join(out, "latest-hunt", "runs", "*", "latest-fail"))
	if len(runs) == 0 {
		t.Fatalf("seed 1: the hunt has kept no failed run\n%s", got.Stdout)
	}
	baseline, err := application.ReadBaseline(filepath.Join(runs[0], application.BaselineFile))
	if err != nil || baseline.Idle < application.Long {
		t.Errorf("seed 1: the run began with the baseline %+v, and the error is %v", baseline, err)
	}
	if got = e2e.Invoke(t, "replay", runs[0], "--out", out); !strings.Contains(got.Stdout, "identical run") {
		t.Errorf("seed 1: exit code %d\n%s%s", got.Code, got.Stdout, got.Stderr)
	}
}

func TestAnErrorThatAlsoComesWithoutFaultsIsNoFinding(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	image := "raftlab/late:test"
	if err := e2e.BuildServiceImage(image, "./testdata/late"); err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	e2e.WriteFiles(t, dir, map[string]string{"compose.yaml": "services:\n  api: {image: " + image + "}\n"})

	got, r := e2e.RunProject(t, dir, "at 1s pause api for 20s\nend 22s\n", append(inVirtualTime, "--converge-within", "5s")...)
	if r.Verdict != verdict.Pass || !strings.Contains(got.Stdout, "the project also does this without faults") {
		t.Errorf("seed 1: exit code %d\n%s%s", got.Code, got.Stdout, got.Stderr)
	}
}
