package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"raftlab/chaos"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/launch"
	"raftlab/chaos/internal/page/report"
	"raftlab/internal/testenv"
	"raftlab/linearizability"
)

func TestEachTryOfAScheduleWithoutASeedHasANewSeed(t *testing.T) {
	file, out := filepath.Join(t.TempDir(), "mine.txt"), t.TempDir()
	if err := os.WriteFile(file, []byte("at 1s crash n1 for 1s\nend 3s\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	var said strings.Builder
	o := parsed(t, "", "--schedule", file, "--backend", "process", "--nodes", "3", "--binary", "/usr/bin/false", "--out", out)
	repeat(t.Context(), &said, &said, o, 3, false)
	seeds := map[string]bool{}
	for _, found := range regexp.MustCompile(`seed=\d+`).FindAllString(said.String(), -1) {
		seeds[found] = true
	}
	if len(seeds) < 2 {
		t.Errorf("three runs had the seeds %v, want three different seeds:\n%s", seeds, said.String())
	}
}

// parsed returns the plan of `raftlab run` for these arguments.
func parsed(t *testing.T, scenario string, args ...string) *launch.Plan {
	t.Helper()
	flags := launch.NewFlags()
	flags.Scenario = scenario
	if err := flags.Set.Parse(args); err != nil {
		t.Fatal(err)
	}
	p, err := flags.Plan()
	if err != nil {
		t.Fatal(err)
	}
	return p
}

type writer func()

func (w writer) Write(text []byte) (int, error) { w(); return len(text), nil }

func TestNoFurtherRunStartsAfterAnInterrupt(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	o := parsed(t, "default", "--backend", "process", "--binary", "/usr/bin/false", "--out", t.TempDir())
	var said strings.Builder
	err := repeat(ctx, &said, writer(interrupt), o, 2, false) // the first line of output interrupts the first run
	if exitFor(err).code != verdict.ExitInterrupted || strings.Count(said.String(), "try 1 of 2") != 1 || strings.Contains(said.String(), "try 2 of 2") {
		t.Errorf("repeat returned the exit code %d, want %d after one try:\n%s", exitFor(err).code, verdict.ExitInterrupted, said.String())
	}
}

var unstartedRows = regexp.MustCompile(`default +- +0 +- +ENVIRONMENT\nkill-leader +- +0 +- +ENVIRONMENT\n`)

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
	if !found || !unstartedRows.MatchString(table) || strings.Count(table, "ended with code 1") != 2 {
		t.Errorf("the output must contain a table with ENVIRONMENT for both scenarios, and the reason for each:\n%s", got.stdout)
	}
	md, err := os.ReadFile(filepath.Join(out, "table.md"))
	if err != nil || !strings.HasPrefix(string(md), "| verdict | run | faults |") || strings.Count(string(md), "ENVIRONMENT") != 2 {
		t.Errorf("table.md is missing or wrong: %v\n%s", err, md)
	}
}

// The system pyraft needs the flag --binary.
func TestSeveralRunsEndAtTheFirstWrongOption(t *testing.T) {
	got := invoke(t, nil, "run", "default", "kill-leader", "--system", "pyraft", "--backend", "process", "--out", t.TempDir())
	if got.code != verdict.ExitUsage || got.stdout != "" || !strings.Contains(got.stderr, "--system pyraft needs --image or --binary") {
		t.Errorf("exit code %d, want %d and only the error:\n%s%s", got.code, verdict.ExitUsage, got.stdout, got.stderr)
	}
}

// The image of the first run does not exist, so this run has no directory. The second run must still start.
func TestARunThatCannotStartIsARowOfTheTable(t *testing.T) {
	out := filepath.Join(t.TempDir(), "runs")
	runs := []*launch.Plan{
		parsed(t, "default", "--image", "raftlab/no-such-image", "--out", out),
		parsed(t, "kill-leader", "--nodes", "3", "--binary", "/usr/bin/false", "--out", out),
	}
	var said strings.Builder
	err := runMatrix(t.Context(), &said, runs, 1, 0)
	if exitFor(err).code != verdict.ExitEnvironment || !unstartedRows.MatchString(said.String()) || !strings.Contains(said.String(), "default on raftd: ENVIRONMENT  ") {
		t.Errorf("runMatrix returned %v; want a table with ENVIRONMENT for both scenarios:\n%s", err, said.String())
	}
}

// A leader election takes longer than --leader-within, so the first try fails. Then the test deletes the program of the nodes.
func TestATryThatCannotStartDoesNotHideAnEarlierFailure(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	binary := filepath.Join(t.TempDir(), "raftd")
	if err := os.Link(filepath.Join(filepath.Dir(lab), "raftd-lab"), binary); err != nil {
		t.Fatal(err)
	}
	o := parsed(t, "", "--schedule", briefSchedule(t), "--backend", "process", "--nodes", "3", "--binary", binary, "--leader-within", "1ms", "--out", t.TempDir())
	var said strings.Builder
	deletes := writer(func() {
		if strings.Contains(said.String(), "try 1 of 3") {
			_ = os.Remove(binary)
		}
	})
	err := repeat(t.Context(), io.MultiWriter(&said, deletes), io.Discard, o, 3, false)
	if e := exitFor(err); e.code != verdict.ExitFail || e.err == nil || !strings.Contains(said.String(), "failed 1 of 1 try") {
		t.Errorf("repeat returned %v with exit code %d; want the error of the second try, and exit code %d:\n%s", e.err, e.code, verdict.ExitFail, said.String())
	}
}

func TestTheTableHasARowPerScenarioAndAColumnPerSystem(t *testing.T) {
	ended := func(v chaos.Verdict, reason string, n int) chaos.Result {
		return chaos.Result{Summary: verdict.Summary{Verdict: v, Reason: reason}, Dir: fmt.Sprintf("runs/%d", n), Checks: []chaos.Check{{Name: "linearizable", Verdict: v}}}
	}
	var b strings.Builder
	err := printMatrix(&b, t.TempDir(), []outcome{
		{scenario: "a", system: "raftkv", Result: ended(chaos.Pass, "all well", 1)},
		{scenario: "a", system: "etcd", Result: ended(chaos.Fail, "a stale read", 2)},
		{scenario: "b", system: "raftkv", Result: ended(chaos.Unknown, "no evidence", 3)},
	})
	want := "SCENARIO  raftkv   etcd\n" +
		"a         PASS     FAIL: linearizable\n" +
		"b         UNKNOWN  not run\n" +
		"a on etcd: FAIL  a stale read   runs/2\n" +
		"b on raftkv: UNKNOWN  no evidence   runs/3\n"
	if err != nil || !strings.HasPrefix(b.String(), want) {
		t.Errorf("printMatrix returned the error %v, and printed\n%swant\n%s", err, b.String(), want)
	}
}

func TestSeveralDryRunsUseTheSameSeed(t *testing.T) {
	got := invoke(t, nil, "run", "default", "kill-all", "--dry-run", "--system", "raftkv,etcd")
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

func TestParallelRunsPrintTheirOutputInOrder(t *testing.T) {
	var out strings.Builder
	ordered := newOrderedOutput(&out, 3)
	var runs []io.Writer
	for i := range 3 {
		runs = append(runs, ordered.writer(i))
	}
	fmt.Fprint(runs[1], "b1 ")
	fmt.Fprint(runs[0], "a1 ")
	if out.String() != "a1 " {
		t.Errorf("printed %q; want the output of the first run at once, and no other output", out.String())
	}
	fmt.Fprint(runs[2], "c1 ")
	ordered.end(2)
	ordered.end(0)
	fmt.Fprint(runs[1], "b2 ")
	ordered.end(1)
	if want := "a1 b1 b2 c1 "; out.String() != want {
		t.Errorf("printed %q; want %q", out.String(), want)
	}
}

func TestTheRowOfAClusterHasItsProvenFaultsAndItsTimeWithoutAWrite(t *testing.T) {
	o := outcome{scenario: "default"}
	o.Verdict = chaos.Pass
	o.Counts.Operations = 2485
	o.WithoutWrite = 900 * time.Millisecond
	o.Faults = []fault.Record{
		{Fault: fault.Fault{Kind: fault.Crash}, Evidence: fault.Evidence{Outcome: fault.Verified}},
		{Fault: fault.Fault{Kind: fault.Pause}, Evidence: fault.Evidence{Outcome: fault.Skipped}},
	}

	row := strings.Join(clusterRows([]outcome{o})[1], " ")
	if strings.Join(strings.Fields(row), " ") != "default kill 2,485 900ms PASS" {
		t.Errorf("got %q", row)
	}
}

func TestSeveralRunsClaimOnlyWhatTheirCheckersHaveShown(t *testing.T) {
	for check, want := range map[string]string{
		"linearizable": "raftd stayed linearizable in 2 scenarios; porcupine checked 2 of 4 keys",
		"sequential":   "2 of 2 runs passed",
	} {
		o := outcome{system: "raftd"}
		o.Verdict = chaos.Pass
		o.Checks = []chaos.Check{{Name: check, Verdict: chaos.Pass}}
		o.Linearizable.Keys = []linearizability.KeyReport{{Porcupine: linearizability.Pass}, {Porcupine: linearizability.Undecided}}

		if got := shownBy([]outcome{o, o}); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestOnePageLinksTheReportsWithTheirSeeds(t *testing.T) {
	out := t.TempDir()
	o := outcome{scenario: "<b>", system: "raftd"}
	o.Verdict = chaos.Pass
	o.Seed = 4711
	o.Dir = filepath.Join(out, "run #1")
	err := errors.Join(os.Mkdir(o.Dir, 0o700), os.WriteFile(filepath.Join(o.Dir, report.FileName), nil, 0o600))
	if err != nil {
		t.Fatal(err)
	}

	if err := printMatrix(io.Discard, out, []outcome{o}); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{matrixHTML, matrixMarkdown} {
		page, _ := os.ReadFile(filepath.Join(out, name))
		linked := regexp.MustCompile(`(?s)run%20%231/report.html.*4711`).Match(page)
		if !linked || strings.Contains(string(page), "<b>") {
			t.Errorf("%s must have the link, the seed, and the name as text:\n%s", name, page)
		}
	}
}

func TestThePagesOfSeveralRunsNameAPlantedBug(t *testing.T) {
	out := t.TempDir()
	o := outcome{scenario: "default", system: "raftd"}
	o.Verdict = chaos.Fail
	o.Options = map[string]any{"mutant": "local-read"}

	if err := printMatrix(io.Discard, out, []outcome{o}); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{matrixHTML, matrixMarkdown} {
		page, _ := os.ReadFile(filepath.Join(out, name))
		if !strings.Contains(string(page), "default on raftd with the planted bug local-read") {
			t.Errorf("%s blames raftd itself:\n%s", name, page)
		}
	}
}

func TestAFailedRunAmongSeveralBeginsWithItsTitleAndStory(t *testing.T) {
	testenv.Slow(t)
	testenv.Linux(t)

	got := callInClone("run", "default", "leader-chain", "--mutant", "local-read", "--backend", "process", "--seed", "1", "--out", t.TempDir())
	if !regexp.MustCompile(`\ntitle .*\n( .*\n)*story .*\n(.+\n)*FAIL (?s:.*)\nFAIL +[12] of 2 runs failed`).MatchString(got.stdout) {
		t.Errorf("with the seed 1:\n%s%s", got.stdout, got.stderr)
	}
}

func TestTheConsoleLeavesPlansAndProcessIDsToTheReport(t *testing.T) {
	testenv.Slow(t)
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
