package loadgen_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/harness"
	"raftlab/harness/workload"
	"raftlab/internal/harness/loadgen"
	"raftlab/linearizability"
)

// three is a cluster with three nodes, but without processes.
type three struct{ harness.Cluster }

func (three) Nodes() []harness.Node {
	return []harness.Node{{Name: "n1"}, {Name: "n2"}, {Name: "n3"}}
}

// forgetful is a store of three nodes that executes every write, and often loses the reply. If doubles is set, forgetful
// executes a repeated write a second time.
type forgetful struct {
	harness.System
	doubles bool

	mu      sync.Mutex
	random  *rand.Rand
	holds   map[string]string
	first   map[string]linearizability.Result
	applied int
	asked   map[string]map[string]bool // nodes that received a request, by idempotency key
}

func (s *forgetful) Dial(node string, _ func(context.Context) (string, error)) (harness.Client, error) {
	return forgetfulClient{s, node}, nil
}

type forgetfulClient struct {
	store *forgetful
	node  string
}

func (forgetfulClient) Close() error { return nil }

func (c forgetfulClient) Do(_ context.Context, op linearizability.Operation) linearizability.Result {
	s := c.store
	s.mu.Lock()
	defer s.mu.Unlock()
	if op.Once != "" {
		if s.asked[op.Once] == nil {
			s.asked[op.Once] = map[string]bool{}
		}
		s.asked[op.Once][c.node] = true
	}
	result, known := s.first[op.Once]
	if !known || s.doubles || op.Once == "" {
		result = s.apply(op)
		s.first[op.Once] = result
	}
	switch n := s.random.IntN(4); {
	case op.Kind == linearizability.Get:
	case n == 0:
		return linearizability.Result{Outcome: linearizability.Unknown, Error: "lost"}
	case n == 1 && known: // the first attempt took effect, but the second attempt reports a failure
		return linearizability.Result{Outcome: linearizability.Failed, Error: "no leader"}
	}
	return result
}

func (s *forgetful) apply(op linearizability.Operation) linearizability.Result {
	s.applied++
	return executed(s.holds, op)
}

// executed executes an operation on a map, as a correct store does.
func executed(holds map[string]string, op linearizability.Operation) linearizability.Result {
	r := linearizability.Result{Outcome: linearizability.OK}
	value, here := holds[op.Key]
	switch {
	case op.Kind == linearizability.Get && here:
		r.Got = &value
	case op.Kind == linearizability.Put:
		holds[op.Key] = op.Value
	case op.Kind == linearizability.Delete:
		delete(holds, op.Key)
	case op.Kind == linearizability.CAS && here && value == op.Expect:
		holds[op.Key], r.Swapped = op.Value, true
	}
	return r
}

// If a node does not answer a write, the client sends the same write to the next node. The history contains both attempts as
// one operation. If the store executes both attempts, the history is therefore not linearizable.
func TestAnUnansweredWriteIsSentToTheNextNode(t *testing.T) {
	for _, doubles := range []bool{false, true} {
		t.Run(fmt.Sprintf("the store executes a repeated write twice: %v", doubles), func(t *testing.T) {
			store := &forgetful{
				doubles: doubles, random: rand.New(rand.NewPCG(1, 2)), holds: map[string]string{},
				first: map[string]linearizability.Result{}, asked: map[string]map[string]bool{},
			}
			w, err := workload.Sessions.New(workload.Config{Keys: 3})
			if err != nil {
				t.Fatal(err)
			}
			rec, path := record(t)
			load, err := loadgen.StartLoad(t.Context(), three{}, store, loadgen.LoadConfig{Clients: 6, Rate: 5000, Generator: w, Recorder: rec})
			if err != nil {
				t.Fatal(err)
			}
			await(t, "300 successful operations", func() bool { return load.Counts().Total.OK > 300 })
			if err := load.Stop(); err != nil {
				t.Fatal(err)
			}
			store.judge(t, recorded(t, rec, path).Operations)
		})
	}
}

func (s *forgetful) judge(t *testing.T, ops []linearizability.Operation) {
	t.Helper()
	again, unknown, everybody := 0, 0, 0
	for _, op := range ops {
		if (op.Once == "") != (op.Kind == linearizability.Get) {
			t.Fatalf("the idempotency key of a %s is %q; want a key for every write, and none for a get", op.Kind, op.Once)
		}
		if op.Attempts > 1 {
			again++
		}
		if op.Outcome == linearizability.Failed {
			t.Fatalf("the outcome of %s is failed, although an earlier attempt may have taken effect: %+v", op.Kind, op)
		}
		if op.Outcome == linearizability.Unknown {
			unknown++ // the end of the load aborts some operations
		}
		if len(s.asked[op.Once]) == 3 {
			everybody++
		}
	}
	if again < 15 || everybody < 3 || unknown > 6 {
		t.Errorf("clients repeated %d of %d operations (want at least 15), and sent %d of them to all nodes (want at least 3); %d outcomes are unknown (want at most 6)",
			again, len(ops), everybody, unknown)
	}
	want := linearizability.Pass
	if s.doubles {
		want = linearizability.Fail
	}
	if r := linearizability.Check(t.Context(), ops, linearizability.Options{Timeout: 30 * time.Second}); r.Verdict != want {
		t.Errorf("the linearizability check returned %s, want %s: %s", r.Verdict, want, r.Message)
	}
	if !s.doubles && s.applied != len(ops) {
		t.Errorf("the history contains %d operations, but the store executed %d", len(ops), s.applied)
	}
}

// repliesOnce is a store that answers the first write with `first`, and all later requests with `then`.
type repliesOnce struct {
	harness.System
	first, then linearizability.Result
	written     *atomic.Bool
}

func (s repliesOnce) Dial(string, func(context.Context) (string, error)) (harness.Client, error) {
	return s, nil
}

func (repliesOnce) Close() error { return nil }

func (s repliesOnce) Do(_ context.Context, op linearizability.Operation) linearizability.Result {
	if op.Once != "" && !s.written.Swap(true) {
		return s.first
	}
	return s.then
}

func TestARepeatedWriteKeepsTheErrorOfItsFirstAttempt(t *testing.T) {
	lost := linearizability.Result{Outcome: linearizability.Unknown, Error: "the reply was lost"}
	bug := linearizability.Result{Outcome: linearizability.Unknown, Error: "500 Internal Server Error", Bug: true}
	for _, row := range []struct{ first, then, want linearizability.Result }{
		{lost, linearizability.Result{Outcome: linearizability.Failed, Error: linearizability.NothingSent}, lost},
		{bug, linearizability.Result{Outcome: linearizability.OK}, linearizability.Result{Outcome: linearizability.OK, Error: bug.Error, Bug: true}},
	} {
		synctest.Test(t, func(t *testing.T) {
			w, err := workload.Sessions.New(workload.Config{})
			if err != nil {
				t.Fatal(err)
			}
			rec, path := record(t)
			store := repliesOnce{first: row.first, then: row.then, written: &atomic.Bool{}}
			load, err := loadgen.StartLoad(t.Context(), three{}, store, loadgen.LoadConfig{Clients: 1, Generator: w, Recorder: rec})
			if err != nil {
				t.Fatal(err)
			}
			<-time.After(6 * time.Second)
			if err := load.Stop(); err != nil {
				t.Fatal(err)
			}
			ops := recorded(t, rec, path).Operations
			i := slices.IndexFunc(ops, func(op linearizability.Operation) bool { return op.Attempts > 1 })
			if i < 0 {
				t.Fatal("the client repeated no write")
			}
			if trail := ops[i].Trail; trail.Len() != ops[i].Attempts || trail.Attempts[0].Reply != row.first.Error {
				t.Errorf("after %d attempts, the history contains the trail %+v", ops[i].Attempts, trail)
			}

			row.want.Attempts = ops[i].Attempts
			row.want.Trail = ops[i].Trail
			if ops[i].Result != row.want {
				t.Errorf("the first attempt returned %+v, and the others %+v; the history contains %+v, want %+v", row.first, row.then, ops[i].Result, row.want)
			}
		})
	}
}
