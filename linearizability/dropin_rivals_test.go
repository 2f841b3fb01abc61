package linearizability

import (
	"io"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/anishathalye/porcupine"

	"raftlab/linearizability/internal/race"
	"raftlab/linearizability/internal/search"
)

var rivals = map[string]race.Strategy{"levels": race.Levels, "outputs": race.Outputs, "reachable states": race.Reachable}

// raceWith checks a history with one rival going first.
func raceWith(t *testing.T, first race.Strategy, model porcupine.Model, ops []porcupine.Operation) race.Result {
	var alone *turn
	r := alone.race(t.Context(), model, race.Job{History: ops, First: first}, Options{MemoryBytes: math.MaxInt64, Parallel: 1})
	if r.Panic != nil {
		t.Fatal(r.Panic)
	}
	return r
}

// plainRegister has a get, a put and a cas. It writes this number of different values.
func plainRegister(values int, hasCAS bool) plainObject {
	return plainObject{
		init: 0,
		draw: func(random *rand.Rand, serial int, state any) request {
			switch n := random.IntN(5); {
			case n == 0 && hasCAS:
				return request{function: "cas", number: state.(int)}
			case n < 3:
				return request{function: "put", number: 1 + serial%values}
			}
			return request{function: "get"}
		},
		apply: func(state any, in request) (any, reply) {
			switch {
			case in.function == "get":
				return state, reply{number: state.(int)}
			case in.function == "put":
				return in.number, reply{}
			case in.number == state:
				return 1 + in.number%values, reply{ok: true}
			}
			return state, reply{}
		},
	}
}

// countingRegister also returns its number of puts, which its Equal ignores.
var countingRegister = plainObject{
	init:  [2]int{},
	equal: func(a, b any) bool { return a.([2]int)[0] == b.([2]int)[0] },
	draw:  plainRegister(2, false).draw,
	apply: func(state any, in request) (any, reply) {
		held := state.([2]int)
		if in.function == "get" {
			return state, reply{items: held[:]}
		}
		return [2]int{in.number, held[1] + 1}, reply{}
	},
}

func TestEachRivalReturnsWhatPorcupineReturnsIfItGoesFirst(t *testing.T) {
	histories := 1500 * *rounds
	if testing.Short() {
		histories /= 5
	}
	decided := map[string]map[search.Verdict]uint64{"levels": {}, "outputs": {}, "reachable states": {}}
	for seed := range histories {
		random := rand.New(rand.NewPCG(seed, 17))
		objects := []plainObject{plainText, plainQueue, plainLog, plainVersions, randomObject(random), randomObject(random),
			plainRegister(3, true), plainRegister(1000, seed%2 == 0), countingRegister}
		chosen := random.IntN(len(objects))
		o := objects[chosen]
		load := plainTraffic{operations: 5 + random.IntN(35), clients: 1 + random.IntN(5), effect: effects[random.IntN(3)], timeouts: 80 * random.IntN(2)}
		ops := o.history(random, load)
		for range random.IntN(2) {
			swapOutputs(random, ops)
		}

		c := &counter{limit: 20_000}
		mayMerge := chosen < len(objects)-1 // a set of states compares those after different writes, so it needs a strict Equal
		model := c.model(o, mayMerge && random.IntN(4) == 0)
		isOk := porcupine.CheckOperations(model, ops)
		if c.calls > c.limit {
			continue
		}

		c.limit = math.MaxInt
		for name, first := range rivals {
			r := raceWith(t, first, model, ops)
			if r.Verdict == search.Undecided || isOk != (r.Verdict == search.Pass) {
				t.Fatalf("seed %d: got the verdict %d after %s, and porcupine %t", seed, r.Verdict, name, isOk)
			}
			err := porcupine.Visualize(model, infoOf([][]porcupine.Operation{ops}, []race.Result{r}), io.Discard) // it replays the orders
			if err != nil {
				t.Fatalf("seed %d, %s: %v", seed, name, err)
			}
			if r.IsEarly {
				decided[name][r.Verdict]++
			}
		}
	}

	for name, verdicts := range decided {
		if verdicts[search.Pass] < histories/20 || name != "outputs" && verdicts[search.Fail] < histories/20 {
			t.Errorf("the verdicts of %s are %v, want more of each", name, verdicts)
		}
	}
}

func TestAStaleReadOfARegisterNeedsFewCallsForEachOperation(t *testing.T) {
	for seed := range 2 * *rounds {
		o := plainRegister(math.MaxInt, false)
		ops := o.history(rand.New(rand.NewPCG(seed, 18)), plainTraffic{operations: 2000, clients: 20, effect: "random", timeouts: 5 * int(seed%2)})
		isGet := func(op porcupine.Operation) bool { return op.Output.(reply).number > 0 }
		stale := 1500 + slices.IndexFunc(ops[1500:], isGet)
		isAcknowledged := func(op porcupine.Operation) bool {
			return op.Input.(request).function == "put" && op.Return != math.MaxInt64
		}
		ops[stale].Output = reply{number: ops[slices.IndexFunc(ops, isAcknowledged)].Input.(request).number}

		c := &counter{limit: 200 * len(ops)}
		got, info := CheckPorcupine(c.model(o, false), ops, 0)
		drawn := len(slices.MaxFunc(sortedOrders(info), func(a, b []int) int { return len(a) - len(b) }))
		if got != porcupine.Illegal || c.calls > c.limit || drawn < stale-100 {
			t.Errorf("seed %d: got %s after %d calls and %d operations, want Illegal near operation %d", seed, got, c.calls, drawn, stale)
		}
	}
}

// overlappingWrites returns a history in which many writes of 0 precede the overlapping writes 1 and 2, and a read follows.
func overlappingWrites(read any) (ops []porcupine.Operation) {
	for at := int64(-4000); at < 0; at += 2 {
		ops = append(ops, porcupine.Operation{Input: 0, Call: at, Return: at + 1})
	}
	return append(ops, porcupine.Operation{Input: 1, Call: 1, Return: 4}, porcupine.Operation{Input: 2, Call: 2, Return: 3},
		porcupine.Operation{Output: read, Call: 5, Return: 6})
}

func TestOneLateWriteThatEqualOverlooksFailsNoHistory(t *testing.T) {
	type state struct{ value, writes int }
	model := porcupine.Model{
		Init:  func() any { return state{} },
		Equal: func(a, b any) bool { return a.(state).value == b.(state).value },
		Step: func(held, input, output any) (bool, any) {
			s := held.(state)
			switch input {
			case nil:
				return output == s, s
			case 0:
				return true, s
			}
			return true, state{s.value + input.(int) - 1, s.writes + 1}
		},
	}

	for name, first := range rivals {
		r := raceWith(t, first, model, overlappingWrites(state{1, 2}))
		if r.Verdict != search.Pass {
			t.Errorf("got the verdict %d after %s, want Pass", r.Verdict, name)
		}
	}
}

func TestOneLateWriteThatModifiesItsStateFailsNoHistory(t *testing.T) {
	type box struct {
		inner *box
		items []int
	}
	model := porcupine.Model{
		Init: func() any {
			b := &box{}
			for range 12 {
				b = &box{inner: b}
			}
			return b
		},
		Step: func(state, input, output any) (bool, any) {
			b := state.(*box)
			for b.inner != nil {
				b = b.inner
			}
			if input != nil && input != 0 {
				b.items = append(b.items, input.(int))
			}
			return input != nil || equalItems(b.items, output), state
		},
	}

	ops := overlappingWrites([]int{1, 2}) // porcupine tries this order first, and the search by levels does not
	for name, first := range rivals {
		r := raceWith(t, first, model, ops)
		if r.Verdict != search.Pass || !porcupine.CheckOperations(model, ops) {
			t.Errorf("got the verdict %d after %s, want Pass from both checkers", r.Verdict, name)
		}
	}
}
