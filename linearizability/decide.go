package linearizability

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"reflect"

	"github.com/anishathalye/porcupine"

	"raftlab/internal/history/memory"
	"raftlab/linearizability/internal/leaves"
	"raftlab/linearizability/internal/search"
)

// part is a set of operations that the search must put into one order, such as all operations on one key.
type part struct {
	model porcupine.Model
	hints []Hint
	ops   []porcupine.Operation // Metadata is an *Operation
	// The function `open` returns a copy of an operation with an unknown outcome, as if the operation had not returned. If the
	// search can ignore this copy, the second result is false.
	open func(porcupine.Operation) (porcupine.Operation, bool)
	// If `order` is not nil, it tries to order the writes without a search. With the verdict Pass, it returns their order.
	order func(context.Context, []porcupine.Operation) (Verdict, []placed)
	turn  *turn
}

// decision is the verdict on a part.
type decision struct {
	opinion
	byPorcupine bool
	why         error // why the verdict is Undecided
	stuckAt     int64 // for Fail: the operations that return before this time have an order
}

func undecided(why error) decision { return decision{verdict: Undecided, why: why} }

// decide reports whether an order of ops exists. It searches only if it cannot construct the answer.
func (p part) decide(ctx context.Context, ops []porcupine.Operation, options Options) decision {
	p.ops = ops
	own := p.opinion(ctx)
	if own.verdict != Undecided {
		return decision{opinion: own, stuckAt: dawn}
	}
	return p.solve(ctx, options)
}

var errReplay = errors.New("the model rejects the order that the search found, so one of them has a bug")

// solve searches for an order. It returns Pass only after the model, without the hints, has accepted the order.
func (p part) solve(ctx context.Context, options Options) (d decision) {
	defer func() {
		value := recover()
		if value != nil {
			d = undecided(panicked(value))
		}
	}()

	plain := problemOf(ctx, p.model, p.ops)
	for i := range p.ops {
		plain.Operations[i].Optional = isOptional(&p.ops[i])
	}
	hinted := plain.With(p.hints, p.ops)
	var r search.Result
	err := p.turn.search(ctx, len(p.ops), options, func(mayProceed func(steps, bytes int64) error) search.Verdict {
		r = search.Solve(hinted, func(steps, bytes int64) bool { return mayProceed(steps, bytes) == nil })
		return r.Verdict
	})
	switch {
	case err != nil:
		d = undecided(err)
	case r.Verdict == search.Fail:
		d = decision{verdict: Fail, stuckAt: r.StuckAt}
	case plain.Accepts(r.Order):
		d = decision{verdict: Pass, line: lineOf(r.Order, p.ops)}
	default:
		d = undecided(errReplay)
	}
	d.steps = r.Steps
	return d
}

// isOptional reports whether an operation of a part has an unknown outcome.
func isOptional(op *porcupine.Operation) bool {
	recorded, ok := op.Metadata.(*Operation)
	return op.Return == never || ok && isUnknown(*recorded)
}

// lineOf lets each operation of an order take effect as early as it can.
func lineOf(order []int, ops []porcupine.Operation) []placed {
	line := make([]placed, len(order))
	now := dawn
	for i, op := range order {
		now = max(now, ops[op].Call)
		line[i] = placed{int32(op), now}
	}
	return line
}

// problemOf returns a history and its model as the search takes them.
func problemOf(ctx context.Context, model porcupine.Model, ops []porcupine.Operation) search.Problem {
	p := search.Problem{Operations: make([]search.Operation, len(ops)), Init: model.Init(), Equal: model.Equal, Hash: model.Hash}
	for i := range ops {
		p.Operations[i] = search.Operation{Call: ops[i].Call, Return: ops[i].Return}
	}

	p.Step = func(state any, op int) (bool, any) { return model.Step(state, ops[op].Input, ops[op].Output) }
	if model.StepContext != nil { // porcupine prefers it too
		p.Step = func(state any, op int) (bool, any) {
			return model.StepContext(ctx, state, ops[op].Input, ops[op].Output)
		}
	}

	if model.Equal == nil {
		p.Equal = equalByDefault
	} else {
		p.Identical = func(a, b any) bool {
			areIdentical, _ := leaves.Identical(a, b)
			return areIdentical
		}
	}
	if model.Equal == nil && model.Hash == nil {
		p.Hash = hashByDefault
	}
	return p
}

// equalByDefault is the Equal of a model that has none.
func equalByDefault(a, b any) bool {
	defer func() {
		if recover() != nil {
			panic(fmt.Sprintf("two states must be compared, but == cannot compare the type %T; set Equal in the model", a))
		}
	}()
	return a == b
}

var hashSeed = maphash.MakeSeed()

// hashByDefault agrees with equalByDefault. It returns zero for a state that == cannot compare, which is no error until two of them meet.
func hashByDefault(state any) uint64 {
	if state == nil || !reflect.TypeOf(state).Comparable() {
		return 0
	}
	defer func() { _ = recover() }() // a field may be an interface that holds a map
	return maphash.Comparable(hashSeed, state)
}

// The budget of steps in the first round.
const (
	firstSteps             = 1000
	firstStepsPerOperation = 50
)

// errNoRoom ends a search that must free its memory until its next turn.
var errNoRoom = errors.New("the waiting room is full")

// solver is a search that asks for permission every few hundred steps, and stops at an error.
type solver func(mayProceed func(steps, bytes int64) error) search.Verdict

// search runs a solver on a number of operations, and ends the turn whenever it has used up the steps of a round. After an error, the
// verdict of the solver does not count.
func (t *turn) search(ctx context.Context, operations int, options Options, solve solver) error {
	budget := firstSteps + firstStepsPerOperation*int64(operations)
	var growth memory.Growth
	asked := 0
	mayProceed := func(steps, bytes int64) error {
		asked++
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case bytes > options.shareBytes():
			return errMemory
		case options.Steps > 0 && steps > options.Steps:
			return errSteps
		}

		for steps > budget {
			budget *= 2
			if !t.reserve(bytes) {
				return errNoRoom
			}
			if !t.wait(bytes) {
				return errOtherFailed
			}
		}
		if asked%64 == 0 {
			return growth.Room()
		}
		return nil
	}

	for {
		var err error
		verdict := solve(func(steps, bytes int64) error {
			err = mayProceed(steps, bytes)
			return err
		})
		switch {
		case verdict == search.Fail && ctx.Err() != nil: // the model may have refused a step for this reason
			return context.Cause(ctx)
		case verdict != search.Undecided:
			return nil
		case err != errNoRoom:
			return err
		case !t.wait(0):
			return errOtherFailed
		}
	}
}
