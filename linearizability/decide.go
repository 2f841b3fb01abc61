package linearizability

import (
	"context"

	"github.com/anishathalye/porcupine"

	"raftlab/internal/history/memory"
	"raftlab/linearizability/internal/jit"
)

// The budgets of the first round. A step of the search for repeated values takes about a twentieth of the time of one of porcupine.
const (
	firstSteps                = 1000
	firstStepsPerOperation    = 4
	firstJITSteps             = 100_000
	firstJITStepsPerOperation = 400
	// jitStepsPerByte limits the search for repeated values in all rounds together. It needs little memory, but so one option limits both searches.
	jitStepsPerByte = 4
)

// decision is the result of the searches for a part.
type decision struct {
	opinion
	byPorcupine bool
	why         error // why the verdict is Undecided
	// If the verdict is Fail, the first result that no order explains is returned within `fails`.
	fails span
}

// anyTime is decision.fails if nothing is known.
var anyTime = span{dawn, never}

// decide reports whether an order of ops exists. It searches only if it cannot construct the answer.
func (p part) decide(ctx context.Context, ops []porcupine.Operation, options Options) decision {
	p.ops = ops
	own := p.opinion(ctx)
	if own.verdict != Undecided {
		return decision{opinion: own, fails: anyTime}
	}
	return p.searchInTurns(ctx, options)
}

// searchInTurns runs the search for repeated values, if it fits the part, and porcupine's search in turns, until one has a verdict.
func (p part) searchInTurns(ctx context.Context, options Options) decision {
	general := pausedSearch{part: p, options: options}
	defer general.stop()

	n := int64(len(p.ops))
	round := 0
	budget := func(first int64) int64 { return first << min(round, 30) }

	var why error
	nextRound := func() {
		round++
		if !p.turn.wait(&general) {
			why = errOtherFailed
		}
	}

	if p.repeats {
		// Each step of porcupine copies a bit for each operation, so it gets fewer steps for a long key.
		first := (firstSteps + firstStepsPerOperation*n) / (1 + n/1000)
		own := p.searchJIT(ctx, options, func(steps int64) bool {
			for why == nil && steps > budget(firstJITSteps+firstJITStepsPerOperation*n) {
				general.advance(ctx, budget(first))
				if general.result.verdict != Undecided {
					return false
				}
				nextRound()
			}
			return why == nil
		})
		if own.verdict != Undecided {
			return own
		}
	}

	for why == nil {
		if general.advance(ctx, budget(firstSteps+firstStepsPerOperation*n)) {
			return general.result
		}
		nextRound()
	}
	return decision{opinion: opinion{verdict: Undecided, steps: general.result.steps}, why: why}
}

// searchJIT runs the search for repeated values while `proceed` allows it. It returns Pass only after the model has accepted the order.
func (p part) searchJIT(ctx context.Context, options Options, proceed func(steps int64) bool) decision {
	ops := make([]jit.Operation, len(p.ops))
	for i := range p.ops {
		ops[i] = jitOperation(&p.ops[i])
	}

	var growth memory.Growth
	asked := 0
	r := jit.Search(ops, jit.Limits{MemoryBytes: options.shareBytes(), Proceed: func(steps int64) bool {
		asked++
		hasRoom := asked%16 != 0 || growth.Room() == nil
		return hasRoom && ctx.Err() == nil && steps/jitStepsPerByte < options.shareBytes() && proceed(steps)
	}})

	d := decision{opinion: opinion{verdict: Undecided}}
	switch r.Verdict {
	case jit.Pass:
		d.line = make([]placed, len(r.Order))
		for i, w := range r.Order {
			d.line[i] = placed{w.Operation, w.At}
		}
		d.verdict, d.steps = replay(p.model, p.ops, d.line)
	case jit.Fail:
		d.verdict = Fail
		d.fails = span{r.FailsAt, r.FailsAt}
		for _, op := range ops {
			if op.Kind == jit.Refusal && op.Call <= r.FailsAt { // until it returns, it may have swapped
				d.fails.ret = max(d.fails.ret, op.Return)
			}
		}
	}
	return d
}

func jitOperation(op *porcupine.Operation) jit.Operation {
	s := op.Input.(*step)
	during := spanOf(op)

	o := jit.Operation{Call: during.call, Return: during.ret}
	switch {
	case s.kind == Get:
		o.Kind = jit.Read
		o.Expect = s.got.id
	case s.kind == Put:
		o.Kind = jit.Put
		o.Value = s.value.id
	case s.kind == Delete:
		o.Kind = jit.Put
	case s.refused():
		o.Kind = jit.Refusal
		o.Expect = s.expect.id
	default:
		o.Kind = jit.Swap
		o.Expect = s.expect.id
		o.Value = s.value.id
	}
	return o
}
