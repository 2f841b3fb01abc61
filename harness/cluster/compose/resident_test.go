package compose

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"raftlab/harness/cluster/docker"
	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/kvdtest"
	"raftlab/internal/testenv"
)

// checkedProject has services that run testdata/check, and differ in one setting each.
const checkedProject = `
x-service: &service
  image: IMAGE
  command: [wait]
  user: "1234:5678"
  group_add: ["91"]
  hostname: same
  working_dir: /dev
  environment: {COLOUR: green, PATH: /}
  healthcheck: {test: [CMD, /check, parent], interval: 1h}
services:
  usual: *service
  sealed: {<<: *service, read_only: true}
  unchecked: {<<: *service, healthcheck: {disable: true}}
  small: {<<: *service, mem_limit: 64m}
  covered: {<<: *service, tmpfs: [/raftlab-files]}`

// theEngine is what `check parent` prints after a `docker exec`.
const theEngine = "0"

// startChecked starts a project in which IMAGE stands for an image of testdata/check.
func startChecked(t *testing.T, project string) *Cluster {
	t.Helper()
	testenv.Long(t)
	testenv.Require(t, docker.Available(t.Context()))
	t.Parallel()

	checkImage := "raftlab-test/" + unique("check")
	program, err := kvdtest.Build(t.TempDir(), "raftlab/harness/cluster/compose/testdata/check")
	if err == nil {
		err = docker.BuildImage(t.Context(), checkImage, "/check", map[string]string{"/check": program})
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { docker.RemoveImage(context.Background(), checkImage) })

	return startCopy(t, write(t, "compose.yaml: "+strings.ReplaceAll(project, "IMAGE", checkImage)))
}

func TestChecksShareALastingProcess(t *testing.T) {
	c := startChecked(t, checkedProject)
	must := func(t *testing.T, errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}

	ctx := kvdtest.Deadline(t, 5*time.Minute)
	inside := c.Inside()

	run := func(t *testing.T, name string, args ...string) containers.Output {
		t.Helper()
		out, err := inside.Run(ctx, name, args)
		must(t, err)
		return out
	}
	hasResident := func(t *testing.T, name string) {
		t.Helper()
		run(t, name, "check", "parent")
		first := run(t, name, "check", "parent")
		second := run(t, name, "check", "parent")
		if first != second || first.Exit != 0 || first.Stdout == theEngine {
			t.Errorf("two checks of %s have the parents %+v and %+v, want one process in the container", name, first, second)
		}
	}
	lacksResident := func(t *testing.T, name string) {
		t.Helper()
		run(t, name, "check", "parent")
		if out := run(t, name, "check", "parent"); out.Stdout != theEngine {
			t.Errorf("a check of %s has the parent %+v, want the engine", name, out)
		}
	}

	t.Run("a service with a health check has one", func(t *testing.T) { hasResident(t, "usual") })
	t.Run("a read-only service has one", func(t *testing.T) { hasResident(t, "sealed") })
	t.Run("a service with little memory has none", func(t *testing.T) { lacksResident(t, "small") })
	t.Run("the engine runs the check if the process cannot start", func(t *testing.T) { lacksResident(t, "covered") })
	t.Run("a service gets one with the files of an invariant", func(t *testing.T) {
		lacksResident(t, "unchecked")
		must(t, inside.Provide(ctx, "unchecked", t.TempDir(), nil))
		hasResident(t, "unchecked")
	})
	t.Run("the results are those of the engine", func(t *testing.T) {
		for _, args := range [][]string{{"check", "describe", "two\nlines"}, {"check", "die"}, {"check", "end-parent"}, {"curl"}, {"/dev"}} {
			got := run(t, "usual", args...)
			want := run(t, "small", args...)
			if got != want {
				t.Errorf("%q gives %+v, want %+v", args, got, want)
			}
		}
	})
	t.Run("a check that times out does not hold up the next", func(t *testing.T) {
		limited, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		if out, err := inside.Run(limited, "usual", []string{"check", "wait"}); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("an endless check gives %+v (error %v)", out, err)
		}
		hasResident(t, "usual")
	})
	t.Run("a paused service refuses a check at once", func(t *testing.T) {
		must(t, c.Pause(ctx, "usual"))
		if out, err := inside.Run(ctx, "usual", []string{"check", "parent"}); !strings.Contains(fmt.Sprint(err), "paused") {
			t.Errorf("the check gives %+v (error %v)", out, err)
		}
		must(t, c.Resume(ctx, "usual"))
		hasResident(t, "usual")
	})
	t.Run("a service ends as usual, and has a new one after its restart", func(t *testing.T) {
		for signal, exit := range map[syscall.Signal]int{syscall.SIGTERM: 0, syscall.SIGKILL: 137} {
			must(t, c.Kill(ctx, "usual", signal))
			state := containers.State{Running: true}
			for poll := time.Tick(healthInterval); state.Running; <-poll {
				var err error
				state, err = inside.State(ctx, "usual")
				must(t, err)
			}
			if state.Exit != exit {
				t.Errorf("the exit code after %v is %d, want %d", signal, state.Exit, exit)
			}

			must(t, c.Start(ctx, "usual"))
			hasResident(t, "usual")
		}
	})
	t.Run("a service that starts has none until a check has passed", func(t *testing.T) {
		must(t, c.Kill(ctx, "usual", syscall.SIGKILL), c.Start(ctx, "usual"))
		run(t, "usual", "check", "die")
		if out := run(t, "usual", "check", "parent"); out.Stdout != theEngine {
			t.Errorf("the check has the parent %+v, want the engine", out)
		}
	})
	t.Run("two checks run at the same time", func(t *testing.T) {
		must(t, control.Parallel([]string{"first", "second"}, func(string) error {
			out, err := inside.Run(ctx, "sealed", []string{"check", "meet"})
			if out.Exit != 0 {
				t.Errorf("the check gives %+v", out)
			}
			return err
		}))
	})
	t.Run("a fault that measures all processes ends it", func(t *testing.T) {
		must(t, c.LimitMemory(ctx, "usual", 1<<30))
		lacksResident(t, "usual")
	})
}
