package judge

import (
	"fmt"
	"math/rand/v2"
	"slices"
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
	histories := either(testing.Short(), 1000, 3000)
	for seed := range uint64(histories) {
		random := rand.New(rand.NewPCG(seed, 1))
		var ops []operation
		held := []string{""}
		for i := range 9 {
			op := overlappingCall(random, i, 2)
			text := held[len(held)-1]
			op.Kind, op.Value = "append", []string{"a", "b", "ab", ""}[random.IntN(4)]
			if seed%2 == 0 && random.IntN(4) > 0 { // most are unique, and some contain others
				op.Value += strconv.Itoa(i % 7)
			}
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
	if min(verdicts[linearizability.Pass], verdicts[linearizability.Fail]) < histories/5 {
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

// mitRecords returns the operations of one client in MIT's labs of 2024. Each has the form "function|input|output".
func mitRecords(ops ...string) (text string) {
	for i, op := range ops {
		parts := strings.Split(op, "|")
		text += fmt.Sprintf(`{"ClientId":0,"Input":{"Op":%s,"Key":"0","Value":%q},"Call":%d,"Output":{"Value":%q},"Return":%d}`+"\n",
			parts[0], parts[1], 10*i+10, parts[2], 10*i+15)
	}
	return text
}

func TestTheLabsOfMITMayPutTheEmptyTextAndReturnTheOldOne(t *testing.T) {
	ask(t, map[string]question{
		"empty puts":         {mitRecords("1||", "2|a|", "2|b|", "0||ab", "1||", "0||"), Options{}, "PASS", ""},
		"a lost empty put":   {mitRecords("1||", "2|a|", "1||", "2|b|", "0||ab"), Options{}, "FAIL", ""},
		"delete and put":     {mitRecords("1||", "2|a|", "2|b|", "0||b"), Options{}, "UNKNOWN", "--map Input.Op:1=delete,Input.Op:2=put"},
		"another function 3": {mitRecords("1|a|", "2|b|", "3|c|", "0||ab"), Options{}, "REFUSED", "--map Input.Op:3=MEANING"},
		"a declared 3":       {mitRecords("1|a|", "2|b|", "3|c|", "0||c"), Options{Map: "Input.Op:3=put"}, "PASS", ""},
		"the old text":       {mitRecords("1||", "3|a|", "3|b|a", "0||ab"), Options{}, "PASS", ""},
		"a wrong old text":   {mitRecords("1||", "3|a|", "3|b|", "0||ab"), Options{}, "FAIL", ""},
	})
}

func TestAppendsOfTwentyClientsNeedFewStepsForEachOperation(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 3))
	var ops []operation
	var held string
	for i := range 3000 {
		op := overlappingCall(random, i, 10)
		op.Kind, op.Value = "append", fmt.Sprint(i, " ")
		switch n := random.IntN(100); {
		case n < 30:
			op.Kind, op.Value, op.Got = linearizability.Get, "", new(held)
		case n < 35:
			op.Kind, held = linearizability.Put, op.Value
		case n == 35:
			op.Outcome = linearizability.Unknown
			fallthrough
		default:
			held += op.Value
		}
		ops = append(ops, op)
	}

	limits := Options{Limits: linearizability.Options{Steps: 500 * 3000}}
	correct := texts(t.Context(), ops, limits)
	last := slices.IndexFunc(ops, func(op operation) bool { return op.ID > 2900 && op.Got != nil })
	ops[last].Got = ops[slices.IndexFunc(ops, func(op operation) bool { return op.ID > 2800 && op.Got != nil })].Got
	stale := texts(t.Context(), ops, limits)
	if correct.Verdict != linearizability.Pass || stale.Verdict != linearizability.Fail || stale.Violation.Operations[0].Number != ops[last].ID {
		t.Errorf("got %s (%s) and %s (%s), want PASS, and FAIL for operation %d", correct.Verdict, correct.Reason, stale.Verdict, stale.Reason, ops[last].ID)
	}
}

func TestAFailOfATextNamesTheWriteAndShowsThePlace(t *testing.T) {
	const abc = "2|<a>|,2|<b>|,2|<c>|,"
	for ops, says := range map[string]string{
		abc + "0||<a><b><b><c>":                    `(line 4) shows append <b> (line 2) twice: the text has "<a><b>" followed by "<b><c>" at byte 6`,
		abc + "2|<b>|,0||<a><b><c><b><b>":          "append <b> (line 2) too often, since only 2 appends",
		abc + "0||<a><c>":                          `shows that append <b> (line 2) is lost, although it was acknowledged`,
		abc + "0||<a><b><c>,0||<a><c>":             `the text goes on without it, and has "<a>" followed by "<c>" at byte 3`,
		abc + "0||<a><b>":                          "does not show append <c> (line 3), although it was acknowledged",
		abc + "0||<a><b><c>,0||<a><b>":             "(line 5) is stale: it does not show append <c> (line 3)",
		abc + "0||<a><c><b>":                       "shows append <b> (line 2) after append <c> (line 3)",
		abc + "0||<a><b><c><d>,2|<d>|":             "shows append <d> (line 5), which began only",
		abc + "0||<a><b<c>":                        `no sequence of the writes makes: it has "<a>" followed by "<b<c>" at byte 3`,
		abc + "1|<d>|,0||<d>,0||<a><b><c>":         "(line 6) is stale: it does not show put <d> (line 4)",
		"0||,1||,3|<a>|,3|<b>|<a>,3|<c>|<a><b><b>": "(line 5) shows append <b> (line 4) twice",
	} {
		ask(t, map[string]question{ops: {mitRecords(strings.Split(ops, ",")...), Options{}, "FAIL", says}})
	}
}

// smallTexts returns a history in which a write may be lost, doubled or early, and a read may be stale.
func smallTexts(random *rand.Rand) (ops []operation) {
	held := []string{""}
	for i := range 9 {
		op := overlappingCall(random, i, 2)
		op.Kind, op.Value = "append", []string{"a", "ab", ""}[random.IntN(3)]
		if random.IntN(5) > 0 {
			op.Value = fmt.Sprint("<", i, ">")
		}

		text := held[len(held)-1]
		switch n := random.IntN(30); {
		case n < 11:
			op.Kind, op.Value, op.Got = linearizability.Get, "", &held[max(0, len(held)-1-random.IntN(2)*random.IntN(3))]
		case n < 15:
			op.Kind, held = linearizability.Put, append(held, op.Value)
		case n == 15:
			held = append(held, text+strings.Repeat(op.Value, 2*random.IntN(2)))
		case n == 16:
			held = append(held, op.Value+text)
		default:
			held = append(held, text+op.Value)
		}
		if op.Kind != linearizability.Get && random.IntN(5) == 0 {
			op.Outcome = []linearizability.Outcome{linearizability.Unknown, linearizability.Failed}[random.IntN(5)/4]
		}
		ops = append(ops, op)
	}
	return ops
}

func TestTheRulesForTextsFindMostViolationsAndNoOthers(t *testing.T) {
	var failed, named int
	for seed := range uint64(either(testing.Short(), 1000, 10_000)) {
		ops := smallTexts(rand.New(rand.NewPCG(seed, 4)))
		begin := []string{"", "", "", "a"}[seed%4]
		want := searchTexts(t.Context(), ops, begin, linearizability.Options{})
		got, isFound := contradictingTexts(t.Context(), ops, begin)
		if isFound && want.Verdict != linearizability.Fail {
			t.Fatalf("seed %d: the search says %s (%s), and the rules: %s", seed, want.Verdict, want.Reason, got.Reason)
		}

		if want.Verdict == linearizability.Fail && begin == "" {
			failed++
			named += either(isFound, 1, 0)
		}
	}
	if failed < 100 || named < failed*85/100 {
		t.Errorf("the rules name %d of %d violations", named, failed)
	}
	t.Logf("the rules name %d of %d violations", named, failed)
}
