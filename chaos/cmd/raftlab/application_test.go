package main

import (
	"os"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"raftlab/chaos"
	"raftlab/chaos/internal/launch"
	"raftlab/chaos/mutants"
	"raftlab/chaos/verdict"
	"raftlab/harness/cluster/docker"
	"raftlab/harness/testenv"
)

// exampleImage builds the image of the example application.
func exampleImage(t *testing.T) (source, image string) {
	t.Helper()
	root, err := mutants.ModuleRoot(".")
	if err != nil {
		t.Fatal(err)
	}
	_, err = docker.FindImage(t.Context(), launch.NodeImage)
	testenv.Require(t, err)
	source, image = filepath.Join(root, "harness", "examples", "orders"), "raftlab/orders:test"
	program := filepath.Join(t.TempDir(), "orders")
	build := testenv.Build(program, ".")
	build.Dir, build.Env = source, append(build.Environ(), "GOOS=linux", "CGO_ENABLED=0")
	if said, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, said)
	}
	if err := docker.BuildImage(t.Context(), image, "/orders", map[string]string{"/orders": program}); err != nil {
		t.Fatal(err)
	}
	return source, image
}

// runExample executes a schedule in a copy of the example, with or without its section x-raftlab.
func runExample(t *testing.T, source, image, mistake, schedule string, section bool) (dir string, got invoked, result verdict.Result) {
	t.Helper()
	t.Parallel()
	file, err := os.ReadFile(filepath.Join(source, "docker-compose.yml"))
	if err != nil {
		t.Fatal(err)
	}
	text := regexp.MustCompile(`(?m)^  prepare: .*\n`).ReplaceAllString(strings.Replace(string(file), "build: .", "image: "+image, 1), "")
	if !section {
		text, _, _ = strings.Cut(text, "\nx-raftlab:")
	}
	dir = t.TempDir()
	os.Mkdir(filepath.Join(dir, "data"), 0o755)
	for name, content := range map[string]string{"docker-compose.yml": text, "schedule.txt": schedule, "data/journal": journal} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	args := []string{"run", "--system", dir, "--schedule", filepath.Join(dir, "schedule.txt"), "--out", filepath.Join(dir, "runs")}
	if mistake != "" { // no time helps, so the speed of the machine does not matter
		args = append(args, "--converge-within", "10s")
	}
	got = invoke(t, []string{"MISTAKE=" + mistake}, args...)
	if result, err = verdict.ReadResult(filepath.Join(dir, "runs", "latest")); err != nil || result.Application == nil {
		t.Fatalf("%v\n%s%s", err, got.stdout, got.stderr)
	}
	return dir, got, result
}

// journal is the data of the user.
const journal = "place old-1234\n"

func TestTheLabJudgesTheExampleApplication(t *testing.T) {
	testenv.Long(t)
	source, image := exampleImage(t)
	t.Run("the correct one passes on a copy of its data", func(t *testing.T) {
		dir, got, r := runExample(t, source, image, "", "at 1s new-address store for 1s\nend 3s\n", true)
		data, _ := os.ReadFile(filepath.Join(dir, "data", "journal"))
		log, _ := os.ReadFile(filepath.Join(r.Dir, "nodes", "worker", "log"))
		if got.code != chaos.ExitPass || !strings.Contains(r.Reason, "2 invariants held") {
			t.Fatalf("exit code %d\n%s%s", got.code, got.stdout, got.stderr)
		}
		if string(data) != journal || !strings.Contains(string(log), "old-1234") {
			t.Errorf("the user's data is now %.100q, and the worker has logged %.200q", data, log)
		}
	})
	t.Run("a run without faults learns the connections", func(t *testing.T) {
		_, got, r := runExample(t, source, image, "", "end 1s\n", false)
		if r.Verdict != chaos.Pass || r.Application.LinksText() != "api → store, worker → store" ||
			!strings.Contains(got.stdout, "eventually:") {
			t.Errorf("the connections are %s\n%s%s", r.Application.LinksText(), got.stdout, got.stderr)
		}
	})
	t.Run("a dead connection is found with nothing written", func(t *testing.T) {
		_, got, r := runExample(t, source, image, "dead-connection", "at 1s crash store for 1s\nend 3s\n", false)
		if got.code != chaos.ExitFail || !strings.Contains(r.Reason, "after fault #1 (crash store), worker keeps logging a new error") {
			t.Errorf("exit code %d\n%s%s", got.code, got.stdout, got.stderr)
		}
	})
	t.Run("a lost job is found with its log lines", func(t *testing.T) {
		// A kill between two jobs loses none, so there are three.
		const kills = "at 1s pause worker for 3s\nat 4.3s crash worker for 1s\nat 5.7s pause worker for 1s\nat 7s crash worker for 1s\n" +
			"at 8.4s pause worker for 1s\nat 9.7s crash worker for 1s\nend 11s\n"
		_, got, r := runExample(t, source, image, "lost-job", kills, true)
		page, _ := os.ReadFile(filepath.Join(r.Dir, "report.html"))
		if got.code != chaos.ExitFail || !strings.Contains(string(page), "<h1>all orders ship: ") ||
			!strings.Contains(got.stdout, "working on order") {
			t.Errorf("exit code %d\n%s%s", got.code, got.stdout, got.stderr)
		}
	})
}

func TestWhatOnlyAClusterHasIsRefusedForAnApplication(t *testing.T) {
	testenv.Slow(t)
	dir := t.TempDir()
	const project = "services:\n  api: {image: app}\nx-raftlab:\n  variants: {typo: {load: {apy: ./buy.sh}}}\n"
	if err := os.WriteFile(filepath.Join(dir, "compose.yaml"), []byte(project), 0o644); err != nil {
		t.Fatal(err)
	}
	for want, args := range map[string][]string{
		"--nodes needs a cluster":            {"--system", dir, "--nodes", "api"},
		"has neither a leader":               {"--system", dir, "kill-leader"},
		"not in the project; did you mean a": {"--system", dir + ":typo"},
	} {
		if got := call(t, append([]string{"run", "--dry-run"}, args...)...); got.code != chaos.ExitUsage ||
			!strings.Contains(got.stderr, want) {
			t.Errorf("%q: exit code %d and %q, want %q", args, got.code, got.stderr, want)
		}
	}
}

// TestEachHandshakeBeginsWithTheSameKey in package application shows what the setting does.
func TestTheCommandLetsASeedRepeatHandshakes(t *testing.T) {
	info, ok := debug.ReadBuildInfo()
	if !ok || !slices.ContainsFunc(info.Settings, func(s debug.BuildSetting) bool {
		return s.Key == "DefaultGODEBUG" && strings.Contains(s.Value, "cryptocustomrand=1")
	}) {
		t.Error("the command lacks //go:debug cryptocustomrand=1")
	}
}
