package jit

import (
	"cmp"
	"flag"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/anishathalye/porcupine"
)

var rounds = flag.Uint64("rounds", 1, "multiplies the number of random histories")

var unlimited = Limits{MemoryBytes: 1 << 30, Proceed: func(int64) bool { return true }}

// shape describes the clients of a correct register.
type shape struct {
	operations, values int
	spread             int // how many operations can take effect between the call and the effect of an operation, and again before its return
	unknowns, swaps    int // of 100 writes, and of 100 operations
}

// correct returns a linearizable history, in which many times are equal.
func (s shape) correct(random *rand.Rand) (ops []Operation) {
	var held int32
	for i := range int64(s.operations) {
		reach := int64(2*s.spread + 2)
		op := Operation{Kind: Read, Expect: held, Call: 2*i - random.Int64N(reach), Return: 2*i + random.Int64N(reach)}
		switch {
		case random.IntN(100) < s.swaps:
			op.Kind, op.Value = Swap, s.value(random)
			if random.IntN(3) == 0 {
				op.Expect = s.value(random)
			}
		case random.IntN(2) == 0:
			op.Kind, op.Value = Put, s.value(random)
		}

		applies := op.Kind == Put || op.Kind == Swap && op.Expect == held
		switch {
		case op.writes() && random.IntN(100) < s.unknowns:
			op.Return, applies = Never, applies && random.IntN(3) > 0
		case op.Kind == Swap && !applies:
			op.Kind = Refusal
		}
		if applies {
			held = op.Value
		}
		ops = append(ops, op)
	}
	slices.SortStableFunc(ops, func(a, b Operation) int { return cmp.Compare(a.Call, b.Call) })
	return ops
}

func (s shape) value(random *rand.Rand) int32 { return random.Int32N(int32(s.values)) }

func byPorcupine(ops []Operation) Verdict {
	var history []porcupine.Operation
	for i := range ops {
		history = append(history, porcupine.Operation{Input: &ops[i], Call: ops[i].Call, Return: ops[i].Return})
	}
	passes := porcupine.CheckOperations(porcupine.Model{
		Init: func() any { return int32(0) },
		Step: func(state, input, _ any) (bool, any) {
			op := input.(*Operation)
			switch found := state == op.Expect; {
			case op.Kind == Put || op.Kind == Swap && found:
				return true, op.Value
			case op.Kind == Swap:
				return op.Return == Never, state
			default:
				return found == (op.Kind == Read), state
			}
		},
	}, history)
	return map[bool]Verdict{true: Pass, false: Fail}[passes]
}

// With -rounds 50, this test compares a million histories.
func TestTheSearchAgreesWithPorcupine(t *testing.T) {
	histories := 20_000 * *rounds
	verdicts := map[Verdict]uint64{}
	for seed := range histories {
		random := rand.New(rand.NewPCG(seed, 1))
		s := shape{operations: 6 + random.IntN(18), values: 2 + random.IntN(4), spread: random.IntN(5), unknowns: random.IntN(40), swaps: random.IntN(80)}
		ops := s.correct(random)
		for range 1 + random.IntN(5) {
			op := &ops[random.IntN(len(ops))]
			op.Expect, op.Value = s.value(random), s.value(random)
		}

		got, want := Search(ops, unlimited).Verdict, byPorcupine(ops)
		if got != want {
			t.Fatalf("seed %d: the verdict is %d, but that of porcupine is %d: %+v", seed, got, want, ops)
		}
		verdicts[want]++
	}
	if min(verdicts[Pass], verdicts[Fail]) < histories*2/5 {
		t.Errorf("%d histories pass and %d fail, want at least two fifths of each", verdicts[Pass], verdicts[Fail])
	}
	t.Logf("%d histories pass and %d fail", verdicts[Pass], verdicts[Fail])
}

// The search asks for a relaxation only at a dead end, which a small correct history hardly has. So this test asks at each return.
func TestNoRelaxationRefutesACorrectHistory(t *testing.T) {
	for seed := range 150 * *rounds {
		random := rand.New(rand.NewPCG(seed, 2))
		ops := shape{operations: 50, values: 2 + random.IntN(4), spread: random.IntN(4), unknowns: random.IntN(20), swaps: random.IntN(80)}.correct(random)
		s := newSweep(newHistory(ops), &meter{proceed: unlimited.Proceed})
		s.width = 4
		for returned := range s.returns {
			if s.refutes(ops, returned, effort(returned%2)) {
				t.Fatalf("seed %d: a relaxation refutes return %d of %+v", seed, returned, ops)
			}
		}
	}
}

// within returns limits that end the search after so many steps for each operation.
func within(stepsPerOperation int, ops []Operation) Limits {
	return Limits{MemoryBytes: 1 << 30, Proceed: func(steps int64) bool { return steps < int64(stepsPerOperation*len(ops)) }}
}

func TestLongHistoriesOfManyClientsNeedFewStepsForEachOperation(t *testing.T) {
	for _, spread := range []int{3, 25, 150} {
		ops := shape{operations: 5000, values: 5, spread: spread, unknowns: 10, swaps: 30}.correct(rand.New(rand.NewPCG(1, 3)))
		verdict := Search(ops, within(1000, ops)).Verdict
		if verdict != Pass {
			t.Errorf("with a spread of %d, the verdict on a correct history is %d, want %d", spread, verdict, Pass)
		}

		// A sixth value is written early, and read long after it was overwritten.
		ops[1000] = Operation{Kind: Put, Value: 5, Call: ops[1000].Call, Return: ops[1000].Call + 1}
		ops[4000] = Operation{Kind: Read, Expect: 5, Call: ops[4000].Call, Return: ops[4000].Call + 1}
		r := Search(ops, within(1000, ops))
		if r.Verdict != Fail || r.FailsAt != ops[4000].Return {
			t.Errorf("with a spread of %d, a stale read gets the verdict %d at %d, want %d at %d", spread, r.Verdict, r.FailsAt, Fail, ops[4000].Return)
		}
	}
}

func TestAWriteOfUnknownOutcomeExplainsOnlyOneOfTwoDistantReads(t *testing.T) {
	ops := shape{operations: 3000, values: 5, spread: 10, unknowns: 20, swaps: 30}.correct(rand.New(rand.NewPCG(1, 4)))
	ops[100] = Operation{Kind: Put, Value: 5, Call: ops[100].Call, Return: Never}
	for i, want := range []Verdict{Pass, Fail} {
		at := 1000 + 1500*i
		ops[at] = Operation{Kind: Read, Expect: 5, Call: ops[at].Call, Return: ops[at].Call + 1}
		verdict := Search(ops, within(20_000, ops)).Verdict
		if verdict != want {
			t.Errorf("with %d reads of the value, the verdict is %d, want %d", i+1, verdict, want)
		}
	}
}

func TestASearchThatMayNotProceedIsUndecided(t *testing.T) {
	ops := shape{operations: 5000, values: 5, spread: 5, unknowns: 10, swaps: 30}.correct(rand.New(rand.NewPCG(1, 5)))
	verdict := Search(ops, within(1, ops)).Verdict
	if verdict != Undecided {
		t.Errorf("the verdict is %d, want %d", verdict, Undecided)
	}
}
