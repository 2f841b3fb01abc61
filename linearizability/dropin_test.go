package linearizability

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anishathalye/porcupine"

	"raftlab/linearizability/internal/search"
)

// plainInput is a get if it has no value. The output of an operation of unknown outcome is nil.
type plainInput struct{ key, value string }

// plainModel has a state that == cannot compare, and keys that it can only tell apart through its partitions.
var plainModel = porcupine.Model{
	Init:  func() any { return []string{""} },
	Equal: func(a, b any) bool { return slices.Equal(a.([]string), b.([]string)) },
	Step: func(state, input, output any) (bool, any) {
		in := input.(plainInput)
		if in.value == "" {
			return output == nil || output == state.([]string)[0], state
		}
		return true, []string{in.value}
	},
	Partition: func(ops []porcupine.Operation) (parts [][]porcupine.Operation) {
		for _, key := range []string{"x", "y"} {
			parts = append(parts, slices.DeleteFunc(slices.Clone(ops), func(op porcupine.Operation) bool { return op.Input.(plainInput).key != key }))
		}
		return parts
	},
	PartitionEvent: func(events []porcupine.Event) (parts [][]porcupine.Event) {
		for _, key := range []string{"x", "y"} {
			parts = append(parts, slices.DeleteFunc(slices.Clone(events), func(e porcupine.Event) bool { return e.Metadata != key }))
		}
		return parts
	},
}

var plainReads = ReadOnly(func(input, _ any) bool { return input.(plainInput).value == "" })

// plainHistory returns a history in which a few results may be wrong.
func plainHistory(random *rand.Rand) (ops []porcupine.Operation) {
	held := map[string]string{}
	for i := range int64(random.IntN(14)) {
		in := plainInput{[]string{"x", "y"}[random.IntN(2)], []string{"", "", "a", "b"}[random.IntN(4)]}
		op := porcupine.Operation{Input: in, Output: held[in.key], Call: 2*i - random.Int64N(5), Return: 2*i + random.Int64N(5)}
		switch random.IntN(8) {
		case 0:
			op.Output, op.Return = nil, math.MaxInt64
		case 1, 2:
			op.Output = []string{"", "a", "b"}[random.IntN(3)]
		case 3: // a slow operation, which must take effect
			op.Return = 100
		}
		if in.value != "" {
			held[in.key] = in.value
		}
		ops = append(ops, op)
	}
	return ops
}

func eventsOf(ops []porcupine.Operation) (events []porcupine.Event) {
	for i, op := range ops {
		key := op.Input.(plainInput).key
		events = append(events, porcupine.Event{Id: 7 * i, Kind: porcupine.CallEvent, Value: op.Input, Metadata: key},
			porcupine.Event{Id: 7 * i, Kind: porcupine.ReturnEvent, Value: op.Output, Metadata: key})
	}
	at := func(e porcupine.Event) int64 {
		if e.Kind == porcupine.CallEvent {
			return ops[e.Id/7].Call
		}
		return ops[e.Id/7].Return
	}
	slices.SortStableFunc(events, func(a, b porcupine.Event) int { return cmp.Compare(at(a), at(b)) })
	return events
}

func TestCheckPorcupineReturnsWhatPorcupineReturns(t *testing.T) {
	results := map[porcupine.CheckResult]uint64{}
	for seed := range 2000 * *rounds {
		ops := plainHistory(rand.New(rand.NewPCG(seed, 12)))
		events := eventsOf(ops)
		want := porcupine.CheckOperationsTimeout(plainModel, ops, 0)
		results[want]++

		unmarked, _ := CheckPorcupine(plainModel, ops, 0)
		marked, _ := CheckPorcupine(plainModel, ops, time.Hour, plainReads)
		ofEvents, _ := CheckPorcupine(plainModel, events, 0)
		if unmarked != want || marked != want || ofEvents != porcupine.CheckEventsTimeout(plainModel, events, 0) {
			t.Fatalf("seed %d: got %s, with marks %s, and for events %s; want %s for %+v", seed, unmarked, marked, ofEvents, want, ops)
		}
	}
	if min(results[porcupine.Ok], results[porcupine.Illegal]) < 300**rounds {
		t.Errorf("the results are %v, want more of each", results)
	}
}

func TestPorcupineDrawsAFailureOfCheckPorcupine(t *testing.T) {
	ops := []porcupine.Operation{
		{Input: plainInput{"y", ""}, Output: "a", Call: 5, Return: 6},
		{Input: plainInput{"y", "b"}, Call: 3, Return: 4},
		{Input: plainInput{"x", "c"}, Call: 1, Return: 2},
		{Input: plainInput{"y", "a"}, Call: 1, Return: 2},
	}
	result, info := CheckPorcupine(plainModel, ops, 0)
	var page strings.Builder
	err := porcupine.Visualize(plainModel, info, &page)

	const order = `"PartialLinearizations":[[{"Index":2,"StateDescription":"[a]"},{"Index":1,"StateDescription":"[b]"}]]`
	if result != porcupine.Illegal || err != nil || !strings.Contains(page.String(), order) {
		t.Errorf("got %s with the orders %v and the error %v, want Illegal after both puts of y", result, info.PartialLinearizationsOperations(), err)
	}
}

func TestAStepThatIsRefusedAtTheTimeoutIsNoViolation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slow := plainModel
		slow.StepContext = func(ctx context.Context, state, _, _ any) (bool, any) {
			<-ctx.Done()
			return false, state
		}
		result, _ := CheckPorcupine(slow, []porcupine.Operation{{Input: plainInput{"x", "a"}, Call: 1, Return: 2}}, time.Minute)
		if result != porcupine.Unknown {
			t.Errorf("got %s, want Unknown", result)
		}
	})
}

func TestAfterTheTimeoutInfoHasEachPartitionWithItsLongestOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slow := plainModel
		slow.StepContext = func(ctx context.Context, state, input, output any) (bool, any) {
			if input.(plainInput).value == "slow" {
				<-ctx.Done()
			}
			return plainModel.Step(state, input, output)
		}
		result, info := CheckPorcupine(slow, []porcupine.Operation{
			{Input: plainInput{"x", "a"}, Call: 1, Return: 2},
			{Input: plainInput{"y", "a"}, Call: 1, Return: 2},
			{Input: plainInput{"y", "slow"}, Call: 3, Return: 4},
		}, time.Minute)

		orders := fmt.Sprint(info.PartialLinearizations())
		if result != porcupine.Unknown || orders != "[[[0]] [[0]]]" {
			t.Errorf("got %s with the orders %s, want Unknown after the first put of each key", result, orders)
		}
	})
}

func TestAnIllegalPartitionCancelsAStepThatBlocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		blocking := plainModel
		blocking.StepContext = func(ctx context.Context, state, input, _ any) (bool, any) {
			if input.(plainInput).key == "y" {
				<-ctx.Done()
			}
			return false, state
		}
		result, _ := CheckPorcupine(blocking, []porcupine.Operation{{Input: plainInput{"x", "a"}}, {Input: plainInput{"y", "a"}}}, 0)
		if result != porcupine.Illegal {
			t.Errorf("got %s, want Illegal", result)
		}
	})
}

func TestTheTimeoutEndsTheSearchOfASlowModelAfterOneStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slow := plainModel
		slow.Step = func(state, _, _ any) (bool, any) {
			time.Sleep(time.Second)
			return true, state
		}
		var ops []porcupine.Operation
		for i := range int64(100) {
			ops = append(ops, porcupine.Operation{Input: plainInput{"x", "a"}, Call: 2 * i, Return: 2*i + 1})
		}

		start := time.Now()
		result, _ := CheckPorcupine(slow, ops, 2500*time.Millisecond)
		if result != porcupine.Unknown || time.Since(start) != 3*time.Second {
			t.Errorf("got %s after %v, want Unknown after 3 s", result, time.Since(start))
		}
	})
}

func TestAModelMayPanicInAStateThatNoOrderReaches(t *testing.T) {
	stack := porcupine.Model{
		Init: func() any { return "" },
		Step: func(state, input, output any) (bool, any) {
			held := state.(string)
			if input == "pop" {
				return output == held[:1], held[1:]
			}
			return true, input.(string) + held
		},
	}
	result, _ := CheckPorcupine(stack, []porcupine.Operation{{Input: "a", Call: 1, Return: 2}, {Input: "pop", Output: "a", Call: 3, Return: 4}}, 0)
	if result != porcupine.Ok {
		t.Errorf("got %s, want Ok", result)
	}
}

func TestAReturnBeforeItsCallIsIllegalAsInPorcupine(t *testing.T) {
	ops := []porcupine.Operation{{Input: plainInput{"x", "a"}, Call: 1, Return: 2}, {Input: plainInput{"x", "b"}, Call: 3}}
	result, info := CheckPorcupine(plainModel, ops, 0)
	err := porcupine.Visualize(plainModel, info, io.Discard)
	if result != porcupine.CheckOperationsTimeout(plainModel, ops, 0) || err != nil {
		t.Errorf("got %s and the error %v, want Illegal", result, err)
	}
}

func TestAnUnknownOutcomeDoesNotCountAsARefusal(t *testing.T) {
	isRefused := ReadOnly(func(_, output any) bool { return output.(Result).Outcome != OK })
	ops := []Operation{queueOperation(1, "enqueue", "a", Unknown), queueOperation(2, "dequeue", "a", OK)}
	f := CheckModel(t.Context(), ops, fifo, Options{}, isRefused)
	if f.Verdict != Pass {
		t.Errorf("got %+v, want PASS", f)
	}
}

func TestAWriteThatIsMarkedAsReadOnlyGivesNoVerdict(t *testing.T) {
	all := ReadOnly(func(_, _ any) bool { return true })
	f := CheckModel(t.Context(), []Operation{queueOperation(1, "enqueue", "a", OK), queueOperation(2, "dequeue", "a", OK)}, fifo, Options{}, all)
	if f.Verdict != Undecided || !strings.Contains(f.Reason, "is marked as read-only, but changes the state") {
		t.Errorf("got %+v, want UNKNOWN because of the mark", f)
	}
}

func TestAnOrderThatTheModelRejectsIsNoPass(t *testing.T) {
	acceptsAll := func(p *search.Problem, _ []porcupine.Operation) {
		p.Step = func(state any, _ int) (bool, any) { return true, state }
	}
	f := CheckModel(t.Context(), []Operation{queueOperation(1, "dequeue", "a", OK)}, fifo, Options{}, acceptsAll)
	if f.Verdict != Undecided || !strings.Contains(f.Reason, errReplay.Error()) {
		t.Errorf("got %+v, want UNKNOWN because of the replay", f)
	}
}

func TestPorcupineExposesAWrongFailOfTheSearch(t *testing.T) {
	refusesAll := func(p *search.Problem, _ []porcupine.Operation) {
		p.Step = func(state any, _ int) (bool, any) { return false, state }
	}
	f := CheckModel(t.Context(), []Operation{queueOperation(1, "enqueue", "a", OK)}, fifo, Options{}, refusesAll)
	if f.Verdict != Undecided || !strings.Contains(f.Reason, "the checkers disagree") {
		t.Errorf("got %+v, want UNKNOWN because the checkers disagree", f)
	}
}

func ExampleCheckPorcupine() {
	register := porcupine.Model{
		Init: func() any { return 0 },
		Step: func(state, input, output any) (bool, any) {
			if input == "get" {
				return output == state, state
			}
			return true, input
		},
	}
	history := []porcupine.Operation{{Input: 1, Call: 1, Return: 2}, {Input: "get", Output: 0, Call: 3, Return: 4}}

	isGet := func(input, _ any) bool { return input == "get" }
	result, _ := CheckPorcupine(register, history, time.Minute, ReadOnly(isGet))
	fmt.Println(result)
	// Output: Illegal
}
