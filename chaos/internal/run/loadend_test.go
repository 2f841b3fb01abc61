package run

import (
	"context"
	"io"
	"syscall"
	"testing"

	"raftlab/chaos/internal/judge"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/harness"
	"raftlab/harness/workload"
	"raftlab/internal/harness/loadgen"
	"raftlab/linearizability"
)

type oneNode struct{ sweeping }

func (oneNode) Backend() string                              { return "process" }
func (oneNode) Log(context.Context, string, io.Writer) error { return nil }

type unanswered struct{ harness.System }

func (unanswered) Dial(string, func(context.Context) (string, error)) (harness.Client, error) {
	return unanswered{}, nil
}
func (unanswered) Close() error { return nil }
func (unanswered) Do(context.Context, linearizability.Operation) linearizability.Result {
	return linearizability.Result{Outcome: linearizability.Unknown}
}

// fullDisk is a recorder that cannot write, because its disk is full.
type fullDisk struct {
	loadgen.Recorder
	asked chan struct{}
}

func (f fullDisk) Invoke(op linearizability.Operation) (linearizability.Operation, error) {
	close(f.asked)
	return op, syscall.ENOSPC
}

func TestAViolationIsAFailureEvenIfTheLoadEndedWithAnError(t *testing.T) {
	for name, c := range map[string]struct {
		got  string
		want verdict.Verdict
	}{"stale read": {"old", verdict.Fail}, "correct read": {"new", verdict.Environment}} {
		t.Run(name, func(t *testing.T) {
			p := opened(t, Test{System: store{}, Cluster: oneNode{}, Workload: workload.Registers, Clients: 1})
			generator, err := workload.Registers.New(workload.Config{})
			if err != nil {
				t.Fatal(err)
			}
			for _, op := range []linearizability.Operation{
				{Kind: linearizability.Put, Key: "k", Value: "old"}, {Kind: linearizability.Put, Key: "k", Value: "new"},
				{Kind: linearizability.Get, Key: "k", Result: linearizability.Result{Got: &c.got}},
			} {
				result := op.Result
				result.Outcome = linearizability.OK
				if op, err = p.observer.History.Invoke(op); err == nil {
					_, err = p.observer.History.Return(op.ID, result)
				}
				if err != nil {
					t.Fatal(err)
				}
			}
			disk := fullDisk{asked: make(chan struct{})}
			p.clients.Load, err = loadgen.StartLoad(t.Context(), oneNode{}, unanswered{}, loadgen.LoadConfig{Clients: 1, Generator: generator, Recorder: disk})
			if err != nil {
				t.Fatal(err)
			}
			<-disk.asked
			r := new(record.Record)
			_, err = p.teardown.finish(t.Context(), r, nil)
			r.ReadFiles(record.Open(p.test.Dir.Dir()))
			result := judge.Run(t.Context(), *r)
			if err != nil || result.Verdict != c.want {
				t.Errorf("the run returned the verdict %s and the error %v, want %s; reason: %s", result.Verdict, err, c.want, result.Reason)
			}
			reports := 0
			for _, check := range result.Checks {
				if check.Name == "load" && check.Verdict == verdict.Unknown {
					reports++
				}
			}
			if reports != 1 {
				t.Errorf("want one check that reports the early end of the load, got %d: %+v", reports, result.Checks)
			}
		})
	}
}
