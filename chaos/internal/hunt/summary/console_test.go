package summary

import (
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/story/diagnosis"
)

func TestTheLongestFindingFitsIntoItsLinesWithAllItsParts(t *testing.T) {
	long := strings.Repeat("word\n", 200)
	lines := slices.Repeat([]diagnosis.Line{{Text: long}}, 11)
	f := Finding{Safety: true, Reason: "a stale read", Dir: "runs/1", Send: "finding-1", Model: "eventual", Promise: "durability"}
	f.Diagnosis = diagnosis.Diagnosis{Story: lines, Log: lines, Causes: make([]diagnosis.Cause, 3)}

	text := strings.Join(f.consoleLines(), "\n")
	linesMax := findingLinesMax + (len(lines)+logLinesMax)*(storyRowsMax-1)
	for _, label := range []string{"story", "logs", "likely", "note", "report", "repeat", "try fix", "send"} {
		if strings.Count(text, "\n") >= linesMax || !strings.Contains(text, "\n"+label) {
			t.Fatalf("want at most %d lines, with %q:\n%s", linesMax, label, text)
		}
	}
}

func TestALongLineOfAStoryKeepsItsEnd(t *testing.T) {
	var f Finding
	f.Diagnosis.Story = []diagnosis.Line{{Text: strings.Repeat("word ", 40) + "is lost"}}

	text := strings.Join(f.consoleLines(), "\n")
	if !strings.Contains(text, "is lost") {
		t.Errorf("the end is cut off:\n%s", text)
	}
}

func TestTheMostTellingLogLinesStandInTheOrderOfTime(t *testing.T) {
	var f Finding
	for _, second := range []time.Duration{3, 2, 4, 1} {
		f.Diagnosis.Log = append(f.Diagnosis.Log, diagnosis.Line{At: second * time.Second, Text: "event"})
	}

	text := strings.Join(f.consoleLines(), "\n")
	if !strings.Contains(text, "logs    2.000 s  event\n        3.000 s  event\n        4.000 s  event\n") {
		t.Errorf("want the first three lines, by their time:\n%s", text)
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
		f := Finding{Symptom: c.symptom, Safety: true, Promise: "durability", Variants: []*Finding{{Safety: true, Promise: c.variantNeeds}}}
		if strings.Contains(f.Evidence(), "not-promised") != c.advised {
			t.Errorf("%s: %s", name, f.Evidence())
		}
	}
}

func TestEachFindingSaysWhatFailedHoweverLongItsStoryIs(t *testing.T) {
	f := Finding{Reason: strings.Repeat("word ", 200) + "quokka"}
	f.Diagnosis = diagnosis.Diagnosis{Story: make([]diagnosis.Line, 30), Causes: make([]diagnosis.Cause, 1)}

	for _, lines := range [][]string{f.consoleLines(), f.briefLines()} {
		if text := strings.Join(lines, "\n"); !strings.Contains(text, "quokka") {
			t.Errorf("the violation is cut off:\n%s", text)
		}
	}
}

func TestAFindingSplitsNoPath(t *testing.T) {
	path := strings.Repeat("/folder", 20)
	f := Finding{Reason: "see " + path + " too"}
	f.Diagnosis = diagnosis.Diagnosis{Story: []diagnosis.Line{{Text: "n1 lacks " + path}}, Hints: []string{"Read " + path}}

	if text := strings.Join(f.consoleLines(), "\n"); strings.Count(text, path) != 3 {
		t.Errorf("got:\n%s", text)
	}
}
