package final

import (
	"context"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/harness"
	"raftlab/harness/workload"
	"raftlab/internal/harness/loadgen"
	"raftlab/linearizability"
)

// replicas is a store whose nodes answer each read with the function `value`.
type replicas struct {
	store
	node  string
	value func(node string) *string
	seen  chan<- linearizability.Operation
	began time.Time
}

func (s replicas) Dial(node string, _ func(context.Context) (string, error)) (harness.Client, error) {
	s.node = node
	return s, nil
}

func (s replicas) Do(_ context.Context, op linearizability.Operation) linearizability.Result {
	op.Call = time.Since(s.began)
	<-time.After(map[string]time.Duration{"n1": 2, "n2": 2, "n3": 1}[s.node] * time.Millisecond)
	op.Result, op.Return = linearizability.Result{Outcome: linearizability.OK, Got: s.value(s.node)}, time.Since(s.began)
	s.seen <- op
	return op.Result
}

// A put has an unknown outcome. The first read of n3 misses it, which is correct if the put takes effect just then.
func TestTheFinalReadsFindANodeThatSkippedAWriteOfUnknownOutcome(t *testing.T) {
	for skips, want := range map[bool]linearizability.Verdict{true: linearizability.Fail, false: linearizability.Pass} {
		synctest.Test(t, func(t *testing.T) {
			r, seen, began := reading(t, "n1", "n2", "n3"), make(chan linearizability.Operation, 10), time.Now()
			g, err := workload.Registers.New(workload.Config{Keys: 1, Functions: []linearizability.Kind{linearizability.Put}})
			if err != nil {
				t.Fatal(err)
			}
			put, _ := g.Next(rand.New(rand.NewPCG(1, 0)), 0)
			put.ID, put.Process, put.Call, put.Return, put.Outcome = 100, 100, 1, 2, linearizability.Unknown
			r.Clients.Prepared = loadgen.Clients{Generator: g, System: replicas{seen: seen, began: began.Add(-time.Second), value: func(node string) *string {
				if node == "n3" && (skips || time.Since(began) < 2*time.Millisecond) {
					return nil
				}
				return &put.Value
			}}}
			r.ReadAll(t.Context())
			close(seen)
			ops := []linearizability.Operation{put}
			for op := range seen {
				op.ID, op.Process = int64(len(ops)), len(ops)
				ops = append(ops, op)
			}
			if got := linearizability.Check(t.Context(), ops, linearizability.Options{}); got.Verdict != want {
				t.Errorf("n3 skips the put: %v; got %+v, want %s", skips, got, want)
			}
		})
	}
}
