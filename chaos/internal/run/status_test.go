package run

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/chaos/internal/judge/verdict"
	"raftlab/harness"
	"raftlab/linearizability"
)

// unreadableStore serves clients, but its adapter asks for the status at a route that does not exist.
type unreadableStore struct{ store }

func (unreadableStore) Inspect(context.Context, string) (harness.Status, error) {
	return harness.Status{}, errors.New("404 Not Found")
}

func TestAStatusThatTheAdapterCannotReadEndsTheRunBeforeTheFirstFault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		system := unreadableStore{store{answer: func() linearizability.Outcome { return linearizability.OK }}}
		result, _ := Test{System: system, Cluster: newSlowCluster(0, 0), Schedule: crashOfN1(t), Out: t.TempDir()}.Run(t.Context())
		if result.Verdict != verdict.Environment || len(result.Faults) > 0 || !strings.Contains(result.Reason, "n1: 404 Not Found") {
			t.Errorf("want ENVIRONMENT with the error and no fault, got %s after %d faults: %s", result.Verdict, len(result.Faults), result.Reason)
		}
	})
}

// readOnly is a store that has not formed its cluster: it serves reads, and refuses writes.
type readOnly struct{ store }

func (readOnly) Do(_ context.Context, op linearizability.Operation) linearizability.Result {
	if op.Kind == linearizability.Get {
		return linearizability.Result{Outcome: linearizability.OK}
	}
	return linearizability.Result{Outcome: linearizability.Failed, Error: "still joining"}
}

func (s readOnly) Dial(string, func(context.Context) (string, error)) (harness.Client, error) {
	return s, nil
}

func TestTheLabSaysWhatTheWarmUpWaitsFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 8*time.Second)
		defer cancel()
		var said []string
		x := Test{System: readOnly{}, Cluster: newSlowCluster(0, 0), Schedule: crashOfN1(t), Out: t.TempDir(), Say: func(line string) { said = append(said, line) }}
		if _, err := x.Run(ctx); err != nil {
			t.Fatal(err)
		}
		if !slices.ContainsFunc(said, func(line string) bool {
			return strings.Contains(line, "no successful put") && strings.Contains(line, "n1: still joining")
		}) {
			t.Errorf("the run printed %q", said)
		}
	})
}

// hangingStore reports its status only once.
type hangingStore struct {
	store
	first *atomic.Bool
}

func (s hangingStore) Inspect(context.Context, string) (harness.Status, error) {
	if s.first.CompareAndSwap(false, true) {
		return harness.Status{Role: "leader", Term: 1}, nil
	}
	return harness.Status{}, context.DeadlineExceeded
}

func TestAStoreThatHangsDuringTheWarmUpIsJudged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hangsAt := time.Now().Add(3 * time.Second)
		answer := func() linearizability.Outcome {
			if time.Now().After(hangsAt) {
				return linearizability.Failed
			}
			return linearizability.OK
		}

		system := hangingStore{store{answer: answer}, new(atomic.Bool)}
		result, _ := Test{System: system, Cluster: newSlowCluster(0, 0), Schedule: crashOfN1(t), Out: t.TempDir()}.Run(t.Context())
		if result.Verdict == verdict.Environment || result.Verdict == verdict.Pass {
			t.Errorf("got %s: %s", result.Verdict, result.Reason)
		}
	})
}
