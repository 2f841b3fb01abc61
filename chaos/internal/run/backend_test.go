package run_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"raftlab/chaos"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/schedule"
	"raftlab/harness"
	"raftlab/harness/cluster/process"
	"raftlab/harness/systems/httpkv"
	"raftlab/harness/systems/raftkv"
	"raftlab/harness/workload"
	"raftlab/internal/harness/control"
)

func TestAClusterThatDoesNotStartIsReportedAsEnvironment(t *testing.T) {
	system := raftkv.New(raftkv.Options{Binary: "/nowhere/raftd"})
	t.Cleanup(system.Close)
	result, err := chaos.Test{System: system, Out: t.TempDir()}.Run(t.Context())
	if err == nil || result.Verdict != chaos.Environment || result.ExitCode != verdict.ExitEnvironment {
		t.Errorf("the cluster cannot start, so want ENVIRONMENT and an error, got %s and %v", result.Verdict, err)
	}
}

// misled is a backend for which the user has selected an unknown node.
type misled struct{}

func (misled) Start(context.Context, harness.System, int, *harness.RunDir) (harness.Cluster, error) {
	return nil, fmt.Errorf("%w: service db9 is not in the compose project", control.ErrOption)
}

func TestAWrongOptionOfABackendIsAUsageError(t *testing.T) {
	out := t.TempDir()
	result, err := chaos.Test{System: &httpkv.System{Binary: "/nowhere/store", Args: []string{"--listen={listen}"}}, Backend: misled{}, Out: out}.Run(t.Context())
	if !errors.Is(err, control.ErrOption) || result.ExitCode != verdict.ExitUsage {
		t.Errorf("Run returned %v and the exit code %d; want the error of the backend and the exit code %d", err, result.ExitCode, verdict.ExitUsage)
	}
	if left, err := os.ReadDir(out); len(left) > 0 || result.Dir != "" || err != nil {
		t.Errorf("the refused run left the files %v and returned the run directory %q (error %v), want neither", left, result.Dir, err)
	}
}

// The program of the store does not exist, so each run would fail in another way if it started the cluster.
func TestAnImpossibleScheduleIsReportedBeforeTheClusterStarts(t *testing.T) {
	for _, c := range []struct {
		fault, want string
		exit        int
	}{
		{"crash n4", "there is no node n4 among n1 n2 n3", verdict.ExitUsage},
		{"partition n2", "pass {proxy} to the nodes", verdict.ExitEnvironment},
		{"drain n1", "backend process cannot drain a machine", verdict.ExitEnvironment},
	} {
		s, err := schedule.ParseSchedule(strings.NewReader("seed 1\nat 1s " + c.fault + " for 1s\nend 3s"))
		if err != nil {
			t.Fatal(err)
		}
		store := &httpkv.System{Binary: "/nowhere/store", Args: []string{"--listen={listen}"}}
		dir, err := harness.CreateRunDir(t.TempDir(), "impossible", 1, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		result, err := chaos.Test{System: store, Nodes: 3, Schedule: s, Dir: dir}.Run(t.Context())
		if err == nil || !strings.Contains(err.Error(), c.want) || result.ExitCode != c.exit || result.Dir != "" {
			t.Errorf("%s: the error is %v, the exit code is %d and the run directory is %q; want an error that contains %q, exit code %d and no directory",
				c.fault, err, result.ExitCode, result.Dir, c.want, c.exit)
		}
		if _, err := os.Stat(dir.Dir()); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s: the run directory still exists (error %v), want it removed", c.fault, err)
		}
	}
}

// unable is a backend that supports no fault.
type unable struct{ started *bool }

func (b unable) Start(context.Context, harness.System, int, *harness.RunDir) (harness.Cluster, error) {
	*b.started = true
	return nil, errors.New("started")
}

func (unable) Can(_ context.Context, a control.Ability) error { return control.Cannot("unable", a) }

func TestABackendIsAskedForEachFaultBeforeItStarts(t *testing.T) {
	started := false
	store := &httpkv.System{Binary: "/nowhere/store", Args: []string{"--listen={listen}"}}
	result, err := chaos.Test{System: store, Backend: unable{&started}, Out: t.TempDir()}.Run(t.Context())
	if !errors.Is(err, harness.ErrUnsupported) || !strings.Contains(err.Error(), "backend unable cannot") || started || result.Dir != "" {
		t.Errorf("Run returned the error %v and the run directory %q, and the backend was started: %v; want its refusal and no start", err, result.Dir, started)
	}
}

func TestAWrongOptionIsReportedBeforeTheClusterStarts(t *testing.T) {
	for want, x := range map[string]chaos.Test{
		"Nodes is -3; it must not be negative":           {Nodes: -3},
		"Clients is -5; it must not be negative":         {Clients: -5},
		"Keys is -2; it must not be negative":            {Keys: -2},
		"Rate is -0.5; it must not be negative":          {Rate: -0.5},
		"AtLeader is -1; it must not be negative":        {AtLeader: -1},
		"AtLeader is 9, but there are only 4 clients":    {Schedule: schedule.Schedule{Load: schedule.Load{Clients: 4, AtLeader: 9}}},
		"WarmUp is -1s; it must not be negative":         {WarmUp: -time.Second},
		"StartTimeout is -1s; it must not be negative":   {StartTimeout: -time.Second},
		"Pace.Election is -1s; it must not be negative":  {Pace: harness.Pace{Election: -time.Second}},
		"Pace.Recovery is -2s; it must not be negative":  {Pace: harness.Pace{Recovery: -2 * time.Second}},
		"Bounds.Leader is -1s; it must not be negative":  {Bounds: chaos.Bounds{Leader: -time.Second}},
		"the unknown placeholder {peer}":                 {System: &httpkv.System{Args: []string{"{listen}", "{peer}"}}},
		`workload "queue" needs clients that execute`:    {Workload: workload.Queues},
		`workload "sessions" repeats writes, but store `: {Workload: workload.Sessions},
	} {
		if x.System == nil {
			x.System = &httpkv.System{Binary: "/nowhere/store", Args: []string{"--listen={listen}"}}
		}
		x.Out = t.TempDir()
		result, err := x.Run(t.Context())
		if !errors.Is(err, control.ErrOption) || !strings.Contains(err.Error(), want) || result.ExitCode != verdict.ExitUsage || result.Dir != "" {
			t.Errorf("the error is %v, the exit code is %d and the run directory is %q; want ErrOption with the text %q, exit code %d and no directory",
				err, result.ExitCode, result.Dir, want, verdict.ExitUsage)
		}
	}
}

// unreachable is a cluster in which clients cannot connect to n4 after the first kill.
type unreachable struct {
	cluster
	killed      atomic.Bool
	interrupted func(began time.Time) []control.Interval
}

func (c *unreachable) Kill(ctx context.Context, node string, signal syscall.Signal) error {
	c.killed.Store(true)
	return c.cluster.Kill(ctx, node, signal)
}

func (c *unreachable) Endpoint(ctx context.Context, node string) (string, error) {
	if node == "n4" && c.killed.Load() {
		return "", errors.New("no port")
	}
	return c.cluster.Endpoint(ctx, node)
}

func (c *unreachable) Interruptions(began time.Time) []control.Interval { return c.interrupted(began) }

func TestAnUnreachableNodeFailsTheRunUnlessTheLabStoppedForwardingConnections(t *testing.T) {
	var run time.Time // before the start of the load
	for want, interrupted := range map[chaos.Verdict]func(time.Time) []control.Interval{
		chaos.Environment: func(began time.Time) []control.Interval {
			return []control.Interval{{From: run.Sub(began), To: time.Since(began)}}
		},
		chaos.Fail: func(began time.Time) []control.Interval {
			return []control.Interval{{From: run.Sub(began), To: run.Add(time.Second).Sub(began)}}
		},
	} {
		t.Run(string(want), func(t *testing.T) {
			x := virtualTest(t, raftd(t), "seed 1\nat 100ms crash n4 for 500ms\nend 1500ms")
			x.Bounds.Converge = 2 * time.Second
			result := judgedWith(t, x, func(x *chaos.Test, c cluster) {
				run = time.Now()
				x.Cluster = &unreachable{cluster: c, interrupted: interrupted}
			})
			if result.Verdict != want {
				t.Errorf("the verdict is %s (%s), want %s", result.Verdict, result.Reason, want)
			}
		})
	}
}

func TestAFailedPowerCutIsReportedAsEnvironment(t *testing.T) {
	x := virtualTest(t, raftd(t), "seed 1\nat 2s power-cut all for 500ms\nend 4s")
	x.Bounds.Converge = 3 * time.Second
	result := judgedWith(t, x, func(x *chaos.Test, c cluster) { x.Cluster = failingDisks{c} })
	const want = "The lab failed while injecting fault #1 (power-cut all) on n1 n2 n3 n4 n5, and may have destroyed durable data: "
	if result.Verdict != chaos.Environment || !strings.HasPrefix(result.Reason, want) {
		t.Errorf("want ENVIRONMENT because of the failed power cut, got %s: %s", result.Verdict, result.Reason)
	}
	excused := func(c chaos.Check) bool {
		return strings.HasPrefix(c.Reason, "the lab may have destroyed durable data, ")
	}
	if !slices.ContainsFunc(result.Checks, excused) {
		t.Errorf("all data was lost, but no check has the reason that the lab may have destroyed data")
	}
}

func TestTheNodesInTheOptionsOfTheBackendAreThoseOfTheTest(t *testing.T) {
	test := chaos.Test{
		System:   &httpkv.System{Binary: "bin/store"},
		Backend:  process.Backend{Options: process.Options{Nodes: 3}},
		Schedule: parsed(t, "at 1s crash n4 for 1s\nend 3s"),
		Out:      t.TempDir(),
	}

	_, err := test.Run(t.Context())

	if !errors.Is(err, schedule.ErrSchedule) || !strings.Contains(err.Error(), "n4") {
		t.Errorf("the run has ended with the error %v, want a refusal of the fourth node", err)
	}
}
