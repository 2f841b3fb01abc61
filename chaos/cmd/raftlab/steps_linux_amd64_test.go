package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/testenv"
)

const lostReply = "at 1s step fault=reset sender=store receiver=worker message=empty+reply+to+remove+ID for 100ms\nend 2s\n"

func TestAFaultAtAStepRepeatsExactlyAndAReplayTriesAllStepsOfAFix(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	dir := exampleProject(t, "lost-job", true)
	got, r := runProject(t, dir, lostReply, append(inVirtualTime, "--converge-within", "8s", "--rate", "2")...)
	namesStep := strings.Contains(r.Reason, "if the empty reply to remove ID from store to worker is lost with a reset")
	if got.code != verdict.ExitFail || !namesStep || !strings.Contains(got.stdout, "✗ lost with a reset") {
		t.Fatalf("seed 1: exit code %d\n%s%s", got.code, got.stdout, got.stderr)
	}

	out := filepath.Join(dir, "runs")
	if got = invoke(t, nil, "replay", r.Dir, "--out", out); !strings.Contains(got.stdout, "the same run") {
		t.Errorf("seed 1: exit code %d\n%s%s", got.code, got.stdout, got.stderr)
	}

	// This "fix" has other steps, and a mistake at one of them.
	got = invoke(t, nil, "replay", r.Dir, "--system", exampleProject(t, "ships-twice", true), "--until-fail", "--out", out)
	if got.code != verdict.ExitFail || !strings.Contains(got.stdout, "shipped once") {
		t.Errorf("seed 1: exit code %d\n%s%s", got.code, got.stdout, got.stderr)
	}

	// The run with the wrong fix fails again only if the fault goes to all steps again.
	wrongFix, _ := filepath.EvalSymlinks(filepath.Join(out, "latest-fail"))
	if r, _ := verdict.ReadResult(wrongFix); !strings.HasSuffix(r.Again, " replay "+wrongFix) {
		t.Errorf("seed 1: the command %q does not repeat the run", r.Again)
	}
	if got = invoke(t, nil, "shrink", wrongFix, "--runs", "1", "--out", out); got.code != verdict.ExitPass {
		t.Errorf("seed 1, shrink: exit code %d\n%s%s", got.code, got.stdout, got.stderr)
	}
	got = invoke(t, nil, "replay", wrongFix, "--system", exampleProject(t, "", true), "--out", out)
	if got.code != verdict.ExitPass || !strings.Contains(got.stdout, "the steps have changed") {
		t.Errorf("seed 1, with the true fix: exit code %d\n%s%s", got.code, got.stdout, got.stderr)
	}
}

func TestAReplayTriesAFixInTheFolderOfTheRunAndDoesNotTakeItForTheOriginal(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	dir := exampleProject(t, "lost-job", true)
	got, r := runProject(t, dir, lostReply, append(inVirtualTime, "--converge-within", "8s", "--rate", "2")...)
	if got.code != verdict.ExitFail {
		t.Fatalf("seed 1: exit code %d\n%s%s", got.code, got.stdout, got.stderr)
	}

	writeFiles(t, dir, map[string]string{".env": "MISTAKE="})
	got = invoke(t, nil, "replay", r.Dir, "--system", dir+"/.", "--out", filepath.Join(dir, "runs"))
	if got.code != verdict.ExitPass || !strings.Contains(got.stdout, "no original to compare with") {
		t.Errorf("seed 1: exit code %d\n%s%s", got.code, got.stdout, got.stderr)
	}
}

func TestEachNamedRequestHasItsOwnSteps(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	dir := exampleProject(t, "", false)
	file, _ := os.ReadFile(filepath.Join(dir, "docker-compose.yml"))
	const section = "\nx-raftlab:\n  load:\n    buy: {api: [/orders, buy]}\n    buy again: {worker: [/orders, buy]}\n"
	writeFiles(t, dir, map[string]string{"docker-compose.yml": string(file) + section})

	const schedule = "at 1s step fault=close request=buy+again sender=api receiver=store message=place+ID for 100ms\nend 2s\n"
	got, r := runProject(t, dir, schedule, append(inVirtualTime, "--converge-within", "8s", "--rate", "4")...)
	if got.code != verdict.ExitPass || len(r.Application.Baseline.Steps.Requests) != 2 || r.Application.Trials[0].Struck != 1 {
		t.Errorf("seed 1: exit code %d\n%s%s", got.code, got.stdout, got.stderr)
	}
}
