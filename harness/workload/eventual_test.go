package workload

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/internal/history/models"
	"raftlab/linearizability"
	"raftlab/linearizability/judge"
)

func promising(t *testing.T, model string) Workload {
	t.Helper()
	w, err := Find(models.Workload(model))
	if err == nil {
		w, err = w.JudgedBy(judge.Options{Model: model})
	}
	if err != nil {
		t.Fatal(err)
	}
	return w
}

// ended returns the result for the history of a run whose final reads may wait so long. The checkers of the run must agree with it.
func ended(t *testing.T, model, wait string, ops []linearizability.Operation) judge.Result {
	t.Helper()
	header := linearizability.Header{Meta: map[string]string{"system": "test", models.ModelNote: model, models.WaitNote: wait}}
	r, err := judge.History(t.Context(), linearizability.History{Header: header, Operations: ops}, judge.Options{})
	f := promising(t, model).Checkers[0].Check(judge.WithHeader(t.Context(), header), ops)
	if err != nil || r.Model != model || r.Verdict != f.Verdict {
		t.Fatalf("the history is %s as the model %q with the error %v, but a run with the model %s finds %+v", r.Verdict, r.Model, err, model, f)
	}
	return r
}

// withFinals is script for lines that may begin with the node of a final read, as in "n2: get = 1".
func withFinals(lines ...string) []linearizability.Operation {
	nodes := make([]string, len(lines))
	for i, line := range lines {
		if node, rest, final := strings.Cut(line, ": "); final {
			nodes[i], lines[i] = node, rest
		}
	}
	ops := script(lines...)
	for i := range ops {
		op := &ops[i]
		if nodes[i] != "" {
			op.Node, op.Phase = nodes[i], "final reads"
		}
		if op.Kind == linearizability.CAS {
			op.Expect, op.Value, _ = strings.Cut(op.Value, " ")
			op.Swapped, op.Got = op.Outcome == linearizability.OK && op.Got == nil, nil
		}
	}
	return ops
}

func TestEachRuleOfTheEventualModelsHasASentence(t *testing.T) {
	const registers, pass, fail, unknown = models.EventualRegisters, linearizability.Pass, linearizability.Fail, linearizability.Undecided
	for _, c := range []struct {
		model, wait string
		verdict     linearizability.Verdict
		says, lines string
	}{
		{registers, "", pass, "", "put 1; put 2; get = 1; get; n1: get = 2; n2: get = 2"},
		{registers, "", pass, "", "put 1; +put 2; n1: get = 1"},
		{registers, "", pass, "", "?put 1; put 2; n1: get = 1"},
		{registers, "", pass, "", "put 1; ?delete; put 2; n1: get"},
		{registers, "", pass, "", "put 1; ?put 2; get = 2; n1: get = 1"},
		{registers, "", pass, "", "put 1; cas 1 2 = refused; n1: get = 1"},
		{registers, "", fail, "put 2 (#2 at n1) was acknowledged but is lost", "put 1; put 2; get = 2; n1: get = 1; n2: get = 1"},
		{registers, "", fail, "is lost", "put 1; n1: get"},
		{registers, "", fail, "is lost", "delete; put 1; n1: get"},
		{registers, "", fail, "is lost", "put 1; delete; n1: get = 1"},
		{registers, "", fail, "is lost", "?put 1; get = 1; put 2; n1: get = 1"},
		{registers, "", fail, "is lost", "put 1; +cas 1 2; n1: get = 1"},
		{registers, "", fail, "both swapped", "put 1; cas 1 2; cas 1 3; n1: get = 3"},
		{registers, "", fail, "ever wrote 7", "put 1; get = 7; n1: get = 1"},
		{registers, "", fail, "ever wrote 7", "put 1; cas 7 2; n1: get = 2"},
		{registers, "", fail, "had failed", "put 1; !put 2; get = 2; n1: get = 1"},
		{registers, "", fail, "before put 1", "get = 1; put 1; n1: get = 1"},
		{registers, "", unknown, "did not wait", "put 1; put 2; n1: get = 2; n2: get = 1"},
		{registers, "", unknown, "end the test with a read", "put 1; get = 1; put 2"},
		{registers, "1s", unknown, "before the convergence deadline of 1s", "put 1; put 2; get = 1"},
		{registers, "1s", unknown, "before the convergence deadline of 1s", "put 1; put 2; n1: get = 1; n2: get = 1"},
		{registers, "1s", pass, "", "put 1; put 2; n1: get = 1; n2: get = 1; n1: get = 2; n2: get = 2"},
		{registers, "20ms", fail, "is lost", "put 1; put 2; n1: get = 1; n2: get = 1; n1: get = 1; n2: get = 1"},
		{registers, "20ms", fail, "do not agree", "put 1; +put 2; n1: get = 1; n2: get = 2; n1: get = 1; n2: get = 2"},
		{"eventual-set", "1s", pass, "", `add a; read = []; n1: read = ["a"]; n2: read = []; n2: read = ["a"]`},
		{"eventual-set", "20ms", fail, "do not agree", `add a; n1: read = []; n2: read = ["a"]; n1: read = []; n2: read = ["a"]`},
		{"eventual-set", "10ms", fail, "no node shows it", `add a; add b; n1: read = ["b"]; n1: read = ["b"]`},
		{"eventual-set", "10ms", fail, "no operation added", `add a; read = ["x"]; n1: read = ["a"]`},
		{"final-set", "10ms", pass, "", `add a; read = ["x"]; n1: read = ["a"]`},
		{"final-set", "20ms", fail, "do not agree", `add a; n1: read = []; n2: read = ["a"]; n1: read = []; n2: read = ["a"]`},
		{"g-counter", "1s", pass, "", "add 4; n1: read = 0; n2: read = 4; n1: read = 4"},
		{"g-counter", "10ms", fail, "the additions give 4", "add 4; n1: read = 0; n1: read = 0"},
		{"g-counter", "20ms", fail, "do not agree", "add 4; ?add 1; n1: read = 4; n2: read = 5; n1: read = 4; n2: read = 5"},
		{"at-least-once-queue", "1s", pass, "", "enqueue a; n1: dequeue; n1: dequeue = a; n1: dequeue = a; n1: dequeue"},
		{"at-least-once-queue", "1s", pass, "", "enqueue a; enqueue b; ?dequeue; dequeue = b; n1: dequeue"},
		{"at-least-once-queue", "1s", unknown, "before the convergence deadline of 1s", "enqueue a; n1: dequeue"},
		{"unordered-queue", "10ms", fail, "is lost", "enqueue a; n1: dequeue; n1: dequeue"},
		{"credit-bank", "", fail, "must be 500", `transfer {"from":0,"to":1,"amount":5}; read = [95,100,100,100,100]`},
	} {
		r := ended(t, c.model, c.wait, withFinals(strings.Split(c.lines, "; ")...))
		if r.Verdict != c.verdict || !strings.Contains(r.Reason, c.says) {
			t.Errorf("%s, %s: the verdict is %s: %s; want %s: %s", c.model, c.lines, r.Verdict, r.Reason, c.verdict, c.says)
		}
	}
}

// laggingHistory simulates registers whose reads return any earlier value, and adds a final read of each key.
func laggingHistory(t *testing.T, seed uint64, loses bool) []linearizability.Operation {
	r, past, now := rand.New(rand.NewPCG(seed, 4)), map[string][]*string{}, map[string]string{}
	ops := object{workload: promising(t, models.EventualRegisters), change: func(op linearizability.Operation, before, after string,
		got *string) (string, *string) {
		if op.Kind == linearizability.Get {
			past[op.Key] = append(past[op.Key], got)
			got = past[op.Key][r.IntN(len(past[op.Key]))]
		} else if loses && op.Kind == linearizability.Put && r.IntN(10) == 0 {
			after = before
		}
		now[op.Key] = after
		return after, got
	}}.run(t, 2000, 10, seed)
	for _, key := range linearizability.ByKey(slices.Clone(ops)) {
		n := len(ops) + 1
		read := linearizability.Operation{ID: int64(n), Process: 1000 + n, Node: "n1", Phase: "final reads", Kind: linearizability.Get,
			Key:  key[0].Key,
			Call: time.Hour, Return: time.Hour + 1, Result: linearizability.Result{Outcome: linearizability.OK}}
		_, read.Got = applyRegister(now[read.Key], &read)
		ops = append(ops, read)
	}
	return ops
}

func TestStaleRegistersPassUnlessTheyLoseWrites(t *testing.T) {
	for seed := range uint64(5) {
		if r := ended(t, models.EventualRegisters, "", laggingHistory(t, seed, false)); r.Verdict != linearizability.Pass {
			t.Errorf("seed %d: %s: %s", seed, r.Verdict, r.Reason)
		}
		if r := ended(t, models.EventualRegisters, "", laggingHistory(t, seed, true)); r.Violations[linearizability.LostWrite] == 0 {
			t.Errorf("seed %d: the violations are %v, want a lost write", seed, r.Violations)
		}
	}
}

func TestACounterPassesUnlessItLosesAnAddition(t *testing.T) {
	forgets := func(op linearizability.Operation, before, after string, got *string) (string, *string) {
		if op.ID%20 == 0 {
			return before, got
		}
		return after, got
	}
	for want, o := range map[linearizability.Verdict]object{linearizability.Pass: {workload: Counters},
		linearizability.Fail: {workload: Counters, change: forgets}} {
		if r := ended(t, "counter", "", o.run(t, 500, 5, 1)); r.Verdict != want {
			t.Errorf("seed 1: the verdict is %s: %s; want %s", r.Verdict, r.Reason, want)
		}
	}
}
