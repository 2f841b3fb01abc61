package workload

import (
	"strings"
	"testing"
	"time"

	"raftlab/internal/testenv"
	"raftlab/linearizability"
)

// script turns lines into operations on one object. Each line is "function input = output", where input and output may be
// missing. An operation takes 5 ms, and begins 10 ms after the previous operation. If the line begins with "+", the operation
// begins together with the previous operation. If the line begins with "?", the outcome is unknown, and if it begins with
// "!", the outcome is failed.
func script(lines ...string) []linearizability.Operation {
	var ops []linearizability.Operation
	at := 10 * time.Millisecond
	for i, line := range lines {
		op := linearizability.Operation{ID: int64(i + 1), Process: i, Node: "n1", Key: "x", Result: linearizability.Result{Outcome: linearizability.OK}}
		for ; strings.ContainsAny(line[:1], "+?!"); line = line[1:] {
			switch line[0] {
			case '+':
				at -= 10 * time.Millisecond
			case '?':
				op.Outcome = linearizability.Unknown
			case '!':
				op.Outcome = linearizability.Failed
			}
		}
		call, output, answered := strings.Cut(line, " = ")
		function, input, _ := strings.Cut(call, " ")
		op.Kind, op.Value = linearizability.Kind(function), input
		if answered {
			op.Got = &output
		}
		op.Call, op.Return = at, at+5*time.Millisecond
		at += 10 * time.Millisecond
		ops = append(ops, op)
	}
	return ops
}

func TestPlantedViolationsAreFoundAndNamed(t *testing.T) {
	for _, c := range []struct {
		workload Workload
		name     string
		ops      []linearizability.Operation
		reason   string // empty if the history is correct
	}{
		{Lists, "lost", script("append a", "append b", `read = ["b"]`), "read (#3 at n1) does not show a, although append a (#1 at n1) was acknowledged 15 ms before the read began; no read ever showed a"},
		{Lists, "stale", script("append a", `read = ["a"]`, "read = []"), "read (#3 at n1) is stale"},
		{Lists, "duplicated", script("append a", `read = ["a","a"]`), "shows a twice"},
		{Lists, "reordered", script("append a", "append b", `read = ["b","a"]`), "a read shows b but does not show a before it, although append a (#1 at n1) was acknowledged"},
		{Lists, "two reads show the elements in different orders", script("append a", "+append b", `read = ["b","a"]`, `read = ["a","b"]`), "in different orders"},
		{Lists, "a read shows an element before its append", script(`read = ["a"]`, "append a"), "read (#1 at n1) shows a, although append a (#2 at n1) began only 5 ms later"},
		{Lists, "a read shows a failed append", script("!append a", `read = ["a"]`), "append a (#1 at n1) had failed"},
		{Lists, "an append of unknown outcome takes effect late", script("?append a", "read = []", `read = ["a"]`), ""},
		{Sets, "lost", script("add a", "add b", `read = ["b"]`), "no read ever showed a"},
		{Sets, "stale", script("add a", `read = ["a"]`, "add b", `read = ["a"]`, `read = ["b","a"]`), "read (#4 at n1) is stale: it does not show b"},
		{Sets, "a read shows an element that was never added", script("add a", `read = ["x","a"]`), "shows x, which no operation added"},
		{Sets, "two reads show different elements", script("add a", "+add b", `read = ["a"]`, `+read = ["b"]`), "each show elements that the other one lacks"},
		{Sets, "two reads show the elements in different orders", script("add a", "+add b", `read = ["a","b"]`, `read = ["b","a"]`), ""},
		{Queues, "lost", script("enqueue a", "enqueue b", "dequeue = b"), "enqueue a (#1 at n1) is lost: dequeue (#3 at n1) returned b"},
		{Queues, "an element is lost at the end", script("enqueue a", "dequeue"), "enqueue a (#1 at n1) is lost: dequeue (#2 at n1) returned nothing"},
		{Queues, "a dequeue of unknown outcome removed the element", script("enqueue a", "?dequeue", "dequeue"), ""},
		{Queues, "a dequeue of unknown outcome removes only one element", script("enqueue a", "enqueue b", "?dequeue", "dequeue"), "1 dequeues of unknown outcome cannot have removed all 2"},
		{Queues, "delivered twice", script("enqueue a", "dequeue = a", "dequeue = a"), "delivered twice"},
		{Queues, "reordered", script("enqueue a", "enqueue b", "dequeue = b", "dequeue = a"), "the order is wrong"},
		{Queues, "a dequeue finds nothing in a queue with an element", script("enqueue a", "dequeue", "dequeue = a"), "although the queue was not empty at any time during this call"},
		{Queues, "a dequeue returns an element that was never enqueued", script("dequeue = a"), "which no operation enqueued"},
		{Locks, "two clients hold the lock at the same time", script("acquire 1000 = 1", "acquire 1000 = 2"), "two clients hold the lock: acquire 1000 (#2 at n1) returned 2, although acquire 1000 (#1 at n1) returned 1"},
		{Locks, "a lock is granted again after its release", script("acquire 1000 = 1", "release 1", "acquire 1000 = 2"), ""},
		{Locks, "a lock is granted again after a failed release", script("acquire 1000 = 1", "!release 1", "acquire 1000 = 2"), "two clients hold the lock"},
		{Locks, "a lock is granted again after its lease has expired", script("acquire 9 = 1", "acquire 1000 = 2"), ""},
		{Locks, "two grants have the same token", script("acquire 9 = 1", "acquire 9 = 1"), "a fencing token must be unique"},
		{Locks, "a later grant has a lower token", script("acquire 9 = 2", "acquire 9 = 1"), "fencing tokens must grow"},
		{IDs, "two calls return the same id", script("generate = 7", "generate = 8", "generate = 7"), "generate (#1 at n1) returned 7, and generate (#3 at n1) returned 7 too"},
		{Banks, "the balances contain spaces", script("read = [100, 100, 100, 100, 100]"), ""},
		{Banks, "money is created", script("read = [100,100,100,100,101]"), "the total is 501, but must be 500"},
		{Banks, "money is lost", script("read = [100,100,100,100,0]"), "the total is 400"},
		{Banks, "a balance is negative", script("read = [100,100,100,300,-100]"), "the balance of account 4 is -100"},
		{Banks, "a transfer is lost", script(`transfer {"from":0,"to":1,"amount":5}`, "read = [100,100,100,100,100]"), "no order explains this result: read (#2 at n1)"},
		{Banks, "a transfer takes effect twice", script(`transfer {"from":0,"to":1,"amount":5}`, "read = [90,110,100,100,100]"), "no order explains this result: read (#2 at n1)"},
		{Banks, "a transfer of unknown outcome takes effect late", script(`?transfer {"from":0,"to":1,"amount":5}`, "read = [100,100,100,100,100]", "read = [95,105,100,100,100]"), ""},
	} {
		t.Run(c.workload.Name+"/"+c.name, func(t *testing.T) {
			f := worstFinding(t, c.workload, c.ops)
			if want := c.reason != ""; want != (f.Verdict == linearizability.Fail) || f.Verdict == linearizability.Undecided || !strings.Contains(f.Reason, c.reason) {
				t.Errorf("the checkers returned %+v; want FAIL with the reason %q, or PASS if this reason is empty", f, c.reason)
			}
		})
	}
}

func TestTransactionsAreJudgedByThePromisedLevel(t *testing.T) {
	skew := script(`txn [["r","a",null],["append","b",1]] = [["r","a",null],["append","b",1]]`,
		`+txn [["r","b",null],["append","a",2]] = [["r","b",null],["append","a",2]]`, `txn [["r","a",null],["r","b",null]] = [["r","a",[2]],["r","b",[1]]]`)
	for level, want := range map[string]linearizability.Verdict{
		"strict-serializable": linearizability.Fail, "SERIALIZABLE": linearizability.Fail, "snapshot-isolation": linearizability.Pass, "read-committed": linearizability.Pass,
	} {
		w, err := Transactions.Promising(level)
		if err != nil {
			t.Fatal(err)
		}
		f := w.Checkers[0].Check(t.Context(), skew)
		if f.Verdict != want || !strings.HasSuffix(f.Examined, "that holds: snapshot-isolation") || (want == linearizability.Fail) != (len(f.Operations) == 2) {
			t.Errorf("%s: the checkers returned %+v for a write skew, want %s", level, f, want)
		}
	}
	if f := Transactions.Checkers[0].Check(t.Context(), skew[:1]); !strings.HasSuffix(f.Examined, "that holds: strict-serializable") {
		t.Errorf("the checker returned %+v for a single transaction, want the strongest level", f)
	}
	for level, w := range map[string]Workload{"snapshot": Transactions, "serializable": Registers, "read-committed": Banks} {
		if _, err := w.Promising(level); err == nil {
			t.Errorf("the workload %s accepts the level %s", w.Name, level)
		}
	}
}

func TestABankIsJudgedByThePromisedLevel(t *testing.T) {
	const move = `transfer {"from":0,"to":1,"amount":5}`
	for level, allowsOld := range map[string]bool{
		"snapshot-isolation": true, "serializable": true, "strong-session-serializable": true, "strong-snapshot-isolation": false, "strict-serializable": false,
	} {
		w, err := Banks.Promising(level)
		if err != nil {
			t.Fatal(err)
		}
		for _, c := range []struct {
			about, last string
			passes      bool
		}{
			{"a current read", "read = [95,105,100,100,100]", true},
			{"an old read", "read = [100,100,100,100,100]", allowsOld},
			{"a refusal because of an old balance", `transfer {"from":1,"to":2,"amount":105} = refused`, allowsOld},
			{"half of a transfer", "read = [95,100,100,100,100]", false},
			{"a negative balance", "read = [-5,205,100,100,100]", false},
		} {
			want := map[bool]linearizability.Verdict{true: linearizability.Pass, false: linearizability.Fail}[c.passes]
			if f := worstFinding(t, w, script(move, "read = [95,105,100,100,100]", c.last)); f.Verdict != want {
				t.Errorf("%s: the checkers returned %+v for %s, want %s", level, f, c.about, want)
			}
		}
	}
}

// A failover has lost the first write. The second history has only an old read.
func TestAWeakLevelAllowsOldReadsButNoLostWrites(t *testing.T) {
	w, err := Transactions.Promising("read-committed")
	if err != nil {
		t.Fatal(err)
	}
	for last, want := range map[string]linearizability.Verdict{`[2]`: linearizability.Fail, `null`: linearizability.Pass} {
		f := w.Checkers[0].Check(t.Context(), script(`txn [["append","a",1]] = [["append","a",1]]`, `txn [["append","a",2]] = [["append","a",2]]`,
			`txn [["r","a",null]] = [["r","a",`+last+`]]`))
		if f.Verdict != want {
			t.Errorf("the checker returned %+v for a last read of %s, want %s", f, last, want)
		}
	}
}

func TestInvalidHistoriesAreUndecided(t *testing.T) {
	for _, c := range []struct {
		workload Workload
		ops      []linearizability.Operation
		reason   string
	}{
		{Lists, script("append a"), "none of the operations [read] succeeded"},
		{Lists, script("append a", "append a", `read = ["a"]`), "elements must be unique"},
		{Sets, script("read = a b"), "must return a JSON array"},
		{Queues, script("enqueue a", "enqueue a", "dequeue = a"), "elements must be unique"},
		{Locks, script("acquire 9 = x"), "must be a whole number"},
		{IDs, nil, "none of the operations [generate] succeeded"},
	} {
		if f := worstFinding(t, c.workload, c.ops); f.Verdict != linearizability.Undecided || !strings.Contains(f.Reason, c.reason) {
			t.Errorf("%s: the checkers returned %+v for an invalid history, want the verdict undecided", c.workload.Name, f)
		}
	}
}

// The workloads for lists and queues have fast checkers of their own. For small histories, each fast checker must give the same
// verdict as porcupine, which shares no code with the fast checkers.
func TestFastCheckersAgreeWithPorcupine(t *testing.T) {
	testenv.Long(t)
	for _, w := range []Workload{Lists, Queues} {
		verdicts := map[linearizability.Verdict]int{}
		for seed := range uint64(400) {
			n := 0
			o := object{workload: w, clients: 3, change: func(_ linearizability.Operation, before, after string, got *string) (string, *string) {
				if n++; seed%4 > 0 && n == 4 {
					return before, got
				}
				return after, got
			}}
			ops := o.run(t, 12, 1, seed)
			want := linearizability.CheckModel(t.Context(), ops, w.Model(), linearizability.Options{KeyTimeout: 100 * time.Millisecond})
			got := worstFinding(t, w, ops)
			if got.Verdict == linearizability.Undecided || want.Verdict == linearizability.Undecided {
				continue
			}
			verdicts[want.Verdict]++
			if got.Verdict != want.Verdict {
				t.Fatalf("%s, seed %d: the fast checker returned %+v, and porcupine %+v; want the same verdict", w.Name, seed, got, want)
			}
		}
		if verdicts[linearizability.Pass] < 50 || verdicts[linearizability.Fail] < 50 {
			t.Errorf("%s: the histories gave the verdicts %v, want at least 50 times PASS and 50 times FAIL", w.Name, verdicts)
		}
	}
}
