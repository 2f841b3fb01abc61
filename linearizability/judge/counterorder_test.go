package judge

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"raftlab/linearizability"
)

func TestOnlyTheCountersOfJepsenKeepItsBounds(t *testing.T) {
	const records = `{"client":0,"op":"add","value":%d,"call":0,"return":50} {"client":0,"op":"add","value":1,"call":1,"return":2}
{"client":1,"op":"read","output":%d,"call":10,"return":20} {"client":1,"op":"read","output":%d,"call":30,"return":40}`
	const returning = `{"op":"add","value":1,"output":1,"call":0,"return":5} {"op":"add","value":1,"output":%d,"call":10,"return":20}`
	events := "{:process 0 :type :invoke :f :add :value 1}\n" + history("1|read|nil|ok|1", "1|read|nil|ok|0")
	ask(t, map[string]question{
		"forwards":             {fmt.Sprintf(records, 1, 1, 2), Options{}, "PASS", "1 by raftlab's own checker, which needed no search"},
		"backwards":            {fmt.Sprintf(records, 1, 2, 1), Options{}, "FAIL", "the count had reached 2"},
		"two amounts":          {fmt.Sprintf(records, 5, 1, 6), Options{}, "PASS", "1 of 1 object checked by porcupine"},
		"half an amount":       {fmt.Sprintf(records, 5, 1, 3), Options{}, "FAIL", "use --model counter"},
		"only the bounds":      {fmt.Sprintf(records, 1, 2, 1), Options{Model: "counter"}, "PASS", ""},
		"Jepsen":               {events, Options{}, "PASS", "--model linearizable-counter is stricter"},
		"Jepsen, strictly":     {events, Options{Model: linearizableCounter}, "FAIL", ""},
		"Jepsen with a rule":   {strings.ReplaceAll(events, "}", " :node 1}"), Options{Map: "node=ignore"}, "PASS", "is stricter"},
		"other fields":         {strings.ReplaceAll(events, ":process", ":worker"), Options{Map: "worker=client"}, "FAIL", ""},
		"other types":          {strings.ReplaceAll(events, ":invoke", ":begin"), Options{Map: "type:begin=invoke"}, "FAIL", ""},
		"op in the place of f": {strings.ReplaceAll(events, ":f ", ":op "), Options{}, "FAIL", ""},
		"counts":               {fmt.Sprintf(returning, 2), Options{}, "PASS", ""},
		"one count twice":      {fmt.Sprintf(returning, 1), Options{}, "UNKNOWN", "--map add/output=MEANING"},
		"declared as counts":   {fmt.Sprintf(returning, 1), Options{Map: "add/output=current"}, "FAIL", ""},
	})
}

// The times have many ties, and some reads are off by one addition.
func TestACounterGetsTheVerdictOfPorcupine(t *testing.T) {
	model := porcupine.Model{
		Init: func() any { return 0 },
		Step: func(state, amount, count any) (bool, any) {
			return count == nil || count == state, state.(int) + amount.(int)
		},
	}

	tally := map[string]int{}
	for seed := range either[uint64](testing.Short(), 1500, 20_000) {
		r := rand.New(rand.NewPCG(seed, 4))
		amounts := [][]int{{1}, {-3}, {1, 2, -1}}[seed%3]
		var ops []operation
		var plain []porcupine.Operation
		sum := 0
		for i := range 12 {
			op := operation{ID: int64(i + 1), Process: i, Key: "x", Kind: "add", Call: time.Duration(10 + i), Return: time.Duration(10 + i + r.IntN(5))}
			op.Outcome = linearizability.OK
			p := porcupine.Operation{Input: 0, Call: int64(op.Call), Return: int64(op.Return)}
			amount := amounts[r.IntN(len(amounts))]
			if r.IntN(2) == 0 {
				p.Output = sum + amount*[]int{0, 0, 0, 0, 0, -1, -1, 1}[r.IntN(8)]
				op.Kind = "read"
				op.Got = new(fmt.Sprint(p.Output))
			} else {
				p.Input = amount
				op.Value = strconv.Itoa(amount)
				sum += amount
			}
			if op.Kind == "add" && r.IntN(5) == 0 {
				op.Outcome = linearizability.Unknown
				p.Return = math.MaxInt64
			}
			ops = append(ops, op)
			plain = append(plain, p)
		}

		got := linearizableCounters(t.Context(), ops, Options{Initial: new("0")})
		want := either(porcupine.CheckOperations(model, plain), linearizability.Pass, linearizability.Fail)
		if got.Verdict != want && observed(ops) {
			t.Fatalf("seed %d: porcupine says %s, but the verdict is %s: %s\n%v", seed, want, got.Verdict, got.Reason, plain)
		}
		tally[fmt.Sprintf("%v%s%d", amounts, want, len(got.Checks))]++
	}

	for _, amounts := range []string{"[1]", "[-3]", "[1 2 -1]"} {
		if tally[amounts+"PASS2"] < 5 || tally[amounts+"FAIL2"] < 5 {
			t.Errorf("the verdicts are %v, want many of both kinds within the bounds", tally)
		}
	}
}
