package main

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"raftlab/chaos/internal/generate/scenarios"
	"raftlab/internal/testenv"
)

// listed returns the output of `raftlab list` in one line, with single spaces.
func listed(t *testing.T, names ...string) string {
	t.Helper()
	return strings.Join(strings.Fields(outputOf(t, append([]string{"list"}, names...)...)), " ")
}

func TestListGroupsTheScenariosBySubject(t *testing.T) {
	all := listed(t)
	for _, want := range []string{"reads deposed-leader new-leader-read paused-leader", "clocks clock-jump clock-skew clock-rate"} {
		if !strings.Contains(all, want) {
			t.Errorf("raftlab list lacks %q: %s", want, all)
		}
	}

	if got := listed(t, "reads"); !strings.Contains(got, "paused-leader") || strings.Contains(got, "figure-8") {
		t.Errorf("raftlab list reads prints %s", got)
	}
}

func TestListAndTheManualHaveEachScenarioThatRunTakes(t *testing.T) {
	page, err := os.ReadFile("../../../harness/docs/reference/scenarios.md")
	if err != nil {
		t.Fatal(err)
	}
	table := outputOf(t, "list", "scenarios")

	names := []string{"figure-8", "leader-chain", "kill-all"}
	for _, s := range scenarios.Runnable() {
		names = append(names, s.Name)
	}
	for _, name := range names {
		_, isTaken := scenarios.Named(name)
		isListed := strings.Count(table, "\n"+name+" ") == 1
		isInManual := strings.Contains(string(page), "\n| `"+name+"` ")
		if !isTaken || !isListed || !isInManual {
			t.Errorf("%s: run takes it: %t; list has it once: %t; the manual has it: %t", name, isTaken, isListed, isInManual)
		}
	}
}

func TestListHasOneWordForRaftdForChurnAndForAPlantedBug(t *testing.T) {
	for _, all := range []string{listed(t), listed(t, "scenarios", "systems", "faults", "workloads"), helpOf(t), helpOf(t, "run"), helpOf(t, "hunt")} {
		if other := regexp.MustCompile(`(?i)raftkv|\smutants?\s|\schurn\s`).FindString(strings.ReplaceAll(all, "membership churn", "")); other != "" {
			t.Errorf("%q is in: %s", other, all)
		}
	}
	if listed(t, "mutants") != listed(t, "bugs") {
		t.Error("raftlab list mutants must print the planted bugs")
	}
}

func TestListExplainsTheWordsOfAFinding(t *testing.T) {
	for name, want := range map[string]string{
		"mute":                    "can receive, but not send .* silent until the client gives up",
		"plan=kill:b@vote-2":      "is killed .* Nth disk call .* first follower",
		"write+pile,disk-full:a":  "wait long .* ENOSPC",
		"voter-restart":           `elected\+kill .* probe\+pile`,
		"availability: no-commit": "no write succeeds .* breaks the rule of progress: ",
		"durability":              "survives power-cut",
		"missed-event":            "A watcher missed an event",
		"serializable: G2-item":   "G2-item .* no order of the transactions",
		"G1c-realtime":            "in a cycle",

		"everything healed: assertion failed": "a node exits unexpectedly",
	} {
		if got := listed(t, name); !regexp.MustCompile(want).MatchString(got) {
			t.Errorf("raftlab list %s lacks %q: %s", name, want, got)
		}
	}
}

func TestListExplainsEachSymptomAsTheManualDoes(t *testing.T) {
	testenv.Long(t)
	for _, path := range []string{"../../../harness/docs/reference/results.md", "../../../harness/docs/reference/checks.md"} {
		page, err := os.ReadFile(path)
		table := regexp.MustCompile(`(?m)^\| symptom.*\n.*\n((?:\|.*\n)+)`).FindSubmatch(page)
		if table == nil {
			t.Fatalf("%s has no table of symptoms; error %v", path, err)
		}

		for row := range strings.Lines(strings.ReplaceAll(string(table[1]), "`", "")) {
			cells := strings.Split(row, "|")
			want, _, _ := strings.Cut(strings.TrimSpace(cells[2]), ". ")
			for name := range strings.SplitSeq(strings.TrimSpace(cells[1]), ", ") {
				if got := listed(t, name); !strings.Contains(got, want) {
					t.Errorf("raftlab list %s lacks %q: %s", name, want, got)
				}
			}
		}
	}
}
