package loadgen

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"raftlab/harness"
	"raftlab/harness/workload"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/polling"
	"raftlab/internal/history/frequent"
	"raftlab/internal/sets"
	"raftlab/internal/virtual/bubble"
	"raftlab/linearizability"
)

// ReadAll executes the final operations of the generator at every node, such as a read of every key. ReadAll repeats each
// operation until it succeeds. An attempt takes at most `timeout`. In the history, every attempt is a separate operation. ReadAll
// uses one client for each node, and numbers these clients from firstClient. The clients of the load must have other numbers.
// Only `members` may answer in the place of a follower.
//
// If an operation has not succeeded after the time `bound`, the error names it and its most frequent error, and wraps ErrNotInTime.
// If ctx ends first, the error wraps only the cause.
func ReadAll(ctx context.Context, c harness.Cluster, members []string, s harness.System, rec Recorder, generator workload.Generator,
	firstClient int, timeout, bound time.Duration) (Counts, error) {
	nodes := control.Names(c)
	counts := &tally{}
	counts.enter(harness.FinalReads)
	errs := make([]error, len(nodes))
	var wg sync.WaitGroup
	for i, node := range nodes {
		wg.Go(func() {
			bubble.Apart(c, "final reads", node)
			client, err := s.Dial(node, endpointOf(c, node))
			if err != nil {
				errs[i] = fmt.Errorf("harness: final reads: create a client for %s: %w", node, err)
				return
			}
			defer client.Close()

			from := time.Now().Add(min(seekLeaderAfter, bound/2))
			client = &leaderSeeker{Client: client, cluster: c, system: s, others: sets.Without(members, node), from: from}
			for errs[i] == nil {
				op, more := generator.Final(node)
				if !more {
					return
				}
				op.Client, op.Node, op.Phase = firstClient+i, node, counts.phase()
				op, errs[i] = untilOK(ctx, rec, client, op, timeout, bound, counts)
				generator.Observe(op)
			}
		})
	}
	wg.Wait()
	return counts.counts(), errors.Join(errs...)
}

func untilOK(ctx context.Context, rec Recorder, c harness.Client, op linearizability.Operation, timeout, bound time.Duration, counts *tally) (linearizability.Operation, error) {
	limited, cancel := context.WithTimeout(ctx, bound)
	defer cancel()
	var errs frequent.Errors
	for {
		done, err := record(limited, rec, op, within(timeout, c))
		if err != nil {
			return done, err
		}
		counts.add(done)
		if done.Outcome == linearizability.OK {
			return done, nil
		}
		errs.Add(done.Error)
		select {
		case <-limited.Done():
			what := fmt.Sprintf("final %s of %s on %s", op.Kind, op.Key, op.Node)
			if ctx.Err() != nil {
				return done, fmt.Errorf("harness: %s: %w", what, context.Cause(ctx))
			}
			return done, polling.Missed{What: what, Why: errs.String(), Cause: context.Cause(limited)}
		case <-time.After(polling.AwaitInterval):
		}
	}
}

// LoadByReturn returns the operations of the load, without the trial and the final reads, sorted by the time of their return.
func LoadByReturn(ops []linearizability.Operation) []linearizability.Operation {
	load := slices.DeleteFunc(slices.Clone(ops), func(op linearizability.Operation) bool {
		return op.Phase == harness.FinalReads || op.Phase == control.TrialPhase
	})
	slices.SortStableFunc(load, func(a, b linearizability.Operation) int { return int(max(a.Return, a.Call) - max(b.Return, b.Call)) })
	return load
}

// EndedSince returns the operations that ended at the time `from` or later. If an operation never returned, EndedSince uses the time of
// its call. The operations must be in the order of LoadByReturn.
func EndedSince(load []linearizability.Operation, from time.Duration) []linearizability.Operation {
	first, _ := slices.BinarySearchFunc(load, from, func(op linearizability.Operation, from time.Duration) int {
		return cmp.Compare(max(op.Return, op.Call), from)
	})
	return load[first:]
}
