package main

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"raftlab/chaos/internal/generate/scenarios"
)

// listed returns the output of `raftlab list` in one line, with single spaces.
func listed(t *testing.T, names ...string) string {
	t.Helper()
	return strings.Join(strings.Fields(outputOf(t, append([]string{"list"}, names...)...)), " ")
}

func TestListGroupsTheScenariosBySubject(t *testing.T) {
	all := listed(t)
	for _, want := range []string{"reads deposed-leader", "membership member-churn churn-and-crashes"} {
		if !strings.Contains(all, want) {
			t.Errorf("raftlab list lacks %q: %s", want, all)
		}
	}

	if got := listed(t, "reads"); !strings.Contains(got, "paused-leader") || strings.Contains(got, "figure-8") {
		t.Errorf("raftlab list reads prints %s", got)
	}
}

func TestListShowsAboutTwentyScenariosAndAllShowsTheRest(t *testing.T) {
	first, _, _ := strings.Cut(listed(t), "FAULTS")
	all := listed(t, "--all")

	shown := 0
	for _, s := range scenarios.Runnable() {
		if strings.Contains(first, " "+s.Name+" ") {
			shown++
		}
		if !strings.Contains(first, " "+s.Subject+" ") || !strings.Contains(all, " "+s.Name+" ") {
			t.Errorf("raftlab list lacks the subject %s, or --all lacks %s", s.Subject, s.Name)
		}
	}

	rest := fmt.Sprintf(" %d more;", len(scenarios.Runnable())-shown)
	if shown < 18 || shown > 22 || !strings.Contains(first, rest) {
		t.Errorf("raftlab list shows %d scenarios, want about 20 and %q: %s", shown, rest, first)
	}
}

func TestListHasEachScenarioThatRunTakes(t *testing.T) {
	table := outputOf(t, "list", "scenarios")

	names := []string{"figure-8", "leader-chain", "kill-all"}
	for _, s := range scenarios.Runnable() {
		names = append(names, s.Name)
	}
	for _, name := range names {
		_, isTaken := scenarios.Named(name)
		isListed := strings.Count(table, "\n"+name+" ") == 1
		if !isTaken || !isListed {
			t.Errorf("%s: run takes it: %t; list has it once: %t", name, isTaken, isListed)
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

// The symptoms that users meet in known.yml are the constants of two files, up to those of other checks.
func TestListExplainsEachSymptom(t *testing.T) {
	constant := regexp.MustCompile(`Symptom = "([^"]+)"`)
	for _, path := range []string{"../../internal/judge/anomaly/symptom.go", "../../internal/record/liveness/liveness.go"} {
		source, _, _ := strings.Cut(fileText(t, path), "// The symptoms of other checks.")
		symptoms := constant.FindAllStringSubmatch(source, -1)
		if len(symptoms) == 0 {
			t.Errorf("%s has no symptom", path)
		}

		for _, symptom := range symptoms {
			if got := listed(t, symptom[1]); !strings.Contains(got, "THE RUN SHOWS") {
				t.Errorf("raftlab list %s prints %s", symptom[1], got)
			}
		}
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
