package linearizability

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/anishathalye/porcupine"
)

// request and reply are the input and the output of all plain objects.
type request struct {
	function string
	text     string
	number   int
}

type reply struct {
	text         string
	number       int
	items        []int
	ok, timedOut bool
}

// plainObject is a sequential specification. It draws the request with the given serial number in the state that the object has at the call.
type plainObject struct {
	init  any
	equal func(a, b any) bool
	draw  func(random *rand.Rand, serial int, state any) request
	apply func(state any, in request) (any, reply)
}

func equalItems(a, b any) bool { return slices.Equal(a.([]int), b.([]int)) }

var plainText = plainObject{
	init: "",
	draw: func(random *rand.Rand, serial int, _ any) request {
		switch n := random.IntN(40); {
		case n == 0:
			return request{function: "put", text: fmt.Sprint("v", serial)}
		case n < 20:
			return request{function: "append", text: fmt.Sprint("v", serial)}
		}
		return request{function: "get"}
	},
	apply: func(state any, in request) (any, reply) {
		switch in.function {
		case "put":
			return in.text, reply{}
		case "append":
			return state.(string) + in.text, reply{}
		}
		return state, reply{text: state.(string)}
	},
}

var plainQueue = plainObject{
	init:  []int{},
	equal: equalItems,
	draw: func(random *rand.Rand, serial int, _ any) request {
		if random.IntN(2) == 0 {
			return request{function: "add", number: serial}
		}
		return request{function: "take"}
	},
	apply: func(state any, in request) (any, reply) {
		items := state.([]int)
		switch {
		case in.function == "add":
			return append(slices.Clip(items), in.number), reply{ok: true}
		case len(items) == 0:
			return state, reply{}
		}
		return items[1:], reply{number: items[0], ok: true}
	},
}

// plainLog keeps its last 50 entries.
var plainLog = plainObject{
	init:  []int{},
	equal: equalItems,
	draw:  plainQueue.draw,
	apply: func(state any, in request) (any, reply) {
		items := state.([]int)
		if in.function == "add" {
			return append(slices.Clip(items[max(0, len(items)-49):]), in.number), reply{}
		}
		return state, reply{items: items}
	},
}

var plainVersions = plainObject{
	init: request{},
	draw: func(random *rand.Rand, serial int, state any) request {
		if random.IntN(2) == 0 {
			return request{function: "put", text: strconv.Itoa(serial), number: state.(request).number}
		}
		return request{function: "get"}
	},
	apply: func(state any, in request) (any, reply) {
		held := state.(request)
		switch {
		case in.function == "get":
			return state, reply{text: held.text, number: held.number}
		case in.number != held.number:
			return state, reply{}
		}
		return request{text: in.text, number: held.number + 1}, reply{ok: true}
	},
}

// randomObject has a random table of transitions and outputs, in which some functions only read, and some show nothing.
func randomObject(random *rand.Rand) plainObject {
	states, functions, seed := 2<<random.IntN(12), 2+random.IntN(12), random.Uint64()
	return plainObject{
		init: 0,
		draw: func(random *rand.Rand, _ int, _ any) request { return request{number: random.IntN(functions)} },
		apply: func(state any, in request) (any, reply) {
			kind := rand.NewPCG(seed, uint64(in.number)).Uint64() % 4
			cell := int(rand.NewPCG(seed+uint64(state.(int)), uint64(in.number)).Uint64() >> 8)
			switch kind {
			case 0:
				return state, reply{number: state.(int)}
			case 1:
				return in.number % states, reply{}
			case 2:
				return cell % states, reply{}
			}
			return cell % states, reply{number: cell / states % 3}
		},
	}
}

// plainTraffic describes the clients of a plain object.
type plainTraffic struct {
	operations, clients int
	effect              string // when an operation takes effect: on "arrival", on "reply", or at "random"
	timeouts            int    // of 1000 operations; half of them take effect
}

var effects = []string{"arrival", "reply", "random"}

// history returns a linearizable history.
func (o plainObject) history(random *rand.Rand, t plainTraffic) (ops []porcupine.Operation) {
	state := o.init
	open := slices.Repeat([]int{-1}, t.clients)
	execute := func(op *porcupine.Operation) {
		if op.Output != nil {
			return
		}
		next, out := o.apply(state, op.Input.(request))
		if random.IntN(1000) < t.timeouts {
			out = reply{timedOut: true}
		}
		if !out.timedOut || random.IntN(2) == 0 {
			state = next
		}
		op.Output = out
	}

	for now, returned := int64(0), 0; returned < t.operations; now++ {
		client := random.IntN(t.clients)
		switch at := open[client]; {
		case at < 0 && len(ops) < t.operations:
			open[client] = len(ops)
			ops = append(ops, porcupine.Operation{ClientId: client, Input: o.draw(random, len(ops), state), Call: now / 2}) // with ties
			if t.effect == "arrival" {
				execute(&ops[len(ops)-1])
			}
		case at < 0:
		case t.effect == "random" && ops[at].Output == nil:
			execute(&ops[at])
		default:
			execute(&ops[at])
			ops[at].Return = now / 2
			if ops[at].Output.(reply).timedOut {
				ops[at].Return = math.MaxInt64
			}
			open[client] = -1
			returned++
		}
	}
	return ops
}

// swapOutputs gives an operation the output of another one with the same function.
func swapOutputs(random *rand.Rand, ops []porcupine.Operation) {
	for range 100 {
		a, b := &ops[random.IntN(len(ops))], &ops[random.IntN(len(ops))]
		isAlike := a.Input.(request).function == b.Input.(request).function && a.Return != math.MaxInt64 && b.Return != math.MaxInt64
		if isAlike && !reflect.DeepEqual(a.Output, b.Output) {
			a.Output = b.Output
			return
		}
	}
}

// counter counts the calls of a model, which refuses every step beyond a limit, and then finds all states equal.
type counter struct{ calls, limit int }

func (c *counter) model(o plainObject, isNondeterministic bool) porcupine.Model {
	var equal func(a, b any) bool
	if o.equal != nil || isNondeterministic {
		equal = func(a, b any) bool {
			c.calls++
			return c.calls > c.limit || o.equal != nil && o.equal(a, b) || o.equal == nil && a == b
		}
	}
	step := func(state, input, output any) (bool, any) {
		c.calls++
		next, want := o.apply(state, input.(request))
		got := output.(reply)
		isSame := got.text == want.text && got.number == want.number && got.ok == want.ok && slices.Equal(got.items, want.items)
		return c.calls <= c.limit && (got.timedOut || isSame), next
	}
	if !isNondeterministic {
		return porcupine.Model{Init: func() any { return o.init }, Equal: equal, Step: step}
	}

	return (&porcupine.NondeterministicModel{Init: func() []any { return []any{o.init} }, Equal: equal, Step: func(state, input, output any) []any {
		ok, next := step(state, input, output)
		switch {
		case !ok:
			return nil
		case output.(reply).timedOut:
			return []any{state, next}
		}
		return []any{next}
	}}).ToModel()
}

// sortedOrders returns the orders of the only partition.
func sortedOrders(info porcupine.LinearizationInfo) [][]int {
	return slices.SortedFunc(slices.Values(info.PartialLinearizations()[0]), slices.Compare)
}

func TestCheckPorcupineNeedsAtMostThreeTimesTheCallsOfPorcupine(t *testing.T) {
	histories := 600 * *rounds
	if testing.Short() {
		histories /= 5
	}
	results := map[porcupine.CheckResult]uint64{}
	worst := 0.0
	for seed := range histories {
		random := rand.New(rand.NewPCG(seed, 13))
		o := []plainObject{plainText, plainQueue, plainLog, plainVersions, randomObject(random), randomObject(random)}[random.IntN(6)]
		load := plainTraffic{operations: 10 + random.IntN(150), clients: 1 + random.IntN(7), effect: effects[random.IntN(3)], timeouts: 60 * random.IntN(2)}
		ops := o.history(random, load)
		for range random.IntN(2) {
			swapOutputs(random, ops)
		}

		c := &counter{limit: 30_000}
		model := c.model(o, random.IntN(3) == 0)
		want := porcupine.CheckOperationsTimeout(model, ops, 0)
		theirs := c.calls
		if theirs > c.limit {
			continue
		}
		results[want]++

		*c = counter{limit: 3*theirs + 10}
		got, info := CheckPorcupine(model, ops, 0)
		ours := c.calls
		if got != want || ours > c.limit {
			t.Fatalf("seed %d: got %s after %d calls, and porcupine %s after %d", seed, got, ours, want, theirs)
		}
		worst = max(worst, float64(ours)/float64(theirs))

		c.calls = 0
		_, again := CheckPorcupine(model, ops, 0)
		if c.calls != ours || !reflect.DeepEqual(sortedOrders(info), sortedOrders(again)) {
			t.Fatalf("seed %d: a second check makes %d calls instead of %d, or has other orders", seed, c.calls, ours)
		}

		c.limit = math.MaxInt
		err := porcupine.Visualize(model, info, io.Discard) // it panics if the model refuses an order
		if err != nil || got == porcupine.Ok && len(sortedOrders(info)[0]) != len(ops) {
			t.Fatalf("seed %d: the orders are %v, and the drawing has the error %v", seed, sortedOrders(info), err)
		}
	}
	if min(results[porcupine.Ok], results[porcupine.Illegal]) < histories/6 {
		t.Errorf("the results are %v, want more of each", results)
	}
	t.Logf("%v, with at most %.2f times the calls", results, worst)
}

func TestAnEasyHistoryGetsTheCallsAndTheOrdersOfPorcupine(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 14))
		ops := plainQueue.history(random, plainTraffic{operations: 7, clients: 3, effect: "random"})
		swapOutputs(random, ops)

		c := &counter{limit: math.MaxInt}
		model := c.model(plainQueue, false)
		_, theirs := porcupine.CheckOperationsVerbose(model, ops, 0)
		calls := c.calls
		if calls > 200 { // then other strategies begin
			continue
		}
		_, ours := CheckPorcupine(model, ops, 0)
		if c.calls != 2*calls || !reflect.DeepEqual(sortedOrders(ours), sortedOrders(theirs)) {
			t.Fatalf("seed %d: got %v after %d calls, want %v after %d", seed, sortedOrders(ours), c.calls-calls, sortedOrders(theirs), calls)
		}
	}
}

func TestOutputsThatRevealTheOrderNeedFewCallsForEachOperation(t *testing.T) {
	objects := map[string]plainObject{"text": plainText, "queue": plainQueue, "log": plainLog, "versions": plainVersions}
	for _, name := range slices.Sorted(maps.Keys(objects)) {
		for seed := range 6 * *rounds {
			load := plainTraffic{operations: 2000, clients: 20, effect: effects[seed%3], timeouts: 10 * int(seed%2)}
			ops := objects[name].history(rand.New(rand.NewPCG(seed, 15)), load)
			c := &counter{limit: 100 * len(ops)}
			got, _ := CheckPorcupine(c.model(objects[name], false), ops, 0)
			if got != porcupine.Ok {
				t.Errorf("%s, seed %d, %+v: no order after %d calls", name, seed, load, c.limit)
			}
		}
	}
}

func TestLostWritesDoNotPileUpInANondeterministicModel(t *testing.T) {
	for name, o := range map[string]plainObject{"text": plainText, "versions": plainVersions} {
		for seed := range 3 * *rounds {
			ops := o.history(rand.New(rand.NewPCG(seed, 16)), plainTraffic{operations: 2000, clients: 10, effect: effects[seed%3], timeouts: 30})
			c := &counter{limit: 200 * len(ops)}
			got, _ := CheckPorcupine(c.model(o, true), ops, 0)
			if got != porcupine.Ok {
				t.Errorf("%s, seed %d: no order after %d calls", name, seed, c.limit)
			}
		}
	}
}

func TestAStepThatModifiesItsStateFailsNoHistoryThatPorcupinePasses(t *testing.T) {
	careless := porcupine.Model{
		Init:  func() any { return make([]int, 0, 8) },
		Equal: equalItems,
		Hash: func(state any) (hash uint64) {
			for _, item := range state.([]int) {
				hash = 4*hash + uint64(item)
			}
			return hash
		},
		Step: func(state, input, output any) (bool, any) {
			if input != nil {
				return true, append(state.([]int), input.(int))
			}
			return output == nil || equalItems(state, output), state
		},
	}

	// Porcupine tries all subsets of the idle operations before it swaps two appends, so the search by levels ends first.
	for _, read := range [][]int{{1, 3, 2}, {2, 1, 3}, {2, 3, 1}, {3, 1, 2}, {3, 2, 1}} {
		ops := []porcupine.Operation{{Input: 1, Call: 1, Return: 20}, {Input: 2, Call: 2, Return: 21}, {Input: 3, Call: 3, Return: 22}}
		ops = append(ops, slices.Repeat([]porcupine.Operation{{Call: 23, Return: 24}}, 9)...)
		ops = append(ops, porcupine.Operation{Output: read, Call: 30, Return: 31})

		got, _ := CheckPorcupine(careless, ops, 0)
		if got != porcupine.Ok || !porcupine.CheckOperations(careless, ops) {
			t.Errorf("got %s for the read %v, want Ok from both checkers", got, read)
		}
	}
}

// listModel appends each input to a list, and compares each output with it. An operation with neither is idle.
func listModel(initial []int, extend func(list []int, item int) []int) porcupine.Model {
	return porcupine.Model{
		Init:  func() any { return slices.Grow(slices.Clone(initial), 1000) },
		Equal: equalItems,
		Step: func(state, input, output any) (bool, any) {
			if input != nil {
				return true, extend(state.([]int), input.(int))
			}
			return output == nil || equalItems(state, output), state
		},
	}
}

func appendToCopy(list []int, item int) []int { return append(slices.Clip(list), item) }

// reorderedAppends returns a correct history of a list: appends in turn, then three that overlap, and a read of them in the given order.
// Idle operations before the read make porcupine slow to find that order.
func reorderedAppends(inTurn int, order []int) (ops []porcupine.Operation) {
	for at := int64(-2 * inTurn); at < 0; at += 2 {
		ops = append(ops, porcupine.Operation{Input: 0, Call: at, Return: at + 1})
	}
	for item := 1; item <= 3; item++ {
		ops = append(ops, porcupine.Operation{Input: item, Call: int64(item), Return: int64(20 + item)})
	}
	ops = append(ops, slices.Repeat([]porcupine.Operation{{Call: 25, Return: 26}}, 11)...)
	return append(ops, porcupine.Operation{Output: append(make([]int, inTurn), order...), Call: 30, Return: 31})
}

func TestASharedSliceIsNoticedLateInAHistory(t *testing.T) {
	model := listModel(nil, func(list []int, item int) []int { return append(list, item) })
	model.Hash = func(state any) (hash uint64) {
		for _, item := range state.([]int) {
			hash = 4*hash + uint64(item)
		}
		return hash
	}

	for _, order := range [][]int{{1, 3, 2}, {2, 1, 3}, {3, 2, 1}} {
		ops := reorderedAppends(300, order)
		got, _ := CheckPorcupine(model, ops, 0)
		if got != porcupine.Ok || !porcupine.CheckOperations(model, ops) {
			t.Errorf("got %s for the order %v, want Ok from both checkers", got, order)
		}
	}
}

func TestEqualMayIgnoreWhatTheSetOfOperationsDetermines(t *testing.T) {
	model := listModel(nil, appendToCopy)
	model.Equal = func(a, b any) bool { return equalItems(a, b.([]int)[:len(a.([]int))]) }

	ops := reorderedAppends(0, []int{3, 2, 1})
	got, _ := CheckPorcupine(model, ops, 0)
	if got != porcupine.Ok || !porcupine.CheckOperations(model, ops) {
		t.Errorf("got %s, want Ok from both checkers", got)
	}
}

func TestALogThatBeginsWithAnEntryGetsAtMostThreeTimesTheCalls(t *testing.T) {
	list := []int{0}
	var ops []porcupine.Operation
	for at := int64(0); at < 5000; at += 10 { // the second reply overtakes the first
		ops = append(ops, porcupine.Operation{Input: 1, Call: at, Return: at + 5}, porcupine.Operation{Input: 2, Call: at + 1, Return: at + 4})
		list = append(list, 1, 2)
		if at%100 == 90 {
			ops = append(ops, porcupine.Operation{Output: slices.Clip(list), Call: at + 6, Return: at + 7})
		}
	}

	calls := 0
	model := listModel([]int{0}, func(list []int, item int) []int {
		calls++
		return appendToCopy(list, item)
	})
	porcupine.CheckOperations(model, ops)
	theirs := calls
	calls = 0
	got, _ := CheckPorcupine(model, ops, 0)
	if got != porcupine.Ok || calls > 3*theirs {
		t.Errorf("got %s after %d calls, and porcupine needs %d", got, calls, theirs)
	}
}

// panicOf returns the panic of a check as a text, or else its result.
func panicOf(model porcupine.Model, ops []porcupine.Operation) (text string) {
	defer func() { text = cmp.Or(text, fmt.Sprint(recover())) }()
	result, _ := CheckPorcupine(model, ops, 0)
	return string(result)
}

func TestAStateNeedsEqualOnlyWhenTwoMustBeCompared(t *testing.T) {
	for _, state := range []any{map[int]int{}, struct{ field any }{[]int{}}} {
		model := porcupine.Model{
			Init: func() any { return state },
			Step: func(state, _, output any) (bool, any) { return output == nil, state },
		}
		inTurn := []porcupine.Operation{{Call: 1, Return: 2}, {Call: 3, Return: 4}, {Output: "wrong", Call: 5, Return: 6}}
		overlapping := append(slices.Clone(inTurn), porcupine.Operation{Call: 1, Return: 2})
		if got := panicOf(model, inTurn); got != "Illegal" {
			t.Errorf("without an overlap, %T gives %s", state, got)
		}
		if got := panicOf(model, overlapping); !strings.Contains(got, "set Equal in the model") {
			t.Errorf("with an overlap, %T gives %s", state, got)
		}
	}
}

func TestAPanicOfTheModelReachesTheCaller(t *testing.T) {
	ops := []porcupine.Operation{{Input: plainInput{"x", "a"}, Call: 1, Return: 2}}
	inInit, inStep, inHash := plainModel, plainModel, plainModel
	inInit.Init = func() any { panic("planted") }
	inStep.StepContext = func(context.Context, any, any, any) (bool, any) { panic("planted") }
	inHash.Hash = func(any) uint64 { panic("planted") }
	for _, model := range []porcupine.Model{inInit, inStep, inHash} {
		got := panicOf(model, ops)
		if !strings.Contains(got, "the model panicked: planted") || !strings.Contains(got, "dropin_race_test.go") {
			t.Errorf("got %s, want the panic with its stack", got)
		}
	}
}
