package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/testenv"
)

func TestTheReportSaysWhichProgramWasTested(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	got := invoke(t, nil, "run", "--schedule", briefSchedule(t), "--nodes", "3", "--backend", "process", "--at-leader", "3")
	wantEffects(t, got)
	raw, err := os.ReadFile(filepath.Join(got.dir, "runs", "latest", "run.json"))
	if err != nil {
		t.Fatal(err)
	}
	var report struct {
		Tested  map[string]string
		Members map[string]string `json:"member_versions"`
		Options map[string]any
	}
	if err := json.Unmarshal(raw, &report); err != nil {
		t.Fatal(err)
	}
	if len(report.Tested["sha256"]) != 64 || !strings.HasSuffix(report.Tested["binary"], "raftd-lab") {
		t.Errorf("run.json has the field `tested` %v; want the SHA-256 of the tested program, and a path that ends in raftd-lab", report.Tested)
	}
	if len(report.Members) != 3 || !strings.Contains(report.Members["n2"], `"version"`) {
		t.Errorf("run.json has the node versions %v; want a version for each of three nodes", report.Members)
	}
	if report.Options["at_leader"] != 3.0 || report.Options["clients"] != 10.0 {
		t.Errorf("run.json has the options %v; want at_leader 3 and clients 10", report.Options)
	}
}

func TestAnUpgradeWithoutAnOldBuildIsRefusedBeforeTheClusterStarts(t *testing.T) {
	testenv.Long(t)
	out := filepath.Join(t.TempDir(), "runs")
	for name, args := range map[string][]string{
		"--binary-old PATH":                     {"rolling-upgrade"},
		"--image-old IMAGE":                     {"--faults", "upgrade"},
		"is the same binary as":                 {"rolling-upgrade", "--binary", lab, "--binary-old", lab},
		"need a schedule with an upgrade fault": {"default", "--binary-old", lab},
	} {
		got := invoke(t, nil, append([]string{"run", "--backend", "process", "--out", out}, args...)...)
		if got.code != verdict.ExitUsage && got.code != verdict.ExitEnvironment || !strings.Contains(got.stderr, name) || strings.Count(got.stderr, "\n") != 1 {
			t.Errorf("%q: exit %d, %q; want one line with %q", args, got.code, got.stderr, name)
		}
	}
	if _, err := os.Stat(out); !os.IsNotExist(err) {
		t.Errorf("a refused run has created %s: %v", out, err)
	}
}

// A local process shares its disk with other programs, so raftlab must refuse to fill this disk.
func TestDiskFilledIsRefusedForLocalProcesses(t *testing.T) {
	got := invoke(t, nil, "run", "disk-filled", "--backend", "process")
	if got.code != verdict.ExitEnvironment || !strings.Contains(got.stderr, "backend process cannot fill disks") {
		t.Errorf("exit code %d, want %d and an error about disk-filled:\n%s%s", got.code, verdict.ExitEnvironment, got.stdout, got.stderr)
	}
}

func TestAScheduleThatTheSystemCannotExecuteIsRefusedBeforeItStarts(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "schedule.txt")
	if err := os.WriteFile(file, []byte("seed 1\nat 1s clock-jump leader for 1s\nend 3s\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	got := invoke(t, nil, "run", "--schedule", file, "--system", "etcd", "--backend", "process", "--binary", os.Args[0], "--out", filepath.Join(dir, "runs"))
	if _, err := os.Stat(filepath.Join(dir, "runs")); err == nil || got.code != verdict.ExitEnvironment || !strings.Contains(got.stderr, "etcd has no clock that the lab can change") {
		t.Errorf("exit code %d, want %d and an error before the run starts:\n%s%s", got.code, verdict.ExitEnvironment, got.stdout, got.stderr)
	}
}
