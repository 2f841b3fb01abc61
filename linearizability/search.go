package linearizability

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"runtime/debug"
	"slices"
	"sort"
	"strings"
	"sync/atomic"
	"time"

	"github.com/anishathalye/porcupine"

	"raftlab/internal/history/memory"
)

// errMemory means that a search reached its memory limit.
var errMemory = errors.New("memory limit reached")

var errSteps = errors.New("limit of steps reached")

// search is one run of porcupine that ends when a limit is reached.
//
// Porcupine 1.3.1 has no memory limit. It caches each configuration that it has tried: the set of operations in the order so far,
// and the state after them. A search can fill 16 GB in 10 s. Porcupine calls the model before every step, so the model enforces the
// limits. After a limit is reached, the model refuses every step, and the search ends within (operations x concurrency) steps. If a
// search has reached a limit, its result is invalid, and the field spoilt contains the reason.
//
// The memory is calculated from the number of cache entries, so that a history gets the same verdict on every machine that has this
// much. On a smaller one, the search ends before the memory does.
type search struct {
	model      porcupine.Model
	halt       atomic.Pointer[error] // set by another goroutine when the context ends
	entries    int64                 // number of entries in porcupine's cache; only porcupine's goroutine uses this field
	entriesMax int64
	steps      int64
	stepsMax   int64 // zero means no limit
	// If `extend` is not nil, the search calls it at stepsMax, and goes on if it has raised this limit.
	extend  func() bool
	growth  memory.Growth
	askedAt int64 // the number of entries at the last look at the memory
	spoilt  error // why the result is invalid
	// latestCall is the latest call of an operation that the search has tried. All operations that returned before it have an order.
	latestCall int64
}

// growthEntries is the number of new cache entries after which a search looks at the memory of the process.
const growthEntries = 256

// entryBytes returns the memory that porcupine 1.3.1 needs for one configuration of n operations. Porcupine stores a bit
// set, a bucket (a slice header and an interface, 48 bytes) and a slot of a map. A slot has 40 bytes, and at worst 7/16
// of the slots are used while a table grows. TestMemoryOfASearchIsBounded compares entryBytes with the real heap.
func entryBytes(n int) int64 {
	words := max(1, (n+63)/64)
	set := 8 * words
	if words > 2 {
		set += set / 8 // rounding to the size classes of the allocator wastes at most an eighth
	}
	return int64(set) + 48 + 96
}

// searchOperationBytes is the memory for the list nodes and the stack that each operation needs besides the cache.
const searchOperationBytes = 512

// entryBudget returns the number of cache entries that fit into the memory limit.
func entryBudget(shareBytes int64, n int) int64 {
	return max(0, (shareBytes-int64(n)*searchOperationBytes)/entryBytes(n))
}

// run searches for an order of ops until it has a result, ctx ends, or the memory limit is reached. If verbose is set, run
// also returns the longest orders that porcupine found, which Draw needs.
func (s *search) run(ctx context.Context, ops []porcupine.Operation, verbose bool) (Verdict, porcupine.LinearizationInfo, error) {
	stop := context.AfterFunc(ctx, func() {
		cause := context.Cause(ctx)
		s.halt.Store(&cause)
	})
	defer stop()
	if ctx.Err() != nil {
		return Undecided, porcupine.LinearizationInfo{}, context.Cause(ctx)
	}
	var result porcupine.CheckResult
	var info porcupine.LinearizationInfo
	// With a timeout of zero, porcupine waits for its goroutine to end.
	if verbose {
		result, info = porcupine.CheckOperationsVerbose(s.limited(), ops, 0)
	} else {
		result = porcupine.CheckOperationsTimeout(s.limited(), ops, 0)
	}
	switch {
	case s.spoilt != nil:
		return Undecided, info, s.spoilt
	case result == porcupine.Ok:
		return Pass, info, nil
	case result == porcupine.Illegal:
		return Fail, info, nil
	default:
		return Undecided, info, fmt.Errorf("porcupine returned %q", result)
	}
}

func (s *search) limited() porcupine.Model {
	m := s.model
	step, equal := m.Step, m.Equal
	if equal == nil {
		equal = func(a, b any) bool { return a == b }
	}
	m.StepContext = nil
	m.Step = func(state, input, output any) (ok bool, next any) {
		if s.spoilt != nil {
			return false, state
		}
		// Porcupine calls the model in its own goroutine, where a panic would end the process.
		defer func() {
			if p := recover(); p != nil {
				ok, next = false, state
				if s.spoilt = errMemory; p != errMemory {
					s.spoilt = fmt.Errorf("the model panicked: %v\n%s", p, debug.Stack())
				}
			}
		}()
		if cause := s.halt.Load(); cause != nil {
			s.spoilt = *cause
			return false, state
		}
		atLimit := s.stepsMax > 0 && s.steps == s.stepsMax
		if atLimit && (s.extend == nil || !s.extend()) {
			s.spoilt = errSteps
			return false, state
		}
		s.steps++
		s.latestCall = max(s.latestCall, callOf(input))
		if ok, next = step(state, input, output); ok {
			if s.entries++; s.entries > s.entriesMax {
				s.spoilt = errMemory
				return false, state
			}
			if s.entries > s.askedAt+growthEntries {
				s.askedAt, s.spoilt = s.entries, s.growth.Room()
			}
		}
		return ok, next
	}
	m.Equal = func(a, b any) bool {
		if !equal(a, b) {
			return false
		}
		s.entries-- // the configuration was already in the cache
		return true
	}
	return m
}

// callOf returns the time of the call for an input of a model: of the register, or one that CheckModel has got.
func callOf(input any) int64 {
	switch in := input.(type) {
	case *step:
		return int64(in.op.Call)
	case Operation:
		return int64(in.Call)
	default: // the Partition of a model has replaced it
		return dawn
	}
}

// part is a set of operations that the search must put into one order, such as all operations on one key.
type part struct {
	model porcupine.Model
	ops   []porcupine.Operation // Metadata is an *Operation
	// The function `open` returns a copy of an operation with an unknown outcome, as if the operation had not returned. If the
	// search can ignore this copy, the second result is false.
	open func(porcupine.Operation) (porcupine.Operation, bool)
	// If `order` is not nil, it tries to order the writes without a search. With the verdict Pass, it returns their order.
	order func(context.Context, []porcupine.Operation) (Verdict, []placed)
	// repeats means that the part is a register in which a value is written twice, so that the search for repeated values fits it.
	repeats bool
	turn    *turn
}

func (p part) newSearch(options Options) *search {
	return &search{model: p.model, entriesMax: entryBudget(options.shareBytes(), len(p.ops)), stepsMax: options.Steps, latestCall: dawn}
}

// search asks porcupine whether an order of ops exists.
func (p part) search(ctx context.Context, ops []porcupine.Operation, options Options) (Verdict, int64, error) {
	s := p.newSearch(options)
	verdict, _, err := s.run(ctx, ops, false)
	return verdict, s.steps, err
}

// explain describes the first result for which no order exists, and the operations around it.
func (p part) explain(ctx context.Context, options Options, fails span) (e Explanation) {
	e = Explanation{Pattern: Unordered, Sentence: "no order of the operations explains their results"}
	defer func() {
		// A panic in the explanation must not change the verdict, which is already certain.
		if p := recover(); p != nil {
			e.Sentence += fmt.Sprintf(" (the search for an explanation panicked: %v)", p)
		}
	}()
	culprit, err := p.culprit(ctx, options, fails)
	if err != nil {
		e.Sentence += fmt.Sprintf(" (the search for the first impossible result failed: %v)", err)
		return e
	}
	e.Operations = append(e.Operations, culprit.ID)
	var around []string
	for _, op := range p.neighbours(culprit, 6) {
		if op.Process >= 0 {
			e.Operations = append(e.Operations, op.ID)
		}
		around = append(around, op.Says()+period(op))
	}
	e.Sentence = fmt.Sprintf("no order explains this result: %s%s; without it, the operations that returned earlier have a valid order",
		culprit.Says(), period(culprit))
	if len(around) > 0 {
		e.Sentence += "; around it: " + strings.Join(around, ", ")
	}
	return e
}

// culprit returns the first operation, by time of return, after which the history is no longer linearizable. A binary search finds
// it, because every prefix of a linearizable history is linearizable. The culprit returns within `fails`, most likely at its beginning.
func (p part) culprit(ctx context.Context, options Options, fails span) (*Operation, error) {
	var ends []*Operation
	for _, op := range p.ops {
		if o := op.Metadata.(*Operation); ended(o) {
			ends = append(ends, o)
		}
	}
	if len(ends) == 0 {
		return nil, errors.New("no operation returned")
	}
	sortByReturn(ends)
	firstFrom := func(at int64) int {
		return sort.Search(len(ends)-1, func(i int) bool { return int64(ends[i].Return) >= at })
	}
	low, high := firstFrom(fails.call), firstFrom(fails.ret) // the culprit is in ends[low:high+1]
	stride := 1
	if fails == anyTime {
		stride = len(ends)
	}

	p.turn = nil // the verdict is certain, so no other part waits for this search
	for low < high {
		middle := min((low+high)/2, low+stride-1)
		switch d := p.decide(ctx, p.until(ends[middle].Return), options); d.verdict {
		case Undecided:
			return nil, d.why
		case Fail:
			high = middle
		default:
			low, stride = middle+1, 2*stride
		}
	}
	return ends[low], nil
}

// The method until returns the history as it was at the given time. Operations that had not returned have an unknown outcome.
func (p part) until(at time.Duration) []porcupine.Operation {
	known := make([]porcupine.Operation, 0, len(p.ops))
	for _, op := range p.ops {
		if op.Call > int64(at) {
			continue
		}
		if op.Return > int64(at) && ended(op.Metadata.(*Operation)) {
			var keep bool
			if op, keep = p.open(op); !keep {
				continue
			}
			op.Return = math.MaxInt64
		}
		known = append(known, op)
	}
	return known
}

// neighbours returns the operations closest to the culprit: first the operations that overlap the culprit, then the last
// operations before it. The result always contains the operation that wrote the value in the culprit's result.
func (p part) neighbours(culprit *Operation, most int) []*Operation {
	var near []*Operation
	for _, op := range p.ops {
		if o := op.Metadata.(*Operation); o != culprit && !culprit.Before(o) {
			near = append(near, o)
		}
	}
	slices.SortStableFunc(near, func(a, b *Operation) int { return cmp.Compare(distance(a, culprit), distance(b, culprit)) })
	if i := slices.IndexFunc(near, func(op *Operation) bool { return wrote(op, culprit) }); i >= most {
		near[most-1] = near[i]
	}
	near = near[:min(most, len(near))]
	slices.SortFunc(near, func(a, b *Operation) int { return cmp.Compare(a.Call, b.Call) })
	return near
}

// distance returns the time from the end of op to the call of culprit, or zero if the two overlap. If the outcome of op is unknown,
// distance starts at the call of op, because its end is not known.
func distance(op, culprit *Operation) time.Duration {
	if !ended(op) {
		return max(0, culprit.Call-op.Call)
	}
	return max(0, culprit.Call-op.Return)
}

// wrote reports whether op wrote the value that the culprit returned or, for a cas, expected.
func wrote(op, culprit *Operation) bool {
	return op.Value != "" && (op.Value == culprit.Expect || culprit.Got != nil && op.Value == *culprit.Got)
}

// period returns the time of an operation for a message, if it is known.
func period(op *Operation) string {
	if op.untimed() || op.Process < 0 {
		return ""
	}
	return fmt.Sprintf(" in [%s, %s]", clock(op.Call), returned(op))
}

func clock(d time.Duration) string { return fmt.Sprintf("%.3f s", d.Seconds()) }

func returned(op *Operation) string {
	if !ended(op) {
		return "no end"
	}
	return clock(op.Return)
}
