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
	"raftlab/chaos/internal/batch"
	"raftlab/chaos/internal/commands/clitest"
	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/commands/several"
	"raftlab/chaos/internal/commands/simcmd"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/launch"
	"raftlab/internal/testenv"
	"raftlab/node/sim"
)

// wantPage returns table.html, which must have this verdict.
func wantPage(t *testing.T, out string, v chaos.Verdict) string {
	t.Helper()
	page, err := os.ReadFile(filepath.Join(out, batch.HTMLFile))
	if !strings.Contains(string(page), "<title>"+string(v)) {
		t.Errorf("the page must have the verdict %s (error %v):\n%.300s", v, err, page)
	}
	return string(page)
}

// simulated returns the row of the simulator.
func simulated(t *testing.T, p *launch.Plan, seeds int) batch.Row {
	row := batch.NotRun(batch.Simulator(p, seeds))
	simcmd.FillRow(t.Context(), &row)
	return row
}

func TestTheSimulatorIsOneRowWithTheSeedOfTheRun(t *testing.T) {
	out := t.TempDir()
	row := simulated(t, clitest.Plan(t, "", "--seed", "41", "--out", out), 2)
	err := batch.Table{row}.Write(out)
	if err != nil {
		t.Fatal(err)
	}

	page := wantPage(t, out, chaos.Pass)
	alone := call(t, "sim", "--seed", "41000000000", "--seeds", "2").stdout
	faults := regexp.MustCompile(`([\d,]+) simulated<`).FindAllStringSubmatch(page, -1)
	if len(faults) != 1 || !strings.Contains(alone, " "+faults[0][1]+" faults") {
		t.Errorf("with the seed 41, the page has %q, and raftlab sim says:\n%s", faults, alone)
	}
}

func TestWithoutASeedTheSimulatorAlwaysRunsTheSameSeeds(t *testing.T) {
	p := clitest.Plan(t, "", "--out", t.TempDir())
	p.Schedule.Seed = 41 // as if the run had drawn it
	row := simulated(t, p, 1)

	first, err := sim.Run(0, sim.Options{})
	if err != nil || row.Seed != 0 || row.Simulated.Traces != first.TraceHash {
		t.Errorf("the row has the seed %d and the trace %x, want 0 and %x: %v", row.Seed, row.Simulated.Traces, first.TraceHash, err)
	}
}

func TestABugOutsideOfTheTestedCodeGetsNoPass(t *testing.T) {
	row := simulated(t, clitest.Plan(t, "", "--mutant", "local-read", "--out", t.TempDir()), 1)
	if row.Verdict != chaos.Nothing {
		t.Errorf("the simulator says %s of local-read: %s", row.Verdict, row.Reason)
	}

	for _, typed := range []string{"sim --mutant local-read", "run --dry-run --mutant checker-unknown-is-pass"} {
		got := call(t, strings.Fields(typed)...)
		if got.code != verdict.ExitUsage || !strings.Contains(got.stderr, "run raftlab bugs ") {
			t.Errorf("raftlab %s: exit code %d, want 64: %s", typed, got.code, got.stderr)
		}
	}
}

func TestABugThatChangesNoEventGetsNoPass(t *testing.T) {
	testenv.Long(t)
	row := simulated(t, clitest.Plan(t, "", "--mutant", "second-new-command-accepted", "--out", t.TempDir()), 1)
	if row.Verdict != chaos.Nothing || !strings.Contains(row.Reason, "changed no event") {
		t.Errorf("with the seed 0, the simulator says %s: %s", row.Verdict, row.Reason)
	}
}

func TestABugThatOnlyTheSimulatorFindsFailsThePageAndTheLastLine(t *testing.T) {
	testenv.Long(t)
	testenv.Linux(t)
	out := t.TempDir()

	got := callInClone("run", "leader-chain", "--sim-seeds", "200", "--mutant", "reply-before-fsync", "--backend", "process", "--seed", "1", "--out", out)
	want := regexp.MustCompile(`(?s)\ntitle .*\nevents .*violation: .*sim --mutant reply-before-fsync --seed .*\nFAIL +[12] of 2 runs failed; .*\n$`)
	if got.code != verdict.ExitFail || !want.MatchString(got.stdout) {
		t.Errorf("with the seed 1, exit code %d:\n%s%s", got.code, got.stdout, got.stderr)
	}
	if !strings.Contains(wantPage(t, out, chaos.Fail), batch.SimulatorPage) {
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
		row := batch.NotRun(batch.Simulator(clitest.Plan(t, ""), 1))
		row.Verdict = v
		err := batch.Table{row}.Write(out)
		got := call(t, "check", out)
		if err != nil || got.code != verdict.ExitCode(v) || !strings.Contains(got.stdout, "simulator's saved verdict") {
			t.Errorf("after a simulator with %s (error %v), the exit code is %d:\n%s%s", v, err, got.code, got.stdout, got.stderr)
		}
	}
}

func TestRunsThatAnInterruptPreventsAreUnknownOnThePage(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	interrupt()
	out := t.TempDir()

	p := clitest.Plan(t, "", "--out", out)
	err := several.Run(ctx, io.Discard, []batch.Request{batch.Of(p), batch.Simulator(p, 1)}, launch.NewFlags())
	page := wantPage(t, out, chaos.Unknown)
	rows := strings.Count(page, `<tr class="unknown">`)
	if exit.Of(err).Code != verdict.ExitInterrupted || rows != 2 || !strings.Contains(page, "not run") {
		t.Errorf("got the exit code %d and %d rows that were not run, want 130 and 2", exit.Of(err).Code, rows)
	}
}

func TestTheSimulatorDoesNotVouchForAnotherBuild(t *testing.T) {
	for _, other := range []string{"--system=etcd", "--binary=/usr/bin/false", "--image=other"} {
		got := call(t, "run", "--sim-seeds=1", "--dry-run", other)
		if got.code != verdict.ExitUsage || !strings.Contains(got.stderr, "--sim-seeds") {
			t.Errorf("%s: exit code %d: %s", other, got.code, got.stderr)
		}
	}
}
