package batch

import (
	"encoding/xml"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/launch"
	"raftlab/chaos/internal/page/report"
)

func ended(scenario, system string, v chaos.Verdict) Row {
	row := Row{Request: Request{Name: scenario, Subject: system, Where: "containers", Plan: &launch.Plan{}}, Tried: true}
	row.Plan.Workload = "registers"
	row.Verdict = v
	row.Reason = "because"
	row.Checks = []chaos.Check{{Name: "linearizable", Verdict: v, ByPorcupine: 2}, {Name: checklist.LogOrder, Verdict: chaos.Pass}}
	return row
}

// ofTransactions returns a row whose history porcupine has not checked.
func ofTransactions(scenario string) Row {
	row := ended(scenario+"/transactions", "raftd", chaos.Pass)
	row.Plan.Workload = "transactions"
	row.Checks[0] = chaos.Check{Name: "strictly serializable", Verdict: chaos.Pass}
	return row
}

func printed(table Table) string {
	var b strings.Builder
	table.Print(&b)
	return b.String()
}

// written returns a file of the table.
func written(t *testing.T, table Table, out, name string) string {
	t.Helper()
	err := table.Write(out)
	text, unread := os.ReadFile(filepath.Join(out, name))
	if err != nil || unread != nil {
		t.Fatal(err, unread)
	}
	return string(text)
}

func TestTheTableHasALinePerScenarioAndAColumnPerSystem(t *testing.T) {
	got := printed(Table{ended("a", "raftd", chaos.Pass), ended("a", "etcd", chaos.Fail), ended("b", "raftd", chaos.Unknown)})
	want := "SCENARIO  raftd    etcd\n" +
		"a         PASS     FAIL: linearizable\n" +
		"b         UNKNOWN  not run\n" +
		"UNKNOWN b on raftd: because\n" +
		"\nFirst failure: a on etcd\n" +
		"reason  because\n\n"
	if got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

func TestALaterPassDoesNotHideAFailedTry(t *testing.T) {
	tries := Table{ended("a", "raftd", chaos.Fail), ended("a", "raftd", chaos.Pass)}
	for _, table := range []Table{tries, append(tries, ended("a", "etcd", chaos.Pass))} {
		if got := printed(table); !strings.Contains(got, "FAIL: linearizable (1 of 2)") {
			t.Errorf("got\n%s", got)
		}
	}
}

func TestTheLineOfAClusterNamesItsWorkloadItsVerifiedFaultsAndItsChecker(t *testing.T) {
	row := ended("default", "raftd", chaos.Pass)
	row.Counts.Operations = 2485
	row.FirstWrite = 900 * time.Millisecond
	row.Faults = []fault.Record{
		{Fault: fault.Fault{Kind: fault.Crash}, Evidence: fault.Evidence{Outcome: fault.Verified}},
		{Fault: fault.Fault{Kind: fault.Pause}, Evidence: fault.Evidence{Outcome: fault.Skipped}},
	}
	elsewhere := row
	elsewhere.Where = "virtual time"

	got := strings.Join(strings.Fields(printed(Table{row, elsewhere, ofTransactions("kill-all")})), " ")
	want := "SCENARIO WHERE WORKLOAD FAULTS OPS RECOVERY TIME CHECKER RESULT " +
		"default containers registers kill 2,485 900ms porcupine PASS " +
		"default virtual time registers kill 2,485 900ms porcupine PASS " +
		"kill-all containers transactions - - - txn cycles PASS " +
		"not covered: 1 of 2 faults had no visible effect"
	if got != want {
		t.Errorf("got %q", got)
	}
}

func TestARowSaysIfRaftlabsSearchHasDecidedAKey(t *testing.T) {
	confirmed := ended("halves", "raftd", chaos.Pass)
	confirmed.Checks[0].ByOwnSearch = 1
	table := Table{ended("default", "raftd", chaos.Pass), confirmed}

	if got := printed(table); !regexp.MustCompile(`default .*-  +porcupine +PASS\nhalves .* own search \+ porcupine +PASS`).MatchString(got) {
		t.Errorf("got\n%s", got)
	}
	page := written(t, table, t.TempDir(), HTMLFile)
	for _, want := range []string{"checker: porcupine", "checker: own search &#43; porcupine", "<dd>1 of 2</dd><p>scenarios"} {
		if !strings.Contains(page, want) {
			t.Errorf("the page lacks %q", want)
		}
	}
}

func TestTheSuitePrintsItsWarningsAndLeavesItsLimitsToThePage(t *testing.T) {
	row := ended("a", "raftd", chaos.Pass)
	row.InSuite = true
	row.Columns = ColumnsOf([]Request{row.Request})
	row.Limits = []string{"a permanent limit"}
	row.Warnings = []string{"a weakness"}

	if got := printed(Table{row}); got != "warning a weakness (a)\n" { // the row was printed when it ended
		t.Errorf("got\n%s", got)
	}
	if !strings.Contains(written(t, Table{row}, t.TempDir(), HTMLFile), "a permanent limit") {
		t.Error("the page lacks the limit")
	}
}

func TestTheLastLineSaysInHowManyScenariosPorcupineRan(t *testing.T) {
	passed := ended("default", "raftd", chaos.Pass)
	overBudget := ended("halves", "raftd", chaos.Pass)
	overBudget.Checks[0].ByPorcupine = 0
	simulator := Row{Request: Simulator(passed.Plan, 2000)}
	simulator.Subject = "raftd"
	simulator.Verdict = chaos.Pass
	skipped := NotRun(Request{Name: "further runs", Subject: "raftd", Plan: passed.Plan, Skipped: "no virtual time"})

	for want, table := range map[string]Table{
		"raftd passed 2 runs of 1 scenario; porcupine ran in 1 of 1 scenario":                 {passed, passed},
		"raftd passed 2 scenarios; porcupine ran in 1 of 2 scenarios":                         {passed, overBudget},
		"raftd passed 1 scenario; porcupine ran in 1 of 1 scenario; 1 row skipped":            {passed, skipped},
		"raftd passed 1 scenario and 2,000 simulator seeds; porcupine ran in 0 of 1 scenario": {ofTransactions("a"), simulator},
		"1 of 2 runs failed; porcupine ran in 1 of 2 scenarios":                               {ofTransactions("a"), ended("b", "raftd", chaos.Fail)},
		"1 of 2 runs passed; porcupine ran in 2 of 2 scenarios":                               {passed, ended("b", "raftd", chaos.Unknown)},
	} {
		if table.Shown() != want {
			t.Errorf("got %q, want %q", table.Shown(), want)
		}
	}
}

func TestOnlyTheFirstFailureIsExplained(t *testing.T) {
	var table Table
	for _, name := range []string{"a", "b"} {
		row := ended(name, "raftd", chaos.Fail)
		row.Again = "raftlab run " + name
		row.story.Headline = "A stale read."
		table = append(table, row)
	}

	_, got, _ := strings.Cut(printed(table), "\nFAIL ")
	want := "   a, b: A stale read.\n\nFirst failure: a\ntitle   A stale read.\nreason  because\nrepeat  raftlab run a\n\n"
	if got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

func TestWarningsComeBeforeNotesAndThePageHasThoseThatDoNotFit(t *testing.T) {
	noted := ended("a", "raftd", chaos.Pass)
	noted.Limits = []string{"one", "two", "three", "four", "the last note"}
	warned := ended("b", "raftd", chaos.Pass)
	warned.Warnings = []string{"a weakness"}
	table := Table{noted, warned}

	got := printed(table)
	if !strings.HasSuffix(got, "warning a weakness (b)\nnot covered: one (a)\nnot covered: two (a)\nnote    table.html has 3 more warnings and coverage notes\n") {
		t.Errorf("got\n%s", got)
	}
	if !strings.Contains(written(t, table, t.TempDir(), HTMLFile), "the last note") {
		t.Error("the page lacks a note that the console left out")
	}
}

func TestThePageHasTotalsThenFailuresThenEachWorkloadOnce(t *testing.T) {
	failed := ended("c", "raftd", chaos.Fail)
	failed.Again = "raftlab run c"
	page := written(t, Table{ended("a", "raftd", chaos.Pass), ended("b", "raftd", chaos.Pass), failed}, t.TempDir(), HTMLFile)

	isOrdered := regexp.MustCompile(`(?s)<dd>2 of 3</dd>.*raftlab run c.*<table`).MatchString(page)
	if !isOrdered || strings.Count(page, "registers") != 1 {
		t.Errorf("got %s", page[strings.Index(page, "<body>"):])
	}
}

func TestATimelineScalesFaultsAndTheFirstViolationToTheRun(t *testing.T) {
	r := chaos.Result{Moments: []verdict.Moment{{At: 3 * time.Second}}}
	r.Verdict = chaos.Fail
	r.Faults = []fault.Record{
		{Fault: fault.Fault{Kind: fault.Crash}, From: 2 * time.Second, InForce: 2 * time.Second, To: 4 * time.Second},
	}

	got := timelineOf(r)
	if got.Faults[0].X != 50 || got.Faults[0].Width != 50 || !strings.Contains(got.Faults[0].Title, "kill") || got.Violation.X != 75 {
		t.Errorf("got the faults %+v and the violation %+v", got.Faults, got.Violation)
	}
}

func TestOnePageLinksTheReportsWithTheirSeeds(t *testing.T) {
	out := t.TempDir()
	row := ended("<b>", "raftd", chaos.Pass)
	row.Seed = 4711
	row.Dir = filepath.Join(out, "run #1")
	err := errors.Join(os.Mkdir(row.Dir, 0o700), os.WriteFile(filepath.Join(row.Dir, report.FileName), nil, 0o600))
	if err != nil {
		t.Fatal(err)
	}

	for _, name := range []string{HTMLFile, MarkdownFile} {
		page := written(t, Table{row}, out, name)
		linked := strings.Contains(page, "run%20%231/report.html") && strings.Contains(page, "4711")
		if !linked || strings.Contains(page, "<b>") {
			t.Errorf("%s must have the link, the seed, and the name as text:\n%s", name, page)
		}
	}
}

func TestThePagesOfSeveralRunsNameAPlantedBug(t *testing.T) {
	row := ended("default", "raftd", chaos.Fail)
	row.Plan.Mutant = "local-read"
	for _, name := range []string{HTMLFile, MarkdownFile, JUnitFile} {
		if page := written(t, Table{row}, t.TempDir(), name); !strings.Contains(page, "raftd with the planted bug local-read") {
			t.Errorf("%s blames raftd itself:\n%s", name, page)
		}
	}
}

type junitCase struct {
	Class   string `xml:"classname,attr"`
	Name    string `xml:"name,attr"`
	Time    string `xml:"time,attr"`
	Failure string `xml:"failure"`
	Inner   string `xml:",innerxml"`
}

func junitCases(t *testing.T, table Table) []junitCase {
	t.Helper()
	var suite struct {
		Cases []junitCase `xml:"testcase"`
	}
	text := written(t, table, t.TempDir(), JUnitFile)
	if err := xml.Unmarshal([]byte(text), &suite); err != nil || strings.Contains(text, `value=""`) {
		t.Fatalf("the file has an empty property, or the error %v:\n%s", err, text)
	}
	return suite.Cases
}

func TestTheJUnitFileHasACaseForEachRow(t *testing.T) {
	table := Table{
		ended("default", "raftd", chaos.Pass), ended("default", "raftd", chaos.Environment),
		ended("kill-all", "raftd", chaos.Nothing), ended("simulator", "raftd", chaos.Fail),
	}
	table[3].SimulatorSeeds = 1

	var got []string
	for _, c := range junitCases(t, table) {
		got = append(got, c.Class+": "+c.Name+regexp.MustCompile(`<(failure|error|skipped)`).FindString(c.Inner))
	}
	want := []string{"raftlab.table: default on raftd", "raftlab.table: default on raftd (2)<error",
		"raftlab.table: kill-all on raftd<skipped", "raftlab.table: simulator on raftd<failure"}
	if !slices.Equal(got, want) {
		t.Errorf("got the cases %q, want %q", got, want)
	}
}
