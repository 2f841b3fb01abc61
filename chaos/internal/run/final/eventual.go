package final

import (
	"context"
	"slices"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/run/poll"
	"raftlab/harness"
	"raftlab/internal/history/models"
	"raftlab/linearizability"
	"raftlab/linearizability/judge"
)

// In an eventually consistent store, a stale final read proves nothing until the nodes have had their time to agree. This file waits for
// that. It adds reads to the history, and their outcome to the record of the final reads.

// awaitAgreement repeats the final reads of each key until the nodes agree on a result that the model accepts, or their time is over.
// Agreement alone is not enough: after a restart, all nodes can be equally stale.
func (r *Reader) awaitAgreement(ctx context.Context, f *record.FinalReads) {
	h, err := harness.ReadHistory(r.Observer.Dir.Dir())
	if err != nil {
		f.Error = humanize.Error(err)
		f.Enough = false
		return
	}

	bound, _ := time.ParseDuration(h.Header.Meta[models.AgreeNote]) // the run has written it
	began := r.Observer.Now()
	judging := judge.WithHeader(ctx, h.Header)
	ops, reads := r.unsettled(judging, h.Operations)
	if len(reads) == 0 {
		return
	}

	defer r.Console.Waiting(nil, "the nodes to agree on a correct result for %s, at most %v while they differ",
		humanize.Count(len(reads), "key"), bound)()
	for left := bound; len(reads) > 0 && left > 0; {
		waited := r.Observer.Now() - began
		pause := max(time.Millisecond, min(max(poll.Interval, waited/4), f.Bound/10, bound-waited))
		done := r.readAgain(ctx, reads, pause, f)
		if done == nil {
			return
		}
		left = bound - waited - pause
		ops, reads = r.unsettled(judging, append(ops, done...))
	}
	r.Console.Say("the final reads waited %v for the nodes to agree", humanize.Duration(f.To-began))
}

// unsettled returns the operations on the keys for which the checkers need more time, and a final read of each of these keys. After
// a violation, it returns nothing, because more time cannot change the verdict.
func (r *Reader) unsettled(ctx context.Context, ops []linearizability.Operation) (left, reads []linearizability.Operation) {
	var result judge.Result
	for _, c := range r.Clients.Workload.Checkers {
		result.Found(ops, c.Name, c.Check(ctx, ops))
	}
	if result.Verdict == linearizability.Fail {
		return nil, nil
	}

	read := map[string]bool{}
	for _, key := range result.Unsettled {
		read[key] = false
	}
	left = slices.DeleteFunc(ops, func(op linearizability.Operation) bool {
		_, waits := read[op.Key]
		return !waits
	})

	for _, op := range left {
		if op.Phase == harness.FinalReads && !read[op.Key] {
			read[op.Key] = true
			reads = append(reads, linearizability.Operation{Kind: op.Kind, Key: op.Key})
		}
	}
	return left, reads
}
