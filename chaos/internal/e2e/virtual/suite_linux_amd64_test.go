package virtual

import (
	"flag"
	"os"
	"os/exec"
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

// `make test-all` sets these, so that the rows run only once.
var (
	suiteRuns = flag.String("suite-runs", "", "check this `directory` of make chaos SEED=1 COVER=1, and run no row")
	suiteLog  = flag.String("suite-log", "", "the `file` with the output of that make chaos")
)

// runCoveredSuite does what `make chaos SEED=1 COVER=1` does, without the rows in real time.
func runCoveredSuite(t *testing.T) (out, said string) {
	out = t.TempDir()
	lab := filepath.Join(t.TempDir(), "raftlab")
	built, err := testenv.Build(lab, "raftlab/chaos/cmd/raftlab", "-cover", "-coverpkg", "raftlab/raft/...,raftlab/node/...,raftlab/chaos/cmd/raftlab").CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, built)
	}
	err = os.Mkdir(out+"/coverage", 0o755)
	if err != nil {
		t.Fatal(err)
	}

	for _, part := range []string{"simulator", "virtual"} { // the last one leaves its table
		command := exec.CommandContext(t.Context(), lab, "run", "--suite", part, "--seed", "1", "--parallel", "0", "--out", out)
		command.Env = append(command.Environ(), "GOCOVERDIR="+out+"/coverage")
		output, err := command.CombinedOutput()
		if err != nil {
			t.Errorf("--suite %s: %v\n%s", part, err, output)
		}
		said += string(output)
	}
	return out, said
}

func TestTheVirtualPartOfMakeChaos(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	out, said := *suiteRuns, filesOf(t, *suiteLog)
	if out == "" {
		out, said = runCoveredSuite(t)
	}

	t.Run("executes half of each file, with the simulator", func(t *testing.T) {
		files := coverageOf(t, out)
		t.Log(files.summary())
		for _, problem := range files.problems(filesOf(t, unreachedList), testExists) {
			t.Error(problem)
		}
	})

	t.Run("sends each route that routes.go does not list", func(t *testing.T) {
		if !strings.Contains(said, "PASS ") || strings.Contains(said, "not covered") {
			t.Error(said)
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
