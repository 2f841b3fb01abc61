package linearizability

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"runtime"
	"runtime/debug"
	"sync"
	"time"

	"github.com/anishathalye/porcupine"

	"raftlab/linearizability/internal/race"
	"raftlab/linearizability/internal/search"
)

// Hint tells the search what a porcupine.Model cannot express. [ReadOnly] returns one.
type Hint = search.Hint

// ReadOnly marks the operations that change no state in which the model accepts them, such as a get or a refused cas. A write that only
// happens to store the current value is not read-only. CheckModel does not ask about an operation of unknown outcome, since no output
// shows that it was refused. If a marked operation is seen to change the state, CheckModel gives no verdict, and CheckPorcupine
// ignores the marks.
func ReadOnly(is func(input, output any) bool) Hint {
	return func(p *search.Problem, history []porcupine.Operation) {
		ops := p.Operations
		for i := range history {
			if !ops[i].Optional && is(history[i].Input, history[i].Output) {
				ops[i].Kind = search.Read
			}
		}

		step := p.Step
		p.Step = func(state any, op int) (bool, any) {
			ok, next := step(state, op)
			if ok && ops[op].Kind == search.Read && !p.Equal(state, next) {
				panic(fmt.Sprintf("linearizability: the operation %v is marked as read-only, but changes the state", history[op].Input))
			}
			return ok, next
		}
	}
}

// CheckPorcupine replaces porcupine.CheckOperationsVerbose and porcupine.CheckEventsVerbose, with the same model, history and timeout:
//
//	result, info := linearizability.CheckPorcupine(model, history, time.Minute)
//
// Porcupine's own order of search takes turns with faster ones, so the model gets at most three times the calls that porcupine would make.
// porcupine.Visualize draws `info`: each partition with its linearization, or with the orders that got furthest. Once a partition is
// Illegal, hard ones stay undecided. The result is Unknown after the timeout, unless that is zero, or if the machine runs out of memory.
//
// If the model panics at a call that porcupine would make too, CheckPorcupine panics in the goroutine of its caller.
func CheckPorcupine[E porcupine.Operation | porcupine.Event](model porcupine.Model, history []E, timeout time.Duration, hints ...Hint) (porcupine.CheckResult, porcupine.LinearizationInfo) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	if timeout > 0 {
		defer time.AfterFunc(timeout, cancel).Stop()
	}

	parts := partitions(model, history)
	results := make([]race.Result, len(parts))
	options := Options{KeyTimeout: math.MaxInt64, MemoryBytes: math.MaxInt64, Parallel: runtime.GOMAXPROCS(0)}
	var failed sync.Once
	var timer *time.Timer
	inRounds(ctx, options, "partition", len(parts), func(_ context.Context, i int, t *turn) Verdict {
		results[i] = t.race(ctx, model, race.Job{History: parts[i], Hints: hints}, options)
		if results[i].Verdict == search.Fail || results[i].Panic != nil {
			failed.Do(func() { timer = time.AfterFunc(graceAfterIllegal, cancel) })
			return Fail
		}
		return Undecided // only a FAIL matters for the rounds
	})
	if timer != nil {
		timer.Stop()
	}

	result := porcupine.Ok
	for _, r := range results {
		switch {
		case r.Panic != nil:
			panic(fmt.Errorf("linearizability: the model panicked: %w", r.Panic))
		case r.Verdict == search.Fail:
			result = porcupine.Illegal
		case r.Verdict == search.Undecided && result == porcupine.Ok:
			result = porcupine.Unknown
		}
	}
	return result, infoOf(parts, results)
}

// graceAfterIllegal is the time in which the other partitions can finish their round, so that they too are drawn with their orders.
// After it, a StepContext that is slow or blocks is cancelled. The result is already certain.
const graceAfterIllegal = time.Second

// partitions splits a history as its model says.
func partitions(model porcupine.Model, history any) (parts [][]porcupine.Operation) {
	switch history := history.(type) {
	case []porcupine.Operation:
		if model.Partition == nil {
			return append(parts, history)
		}
		return model.Partition(history)
	case []porcupine.Event:
		if model.PartitionEvent == nil {
			return append(parts, operationsOf(history))
		}
		for _, events := range model.PartitionEvent(history) {
			parts = append(parts, operationsOf(events))
		}
	}
	return parts
}

// operationsOf pairs each call with its return. As in porcupine, the position of an event is its time.
func operationsOf(events []porcupine.Event) []porcupine.Operation {
	ops := make([]porcupine.Operation, 0, len(events)/2)
	open := map[int]int{} // positions in ops, by Id
	for at, e := range events {
		i, isOpen := open[e.Id]
		switch {
		case isOpen != (e.Kind == porcupine.ReturnEvent):
			panic(fmt.Sprintf("linearizability: the events with the Id %d are not one call followed by one return", e.Id))
		case isOpen:
			ops[i].Output = e.Value
			ops[i].Return = int64(at)
			ops[i].Metadata = cmp.Or(e.Metadata, ops[i].Metadata)
			delete(open, e.Id)
		default:
			open[e.Id] = len(ops)
			ops = append(ops, porcupine.Operation{ClientId: e.ClientId, Input: e.Value, Call: int64(at), Metadata: e.Metadata})
		}
	}
	if len(open) > 0 {
		panic("linearizability: a call event has no return event; give an operation of unknown outcome one at the end of the history")
	}
	return ops
}

// race decides a partition in which, as in porcupine, every operation must take effect.
func (t *turn) race(ctx context.Context, model porcupine.Model, job race.Job, options Options) (r race.Result) {
	defer func() {
		value := recover() // of Init; the race catches all others
		if value != nil {
			r.Panic = fmt.Errorf("%v\n\n%s", value, debug.Stack())
		}
	}()

	err := t.search(ctx, len(job.History), options, func(mayProceed func(steps, bytes int64) error) search.Verdict {
		p := problemOf(ctx, model, job.History)
		step := p.Step
		p.Step = func(state any, op int) (bool, any) {
			if ctx.Err() != nil { // the race itself looks only every few hundred steps, and a model may be slow
				return false, state
			}
			ok, next := step(state, op)
			return ok && ctx.Err() == nil, next // a model that was interrupted may return anything
		}
		job.Problem = p
		job.Init = model.Init
		r = race.Solve(job, mayProceed)
		return r.Verdict
	})
	if err != nil {
		r.Verdict = search.Undecided
	}
	return r
}

// infoOf returns what porcupine needs to draw the partitions with their orders.
//
// Only a check of porcupine makes a LinearizationInfo. With a model that accepts nothing, it ends at once and has no orders. The method
// PartialLinearizations returns their place, and an order lists indexes of operations (checker.go in porcupine 1.3.1).
func infoOf(parts [][]porcupine.Operation, results []race.Result) porcupine.LinearizationInfo {
	_, info := porcupine.CheckOperationsVerbose(porcupine.Model{
		Partition: func([]porcupine.Operation) [][]porcupine.Operation { return parts },
		Init:      func() any { return nil },
		Step:      func(_, _, _ any) (bool, any) { return false, nil },
	}, nil, 0)
	for i, r := range results {
		info.PartialLinearizations()[i] = r.Orders
	}
	return info
}
