package main

import (
	"regexp"
	"strings"
	"testing"

	"raftlab/chaos/internal/commands/doctor"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/launch"
	"raftlab/harness/cluster/docker"
	"raftlab/internal/host/carried"
	"raftlab/internal/testenv"
)

// This program only claims to carry an image, so the build fails at its binaries. .ci/install tests a build that succeeds.
func TestDoctorBuildsTheImageThatTheProgramCarriesAndDoesNotAskForMake(t *testing.T) {
	testenv.Require(t, docker.Available(t.Context()))
	version := carried.Version
	t.Cleanup(func() { carried.Version = version })
	carried.Version = func() string { return "never-built" }
	t.Chdir(t.TempDir())

	findings := map[string]doctor.Finding{}
	for _, f := range doctor.Examine(t.Context(), launch.NodeImage, t.TempDir()) {
		findings[f.Check] = f
	}
	got := findings["image"]
	if !got.Fatal || !strings.Contains(got.Found, "no embedded raftd-lab") || strings.Contains(got.Found+got.Mend, "make image") {
		t.Errorf("got %+v, want the error of the build", got)
	}
}

// The error of package docker goes by the real system, so on Linux it still names local processes.
func TestOnAMacWithoutDockerTheLabDoesNotChooseLocalProcesses(t *testing.T) {
	testenv.Long(t)
	t.Setenv("DOCKER_HOST", "unix:///nonexistent/docker.sock")
	had := launch.HasProcesses
	t.Cleanup(func() { launch.HasProcesses = had })
	launch.HasProcesses = false

	for _, command := range []string{"doctor", "run"} {
		got := call(t, command)
		said := got.stdout + got.stderr
		advises := regexp.MustCompile(`using local processes|only as|--backend process|modprobe`).MatchString(said)
		if got.code != verdict.ExitEnvironment || advises || !strings.Contains(said, "no Docker daemon") {
			t.Errorf("raftlab %s: exit code %d, want 3 and the error of Docker:\n%s", command, got.code, said)
		}
	}
}
