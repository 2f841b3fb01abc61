package judge

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"raftlab/linearizability"
)

const (
	pass    = linearizability.Pass
	fail    = linearizability.Fail
	unknown = linearizability.Undecided
)

func mustBe(t *testing.T, want linearizability.Verdict, says string, o Options, lines ...string) {
	t.Helper()
	text := history(lines...)
	if r := judgeText(t, "history.edn", text, o); r.Verdict != want || !strings.Contains(r.Reason, says) {
		t.Errorf("with %+v, the verdict is %s with the reason %q, want %s with %q for\n%s", o, r.Verdict, r.Reason, want, says, text)
	}
	if r := exported(t, text, o); r.Verdict != want {
		t.Errorf("with %+v, the verdict after an export is %s, want %s for\n%s", o, r.Verdict, want, text)
	}
}

func TestOnlyTheFinalReadsOfAnEventualCounterMustShowTheSum(t *testing.T) {
	const add, stale, final = "0|add|4|ok|4", "1|read|nil|ok|0", ", :final? true"
	eventual := Options{Model: "g-counter"}
	mustBe(t, pass, "", eventual, add, stale, "2|read|nil|ok|4"+final)
	mustBe(t, fail, "the additions give 4", eventual, add, stale+final, "1|read|nil|ok|4"+final)
	mustBe(t, pass, "", eventual, add, stale, "1|read|nil|ok|4")
	mustBe(t, fail, "the additions give 4", eventual, add, stale, "2|read|nil|ok|4")
	mustBe(t, unknown, "no final read succeeded", eventual, add, stale, "1|read|nil|fail|nil"+final)
	for sum, want := range map[int]linearizability.Verdict{1: pass, 2: fail, 4: pass, 6: pass, 7: fail, 9: pass, 11: fail} {
		mustBe(t, want, "", Options{Model: "pn-counter"}, add, "3|add|5|info|5", "4|add|-3|info|-3", "5|add|7|fail|7", fmt.Sprint("1|read|nil|ok|", sum, final))
	}
	mustBe(t, unknown, "use --model g-counter", Options{}, add, stale, "1|read|nil|ok|4"+final)
	mustBe(t, fail, "use --model g-counter", Options{}, add, stale, "1|read|nil|ok|4")
	mustBe(t, fail, "at least 4", Options{Model: "counter"}, add, stale, "1|read|nil|ok|4"+final)
}

func TestAChangeThatNoResultCanShowIsNoEvidence(t *testing.T) {
	for _, c := range []struct{ model, change, nothing, shown string }{
		{"", "broadcast|1|%s|1", "read|nil|ok|[]", "read|nil|ok|[1]"},
		{"", "add|1|%s|1", "read|nil|ok|#{}", "read|nil|ok|#{1}"},
		{"", "append|1|%s|1", "read|nil|ok|[]", "read|nil|ok|[1]"},
		{"", "add|1|%s|1", "read|nil|ok|0", "read|nil|ok|1"},
		{"", "enqueue|1|%s|1", "dequeue|nil|ok|nil", "dequeue|nil|ok|1"},
		{"unordered-queue", "enqueue|1|%s|1", "dequeue|nil|ok|nil", "dequeue|nil|ok|1"},
		{"", "transfer|{:from 0, :to 1, :amount 1}|%s|nil", "read|nil|ok|{0 5, 1 5}", "read|nil|ok|{0 4, 1 6}"},
		{"", "txn|[[:append 1 1]]|%s|[[:append 1 1]]", "txn|[[:r 1 nil]]|ok|[[:r 1 nil]]", "txn|[[:r 1 nil]]|ok|[[:r 1 [1]]]"},
	} {
		o, maybe := Options{Model: c.model}, "0|"+fmt.Sprintf(c.change, "info")
		mustBe(t, unknown, "no operation made an observable change", o, "1|"+c.nothing, maybe, "1|"+c.nothing)
		mustBe(t, pass, "", o, "1|"+c.nothing, maybe, "1|"+c.shown)
	}
	mustBe(t, unknown, "no operation made an observable change", Options{}, "1|read|nil|ok|[]", "0|broadcast|1|ok|1")
}

func TestABalanceOfNilFailsAndAnUnclearReadHidesNoViolation(t *testing.T) {
	const transfer, first = "0|transfer|{:from 0, :to 1, :amount 1}|ok|nil", "1|read|nil|ok|{0 5, 1 5}"
	for _, balances := range []string{"{0 10, 1 nil}", "{0 nil, 1 nil}", "[10 nil]", "[nil nil 10]"} {
		mustBe(t, fail, "has no balance", Options{}, transfer, first, "1|read|nil|ok|"+balances)
	}
	mustBe(t, unknown, "whole numbers", Options{}, transfer, first, "1|read|nil|ok|{0 :many, 1 5}")
	mustBe(t, fail, "the total is 11", Options{}, transfer, first, "1|read|nil|ok|{0 :many, 1 5}", "1|read|nil|ok|{0 6, 1 5}")
}

func TestATotalQueueWithAnElementThatNeverLeftDoesNotPass(t *testing.T) {
	const one, two, out = "0|enqueue|1|ok|1", "0|enqueue|2|ok|2", "1|dequeue|nil|ok|1"
	total := Options{Model: "total-queue"}
	mustBe(t, fail, "enqueue 2 (line 3) is lost", total, one, two, out, "1|dequeue|nil|fail|nil, :error :empty")
	mustBe(t, unknown, "no operation returned 2", total, one, two, out, "1|dequeue|nil|fail|nil")
	mustBe(t, unknown, "no operation returned 2", total, one, two, out, "2|dequeue|nil|info|nil", "1|drain|nil|ok|[]")
	mustBe(t, pass, "", total, one, "0|enqueue|2|info|2", out)
	mustBe(t, pass, "", Options{Model: "unordered-queue"}, one, two, out)
}

func TestADequeueThatFailsAsEmptyHasTwoReadings(t *testing.T) {
	lines := []string{"0|enqueue|1|ok|1", "0|enqueue|2|ok|2", "1|dequeue|nil|ok|1", "1|dequeue|nil|fail|nil, :error :empty"}
	for _, model := range []string{"", "unordered-queue"} {
		mustBe(t, unknown, "FAIL with --assume empty-is-result", Options{Model: model}, lines...)
		mustBe(t, fail, "is lost", Options{Model: model, Assume: "empty-is-result"}, lines...)
		mustBe(t, pass, "", Options{Model: model, Assume: "empty-is-failure"}, lines...)
	}
	mustBe(t, pass, "", Options{}, lines[0], lines[2], lines[3])
}

func TestTheSetOfJepsenIsJudgedByItsLastRead(t *testing.T) {
	const add, empty, full = "0|add|1|ok|1", "1|read|nil|ok|#{}", "1|read|nil|ok|#{1}"
	set := Options{Model: "set"}
	mustBe(t, pass, "", set, add, empty, full)
	mustBe(t, fail, "does not show 1", set, add, full, empty)
	mustBe(t, fail, "which no operation added", set, add, "1|read|nil|ok|#{1 2}")
	mustBe(t, unknown, "end the test with a read", set, add, full, "0|add|2|ok|2")
}

func TestTheLevelsOfElleAreOrderedAsInElle(t *testing.T) {
	const write, late = "0|txn|[[:append 1 1] [:append 2 1]]|ok|[[:append 1 1] [:append 2 1]]", "1|txn|[[:r 1 nil]]|ok|[[:r 1 [1]]]"
	for _, level := range []string{"serializable", "parallel-snapshot-isolation", "monotonic-atomic-view"} {
		mustBe(t, pass, "", Options{Level: level}, write, "0|txn|[[:r 1 nil]]|ok|[[:r 1 nil]]", late)
	}
	view := Options{Level: "monotonic-atomic-view"}
	mustBe(t, unknown, "--level consistent-view", view, write, "1|txn|[[:r 1 nil] [:r 2 nil]]|ok|[[:r 1 [1]] [:r 2 nil]]")
	mustBe(t, fail, "aborted", view, strings.Replace(write, "|ok|", "|fail|", 1), late)
}

func TestALostWriteFailsAWeakLevelOnlyIfWritesMustBeDurable(t *testing.T) {
	lines := []string{"0|txn|[[:append 1 1]]|ok|[[:append 1 1]]", "1|txn|[[:append 1 2]]|ok|[[:append 1 2]]", "2|txn|[[:r 1 nil]]|ok|[[:r 1 [2]]]"}
	mustBe(t, pass, "", Options{Level: "snapshot-isolation"}, lines...)
	mustBe(t, fail, "lost write", Options{Level: "snapshot-isolation", Durable: true}, lines...)
}

// The dequeues return random results and take long, and the queue is not drained at the end.
func TestTheCheckerOfQueuesAgreesWithASearch(t *testing.T) {
	fifo := porcupine.Model{Init: func() any { return "" }, Step: func(state, input, output any) (bool, any) {
		queue, op, r := state.(string), input.(linearizability.Operation), output.(linearizability.Result)
		switch {
		case op.Kind == "enqueue":
			return true, queue + op.Value
		case queue == "":
			return r.Got == nil, queue
		}
		return r.Outcome != linearizability.OK || r.Got != nil && *r.Got == queue[:1], queue[1:]
	}}
	verdicts := map[linearizability.Verdict]int{}
	histories := either(testing.Short(), 1500, 5000)
	for seed := range uint64(histories) {
		r := rand.New(rand.NewPCG(seed, 0))
		n := 4 + r.IntN(4)
		times, elements := r.Perm(2*n), "abc"[:2+r.IntN(2)]
		ops := make([]linearizability.Operation, n)
		for i := range ops {
			a, b := time.Duration(times[2*i]+1), time.Duration(times[2*i+1]+1)
			op := linearizability.Operation{ID: int64(i + 1), Process: i, Key: "q", Kind: "dequeue", Call: min(a, b), Return: max(a, b)}
			if op.Outcome = linearizability.OK; r.IntN(6) == 0 && i < n-1 {
				op.Outcome = linearizability.Unknown
			}
			if out := i - len(elements); out < 0 {
				op.Kind, op.Value = "enqueue", elements[i:i+1]
			} else if out < len(elements) && i < n-1 && op.Outcome == linearizability.OK && r.IntN(4) > 0 {
				op.Got = linearizability.Value(elements[out : out+1])
			}
			ops[i] = op
		}
		want := linearizability.CheckModel(t.Context(), ops, fifo, linearizability.Options{KeyTimeout: time.Hour, Timeout: time.Hour})
		if got := checked("queue")(t.Context(), ops, Options{}); got.Verdict != want.Verdict {
			t.Fatalf("seed %d: the verdict is %s (%s), but the search says %s (%s)", seed, got.Verdict, got.Reason, want.Verdict, want.Reason)
		}
		verdicts[want.Verdict]++
	}
	if min(verdicts[pass], verdicts[fail]) < histories/10 {
		t.Errorf("the histories gave the verdicts %v, want at least a tenth each of PASS and FAIL", verdicts)
	}
}
