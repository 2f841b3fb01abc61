package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/testenv"
)

var inVirtualTime = []string{"--backend", "virtual", "--seed", "1"}

func TestTheCorrectExamplePassesInVirtualTime(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	dir := exampleProject(t, "", true)
	got, r := runProject(t, dir, "at 1s new-address store for 1s\nend 3s\n", inVirtualTime...)
	if got.code != verdict.ExitPass || !strings.Contains(r.Reason, "3 services worked again after 1 fault; 2 invariants held") {
		t.Errorf("seed 1: exit code %d\n%s%s", got.code, got.stdout, got.stderr)
	}
}

func TestALostJobIsFoundWithItsLogLines(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	// A kill between two jobs loses none, so there are three.
	const kills = "at 1s pause worker for 3s\nat 4.3s crash worker for 1s\nat 5.7s pause worker for 1s\nat 7s crash worker for 1s\n" +
		"at 8.4s pause worker for 1s\nat 9.7s crash worker for 1s\nend 11s\n"
	got, r := runProject(t, exampleProject(t, "lost-job", true), kills, append(inVirtualTime, "--converge-within", "10s")...)

	page, _ := os.ReadFile(filepath.Join(r.Dir, "report.html"))
	hasTitle := strings.Contains(string(page), "<h1>The invariant &#34;all orders ship&#34; is violated.")
	if got.code != verdict.ExitFail || !hasTitle || !strings.Contains(got.stdout, "working on order") {
		t.Errorf("seed 1: exit code %d\n%s%s", got.code, got.stdout, got.stderr)
	}
}

func TestAHuntFindsADeadConnectionWithNothingWrittenAndAReplayRepeatsIt(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	dir := exampleProject(t, "dead-connection", false)
	out := filepath.Join(dir, "runs")
	got := invoke(t, nil, append([]string{"hunt", dir, "--count", "1", "--parallel", "1", "--converge-within", "5s", "--out", out}, inVirtualTime...)...)
	if got.code != verdict.ExitFail || !strings.Contains(got.stdout, "worker does not work again") {
		t.Fatalf("seed 1: exit code %d\n%s%s", got.code, got.stdout, got.stderr)
	}

	runs, _ := filepath.Glob(filepath.Join(out, "latest-hunt", "runs", "*", "latest-fail"))
	if len(runs) == 0 {
		t.Fatalf("seed 1: the hunt has kept no failed run\n%s", got.stdout)
	}
	baseline, err := application.ReadBaseline(filepath.Join(runs[0], application.BaselineFile))
	if err != nil || baseline.Idle < application.Long {
		t.Errorf("seed 1: the run began with the baseline %+v, and the error is %v", baseline, err)
	}
	if got = invoke(t, nil, "replay", runs[0], "--out", out); !strings.Contains(got.stdout, "the same run") {
		t.Errorf("seed 1: exit code %d\n%s%s", got.code, got.stdout, got.stderr)
	}
}

func TestAnErrorThatAlsoComesWithoutFaultsIsNoFinding(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	image := "raftlab/late:test"
	if err := buildServiceImage(image, "./testdata/late"); err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	writeFiles(t, dir, map[string]string{"compose.yaml": "services:\n  api: {image: " + image + "}\n"})

	got, r := runProject(t, dir, "at 1s pause api for 20s\nend 22s\n", append(inVirtualTime, "--converge-within", "5s")...)
	if r.Verdict != verdict.Pass || !strings.Contains(got.stdout, "the project shows this sign without faults too") {
		t.Errorf("seed 1: exit code %d\n%s%s", got.code, got.stdout, got.stderr)
	}
}
