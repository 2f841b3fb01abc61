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

// opinion decides without a search, if it can. It returns Pass only after the model has accepted the order, so a bug in the
// construction cannot cause a wrong PASS.
func (p part) opinion(ctx context.Context) (own opinion) {
	if p.order == nil || ctx.Err() != nil {
		return opinion{verdict: Undecided}
	}
	own.verdict, own.line = p.order(ctx, p.ops)
	if own.verdict == Pass {
		own.verdict, own.steps = replay(p.model, p.ops, own.line)
	}
	return own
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
			if ok, next := model.Step(states[n], op.Input, nil); ok && next == states[n] {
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
