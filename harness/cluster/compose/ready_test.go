package compose

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"raftlab/harness"
	"raftlab/harness/cluster/docker"
	"raftlab/internal/harness/kvdtest"
	"raftlab/internal/harness/polling"
	"raftlab/internal/testenv"
)

// A health check that fails: kvd does not know this flag.
const failingCheck = `healthcheck: {test: [CMD, /kvd, --sick], interval: 200ms, retries: 1}`

// optionsFor writes a project. In `services`, NODE stands for the fields of a service that runs kvd.
func optionsFor(t *testing.T, services string) Options {
	t.Helper()
	testenv.Long(t)
	testenv.Require(t, docker.Available(t.Context()))
	node := fmt.Sprintf(`image: %q, command: [--listen, "0.0.0.0:8000", --data, /], ports: ["8000"]`, image)
	dir := write(t, "docker-compose.yml: version: '2.4'\nservices: "+strings.ReplaceAll(services, "NODE", node))
	run, err := harness.CreateRunDir(t.TempDir(), "start", 1, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	return Options{File: filepath.Join(dir, "docker-compose.yml"), Nodes: []string{"db"}, RunID: unique("ready"), AgentImage: image, Run: run}
}

// asking is a system that asks the start what it waits for, and ends the start when the answer contains `want`.
type asking struct {
	harness.System
	ctx    context.Context
	cancel context.CancelCauseFunc
	want   string
}

func (a asking) WaitsFor(what describe) {
	go func() {
		for what != nil && a.ctx.Err() == nil {
			if said := what(a.ctx); strings.Contains(said, a.want) {
				a.cancel(nil)
			}
			select {
			case <-a.ctx.Done():
			case <-time.After(healthInterval):
			}
		}
	}()
}

func TestStartWaitsForTheHealthCheckOfANodeAndSaysSo(t *testing.T) {
	t.Parallel()
	o := optionsFor(t, "{db: {NODE, "+failingCheck+"}}")
	o.ReadyTimeout = time.Hour
	ctx, cancel := context.WithCancelCause(kvdtest.Deadline(t, 3*time.Minute))
	defer cancel(nil)
	c, err := Start(ctx, asking{kvdtest.New(image, ""), ctx, cancel, "db: its health check exited with code 2: flag provided but not defined: -sick"}, o)
	if err == nil {
		c.Close(ctx)
	}
	if err == nil || ctx.Err() != context.Canceled {
		t.Errorf("Start returned %v, want it to name the health check, and to wait until the test cancels it", err)
	}
}

func TestTheWaitForAHealthCheckEnds(t *testing.T) {
	t.Parallel()
	o := optionsFor(t, "{db: {NODE, "+failingCheck+"}}")
	o.ReadyTimeout = time.Second
	c, err := Start(kvdtest.Deadline(t, 3*time.Minute), alwaysReady{kvdtest.New(image, "")}, o)
	if err == nil {
		c.Close(t.Context())
	}
	if err == nil || !strings.Contains(err.Error(), "not healthy within 1s: db: its health check") {
		t.Errorf("Start returned %v, want an error that names the node and its health check", err)
	}
}

type alwaysReady struct{ harness.System }

func (alwaysReady) Ready(context.Context, string) error { return nil }

func TestAnUnhealthyServiceThatIsNoNodeDoesNotFailTheStart(t *testing.T) {
	t.Parallel()
	o := optionsFor(t, "{db: {NODE, healthcheck: {test: [CMD, /kvd, --help], interval: 200ms}}, app: {NODE, "+failingCheck+"}}")
	o.ReadyTimeout = time.Hour
	c, err := Start(kvdtest.Deadline(t, 3*time.Minute), kvdtest.New(image, ""), o)
	if err == nil {
		err = c.Close(t.Context())
	}
	if err != nil {
		t.Error(err)
	}
}

func TestTheLogsOfAllContainersAreKeptIfComposeCannotStartTheProject(t *testing.T) {
	t.Parallel()
	o := optionsFor(t, "{app: {NODE, "+failingCheck+"}, db: {NODE, depends_on: {app: {condition: service_healthy}}}}")
	c, err := Start(kvdtest.Deadline(t, 3*time.Minute), kvdtest.New(image, ""), o)
	if err == nil {
		c.Close(t.Context())
		t.Fatal("the project started, although app is not healthy")
	}
	if _, missing := os.Stat(o.Run.Path("nodes", "app", "log")); missing != nil {
		t.Errorf("after the error %v, the log of app is missing: %v", err, missing)
	}
}

func TestTheLogOfAComposeProjectThatRunsBeginsWithTheRun(t *testing.T) {
	t.Parallel()
	o := optionsFor(t, "{db: {NODE}}")
	ctx, system := kvdtest.Deadline(t, 3*time.Minute), kvdtest.New(image, "")
	compose, err := open(ctx, o)
	if err != nil {
		t.Fatal(err)
	}
	compose.source.Env = []string{fmt.Sprintf("COMPOSE_PROJECT_NAME=old-log-%d", os.Getpid())}
	o.File, o.Project = "", fmt.Sprintf("old-log-%d", os.Getpid())
	t.Cleanup(func() { compose.run(context.Background(), "down", "--timeout", "0") })
	if _, err := compose.run(ctx, "up", "--detach"); err != nil {
		t.Fatal(err)
	}
	c, err := Start(ctx, system, o)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close(ctx)
	var before, after strings.Builder
	if err := errors.Join(c.Log(ctx, "db", &before), c.Kill(ctx, "db", syscall.SIGKILL), c.Start(ctx, "db"), polling.AwaitReady(ctx, c, system), c.Log(ctx, "db", &after)); err != nil {
		t.Fatal(err)
	}
	if c.Started() || before.Len() > 0 || after.Len() == 0 {
		t.Errorf("the log is %q at first, and %q after a restart; want only the lines of the second start", &before, &after)
	}
}
