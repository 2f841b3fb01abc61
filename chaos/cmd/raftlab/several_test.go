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
	"raftlab/chaos/internal/commands/execute"
	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/commands/several"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/launch"
	"raftlab/chaos/internal/page/report"
	"raftlab/internal/testenv"
)

func TestEachTryOfAScheduleWithoutASeedHasANewSeed(t *testing.T) {
	file, out := filepath.Join(t.TempDir(), "mine.txt"), t.TempDir()
	if err := os.WriteFile(file, []byte("at 1s crash n1 for 1s\nend 3s\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	var said strings.Builder
	o := clitest.Plan(t, "", "--schedule", file, "--backend", "process", "--nodes", "3", "--binary", "/usr/bin/false", "--out", out)
	runPlans(t.Context(), &said, 3, o)
	seeds := map[string]bool{}
	for _, found := range regexp.MustCompile(`seed=\d+`).FindAllString(clitest.ConsoleLogs(t, out), -1) {
		seeds[found] = true
	}
	if len(seeds) < 2 {
		t.Errorf("three runs had the seeds %v, want three different seeds:\n%s", seeds, said.String())
	}
}

// runPlans executes each plan `count` times, one run at a time.
func runPlans(ctx context.Context, stdout io.Writer, count int, plans ...*launch.Plan) error {
	return several.Run(ctx, stdout, several.Requests(plans, count, batch.NewSeeds), &launch.Flags{Count: count, Parallel: 1})
}

type writer func()

func (w writer) Write(text []byte) (int, error) { w(); return len(text), nil }

func TestNoFurtherRunStartsAfterAnInterrupt(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	started := 0
	b := batch.Batch{Requests: several.Requests([]*launch.Plan{clitest.Plan(t, "default", "--backend", "process", "--out", t.TempDir())}, 2, batch.NewSeeds)}
	b.Execute = func(context.Context, *batch.Row) error {
		started++
		interrupt()
		return nil
	}

	err := several.Conclude(ctx, io.Discard, b.Run(ctx))
	if exit.Of(err).Code != verdict.ExitInterrupted || started != 1 {
		t.Errorf("got the exit code %d after %d runs, want %d after one run", exit.Of(err).Code, started, verdict.ExitInterrupted)
	}
}

var unstartedRows = regexp.MustCompile(`default +\w+ +registers +- +- +- +- +ENVIRONMENT\nkill-leader +\w+ +registers +- +- +- +- +ENVIRONMENT\n`)

// The program of the nodes is /usr/bin/false, so neither run can start its cluster. The table must still have a row for each run, and
// the worst verdict sets the exit code.
func TestSeveralRunsEndWithATableAndTheWorstVerdict(t *testing.T) {
	testenv.Linux(t)
	out := filepath.Join(t.TempDir(), "runs")
	got := invoke(t, nil, "run", "default", "kill-leader", "--seed", "4", "--backend", "process", "--nodes", "3", "--binary", "/usr/bin/false", "--out", out)
	if got.code != verdict.ExitEnvironment {
		t.Fatalf("exit code %d, want %d:\n%s%s", got.code, verdict.ExitEnvironment, got.stdout, got.stderr)
	}
	_, table, found := strings.Cut(got.stdout, "RESULT\n")
	if !found || !unstartedRows.MatchString(table) || !strings.Contains(strings.Join(strings.Fields(table), " "), "ended with code 1") {
		t.Errorf("the output must contain a table with ENVIRONMENT for both scenarios, and the reason:\n%s", got.stdout)
	}
	md, err := os.ReadFile(filepath.Join(out, "table.md"))
	if err != nil || !strings.HasPrefix(string(md), "| verdict | run | where | workload |") || strings.Count(string(md), "ENVIRONMENT") != 2 {
		t.Errorf("table.md is missing or wrong: %v\n%s", err, md)
	}
}

// The system pyraft needs the flag --binary.
func TestSeveralRunsEndAtTheFirstWrongOption(t *testing.T) {
	got := invoke(t, nil, "run", "default", "kill-leader", "--system", "pyraft", "--backend", "process", "--out", t.TempDir())
	if got.code != verdict.ExitUsage || strings.Count(got.stdout, "\n") != 1 || !strings.Contains(got.stderr, "--system pyraft needs --image or --binary") {
		t.Errorf("exit code %d, want %d and only the header and the error:\n%s%s", got.code, verdict.ExitUsage, got.stdout, got.stderr)
	}
}

// The image of the first run does not exist, so this run has no directory. The second run must still start.
func TestARunThatCannotStartIsARowOfTheTable(t *testing.T) {
	out := filepath.Join(t.TempDir(), "runs")
	runs := []*launch.Plan{
		clitest.Plan(t, "default", "--image", "raftlab/no-such-image", "--out", out),
		clitest.Plan(t, "kill-leader", "--nodes", "3", "--binary", "/usr/bin/false", "--out", out),
	}
	var said strings.Builder
	err := runPlans(t.Context(), &said, 1, runs...)
	if exit.Of(err).Code != verdict.ExitEnvironment || !unstartedRows.MatchString(said.String()) || !strings.Contains(said.String(), "\nENVIRONMENT default: ") {
		t.Errorf("got %v; want a table with ENVIRONMENT for both scenarios:\n%s", err, said.String())
	}
}

// A leader election takes longer than --leader-within, so the first try fails. Then the test deletes the program of the nodes.
func TestATryThatCannotStartDoesNotHideAnEarlierFailure(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	binary := filepath.Join(t.TempDir(), "raftd")
	if err := os.Link(filepath.Join(filepath.Dir(lab), "raftd-lab"), binary); err != nil {
		t.Fatal(err)
	}
	o := clitest.Plan(t, "", "--schedule", briefSchedule(t), "--backend", "process", "--nodes", "3", "--binary", binary, "--leader-within", "1ms", "--out", t.TempDir())
	var said strings.Builder
	deletes := writer(func() {
		if strings.Contains(said.String(), "try 1 of 3") {
			_ = os.Remove(binary)
		}
	})
	three := several.Tries{Stdout: io.MultiWriter(&said, deletes), Count: 3}
	three.Execute = func(ctx context.Context, p *launch.Plan) (chaos.Result, error) {
		return execute.Run(ctx, io.Discard, p)
	}
	err := three.CountFailures(t.Context(), o)
	if e := exit.Of(err); e.Code != verdict.ExitFail || e.Err == nil || !strings.Contains(said.String(), "failed 1 of 1 try") {
		t.Errorf("got %v with exit code %d; want the error of the second try, and exit code %d:\n%s", e.Err, e.Code, verdict.ExitFail, said.String())
	}
}

func TestSeveralDryRunsUseTheSameSeed(t *testing.T) {
	got := invoke(t, nil, "run", "default", "kill-all", "--dry-run", "--system", "raftd,etcd")
	lines := strings.Split(got.stdout, "\n")
	var seeds []string
	for _, line := range lines {
		if strings.HasPrefix(line, "seed ") {
			seeds = append(seeds, line)
		}
	}
	if got.code != 0 || len(seeds) != 4 || seeds[0] != seeds[3] || !strings.Contains(got.stdout, "--system etcd\n") {
		t.Errorf("exit code %d, want 0 and the same seed in every schedule:\n%s%s", got.code, got.stdout, got.stderr)
	}
}

func TestAFailedRunAmongSeveralEndsWithItsStoryAndItsCommand(t *testing.T) {
	testenv.Long(t)
	testenv.Linux(t)

	got := callInClone("run", "default", "leader-chain", "--mutant", "local-read", "--backend", "process", "--seed", "1", "--out", t.TempDir())
	if !regexp.MustCompile(`\ntitle .*\n( .*\n)*events .*\n(.+\n)*repeat .* --mutant local-read(?s:.*)\nFAIL +[12] of 2 runs failed`).MatchString(got.stdout) {
		t.Errorf("with the seed 1:\n%s%s", got.stdout, got.stderr)
	}
}

func TestTheConsoleLeavesPlansAndProcessIDsToTheReport(t *testing.T) {
	testenv.Long(t)
	testenv.Linux(t)
	t.Parallel()
	file := filepath.Join(t.TempDir(), "schedule.txt")
	err := os.WriteFile(file, []byte("at 1s crash follower for 1s\nat 4s chain all plan=kill:b,write:leader for 100ms\nend 5s\n"), 0o600)
	if err != nil {
		t.Fatal(err)
	}

	out := t.TempDir()
	got := invoke(t, nil, "run", "--schedule", file, "--backend", "process", "--nodes", "3", "--seed", "1", "--out", out)
	page, _ := os.ReadFile(filepath.Join(out, "latest", report.FileName))
	for _, detail := range []string{"plan=", ", pid "} {
		if strings.Contains(got.stdout, detail) || !strings.Contains(string(page), detail) {
			t.Errorf("with the seed 1, only the report may have %q:\n%s%s", detail, got.stdout, got.stderr)
		}
	}
}

func TestARedCaseOfTheTableHasItsTimeItsOperationsAndItsCommand(t *testing.T) {
	saved := finishedRun(t, "../../internal/judge/verdict/testdata/saved/classic-local-read.tar.gz")
	saved.Again = "raftlab run default --seed 41"
	saved.Warnings = []string{"a weakness"}
	b := batch.Batch{Requests: []batch.Request{batch.Of(clitest.Plan(t, "default", "--backend", "process"))}}
	b.Execute = func(_ context.Context, row *batch.Row) error {
		row.Result = saved
		return nil
	}

	out := t.TempDir()
	err := b.Run(t.Context()).Write(out)
	junit, _ := os.ReadFile(filepath.Join(out, batch.JUnitFile))
	red := regexp.MustCompile(`(?s)<testcase [^>]*time="[\d.]+">\s*<failure.*</failure>`).FindString(string(junit))
	for _, want := range []string{"wrong reply: Get on ", "contradicts: ", "a weakness", report.FileName, "repeat: " + saved.Again} {
		if !strings.Contains(red, want) {
			t.Errorf("the failure lacks %q (error %v):\n%s", want, err, junit)
		}
	}
}

func TestACommandOfASavedRunMayCallRaftdByItsAdapter(t *testing.T) {
	if p := clitest.Plan(t, "default", "--system", "raftkv", "--backend", "process"); p.Subject() != "raftd" || strings.Contains(p.Invocation().Command(), "raftkv") {
		t.Errorf("got the system %s, and the command %s", p.Subject(), p.Invocation().Command())
	}
}
