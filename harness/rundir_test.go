package harness_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/harness"
)

func TestRunDirectoriesHaveUniqueNamesAndLinksToTheLatest(t *testing.T) {
	root := filepath.Join(t.TempDir(), "runs")
	at := time.Date(2026, 11, 23, 11, 2, 3, 0, time.UTC)
	first, err := harness.CreateRunDir(root, "leader", 7, at)
	if err != nil {
		t.Fatal(err)
	}
	second, err := harness.CreateRunDir(root, "leader", 7, at) // in the same second
	if err != nil {
		t.Fatal(err)
	}
	name := func(r *harness.RunDir) string { return filepath.Base(r.Dir()) }
	if name(first) != "20261123-110203-leader-7" || name(second) != name(first)+".2" {
		t.Fatalf("the two run directories are %s and %s, want the same name, the second with the suffix .2", first.Dir(), second.Dir())
	}
	elsewhere, err := harness.CreateRunDir(t.TempDir(), "leader", 7, at)
	if err != nil {
		t.Fatal(err)
	}
	if name(elsewhere) != name(first) || elsewhere.ID() == first.ID() {
		t.Errorf("containers of the runs %s and %s have the same label %s; want different labels, because a run removes all containers with its label", first.Dir(), elsewhere.Dir(), first.ID())
	}
	if err := first.WriteJSON("run.json", map[string]string{"verdict": "FAIL"}); err != nil {
		t.Fatal(err)
	}
	for _, link := range []struct {
		run    *harness.RunDir
		failed bool
	}{{first, true}, {second, false}} {
		if err := link.run.Link(link.failed); err != nil {
			t.Fatal(err)
		}
	}
	for name, want := range map[string]string{"latest": name(second), "latest-fail": name(first)} {
		if got, err := os.Readlink(filepath.Join(root, name)); err != nil || got != want {
			t.Errorf("the link %s points to %q, want %q: %v", name, got, want, err)
		}
	}
	if b, err := os.ReadFile(filepath.Join(root, "latest-fail", "run.json")); err != nil || !strings.Contains(string(b), "FAIL") {
		t.Errorf("latest-fail/run.json contains %q (error %v), want the verdict FAIL", b, err)
	}
	for _, scenario := range []string{"", "a/b", "..", ".hidden"} {
		if _, err := harness.CreateRunDir(root, scenario, 1, at); err == nil {
			t.Errorf("CreateRunDir accepted the invalid scenario name %q", scenario)
		}
	}
}

// clientPackages are raftd's Go client and the definitions that it shares with the server.
var clientPackages = []string{"client", "internal/lockqueue", "internal/mergedread", "internal/sharedwatch", "internal/timeout"}

// Package harness must not import a Docker client, so that programs that use package harness do not depend on Docker.
// Package harness must not import raftd either, because it tests any store. The agent, which injects faults in containers,
// must not import package harness.
func TestHarnessImportsNeitherDockerNorRaftd(t *testing.T) {
	for _, c := range []struct {
		packages  []string
		forbidden []string
	}{
		{[]string{"raftlab/harness", "raftlab/harness/cluster/process", "raftlab/harness/systems/raftkv"},
			[]string{"github.com/testcontainers/", "github.com/moby/", "github.com/docker/", "github.com/containerd/", "raftlab/node", "raftlab/raft", "raftlab/chaos"}},
		{[]string{"raftlab/harness/cluster/docker"}, []string{"raftlab/node", "raftlab/raft", "raftlab/chaos", "raftlab/harness/systems"}},
		{[]string{"raftlab/chaos/agent"}, []string{"github.com/testcontainers/", "github.com/moby/", "raftlab/harness", "raftlab/node", "raftlab/raft"}},
	} {
		out, err := exec.Command("go", append([]string{"list", "-deps"}, c.packages...)...).CombinedOutput()
		if err != nil {
			t.Fatalf("go list failed: %v: %s", err, out)
		}
		for dependency := range strings.FieldsSeq(string(out)) {
			for _, forbidden := range c.forbidden {
				isOfClient := slices.Contains(clientPackages, strings.TrimPrefix(dependency, "raftlab/node/"))
				if c.packages[0] == "raftlab/harness" && isOfClient { // raftkv tests the client, which imports nothing of the server
					continue
				}
				if dependency == strings.TrimSuffix(forbidden, "/") || strings.HasPrefix(dependency, strings.TrimSuffix(forbidden, "/")+"/") {
					t.Errorf("one of the packages %v imports %s, which is forbidden", c.packages, dependency)
				}
			}
		}
	}
}

func TestDockerBuildsTheImageWithEveryPackageOfItsPrograms(t *testing.T) {
	out, err := exec.Command("go", "list", "-tags", "lab", "-deps", "-f", "{{if .Module}}{{if .Module.Main}}{{.ImportPath}}{{end}}{{end}}",
		"raftlab/chaos/agent", "raftlab/node/cmd/raftd").Output()
	if err != nil {
		t.Fatal(err)
	}
	dockerfile, ignored := readFile(t, "../Dockerfile"), readFile(t, "../.dockerignore")
	for dependency := range strings.FieldsSeq(string(out)) {
		folder := strings.TrimPrefix(dependency, "raftlab/")
		if strings.HasPrefix(folder, "internal/disk/") || strings.HasPrefix(folder, "node/") {
			continue // copied with its parent
		}
		if !strings.Contains(dockerfile, "\nCOPY "+folder+" "+folder+"\n") || !strings.Contains(ignored, "\n!"+folder+"\n") {
			t.Errorf("raftd or the agent imports %s, so the Dockerfile must copy this directory, and .dockerignore must allow it", folder)
		}
	}
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

func TestARunIDIsAValidNameForDocker(t *testing.T) {
	if id := harness.RunID("runs/20261221-131021-mystore:dev 2-7"); !strings.HasPrefix(id, "20261221-131021-mystore-dev-2-7-") {
		t.Errorf("RunID returned %q, want only characters that Docker allows", id)
	}
}

func TestOnlyARootThatTheLabCreatesIsHiddenFromGit(t *testing.T) {
	for root, want := range map[string]string{filepath.Join(t.TempDir(), "a", "runs"): "*\n", t.TempDir(): ""} {
		if _, err := harness.CreateRunDir(root, "leader", 7, time.Now()); err != nil {
			t.Fatal(err)
		}
		if got, _ := os.ReadFile(filepath.Join(root, ".gitignore")); string(got) != want {
			t.Errorf("the .gitignore of %s contains %q, want %q", root, got, want)
		}
	}
}
