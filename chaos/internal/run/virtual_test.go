package run_test

import (
	"context"
	"encoding/json"
	"os"
	"testing"
	"time"

	"raftlab/chaos"
	"raftlab/chaos/mutants"
	"raftlab/harness"
	"raftlab/harness/cluster/virtual"
	"raftlab/harness/systems/raftkv"
	"raftlab/internal/harness/control"
	"raftlab/internal/virtual/bubble/enter"
	"raftlab/internal/virtual/overlay"
)

// A test that wants a verdict runs its nodes in virtual time, with the seed of its schedule, so it has the same result on each machine.
// These tests are not parallel: they never wait, and a program has only one bubble at a time.

// inVirtualTime returns a backend with a program that is compiled for virtual time.
func inVirtualTime(t *testing.T, name string, build func(path string) error) virtual.Programs {
	t.Helper()
	err := overlay.Supported()
	if err != nil {
		t.Skip(err)
	}
	return virtual.Programs{Binary: built(t, "virtual-"+name, build)}
}

const raftdPackage = "raftlab/node/cmd/raftd"

func raftd(t *testing.T) virtual.Programs {
	t.Helper()
	return inVirtualTime(t, "raftd", func(path string) error {
		return virtual.Build(t.Context(), path, raftdPackage, "-tags=lab")
	})
}

func virtualKVD(t *testing.T) virtual.Programs {
	t.Helper()
	return inVirtualTime(t, "kvd", func(path string) error {
		return virtual.Build(t.Context(), path, "raftlab/harness/testdata/kvd")
	})
}

// mutant returns raftd with a planted bug.
func mutant(t *testing.T, id string) virtual.Programs {
	t.Helper()
	m, err := mutants.Find(id)
	if err != nil {
		t.Fatal(err)
	}
	return patched(t, m)
}

func patched(t *testing.T, m mutants.Mutant) virtual.Programs {
	t.Helper()
	return inVirtualTime(t, m.ID, func(path string) error {
		root, err := mutants.ModuleRoot(".")
		if err != nil {
			return err
		}
		file, err := m.Overlay(root, t.TempDir())
		if err != nil {
			return err
		}
		text, err := os.ReadFile(file)
		if err != nil {
			return err
		}

		var changes struct{ Replace map[string]string }
		err = json.Unmarshal(text, &changes)
		if err != nil {
			return err
		}
		return overlay.Build(t.Context(), overlay.Program{Package: raftdPackage, Flags: []string{"-tags=lab"}, Replace: changes.Replace}, path)
	})
}

// lowRate saves processor time. A test that needs more operations has a line `load` in its schedule.
const lowRate = 40

// virtualTest returns a test of five nodes of raftd. Its system gives them the arguments `args`.
func virtualTest(t *testing.T, backend virtual.Programs, lines string, args ...string) chaos.Test {
	t.Helper()

	x := chaos.Test{
		Scenario: "test",
		System:   raftkv.New(raftkv.Options{Args: args}),
		Schedule: parsed(t, lines),
		Nodes:    5,
		WarmUp:   500 * time.Millisecond,
		Say:      func(line string) { t.Log(line) },
	}
	x.Backend = backend.WithSeed(x.Schedule.Seed)
	if x.Schedule.Load.Rate == 0 {
		x.Rate = lowRate
	}

	var err error
	x.Dir, err = harness.CreateRunDir(t.TempDir(), x.Scenario, int64(x.Schedule.Seed), time.Now())
	if err != nil {
		t.Fatal(err)
	}
	return x
}

// judged runs a test in virtual time.
func judged(t *testing.T, x chaos.Test) chaos.Result {
	t.Helper()
	return judgedRecord(t, x.Record)
}

// cluster is what the tests use of a cluster in virtual time. A type that embeds it can make single methods fail.
type cluster interface {
	harness.Cluster
	control.Declarer
	control.Killer
	control.Pauser
	control.Networker
	control.ResizableCluster
	control.Disker
	control.Exact
}

// judgedWith starts the cluster of a test in virtual time, lets `change` replace parts of the test, and runs it.
func judgedWith(t *testing.T, x chaos.Test, change func(x *chaos.Test, c cluster)) chaos.Result {
	t.Helper()
	return judgedRecord(t, func(ctx context.Context) (*chaos.Recorded, error) {
		started, err := x.Backend.Start(ctx, x.System, x.Nodes, x.Dir)
		if err != nil {
			return nil, err
		}

		x.Cluster = started
		change(&x, started.(cluster))
		return x.Record(ctx)
	})
}

// judgedRecord judges outside of the bubble, because the checkers have limits in real time.
func judgedRecord(t *testing.T, record func(context.Context) (*chaos.Recorded, error)) chaos.Result {
	t.Helper()

	var recorded *chaos.Recorded
	var err error
	enter.Bubble(t.Context(), func(ctx context.Context) { recorded, err = record(ctx) })
	if err != nil {
		t.Fatal(err)
	}

	result, err := recorded.Judge(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	logResult(t, result)
	t.Logf("seed %d, fingerprint %s", result.Seed, result.Fingerprint)
	return result
}
