package summary

import (
	"encoding/json"
	"html"
	"regexp"
	"slices"
	"strings"
	"testing"

	"raftlab/chaos/internal/generate/scope"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/story/diagnosis"
)

func TestBothPagesHaveTheSameWords(t *testing.T) {
	cluster := *afterTheList()
	cluster.Extremes = Extremes{"a young cluster": 2}
	cluster.Warnings = []Warning{{Run: "paused-leader", Text: "a stall", Dir: "runs/0003/a"}}
	cluster.Code = &Code{Missed: []Missed{{Place: "wal.go:7", Function: "repair"}}}
	for i := range 2 {
		f := &Finding{Number: i + 1, Safety: true, Reason: "a write was lost", Dir: "runs/0001/a", Schedule: "at 1s crash n1"}
		f.Diagnosis = diagnosis.Diagnosis{Story: []diagnosis.Line{{Text: "an event"}}, Log: []diagnosis.Line{{Text: "a line"}}}
		cluster.Findings = append(cluster.Findings, f)
	}
	cluster.Conclude()

	notInMarkdown := regexp.MustCompile(`(?s)<head>.*?</head>|<nav.*?</nav>\n(<ul>.*?</ul>)?|<footer>.*?</footer>|<[^>]*>`)
	word := regexp.MustCompile(`[\pL\pN]+`)
	inHTML := word.FindAllString(html.UnescapeString(notInMarkdown.ReplaceAllString(indexOf(t, cluster), " ")), -1)
	inMarkdown := word.FindAllString(html.UnescapeString(cluster.Page()), -1)

	// Markdown has the comment of a command above it.
	slices.Sort(inHTML)
	slices.Sort(inMarkdown)
	if !slices.Equal(inHTML, inMarkdown) || !slices.Contains(inHTML, "young") {
		t.Errorf("index.html has %q, and summary.md %q", inHTML, inMarkdown)
	}
}

func TestASavedFindingKeepsItsCommandsAndLogLines(t *testing.T) {
	s, err := Parse([]byte(`{"verdict": "FAIL", "states": {"plain": {"crash": 1}},
		"findings": [{"survives_kill": true, "facts": ["a fact"], "commands": ["a command"], "log": ["a log line"]}]}`))
	for _, want := range []string{"a fact", "a command", "a log line"} {
		if err != nil || !strings.Contains(s.Page(), want) {
			t.Errorf("%v: want %q in\n%s", err, want, s.Page())
		}
	}
}

func TestTheFindingsOfAnEarlierReleaseOpenAndAreGroupedAgain(t *testing.T) {
	const saved = `{"findings": [
		{"number": 1, "checks": ["streams"], "symptoms": ["streams: old-gap"], "sequels": ["converged"], "safety": true, "runs": 2,
			"faults": ["crash"], "below": [{"reason": "again", "run": "runs/0009"}]},
		{"number": 2, "checks": ["streams"], "symptoms": ["streams: old-gap"], "safety": true, "runs": 1, "faults": ["pause"]}]}`
	var s Summary
	if err := json.Unmarshal([]byte(saved), &s); err != nil {
		t.Fatal(err)
	}

	s.Findings = regroup(s.Findings)
	wanted := []string{"FAIL of streams, under kill", "in 3 runs", "also failed converged", "A variant under pause", "runs/0009"}
	for _, want := range wanted {
		if page := s.Page(); len(s.Findings) != 1 || !strings.Contains(page, want) {
			t.Errorf("want one finding, and %q in\n%s", want, page)
		}
	}
}

func TestTheSumOfPartsIsNoPassIfOneCouldNotRepeatALongWait(t *testing.T) {
	var packed [][]byte
	for _, tries := range []int{RepetitionsMax, 0} {
		part, err := Summary{Runs: map[string]int{"PASS": 9}, Faults: map[string]Injections{"pause": {Proven: 9}}, Findings: []*Finding{{Tries: tries}}}.Pack(2900)
		if packed = append(packed, part); err != nil {
			t.Fatal(err)
		}
	}
	if sum, err := Join(Summary{}, packed, t.TempDir(), func(file string) string { return file }); err != nil || sum.Verdict != verdict.Unknown {
		t.Errorf("%v: %s", err, sum.Page())
	}
}

func TestTheCommandForAFixQuotesItsPaths(t *testing.T) {
	f := &Finding{Folder: "my shop"}
	if got := f.fixCommand("my runs/1"); got != "raftlab replay 'my runs/1' --system 'my shop'" {
		t.Error(got)
	}
}

func TestThePageShowsCodeAsCodeAndOtherMarkupAsText(t *testing.T) {
	for why, want := range map[string]string{
		"add `is_leader` to my_client": "add `is_leader` to my\\_client",
		"a lone ` and <b>":             "a lone \\` and &lt;b&gt;",
		"`<img>`":                      "\\`&lt;img&gt;\\`",
	} {
		s := Summary{Gaps: []scope.Gap{{What: "leader", Why: why}}}
		if page := s.Page(); !strings.Contains(page, "- leader: "+want+"\n") {
			t.Errorf("want %s in\n%s", want, page)
		}
	}
}

func TestAPassSaysHowFewTypesOfFaultsWereProven(t *testing.T) {
	for proven, want := range map[string]string{
		"crash":                 "this PASS is weak: only 1 of 3 possible fault types were verified; not verified in any run: partition, pause",
		"crash pause":           "2 of 3 possible fault types were verified; not verified in any run: partition",
		"crash partition pause": "",
	} {
		s := Summary{Runs: map[string]int{"PASS": 4}, Faults: map[string]Injections{"crash": {}, "partition": {Unproven: 1}, "pause": {}}}
		for kind := range strings.FieldsSeq(proven) {
			s.Faults[kind] = Injections{Proven: 1}
		}
		if s.Conclude(); s.Verdict != verdict.Pass || strings.Join(s.Caveats(), "; ") != want {
			t.Errorf("%s: %s, want PASS: %s", s.Verdict, s.Caveats(), want)
		}
	}
}

func TestAFindingIsNotSaidToHaveNoProvenFaults(t *testing.T) {
	s := Summary{Runs: map[string]int{"PASS": 1, "FAIL": 1}, Findings: []*Finding{{Safety: true}}}
	s.Conclude()
	if s.Verdict != verdict.Fail || s.Reason != "1 finding in 2 runs" {
		t.Errorf("%s: %s", s.Verdict, s.Reason)
	}
}

func TestATitleNamesOnlyAFewSettings(t *testing.T) {
	with := []string{"the setting --a", "the setting --b", "the setting --c"}
	few := Finding{OfCluster: OfCluster{With: with[:2]}}
	many := Finding{OfCluster: OfCluster{With: with}}
	if !strings.Contains(few.Heading(), "--b") || strings.Contains(many.Heading(), "--") {
		t.Errorf("the titles are %q and %q, want settings only in the first", few.Heading(), many.Heading())
	}
}
