package summary

import (
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/page/document"
	"raftlab/chaos/internal/story/diagnosis"
)

// consoleOf returns what the end of a hunt prints about these findings.
func consoleOf(findings ...*Finding) string {
	s := Summary{Findings: findings}
	return document.Console(s.whatIsBroken()...)
}

func TestTheConsoleHasEachPartOfAFindingAndFewOfItsLogLines(t *testing.T) {
	f := Finding{Safety: true, Reason: "a stale read", Dir: "runs/1", Repeat: "raftlab run", Send: "finding-1", Promise: "durability"}
	f.Diagnosis.Story = slices.Repeat([]diagnosis.Line{{Text: "an event"}}, 11)
	f.Diagnosis.Log = slices.Repeat([]diagnosis.Line{{Text: "a log line"}}, 11)
	f.Diagnosis.Causes = make([]diagnosis.Cause, 3)

	text := consoleOf(&f)
	for _, label := range []string{"events", "logs", "cause", "note", "report", "repeat", "try fix", "send"} {
		if strings.Count(text, "a log line") != 4 || !strings.Contains(text, "\n"+label) {
			t.Fatalf("want 4 log lines, and %q:\n%s", label, text)
		}
	}
}

func TestALongLineOfAStoryKeepsItsEnd(t *testing.T) {
	var f Finding
	f.Diagnosis.Story = []diagnosis.Line{{Text: strings.Repeat("word ", 40) + "is lost"}}

	text := consoleOf(&f)
	if !strings.Contains(text, "is lost") {
		t.Errorf("the end is cut off:\n%s", text)
	}
}

func TestTheMostTellingLogLinesStandInTheOrderOfTime(t *testing.T) {
	var f Finding
	for _, second := range []time.Duration{3, 2, 5, 4, 1} {
		f.Diagnosis.Log = append(f.Diagnosis.Log, diagnosis.Line{At: second * time.Second, Text: "event"})
	}

	text := consoleOf(&f)
	if !strings.Contains(text, "logs    2.000 s  event\n        3.000 s  event\n        4.000 s  event\n        5.000 s  event\n") {
		t.Errorf("want the first four lines, by their time:\n%s", text)
	}
}

func TestAdviceToDropAPromiseNeedsEachVariant(t *testing.T) {
	for name, c := range map[string]struct {
		symptom, variantNeeds string
		advised               bool
	}{
		"only power cuts lose writes": {"linearizable: lost-write", "durability", true},
		"a partition loses them too":  {"linearizable: lost-write", "", false},
		"nothing is lost":             {"linearizable: stale-read-at-new-leader", "durability", false},
	} {
		f := Finding{Symptom: c.symptom, Safety: true, Promise: "durability"}
		f.Variants = []*Finding{{Safety: true, Promise: c.variantNeeds}}
		if strings.Contains(f.Evidence(), "not-promised") != c.advised {
			t.Errorf("%s: %s", name, f.Evidence())
		}
	}
}

func TestEachFindingSaysWhatFailedHoweverLongItsStoryIs(t *testing.T) {
	f := Finding{Reason: strings.Repeat("word ", 2000) + "quokka"}
	f.Diagnosis = diagnosis.Diagnosis{Story: make([]diagnosis.Line, 30), Causes: make([]diagnosis.Cause, 1)}

	s := Summary{Findings: []*Finding{&f, &f}}
	for _, text := range []string{consoleOf(&f, &f), s.Page(), indexOf(t, s)} {
		if strings.Count(text, "quokka") != 2 {
			t.Errorf("the violation is cut off:\n%s", text)
		}
	}
}

func TestAFindingSplitsNoPath(t *testing.T) {
	path := strings.Repeat("/folder", 20)
	f := Finding{Reason: "see " + path + " too"}
	f.Diagnosis = diagnosis.Diagnosis{Story: []diagnosis.Line{{Text: "n1 lacks " + path}}, Hints: []string{"Read " + path}}

	if text := consoleOf(&f); strings.Count(text, path) != 3 {
		t.Errorf("got:\n%s", text)
	}
}

func TestALongReasonKeepsItsLineToAdd(t *testing.T) {
	const line = "harmless: 'http: panic serving.*runtime error: index out of range'"
	reason := strings.Repeat("a", 220) + ", add this to x-raftlab: " + line + " · " + strings.Repeat("b", 200)
	if got := bothEnds(reason); !strings.Contains(got, line) {
		t.Errorf("got %q, which lacks %q", got, line)
	}
}
