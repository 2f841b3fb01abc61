package compose

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"raftlab/harness/cluster/docker"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/kvdtest"
)

func TestSweepDoesNotStartAProjectThatTheUserHasStopped(t *testing.T) {
	t.Parallel()
	compose := up(t, writeProject(t))
	ids := strings.Fields(compose("ps", "--quiet"))
	project, err := docker.RunningProject(t.Context(), ids)
	if err != nil {
		t.Fatal(err)
	}
	killed := docker.Adoption{Project: project, Services: []string{"db*"}, RunID: fmt.Sprintf("killed-%d", os.Getpid()), AgentImage: image}
	c, err := docker.Adopt(t.Context(), killed)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Detach()
	killed.Services = append(killed.Services, "removed") // the user has removed this service since the run
	if err := docker.Record(t.Context(), killed); err != nil {
		t.Fatal(err)
	}
	if err := c.Kill(t.Context(), "db3", syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	compose("stop", "--timeout", "0")
	if _, err := docker.Sweep(t.Context(), killed.RunID); err != nil {
		t.Error(err)
	}
	if runs, err := docker.RunningProject(t.Context(), ids); runs != "" || err != nil {
		t.Errorf("after Sweep, containers of %q run (error %v), want all containers stopped", runs, err)
	}
}

func TestSweepHealsThePartitionsOfRaftlabFault(t *testing.T) {
	t.Parallel()
	file := writeProject(t)
	compose := up(t, file)
	project, err := docker.RunningProject(t.Context(), strings.Fields(compose("ps", "--quiet")))
	if err != nil {
		t.Fatal(err)
	}
	manual, err := Attach(t.Context(), project, image)
	if err != nil {
		t.Fatal(err)
	}
	defer manual.Detach()
	put := func() int {
		code, _ := kvdtest.Call(t, manual, "db2", "PUT", "/k", "v", 2*time.Second)
		return code
	}
	if _, err := manual.Cut(t.Context(), []control.Link{{From: "db2", To: "db1"}}); err != nil {
		t.Fatal(err)
	}
	if code := put(); code == 200 {
		t.Error("db2 reached db1, although the link was cut")
	}
	if _, err := docker.Sweep(t.Context(), manual.runID); err != nil {
		t.Error(err)
	}
	if code := put(); code != 200 {
		t.Errorf("a put through db2 after Sweep returned status %d, want 200", code)
	}
}
