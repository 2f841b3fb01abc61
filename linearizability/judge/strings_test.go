package judge

import (
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"raftlab/linearizability"
)

// overlappingCall returns the operation that takes effect as number i, with up to `spread` others before and after it.
func overlappingCall(random *rand.Rand, i, spread int) operation {
	at := 10 * (i + spread + 1)
	return operation{ID: int64(i + 1), Process: i, Key: "k", Result: linearizability.Result{Outcome: linearizability.OK},
		Call: time.Duration(at - random.IntN(10*spread+1)), Return: time.Duration(at + random.IntN(10*spread+1))}
}

func TestTextsGetTheVerdictOfAModelWithAStateForEachText(t *testing.T) {
	plain := porcupine.Model{
		Init: func() any { return "" },
		Step: func(state, input, _ any) (bool, any) {
			switch op := input.(operation); op.Kind {
			case linearizability.Get:
				return state == *op.Got, state
			case linearizability.Put:
				return true, op.Value
			default:
				return true, state.(string) + op.Value
			}
		},
	}

	verdicts := map[linearizability.Verdict]int{}
	for seed := range uint64(1500) {
		random := rand.New(rand.NewPCG(seed, 1))
		var ops []operation
		held := []string{""}
		for i := range 9 {
			op := overlappingCall(random, i, 2)
			text := held[len(held)-1]
			op.Kind, op.Value = "append", []string{"a", "b", "ab", ""}[random.IntN(4)]
			switch n := random.IntN(10); {
			case n < 4 || i == 0:
				op.Kind, op.Value, op.Got = linearizability.Get, "", &held[max(0, len(held)-1-random.IntN(4))]
			case n == 4:
				op.Kind, held = linearizability.Put, append(held, op.Value)
			default:
				held = append(held, text+op.Value)
			}
			if op.Kind != linearizability.Get && random.IntN(5) == 0 {
				op.Outcome = linearizability.Unknown
			}
			ops = append(ops, op)
		}

		want := linearizability.CheckModel(t.Context(), ops, plain, linearizability.Options{}).Verdict
		got := texts(t.Context(), ops, Options{})
		if got.Verdict != want {
			t.Fatalf("seed %d: got %s (%s), want %s", seed, got.Verdict, got.Reason, want)
		}
		verdicts[want]++
	}
	if min(verdicts[linearizability.Pass], verdicts[linearizability.Fail]) < 300 {
		t.Errorf("the verdicts are %v, want at least a fifth of each", verdicts)
	}
}

func TestTwelveAppendsInTheReverseOrderOfTheirCallsNeedFewSteps(t *testing.T) {
	var ops []operation
	var reversed strings.Builder
	for i := range 12 {
		ops = append(ops, operation{ID: int64(i + 1), Process: i, Key: "k", Kind: "append", Value: "<" + strconv.Itoa(i) + ">",
			Call: time.Duration(i + 1), Return: 20, Result: linearizability.Result{Outcome: linearizability.OK}})
		reversed.WriteString("<" + strconv.Itoa(11-i) + ">")
	}
	ops = append(ops, operation{ID: 13, Key: "k", Kind: linearizability.Get, Call: 21, Return: 22,
		Result: linearizability.Result{Outcome: linearizability.OK, Got: new(reversed.String())}})

	r := texts(t.Context(), ops, Options{Limits: linearizability.Options{Steps: 100_000}})
	if r.Verdict != linearizability.Pass {
		t.Errorf("got %s (%s), want PASS", r.Verdict, r.Reason)
	}
}
