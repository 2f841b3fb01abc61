package virtual

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"raftlab/chaos/internal/e2e"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/testenv"
)

const lostReply = "at 1s step fault=reset sender=store receiver=worker message=empty+reply+to+remove+ID for 100ms\nend 2s\n"

func TestAFaultAtAStepRepeatsExactlyAndAReplayTriesAllStepsOfAFix(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	dir := e2e.ExampleProject(t, "lost-job", true)
	got, r := e2e.RunProject(t, dir, lostReply, append(inVirtualTime, "--converge-within", "8s", "--rate", "2")...)
	namesStep := strings.Contains(r.Reason, "if the empty reply to remove ID from store to worker is lost with a reset")
	if got.Code != verdict.ExitFail || !namesStep || !strings.Contains(got.Stdout, "✗ lost with a reset") {
		t.Fatalf("seed 1: exit code %d\n%s%s", got.Code, got.Stdout, got.Stderr)
	}

	out := filepath.Join(dir, "runs")
	if got = e2e.Invoke(t, "replay", r.Dir, "--out", out); !strings.Contains(got.Stdout, "identical run") {
		t.Errorf("seed 1: exit code %d\n%s%s", got.Code, got.Stdout, got.Stderr)
	}

	// This "fix" has other steps, and a mistake at one of them.
	got = e2e.Invoke(t, "replay", r.Dir, "--system", e2e.ExampleProject(t, "ships-twice", true), "--until-fail", "--out", out)
	if got.Code != verdict.ExitFail || !strings.Contains(got.Stdout, "shipped once") {
		t.Errorf("seed 1: exit code %d\n%s%s", got.Code, got.Stdout, got.Stderr)
	}

	// The run with the wrong fix fails again only if the fault goes to all steps again.
	wrongFix, _ := filepath.EvalSymlinks(filepath.Join(out, "latest-fail"))
	if r, _ := verdict.ReadResult(wrongFix); !strings.HasSuffix(r.Again, " replay "+wrongFix) {
		t.Errorf("seed 1: the command %q does not repeat the run", r.Again)
	}
	if got = e2e.Invoke(t, "shrink", wrongFix, "--runs", "1", "--out", out); got.Code != verdict.ExitPass {
		t.Errorf("seed 1, shrink: exit code %d\n%s%s", got.Code, got.Stdout, got.Stderr)
	}
	got = e2e.Invoke(t, "replay", wrongFix, "--system", e2e.ExampleProject(t, "", true), "--out", out)
	if got.Code != verdict.ExitPass || !strings.Contains(got.Stdout, "the steps have changed") {
		t.Errorf("seed 1, with the true fix: exit code %d\n%s%s", got.Code, got.Stdout, got.Stderr)
	}
}

func TestAReplayTriesAFixInTheFolderOfTheRunAndDoesNotTakeItForTheOriginal(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	dir := e2e.ExampleProject(t, "lost-job", true)
	got, r := e2e.RunProject(t, dir, lostReply, append(inVirtualTime, "--converge-within", "8s", "--rate", "2")...)
	if got.Code != verdict.ExitFail {
		t.Fatalf("seed 1: exit code %d\n%s%s", got.Code, got.Stdout, got.Stderr)
	}

	e2e.WriteFiles(t, dir, map[string]string{".env": "MISTAKE="})
	got = e2e.Invoke(t, "replay", r.Dir, "--system", dir+"/.", "--out", filepath.Join(dir, "runs"))
	if got.Code != verdict.ExitPass || !strings.Contains(got.Stdout, "no original to compare with") {
		t.Errorf("seed 1: exit code %d\n%s%s", got.Code, got.Stdout, got.Stderr)
	}
}

func TestEachNamedRequestHasItsOwnSteps(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	dir := e2e.ExampleProject(t, "", false)
	file, _ := os.ReadFile(filepath.Join(dir, "docker-compose.yml"))
	const section = "\nx-raftlab:\n  load:\n    buy: {api: [/orders, buy]}\n    buy again: {worker: [/orders, buy]}\n"
	e2e.WriteFiles(t, dir, map[string]string{"docker-compose.yml": string(file) + section})

	const schedule = "at 1s step fault=close request=buy+again sender=api receiver=store message=place+ID for 100ms\nend 2s\n"
	got, r := e2e.RunProject(t, dir, schedule, append(inVirtualTime, "--converge-within", "8s", "--rate", "4")...)
	if got.Code != verdict.ExitPass || len(r.Application.Baseline.Steps.Requests) != 2 || r.Application.Trials[0].Struck != 1 {
		t.Errorf("seed 1: exit code %d\n%s%s", got.Code, got.Stdout, got.Stderr)
	}
}

// The example loses a job whichever message fails after the removal from the queue.
func TestAFindingNamesItsBrokenInvariantAndItsStep(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	for bug, title := range map[string]string{
		"lost-job":    `all orders ship.* if .*\b(remove|ship-once)\b`,
		"ships-twice": `shipped once.* if .*\b(ship|remove)\b`,
	} {
		dir := e2e.ExampleProject(t, bug, true)
		got := typed(t, dir, "hunt . --backend virtual --until-fail --cpu 100s --for 1h --parallel 1 --seed 1")

		summary, _ := os.ReadFile(filepath.Join(dir, "runs", "latest-hunt", "summary.md"))
		if got.Code != verdict.ExitFail || !regexp.MustCompile("(?m)^## Finding .*"+title).Match(summary) {
			t.Errorf("seed 1, %s: no finding names its step: %+v", bug, got)
		}
	}
}
