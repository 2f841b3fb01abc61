package main

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/testenv"
)

func TestPorcupineChecksAllKeysInEachScenarioOfMakeChaos(t *testing.T) {
	testenv.Long(t)
	makefile, err := os.ReadFile("../../../Makefile")
	listed := regexp.MustCompile(`(?m)^S +\?= (.+)$`).FindSubmatch(makefile)
	if listed == nil {
		t.Fatalf("the Makefile names no scenarios: %v", err)
	}
	scenarios := strings.Fields(string(listed[1]))

	var said strings.Builder
	code := run(append([]string{"run", "--backend", "virtual", "--seed", "1", "--out", t.TempDir()}, scenarios...), &said, &said)

	complete := 0
	for _, line := range regexp.MustCompile(`linearizable: (\d+) of (\d+) keys checked by porcupine`).FindAllStringSubmatch(said.String(), -1) {
		if line[1] == line[2] {
			complete++
		}
	}
	if code != verdict.ExitPass || complete != len(scenarios) {
		t.Errorf("seed 1: exit code %d, and porcupine checked all keys in %d of %d scenarios:\n%s", code, complete, len(scenarios), &said)
	}
}
