package run_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"raftlab/chaos"
	"raftlab/chaos/internal/labtest/effects"
	"raftlab/harness"
	"raftlab/harness/cluster/compose"
	"raftlab/harness/cluster/docker"
	"raftlab/harness/systems/kvd"
)

// asserting runs the test store kvd through a wrapper program. The wrapper writes assertions with the SDK of Antithesis, and then
// executes kvd. In containers, the wrapper is the entry point of the image.
type asserting struct {
	*kvd.System
	program string
	env     []string
}

func (s asserting) Spec(self harness.Node, all []harness.Node) harness.Spec {
	spec := s.System.Spec(self, all)
	spec.Env = append(s.env, "PROGRAM="+spec.Binary)
	spec.Binary = s.program
	return spec
}

// assertingModule contains the programs that need other modules.
const assertingModule = "testdata/asserting"

func buildAsserting(t *testing.T) string {
	t.Helper()
	return program(t, "asserting", assertingModule, ".", "-tags", "enable_antithesis_sdk")
}

func TestAViolatedAssertionInANodeFailsTheRun(t *testing.T) {
	t.Parallel()
	store, wrapper := buildKVD(t), buildAsserting(t)
	faults := parsed(t, "seed 1\nat 100ms crash n2 for 500ms\nend 1s")
	for name, c := range map[string]struct {
		env  []string
		want chaos.Verdict
		says string
	}{
		"not violated": {nil, chaos.Pass, ""},
		"violated":     {[]string{"VIOLATED=" + filepath.Join(t.TempDir(), "violated")}, chaos.Fail, `violated "the node has a program"`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			result := inRealTime(t, chaos.Test{System: asserting{kvd.New("", store), wrapper, c.env}, Schedule: faults, Nodes: 3})
			check := verdictOf(t, result, "assertions")
			if c.want == chaos.Pass {
				effects.Want(t, result.Dir)
			} else if result.Verdict != chaos.Fail {
				t.Errorf("the verdict is %s (%s), want FAIL", result.Verdict, result.Reason)
			}
			if check.Verdict != c.want || !strings.Contains(check.Reason, c.says) {
				t.Errorf("got the check %+v; want FAIL if a node violated an assertion, and otherwise PASS", check)
			}
			if !strings.HasSuffix(check.Looked, "3 assertions in the nodes; never reached in any run: the moon is full") {
				t.Errorf("want a list with the one assertion that no run has reached, got %s", check.Looked)
			}
		})
	}
}

const assertingProject = `
version: "2.4"
services:
  n1:
    image: IMAGE
    command: ["--listen=0.0.0.0:8000", "--data=/"]
    environment: {PROGRAM: /kvd, ANTITHESIS_SDK_LOCAL_OUTPUT: /assertions.jsonl}
    ports: ["8000"]
  n2:
    image: IMAGE
    command: ["--listen=0.0.0.0:8000", "--primary=n1:8000"]
    environment: {PROGRAM: /kvd, ANTITHESIS_SDK_LOCAL_OUTPUT: /assertions.jsonl, VIOLATED: /violated}
    ports: ["8000"]
`

// startProject starts a copy of a project as a user does, and returns its name. The lab would refuse a project that one of its runs has started.
func startProject(t *testing.T, file string) string {
	t.Helper()
	command := []string{"docker", "compose"}
	if exec.Command("docker", "compose", "version").Run() != nil {
		command = []string{"docker-compose"}
	}
	name := fmt.Sprintf("asserting-%d", os.Getpid())
	run := func(args ...string) {
		if said, err := exec.Command(command[0], slices.Concat(command[1:], []string{"-p", name, "-f", file}, args)...).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, said)
		}
	}
	t.Cleanup(func() { run("down", "--volumes", "--timeout", "0") })
	run("up", "--detach")
	return name
}

// Only the first process of n2 violates an assertion. The lab must keep this assertion after the restart of n2.
func TestAssertionsOfContainersAreChecked(t *testing.T) {
	t.Parallel()
	dir, image := t.TempDir(), buildImage(t, "asserting", "/asserting", buildAsserting(t))
	file := filepath.Join(dir, "docker-compose.yml")
	if err := os.WriteFile(file, []byte(strings.ReplaceAll(assertingProject, "IMAGE", image)), 0o600); err != nil {
		t.Fatal(err)
	}
	faults := parsed(t, "seed 1\nat 100ms crash n2 for 500ms\nend 1s")
	system := asserting{kvd.New(image, "/kvd"), "", []string{"VIOLATED=/violated"}}
	earlier := startProject(t, file)
	for name, c := range map[string]struct {
		backend harness.Backend
		want    chaos.Verdict
		says    string
	}{
		"docker":                           {docker.Backend{Options: docker.Options{AgentImage: image}}, chaos.Fail, `violated "the node has a program"`},
		"compose":                          {compose.Backend{Options: compose.Options{File: file, AgentImage: image}}, chaos.Fail, `violated "the node has a program"`},
		"compose, violated before the run": {compose.Backend{Options: compose.Options{Project: earlier, AgentImage: image}}, chaos.Pass, ""},
	} {
		t.Run(name, func(t *testing.T) {
			result := inRealTime(t, chaos.Test{System: system, Backend: c.backend, Schedule: faults, Nodes: 2})
			if check := verdictOf(t, result, "assertions"); check.Verdict != c.want || !strings.Contains(check.Reason, c.says) {
				t.Errorf("want %s from the assertions check, got %s: %s", c.want, check.Verdict, check.Reason)
			}
		})
	}
}
