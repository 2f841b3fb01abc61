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
	"raftlab/chaos/internal/launch"
	"raftlab/chaos/internal/page/report"
	"raftlab/linearizability"
)

func ended(scenario, system string, v chaos.Verdict) Row {
	row := Row{Request: Request{Name: scenario, Subject: system, Where: "containers", Plan: &launch.Plan{}}, Tried: true}
	row.Verdict = v
	row.Reason = "because"
	row.Checks = []chaos.Check{{Name: "linearizable", Verdict: v}}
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
		"a on etcd: FAIL  because\n" +
		"b on raftd: UNKNOWN  because\n"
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

func TestTheLineOfAClusterHasItsPlaceItsVerifiedFaultsAndItsFirstWrite(t *testing.T) {
	row := ended("default", "raftd", chaos.Pass)
	row.Counts.Operations = 2485
	row.FirstWrite = 900 * time.Millisecond
	row.Faults = []fault.Record{
		{Fault: fault.Fault{Kind: fault.Crash}, Evidence: fault.Evidence{Outcome: fault.Verified}},
		{Fault: fault.Fault{Kind: fault.Pause}, Evidence: fault.Evidence{Outcome: fault.Skipped}},
	}
	elsewhere := row
	elsewhere.Where = "virtual time"

	got := strings.Join(strings.Fields(printed(Table{row, elsewhere})), " ")
	if !strings.HasSuffix(got, "default containers kill 2,485 900ms PASS default virtual time kill 2,485 900ms PASS") {
		t.Errorf("got %q", got)
	}
}

func TestSeveralRunsClaimOnlyWhatTheirCheckersHaveShown(t *testing.T) {
	for check, want := range map[string]string{
		"linearizable": "raftd stayed linearizable in 2 runs of 1 scenario; porcupine checked 2 of 4 keys",
		"sequential":   "2 of 2 runs passed",
	} {
		row := ended("default", "raftd", chaos.Pass)
		row.Checks[0].Name = check
		row.Linearizable.Keys = []linearizability.KeyReport{{Porcupine: linearizability.Pass}, {Porcupine: linearizability.Undecided}}

		if got := (Table{row, row}).Shown(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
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
		linked := regexp.MustCompile(`(?s)run%20%231/report.html.*4711`).MatchString(page)
		if !linked || strings.Contains(page, "<b>") {
			t.Errorf("%s must have the link, the seed, and the name as text:\n%s", name, page)
		}
	}
}

func TestThePagesOfSeveralRunsNameAPlantedBug(t *testing.T) {
	row := ended("default", "raftd", chaos.Fail)
	row.Plan.Mutant = "local-read"
	for _, name := range []string{HTMLFile, MarkdownFile, JUnitFile} {
		if page := written(t, Table{row}, t.TempDir(), name); !strings.Contains(page, "default on raftd with the planted bug local-read") {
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
