package main

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"raftlab/chaos"
	"raftlab/chaos/internal/launch"
	"raftlab/harness/testenv"
)

// wantPage returns table.html, which must have this verdict.
func wantPage(t *testing.T, out string, v chaos.Verdict) string {
	t.Helper()
	page, err := os.ReadFile(filepath.Join(out, matrixHTML))
	if !strings.Contains(string(page), "<title>"+string(v)) {
		t.Errorf("the page must have the verdict %s (error %v):\n%.300s", v, err, page)
	}
	return string(page)
}

func TestTheSimulatorIsOneRowWithTheSeedOfTheRun(t *testing.T) {
	out := t.TempDir()
	row := simulate(t.Context(), io.Discard, parsed(t, "", "--seed", "41", "--out", out), 2)
	err := printMatrix(io.Discard, out, []outcome{row})
	if err != nil {
		t.Fatal(err)
	}

	page := wantPage(t, out, chaos.Pass)
	alone := call(t, "sim", "--seed", "41", "--seeds", "2").stdout
	faults := regexp.MustCompile(`([\d,]+) simulated faults`).FindAllStringSubmatch(page, -1)
	if len(faults) != 1 || !strings.Contains(alone, " "+faults[0][1]+" faults") {
		t.Errorf("with the seed 41, the page has %q, and raftlab sim says:\n%s", faults, alone)
	}
}

func TestABugThatOnlyTheSimulatorFindsFailsThePageAndTheLastLine(t *testing.T) {
	testenv.Slow(t)
	testenv.Linux(t)
	out := t.TempDir()

	got := callInClone("run", "leader-chain", "--sim-seeds", "200", "--mutant", "reply-before-fsync", "--backend", "process", "--seed", "1", "--out", out)
	want := regexp.MustCompile(`(?s)\ntitle .*\nstory .*violation: .*sim --mutant reply-before-fsync --seed .*\nFAIL +[12] of 2 runs failed\n$`)
	if got.code != chaos.ExitFail || !want.MatchString(got.stdout) {
		t.Errorf("with the seed 1, exit code %d:\n%s%s", got.code, got.stdout, got.stderr)
	}
	if !strings.Contains(wantPage(t, out, chaos.Fail), simulatorHTML) {
		t.Error("the page does not link the timeline")
	}
}

func TestCheckOfTheRunsCountsTheVerdictOfTheSimulator(t *testing.T) {
	out := t.TempDir()
	honest, err := os.ReadFile(planted(t, "honest"))
	if err != nil {
		t.Fatal(err)
	}
	savedHistory(t, string(honest), out, "1", "history.jsonl")

	for _, v := range []chaos.Verdict{chaos.Fail, chaos.Environment, chaos.Pass} {
		row := outcome{scenario: simulatorRow, simulated: &simResult{}}
		row.Verdict = v
		err := printMatrix(io.Discard, out, []outcome{row})
		got := call(t, "check", out)
		if err != nil || got.code != chaos.ExitCode(v) || !strings.Contains(got.stdout, "verdict of the simulator") {
			t.Errorf("after a simulator with %s (error %v), the exit code is %d:\n%s%s", v, err, got.code, got.stdout, got.stderr)
		}
	}
}

func TestRunsThatAnInterruptPreventsAreUnknownOnThePage(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	interrupt()
	out := t.TempDir()

	err := runMatrix(ctx, io.Discard, []*launch.Plan{parsed(t, "", "--out", out)}, 1, 1)
	rows := strings.Count(wantPage(t, out, chaos.Unknown), "<td>not run</td>")
	if exitFor(err).code != chaos.ExitInterrupted || rows != 2 {
		t.Errorf("got the exit code %d and %d rows that were not run, want 130 and 2", exitFor(err).code, rows)
	}
}

func TestTheSimulatorDoesNotVouchForAnotherBuild(t *testing.T) {
	for _, other := range []string{"--system=etcd", "--binary=/usr/bin/false", "--image=other"} {
		got := call(t, "run", "--sim-seeds=1", "--dry-run", other)
		if got.code != chaos.ExitUsage || !strings.Contains(got.stderr, "--sim-seeds") {
			t.Errorf("%s: exit code %d: %s", other, got.code, got.stderr)
		}
	}
}
