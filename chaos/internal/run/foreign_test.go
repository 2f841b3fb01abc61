package run_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/labtest/effects"
	"raftlab/harness"
	"raftlab/harness/cluster/compose"
	"raftlab/harness/cluster/docker"
	"raftlab/harness/cluster/process"
	"raftlab/harness/systems/kvd"
	"raftlab/internal/testenv"
)

// buildImage builds an image with the test store kvd and the agent of the lab. Containers start the program at the path
// `entryPoint`. If `binary` is not empty, buildImage copies this file to `entryPoint`.
func buildImage(t *testing.T, name, entryPoint, binary string) (image string) {
	t.Helper()
	store := buildKVD(t)
	testenv.Require(t, docker.Available(t.Context()))
	agent := program(t, "agent", ".", "raftlab/chaos/agent")
	image = fmt.Sprintf("raftlab-test/%s:%d", name, os.Getpid())
	programs := map[string]string{"/kvd": store, "/raftlab-agent": agent}
	if binary != "" {
		programs[entryPoint] = binary
	}
	if err := docker.BuildImage(t.Context(), image, entryPoint, programs); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { docker.RemoveImage(context.Background(), image) })
	return image
}

// runForeign runs the store kvd with faults. The nodes do not support the lab: they use no proxy, and have no clock that the lab can set.
func runForeign(t *testing.T, image, binary string, backend harness.Backend, text string, args ...string) chaos.Result {
	t.Helper()
	system := kvd.New(image, binary)
	system.Args = slices.DeleteFunc(system.Args, func(arg string) bool { return strings.Contains(arg, "{proxy}") })
	system.Args = append(system.Args, args...)
	result := inRealTime(t, chaos.Test{System: system, Backend: backend, Schedule: parsed(t, "seed 1\n"+text), Nodes: 3})
	for _, f := range result.Faults {
		t.Logf("%s: %s: %s", f.Name(), f.Evidence.Outcome, f.Evidence.Says)
	}
	return result
}

func TestProcessesThatKnowNothingOfTheLabGetWrongClocksAndPartitions(t *testing.T) {
	t.Parallel()
	binary := buildKVD(t)
	if os.Geteuid() != 0 {
		testenv.Require(t, errors.New("only root can create network namespaces"))
	}
	result := runForeign(t, "", binary, process.Backend{Options: process.Options{Separate: true}},
		"at 100ms partition n1 for 1s\nat 3s clock-skew all for 1s\nend 5s")
	effects.Want(t, result.Dir)
}

func TestContainersThatKnowNothingOfTheLabGetWrongClocksAndLittleMemory(t *testing.T) {
	t.Parallel()
	image := buildImage(t, "foreign", "/kvd", "")
	result := runForeign(t, image, "", docker.Backend{Options: docker.Options{AgentImage: image}},
		"at 100ms clock-skew all for 1s\nat 3s memory n1 for 10s\nend 14s", "--scan")
	effects.Want(t, result.Dir)
}

const restartingProject = `
version: "2.4"
services:
  n1: {image: IMAGE, command: ["--listen=0.0.0.0:8000", "--data=/"], ports: ["8000"], restart: unless-stopped}
  n2: {image: IMAGE, command: ["--listen=0.0.0.0:8000", "--primary=n1:8000"], ports: ["8000"], restart: unless-stopped}
  n3: {image: IMAGE, command: ["--listen=0.0.0.0:8000", "--primary=n1:8000"], ports: ["8000"], restart: unless-stopped}
`

// growing is a backend that fills the memory of n1: it starts a cluster, and stores large values from the first fault until the process of
// n1 has ended. The kernel may never kill n1, so the values end at 16 MiB. They have one key, because each status encodes all keys.
type growing struct{ harness.Backend }

func (g growing) Start(ctx context.Context, system harness.System, nodes int, run *harness.RunDir) (harness.Cluster, error) {
	c, err := g.Backend.Start(ctx, system, nodes, run)
	if err != nil {
		return nil, err
	}
	before, err := c.Probe(ctx, "n1")
	endpoint, unknown := c.Endpoint(ctx, "n1")
	ctx = context.WithoutCancel(ctx) // the goroutine continues after Start, until the process of n1 has ended
	go func() {
		for limited := false; err == nil && !limited; <-time.After(100 * time.Millisecond) {
			journal, _ := os.ReadFile(run.Path(fault.JournalName)) // it does not exist at first
			limited = strings.Contains(string(journal), `"step":"applied"`)
			_, err = c.Probe(ctx, "n1")
		}
		for i, now := 0, before; err == nil && now.Same(before) && i < 64; i++ {
			put, _ := http.NewRequestWithContext(ctx, http.MethodPut, fmt.Sprintf("http://%s/large", endpoint), strings.NewReader(strings.Repeat("x", 1<<18)))
			put.Close = true
			if answer, err := http.DefaultClient.Do(put); err == nil {
				answer.Body.Close()
			}
			now, err = c.Probe(ctx, "n1")
		}
	}()
	return c, errors.Join(err, unknown)
}

// Only n1 can lead, so no node can serve clients while n1 stalls at its limit, or is down. The kernel decides how long each lasts, and
// so whether the verdict is PASS or UNKNOWN. The tests of the judge have both cases.
func TestAStoreIsNotBlamedForTheTimeInWhichItsOnlyLeaderLackedMemory(t *testing.T) {
	t.Parallel()
	image := buildImage(t, "killed", "/kvd", "")
	file := filepath.Join(t.TempDir(), "docker-compose.yml")
	if err := os.WriteFile(file, []byte(strings.ReplaceAll(restartingProject, "IMAGE", image)), 0o600); err != nil {
		t.Fatal(err)
	}
	backend := growing{compose.Backend{Options: compose.Options{File: file, AgentImage: image}}}
	result := runForeign(t, image, "", backend, "at 500ms memory n1 for 12s\nend 14s")
	if len(result.Faults) != 1 || result.Faults[0].Evidence.Outcome == fault.Skipped {
		t.Fatalf("the records of the faults are %+v, want one limit of memory", result.Faults)
	}
	if c := verdictOf(t, result, "availability"); c.Verdict != chaos.Pass && !c.Excused {
		t.Errorf("the availability is %s (%s), want PASS, or that the fault excuses the wait", c.Verdict, c.Reason)
	}
	if result.Verdict != chaos.Pass && result.Verdict != chaos.Unknown {
		t.Errorf("the verdict is %s (%s), want PASS or UNKNOWN", result.Verdict, result.Reason)
	}
}

// finder is a system that implements LeaderFinder.
type finder struct {
	harness.System
	reporter harness.System
}

func (f finder) FindLeader(context.Context, harness.Cluster) (harness.System, error) {
	return f.reporter, nil
}

func TestTheLabUsesALeaderThatItFindsWhenTheClusterRuns(t *testing.T) {
	system := kvd.New("", "")
	x := kvdTest(t, system, "seed 1\nat 100ms pause follower for 200ms\nend 1s")
	result := judgedWith(t, x, func(x *chaos.Test, _ cluster) { x.System = finder{&system.System, system} })
	if len(result.Faults) != 1 || result.Faults[0].Leader != "n1" {
		t.Errorf("n1 leads, but the records of the faults are %+v", result.Faults)
	}
}
