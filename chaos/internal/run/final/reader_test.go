package final

import (
	"context"
	"errors"
	"testing"
	"time"

	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/run/clients"
	"raftlab/chaos/internal/run/console"
	"raftlab/chaos/internal/run/decision"
	"raftlab/chaos/internal/run/live"
	"raftlab/chaos/internal/run/pace"
	"raftlab/harness"
	"raftlab/harness/workload"
	"raftlab/internal/harness/loadgen"
	"raftlab/linearizability"
)

// named is a cluster of nodes that have only names.
type named struct {
	harness.Cluster
	names []string
}

func (c named) Nodes() (nodes []harness.Node) {
	for _, name := range c.names {
		nodes = append(nodes, harness.Node{Name: name})
	}
	return nodes
}

// store is a system that hides its leader. The function `answer` executes each operation.
type store struct {
	harness.System
	answer func() linearizability.Outcome
}

func (store) Name() string { return "store" }
func (store) Close() error { return nil }

func (s store) Dial(string, func(context.Context) (string, error)) (harness.Client, error) {
	return s, nil
}

func (s store) Do(ctx context.Context, _ linearizability.Operation) linearizability.Result {
	outcome := s.answer()
	if ctx.Err() != nil {
		outcome = linearizability.Failed
	}
	return linearizability.Result{Outcome: outcome}
}

// reading returns the reader of a cluster whose load has stopped without any success.
func reading(t *testing.T, nodes ...string) *Reader {
	dir, err := harness.CreateRunDir(t.TempDir(), "test", 1, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	system := store{answer: func() linearizability.Outcome { return linearizability.Unknown }}
	o := &live.Observer{Cluster: named{names: nodes}, System: system, Dir: dir, Console: new(console.Console)}
	generator, err := workload.Registers.New(workload.Config{})
	if err := errors.Join(err, o.Open(t.Context(), linearizability.Header{})); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { o.Close() })

	timing := &pace.Pace{Nodes: o.Nodes, OperationTimeout: record.OperationMax}
	driver := &clients.Driver{Observer: o, Pace: timing}
	driver.Load, err = loadgen.StartLoad(t.Context(), o.Cluster, system, loadgen.LoadConfig{Clients: 1, Generator: generator, Recorder: o.History})
	if err != nil {
		t.Fatal(err)
	}
	driver.Stop()
	return &Reader{Observer: o, Pace: timing, Console: o.Console, Clients: driver, Watcher: new(decision.Watcher)}
}

// check returns the result of one check.
func check(r verdict.Result, name string) (found verdict.Check) {
	for _, c := range r.Checks {
		if c.Name == name {
			return c
		}
	}
	return found
}
