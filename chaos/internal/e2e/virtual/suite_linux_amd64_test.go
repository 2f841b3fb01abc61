package virtual

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/testenv"
)

// filesOf returns the content of all files that match a pattern.
func filesOf(t *testing.T, pattern string) string {
	t.Helper()
	var all strings.Builder
	paths, _ := filepath.Glob(pattern)
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		all.Write(text)
	}
	return all.String()
}

func TestTheVirtualPartOfMakeChaos(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	var said strings.Builder
	out := t.TempDir()
	code := run(t, []string{"run", "--suite", "virtual", "--seed", "1", "--parallel", "0", "--out", out}, &said)

	t.Run("passes, and sends each route that routes.go does not list", func(t *testing.T) {
		if code != verdict.ExitPass || strings.Contains(said.String(), "not covered") {
			t.Errorf("exit code %d:\n%s", code, &said)
		}
		if !strings.Contains(filesOf(t, out+"/table.html"), "<code>GET /robots.txt</code>") {
			t.Error("the page lacks a route that no row sends")
		}
	})

	t.Run("reaches the rare paths of raftd", func(t *testing.T) {
		dir := out + "/*-slow-state-machine-1"
		evidence := filesOf(t, dir+"/nodes/*/log") + filesOf(t, dir+"/history.jsonl")
		for _, want := range []string{
			"snapshot not loaded: a newer one has replaced it", "too many writes are waiting", "dropping old traces",
			"this node is receiving a snapshot of term",
		} {
			if !strings.Contains(evidence, want) {
				t.Errorf("no node has said %q", want)
			}
		}
	})
}

func TestMakeChaosFindsALeaderThatWaitsForASilentSnapshotReceiver(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	var said strings.Builder
	line := "run many-power-cuts --workload trees --nodes 3 --backend virtual --seed 1 --mutant silent-snapshot-receiver --out"

	code := run(t, append(strings.Fields(line), t.TempDir()), &said)
	if code != verdict.ExitFail || !strings.Contains(said.String(), "guarantees: FAIL") {
		t.Errorf("exit code %d:\n%s", code, &said)
	}
}

func TestRunsInChildProcessesGetTheSecretsOfTheCommand(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	const secret = "made-up-4711"

	for name, line := range map[string]string{
		"a table": "run --suite virtual --parallel 2 --mutant local-read --until-fail",
		"a hunt":  "hunt --mutant local-read --until-fail",
	} {
		t.Run(name, func(t *testing.T) {
			var said strings.Builder
			out := t.TempDir()
			line += " --backend virtual --seed 1 --node-env API_TOKEN=" + secret + " --out " + out

			code := run(t, strings.Fields(line), &said)
			if code != verdict.ExitFail || strings.Contains(said.String(), secret) {
				t.Errorf("exit code %d:\n%s", code, &said)
			}
		})
	}
}
