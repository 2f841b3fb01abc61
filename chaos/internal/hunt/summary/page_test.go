package summary

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"raftlab/chaos/internal/generate/scope"
	"raftlab/chaos/internal/judge/verdict"
)

func TestAPageWithManyFindingsStaysShortAndNamesEach(t *testing.T) {
	long := strings.Repeat("words of a reason ", 50)
	var s Summary
	for i := range 10 {
		s.Findings = append(s.Findings, &Finding{
			Number: i + 1, Safety: true, Reason: long, Repeat: fmt.Sprint("raftlab run ", i),
			Schedule: strings.Repeat("at 1s crash n1\n", 40),
			Log:      slices.Repeat([]string{long}, 10), Below: slices.Repeat([]OtherRun{{Reason: long, Dir: "runs/0001"}}, 7),
		})
	}

	page := s.Page()
	if len(page) > 15_000 || strings.Count(page, "## Finding") != 10 || strings.Count(page, "raftlab run") != 10 {
		t.Errorf("the page has %d bytes:\n%s", len(page), page)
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
		"crash":                 "this PASS is weak: only 1 of 3 possible types of faults were verified; not verified in any run: partition, pause",
		"crash pause":           "2 of 3 possible types of faults were verified; not verified in any run: partition",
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
	few, many := Finding{With: with[:2]}, Finding{With: with}
	if !strings.Contains(few.Heading(), "--b") || strings.Contains(many.Heading(), "--") {
		t.Errorf("the titles are %q and %q, want settings only in the first", few.Heading(), many.Heading())
	}
}

func TestThePageShowsTheFactsOfTheReportAsText(t *testing.T) {
	f := Finding{Facts: []string{"node roles: <b>n1 leader in term 2."}}
	if want := "- node roles: &lt;b&gt;n1 leader in term 2.\n"; !strings.Contains(f.moment(), want) {
		t.Errorf("got %q, want %q in it", f.moment(), want)
	}
}
