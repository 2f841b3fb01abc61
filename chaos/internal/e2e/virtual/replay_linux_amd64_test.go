package virtual

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/chaos/internal/e2e"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/testenv"
)

func TestARunThatPassesSaysSoAndExits0(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	dir := t.TempDir()
	e2e.WriteFiles(t, dir, map[string]string{"brief.txt": "seed 5\nat 200ms partition leader for 3s\nend 4s\n"})
	schedule := filepath.Join(dir, "brief.txt")

	var said strings.Builder
	code := run(t, []string{"run", "--schedule", schedule, "--backend", "virtual", "--nodes", "3", "--at-leader", "3", "--out", t.TempDir()}, &said)

	for _, want := range []string{"leaders 2 elections; ", "\nPASS    ", " and 1 fault\n"} {
		if code != verdict.ExitPass || !strings.Contains(said.String(), want) {
			t.Errorf("want exit code 0 and %q, got %d:\n%s", want, code, &said)
		}
	}
}

func TestAFailureInVirtualTimeRepeatsExactly(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	dir := t.TempDir()
	schedule, out := filepath.Join(dir, "schedule"), filepath.Join(dir, "runs")
	if err := os.WriteFile(schedule, []byte("seed 1\nat 0s power-cut all older=kept for 500ms\nend 3s\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		args []string
		want string
	}{
		{[]string{"run", "--schedule", schedule, "--backend", "virtual", "--nodes", "3", "--mutant", "lazy-fsync"}, "the seed repeats this run exactly"},
		{[]string{"replay", filepath.Join(out, "latest")}, "identical run"},
	} {
		var said strings.Builder
		if code := run(t, append(step.args, "--out", out), &said); code != verdict.ExitFail || !strings.Contains(said.String(), step.want) {
			t.Fatalf("%s: want exit code 1 and %q, got %d:\n%s", step.args[0], step.want, code, &said)
		}
	}
	var said strings.Builder
	failed, compared := filepath.Join(out, "latest"), filepath.Join(dir, "compared")
	code := run(t, []string{"replay", failed, "--system", "raftd", "--out", compared}, &said)
	if code != verdict.ExitPass || !strings.Contains(said.String(), "before  seed") {
		t.Errorf("seed 1: want tries of the original, and PASS for the fix, got the exit code %d:\n%s", code, &said)
	}
}

func TestAReplayStopsWithTheStacksOfTheNodes(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	dir := t.TempDir()
	schedule, latest := filepath.Join(dir, "schedule"), filepath.Join(dir, "latest")
	if err := os.WriteFile(schedule, []byte("seed 1\nend 2s\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	var said strings.Builder
	run(t, []string{"run", "--schedule", schedule, "--backend", "virtual", "--nodes", "1", "--out", dir}, &said)
	if code := run(t, []string{"replay", latest, "--stop-at", "1s", "--system", "raftd", "--out", dir}, &said); code != verdict.ExitUsage {
		t.Errorf("a comparison of stopped runs has the exit code %d:\n%s", code, &said)
	}
	run(t, []string{"replay", latest, "--stop-at", "1s", "--out", dir}, &said)
	log, err := os.ReadFile(filepath.Join(latest, "nodes", "n1", "log"))
	if !strings.Contains(said.String(), "stopped 1s after the cluster started") || !strings.Contains(string(log), "goroutine ") {
		t.Errorf("want stacks in the log (%v):\n%s\n%.2000s", err, &said, log)
	}
}

func TestAReplayGivesTheNodesFurtherArgumentsAndVariables(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	dir := t.TempDir()
	schedule, latest := filepath.Join(dir, "schedule"), filepath.Join(dir, "latest")
	if err := os.WriteFile(schedule, []byte("seed 1\nend 1s\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	var said strings.Builder
	run(t, []string{"run", "--schedule", schedule, "--backend", "virtual", "--nodes", "1", "--out", dir}, &said)
	code := run(t, []string{"replay", latest, "--node-args", "--log-level debug", "--node-env", "RAFTD_LOG=text", "--out", dir}, &said)
	if code != verdict.ExitPass || !strings.Contains(said.String(), "the added arguments") {
		t.Fatalf("exit code %d:\n%s", code, &said)
	}
	log, err := os.ReadFile(filepath.Join(latest, "nodes", "n1", "log"))
	for _, want := range []string{`"level":"DEBUG"`, "environment variable RAFTD_LOG has no effect"} {
		if !strings.Contains(string(log), want) {
			t.Errorf("the log lacks %s (%v):\n%.2000s", want, err, log)
		}
	}
}
