package linearizability

import (
	"context"
	"sort"

	"github.com/anishathalye/porcupine"
)

// placed says when a write takes effect.
type placed struct {
	op int32 // position among the operations
	at int64
}

// decide reports whether an order of ops exists. It searches only if it cannot construct the answer.
func (p part) decide(ctx context.Context, ops []porcupine.Operation, options Options) (Verdict, int64, error) {
	if verdict, steps := p.construct(ctx, ops); verdict != Undecided {
		return verdict, steps, nil
	}
	return p.search(ctx, ops, options)
}

// construct decides without a search, if it can. It returns Pass only after the model has accepted the order, so a bug in the
// construction cannot cause a wrong PASS.
func (p part) construct(ctx context.Context, ops []porcupine.Operation) (verdict Verdict, steps int64) {
	if p.order == nil || ctx.Err() != nil {
		return Undecided, 0
	}
	verdict, line := p.order(ctx, ops)
	if verdict == Pass {
		return replay(p.model, ops, line)
	}
	return verdict, 0
}

// refutes reports whether a brief search finds an order although construct has returned Fail.
func (p part) refutes(ctx context.Context, options Options) bool {
	if entryBudget(options.brief().shareBytes(), len(p.ops)) < int64(len(p.ops)) {
		return false // the search would reach its limit before the end of any order
	}
	verdict, _, _ := p.search(ctx, p.ops, options.brief())
	return verdict == Pass
}

// replay checks a timeline of writes against the model. Each write must take effect between its call and its return. Each other
// operation must have an unknown outcome, or fit a state between its call and its return without changing it. The verdict is Pass
// or Undecided, because another timeline may be correct.
func replay(model porcupine.Model, ops []porcupine.Operation, line []placed) (verdict Verdict, steps int64) {
	defer func() {
		if recover() != nil {
			verdict = Undecided // the search calls the model again, and reports its panic
		}
	}()
	done := make([]bool, len(ops))
	states := append(make([]any, 0, len(line)+1), model.Init()) // states[i] lasts from line[i-1] to line[i]
	for i, w := range line {
		during := spanOf(&ops[w.op])
		ok, next := model.Step(states[i], ops[w.op].Input, nil)
		if steps++; !ok || done[w.op] || w.at < during.call || w.at > during.ret || i > 0 && w.at < line[i-1].at {
			return Undecided, steps
		}
		done[w.op], states = true, append(states, next)
	}
	for i := range ops {
		op := &ops[i]
		if done[i] || op.Input.(*step).unknown {
			continue
		}
		for n := sort.Search(len(line), func(n int) bool { return line[n].at >= op.Call }); ; n++ {
			steps++
			if ok, next := model.Step(states[n], op.Input, nil); ok && next == states[n] && !writes(op.Input.(*step)) {
				break
			}
			if n == len(line) || line[n].at > op.Return {
				return Undecided, steps
			}
		}
	}
	return Pass, steps
}

func writes(s *step) bool { return s.kind != Get && !s.refused() }
