package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"testing"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/launch"
	"raftlab/harness/cluster/docker"
	"raftlab/internal/testenv"
)

// buildServiceImage builds an image whose only file is a Go program, which has the name of its folder.
func buildServiceImage(image, folder string) error {
	temp, err := os.MkdirTemp("", "service")
	if err != nil {
		return err
	}
	defer os.RemoveAll(temp)

	name := "/" + filepath.Base(folder)
	build := testenv.Build(temp+name, folder)
	build.Env = append(build.Environ(), "GOOS=linux", "CGO_ENABLED=0")
	if said, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, said)
	}
	return docker.BuildImage(context.Background(), image, name, map[string]string{name: temp + name})
}

const (
	exampleFolder = "../../../harness/examples/orders"
	exampleImage  = "raftlab/orders:test"
)

var buildExample = sync.OnceValue(func() error { return buildServiceImage(exampleImage, exampleFolder) })

// journal is the data of the user.
const journal = "place old-1234\n"

// exampleProject returns the folder of a copy of the example, with or without its section x-raftlab.
func exampleProject(t *testing.T, mistake string, section bool) string {
	t.Helper()
	_, err := docker.FindImage(t.Context(), launch.NodeImage)
	testenv.Require(t, err)
	file, err := os.ReadFile(filepath.Join(exampleFolder, "docker-compose.yml"))
	if err := cmp.Or(err, buildExample()); err != nil {
		t.Fatal(err)
	}

	text := strings.Replace(string(file), "build: .", "image: "+exampleImage, 1)
	text = regexp.MustCompile(`(?m)^  prepare: .*\n`).ReplaceAllString(text, "")
	if !section {
		text, _, _ = strings.Cut(text, "\nx-raftlab:")
	}

	dir := t.TempDir()
	writeFiles(t, dir, map[string]string{"docker-compose.yml": text, ".env": "MISTAKE=" + mistake, "data/journal": journal})
	return dir
}

func writeFiles(t *testing.T, dir string, files map[string]string) {
	t.Helper()
	for name, content := range files {
		path := filepath.Join(dir, name)
		if err := cmp.Or(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(content), 0o644)); err != nil {
			t.Fatal(err)
		}
	}
}

// runProject executes a schedule in the application of a folder.
func runProject(t *testing.T, dir, schedule string, flags ...string) (invoked, verdict.Result) {
	t.Helper()
	writeFiles(t, dir, map[string]string{"schedule.txt": schedule})
	args := []string{"run", "--system", dir, "--schedule", filepath.Join(dir, "schedule.txt"), "--out", filepath.Join(dir, "runs")}
	got := invoke(t, nil, append(args, flags...)...)

	result, err := verdict.ReadResult(filepath.Join(dir, "runs", "latest"))
	if err != nil || result.Application == nil {
		t.Fatalf("%v\n%s%s", err, got.stdout, got.stderr)
	}
	return got, result
}

// The short limit only shortens the baseline. The verdict does not matter.
func TestTheExampleApplicationRunsInContainersOnACopyOfItsData(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	dir := exampleProject(t, "", true)
	got, r := runProject(t, dir, "at 1s new-address store for 1s\nend 3s\n", "--converge-within", "10s")
	if len(r.Faults) != 1 || r.Faults[0].Evidence.Outcome != fault.Verified || r.Counts.OK == 0 || r.Application.Invariants[0].Runs == 0 {
		t.Fatalf("the fault, the load or an invariant was not executed\n%s%s", got.stdout, got.stderr)
	}

	data, _ := os.ReadFile(filepath.Join(dir, "data", "journal"))
	log, _ := os.ReadFile(filepath.Join(r.Dir, "nodes", "worker", "log"))
	if string(data) != journal || !strings.Contains(string(log), "old-1234") {
		t.Errorf("the user's data is now %.100q, and the worker has logged %.200q", data, log)
	}
}

func TestTheLabSeesTheConnectionsOfTheExampleApplicationInContainers(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	got, r := runProject(t, exampleProject(t, "dead-connection", false), "at 1s crash store for 1s\nend 3s\n", "--converge-within", "10s")
	if links := r.Application.LinksText(); links != "api → store, worker → store" {
		t.Errorf("the connections are %s\n%s%s", links, got.stdout, got.stderr)
	}

	worker := r.Application.Of("worker")[0]
	if len(worker.Uses) != 1 || len(worker.Errors) == 0 {
		t.Errorf("the lab has not seen the polls of the worker, or its errors after the kill: %+v\n%s", worker, got.stdout)
	}
}

func TestWhatOnlyAClusterHasIsRefusedForAnApplication(t *testing.T) {
	testenv.Long(t)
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
		if got := call(t, append([]string{"run", "--dry-run"}, args...)...); got.code != verdict.ExitUsage ||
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
