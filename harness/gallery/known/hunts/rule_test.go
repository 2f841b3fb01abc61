package main

import (
	"maps"
	"os"
	"strings"
	"testing"
	"testing/fstest"
	"time"
)

// runWith returns the directory of a run in which each file has this text.
func runWith(t *testing.T, text string) string {
	t.Helper()
	file := &fstest.MapFile{Data: []byte(text)}
	run := t.TempDir()
	err := os.CopyFS(run, fstest.MapFS{"nodes/n1/log": file, "history.jsonl": file, "faults.jsonl": file, "executed.txt": file})
	if err != nil {
		t.Fatal(err)
	}
	return run
}

func TestTheRunBeforeShrinkingCountsOnlyIfTheRuleSaysSo(t *testing.T) {
	rule, err := parseRule("schedule:bit-flip && log:bit-flip")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		first          string
		unshrunk, want bool
	}{{"bit-flip", true, true}, {"bit-flip", false, false}, {"disk-full", true, false}} {
		f := finding{Schedule: "disk-full", Run: runWith(t, "disk-full"), FirstRun: runWith(t, c.first)}
		fits, err := f.fits(bug{rule: rule, unshrunk: c.unshrunk})
		if err != nil || fits != c.want {
			t.Errorf("%+v: got %t and the error %v", c, fits, err)
		}
	}
}

func TestAFindingIsAHitOnlyIfItFitsTheRuleOfABugOfItsRelease(t *testing.T) {
	all, err := readBugs("../bugs.tsv")
	if err != nil {
		t.Fatal(err)
	}
	run := runWith(t, "")
	const cut = "at 0s delay all delay=5ms for 9s\nat 1s power-cut all for 1s\n"
	for _, c := range []struct {
		system, symptom, schedule string
		want                      map[string]int
	}{
		{"nats:2.12.1", "linearizable: lost-write", cut, map[string]int{"nats-7564": 7}},
		{"nats:2.12.1", "availability", cut, nil},
		{"nats:2.12.1", "linearizable: lost-write", cut + "when heal leave leader for 1s\n", nil},
		{"nats:2.10.22", "linearizable: lost-write", cut, nil},
	} {
		f := finding{Symptoms: []string{c.symptom}, Schedule: c.schedule, Run: run, FirstRun: run, Safety: true, CPU: 7 * time.Second}
		h, err := summary{Findings: []finding{f}}.judge(c.system, 1, all)
		if err != nil || !maps.Equal(h.Hits, c.want) {
			t.Errorf("%v: got %v and the error %v", c, h.Hits, err)
		}
	}
}

func TestAMovedEventIsTheBugOfDefragmentationOnlyAfterThatCommand(t *testing.T) {
	all, err := readBugs("../bugs.tsv")
	if err != nil {
		t.Fatal(err)
	}
	for command, want := range map[string]map[string]int{"defragment": {"etcd-14685": 0}, "compact": nil} {
		f := finding{Symptoms: []string{"moved-event"}, Schedule: "at 1s crash n1 for 1s\n", Run: runWith(t, command), Safety: true}
		h, err := summary{Findings: []finding{f}}.judge("known/etcd:3.5.5", 1, all)
		if err != nil || !maps.Equal(h.Hits, want) {
			t.Errorf("after %s: got %v and the error %v, want %v", command, h.Hits, err, want)
		}
	}
}

func TestEachVariantCanBeAHitAndHasItsOwnTime(t *testing.T) {
	all, err := readBugs("../bugs.tsv")
	if err != nil {
		t.Fatal(err)
	}
	run := runWith(t, "")
	lostWrite := func(schedule string) finding {
		return finding{Symptoms: []string{"linearizable: lost-write"}, Schedule: schedule, Run: run, FirstRun: run, Safety: true, CPU: time.Second}
	}

	f := lostWrite("at 1s power-cut all for 1s\n")
	f.ExampleCPU = 9 * time.Second
	f.Variants = []finding{lostWrite("at 1s power-cut leader for 1s\n")}

	h, err := summary{Findings: []finding{f}}.judge("nats:2.12.1", 1, all)
	if want := map[string]int{"nats-7564": 9, "nats-7567": 1}; err != nil || !maps.Equal(h.Hits, want) {
		t.Errorf("got %v and the error %v, want %v", h.Hits, err, want)
	}
}

func TestTheTableTellsAMissFromARowThatWasNotHunted(t *testing.T) {
	r := results{Hunts: []hunt{{System: "a", Seed: fixedSeeds[0], Hits: map[string]int{"x": 3}}, {System: "a", Seed: fixedSeeds[1]}}}
	table := r.table([]bug{{name: "x", system: "a"}, {name: "y", system: "a"}, {name: "z", system: "b"}})
	for _, want := range []string{"1 of the 2 bugs", "[y]() | a | missed | missed |", "[z]() | b | not hunted |",
		"| a | **3 s** | missed | not hunted |"} {
		if !strings.Contains(table, want) {
			t.Errorf("the table lacks %q:\n%s", want, table)
		}
	}
}

func TestTheOtherSymptomsOfARunOnlyRuleABugOut(t *testing.T) {
	e := evidence{"finding": "stale-read", "also": "converged"}
	for text, want := range map[string]bool{"finding:stale": true, "finding:converged": false, "finding:stale && !finding:converged": false} {
		rule, err := parseRule(text)
		if err != nil || e.shows(bug{rule: rule}) != want {
			t.Errorf("%s: want %t (error %v)", text, want, err)
		}
	}
}

func TestARuleSeesTheFaultsThatAStormHasInjected(t *testing.T) {
	rule, err := parseRule("schedule:crash && only:crash && !schedule:pause")
	if err != nil {
		t.Fatal(err)
	}
	const storm = "at 100ms chain all plan=\n  kill:b+at=0s,\n  pause:b+at=1s for 100ms\nend 1s\n"

	for parts, want := range map[string]bool{`{"text":"crash n2"}`: true, `{"text":"crash n2"},{"text":"partition n1"}`: false, "": false} {
		f := finding{Schedule: storm, Run: runWith(t, `{"parts":[`+parts+`]}`)}
		fits, err := f.fits(bug{rule: rule})
		if err != nil || fits != want {
			t.Errorf("with the parts %s: got %t and the error %v", parts, fits, err)
		}
	}
}
