package run

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/record"
	"raftlab/harness"
	"raftlab/internal/history/models"
	"raftlab/linearizability"
	"raftlab/linearizability/judge"
)

// noteModel writes the model of the run into the header of its history, so that the history alone gets the same verdict.
func (p *run) noteModel(header linearizability.Header) {
	switch {
	case p.Workload.Promise != "":
		header.Meta[models.ModelNote] = p.Workload.Promise
	case p.Workload.Name == "counter": // its functions are those of a set
		header.Meta[models.ModelNote] = p.Workload.Name
	}
	if models.IsEventual(p.Workload.Promise) {
		header.Meta[models.WaitNote] = p.bounds().Converge.String()
		header.Meta[models.AgreeNote] = p.agreeWithin().String()
	}
}

// agreeDefault is the time for nodes that disagree. Gossip can be slow: a node of Alertmanager exchanges its whole state with one random
// peer each minute, and three nodes can need several rounds. Nodes that agree have nothing to exchange, so they get only Bounds.Converge.
const agreeDefault = 5 * time.Minute

func (p *run) agreeWithin() time.Duration {
	return cmp.Or(p.Bounds.Converge, max(agreeDefault, p.bounds().Converge))
}

// awaitAgreement repeats the final reads of each key until the nodes agree on a result that the model accepts, or their time is over.
// Agreement alone is not enough: after a restart, all nodes can be equally stale.
func (p *run) awaitAgreement(ctx context.Context, f *record.FinalReads) {
	h, err := harness.ReadHistory(p.Dir.Dir())
	if err != nil {
		f.Error = humanize.Error(err)
		f.Enough = false
		return
	}

	bound, _ := time.ParseDuration(h.Header.Meta[models.AgreeNote]) // noteModel has written it
	began := p.recorder.Now()
	judging := judge.WithHeader(ctx, h.Header)
	ops, reads := p.unsettled(judging, h.Operations)
	if len(reads) == 0 {
		return
	}

	defer p.waiting(fmt.Sprintf("the nodes to agree on a correct result for %s, at most %v while they differ",
		humanize.Count(len(reads), "key"), bound), nil)()
	for left := bound; len(reads) > 0 && left > 0; {
		waited := p.recorder.Now() - began
		pause := max(time.Millisecond, min(max(pollInterval, waited/4), f.Bound/10, bound-waited))
		done := p.readAgain(ctx, reads, pause, f)
		if done == nil {
			return
		}
		left = bound - waited - pause
		ops, reads = p.unsettled(judging, append(ops, done...))
	}
	p.say("the final reads waited %v for the nodes to agree", humanize.Duration(f.To-began))
}

// unsettled returns the operations on the keys for which the checkers need more time, and a final read of each of these keys. After
// a violation, it returns nothing, because more time cannot change the verdict.
func (p *run) unsettled(ctx context.Context, ops []linearizability.Operation) (left, reads []linearizability.Operation) {
	var r judge.Result
	for _, c := range p.Workload.Checkers {
		r.Found(ops, c.Name, c.Check(ctx, ops))
	}
	if r.Verdict == linearizability.Fail {
		return nil, nil
	}

	read := map[string]bool{}
	for _, key := range r.Unsettled {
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
