package runcmd

import (
	"regexp"
	"testing"

	"raftlab/chaos/internal/commands/clitest"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/testenv"
)

func TestPorcupineChecksAllKeysInEachRowOfMakeChaosWithRegisters(t *testing.T) {
	testenv.Long(t)
	var scenarios []string
	for _, row := range realTimeRows {
		if row.workload == "registers" {
			scenarios = append(scenarios, row.scenario)
		}
	}
	if len(scenarios) == 0 {
		t.Fatal("no row in containers has a history for porcupine")
	}

	out := t.TempDir()
	code, said := clitest.Execute(Command, append([]string{"--backend", "virtual", "--seed", "1", "--out", out}, scenarios...)...)

	complete := 0
	for _, line := range regexp.MustCompile(`linearizable: (\d+) of (\d+) keys checked by porcupine`).FindAllStringSubmatch(clitest.ConsoleLogs(t, out), -1) {
		if line[1] == line[2] {
			complete++
		}
	}
	if code != verdict.ExitPass || complete != len(scenarios) {
		t.Errorf("seed 1: exit code %d, and porcupine checked all keys in %d of %d scenarios:\n%s", code, complete, len(scenarios), said)
	}
}
