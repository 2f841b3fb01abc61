package main

import (
	"strings"
	"testing"

	"raftlab/chaos/internal/commands/clitest"
	"raftlab/chaos/internal/judge/verdict"
)

func TestAnUnknownNameGetsTheNearestOne(t *testing.T) {
	for typed, want := range map[string]string{
		"run --fault crash":       "did you mean --faults?",
		"run -nodes 3":            "-nodes; did you mean --nodes?",
		"run -faults=crash":       "-faults; did you mean --faults?",
		"run --output x":          "did you mean --out?",
		"run --num-clients 3":     "did you mean --clients?",
		"run --concurrency 3":     "did you mean --clients?",
		"run --time_limit=3":      "did you mean --for?",
		"check --time-limit 3":    "did you mean --timeout?",
		"hunt --nemisis kill":     "did you mean --faults?",
		"run -w lin-kv":           "did you mean --workload?",
		"run --scenario default":  "pass its value as an argument",
		"doctor --nemesis kill":   "doctor --help-all lists the flags",
		"run --junit out.xml":     "always writes junit.xml",
		"test":                    "did you mean hunt or run?",
		"run --mutant stale-read": "did you mean local-read or",
		"run --mutant figure-8":   "did you mean commit-older-term?",
	} {
		got := call(t, strings.Fields(typed)...)
		if got.code != verdict.ExitUsage || !strings.Contains(got.stderr, want) {
			t.Errorf("raftlab %s: exit code %d, want 64 and %q: %s", typed, got.code, want, got.stderr)
		}
	}
}

func TestTheValueOfAFlagMayLookLikeAFlag(t *testing.T) {
	got := call(t, "run", "--dry-run", "--out", "-nodes")
	if got.code != verdict.ExitPass {
		t.Errorf("exit code %d: %s", got.code, got.stderr)
	}
}

func TestAWorkloadHasItsNameInTheSingularToo(t *testing.T) {
	got := clitest.Plan(t, "", "--workload", "register").Workload
	if got != "registers" {
		t.Errorf("got the workload %q", got)
	}
}
