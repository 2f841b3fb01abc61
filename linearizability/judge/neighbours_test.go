package judge

import (
	"testing"

	"raftlab/linearizability"
)

func TestACallAtTheTimeZeroHasATime(t *testing.T) {
	late := history("0|write|1|ok|1", "0|write|2|ok|2", "1|write|3|ok|3", "0|read|nil|ok|2")
	ask(t, map[string]question{
		"0":       {timed(late, 10, 20, 30, 40, 0, 50, 60, 70), Options{}, "REFUSED", "line 5 comes after line 4"},
		"assumed": {timed(late, 10, 20, 30, 40, 0, 50, 60, 70), Options{Assume: "time-order"}, "PASS", ""},
		"unknown": {timed(late, 10, 20, 30, 40, -1, 50, 60, 70), Options{}, "FAIL", ""},
	})
}

func TestACallAndAReturnAtTheSameTimeOverlapInCountersAndQueues(t *testing.T) {
	times := Options{Assume: "time-order"}
	counter := func(n, sum string) string { return history("0|add|1|ok|1", "0|read|nil|ok|"+sum, "1|add|"+n+"|ok|"+n) }
	queue := history("0|enqueue|1|ok|1", "0|dequeue|nil|ok|nil", "1|dequeue|nil|info|nil")
	ask(t, map[string]question{
		"up":            {timed(counter("1", "2"), 1, 2, 10, 20, 20, 30), times, "PASS", ""},
		"down":          {timed(counter("-1", "0"), 1, 2, 10, 20, 20, 30), times, "PASS", ""},
		"counter later": {timed(counter("1", "2"), 1, 2, 10, 20, 21, 30), times, "FAIL", ""},
		"queue":         {timed(queue, 1, 2, 10, 20, 20, 30), times, "PASS", ""},
		"queue later":   {timed(queue, 1, 2, 10, 20, 21, 30), times, "FAIL", ""},
	})
}

func TestNoPassRestsOnReadsThatCouldShowNothing(t *testing.T) {
	broke := history("0|transfer|{:from 0 :to 1 :amount 5}|ok|nil", "0|read|nil|ok|{0 0, 1 0}")
	ask(t, map[string]question{
		"another register": {history("0|write|[0 1]|ok|[0 1]", "0|read|[1 nil]|ok|[1 nil]"), Options{}, "UNKNOWN", unchanged},
		"another set":      {history("0|add|[0 1]|ok|[0 1]", "0|read|[1 nil]|ok|[1 []]"), Options{}, "UNKNOWN", unchanged},
		"no money":         {broke, Options{}, "UNKNOWN", "--initial"},
		"money at first":   {broke, Options{Initial: linearizability.Value("10")}, "FAIL", ""},
	})
}

func TestAWriteOfUnknownOutcomeCanNameItsValueInTheCompletion(t *testing.T) {
	ask(t, map[string]question{
		"register": {history("0|write|1|ok|1", "1|write|nil|info|2", "0|read|nil|ok|2"), Options{}, "PASS", ""},
		"set":      {history("0|add|nil|ok|1", "1|add|nil|info|2", "0|read|nil|ok|[1 2]"), Options{}, "PASS", ""},
		"an error": {history("0|write|1|ok|1", "1|write|nil|info|:timed-out", "0|read|nil|ok|nil"), Options{Assume: "nil-is-empty"}, "PASS", ""},
	})
}

func TestKeysInACasOrInAnotherFieldAreNotMerged(t *testing.T) {
	ask(t, map[string]question{
		"cas": {history("0|write|[0 1]|ok|[0 1]", "0|write|[1 2]|ok|[1 2]", "0|cas|[0 [1 3]]|ok|[0 [1 3]]", "0|read|nil|ok|[1 2]"), Options{}, "REFUSED", "[key value]"},
		"a field": {history("0|write|1, :register :a|ok|1", "0|write|2, :register :b|ok|2", "0|read|nil, :register :a|ok|1"),
			Options{}, "REFUSED", "line 3: the field register"},
		"one value": {history("0|write|1, :register :a|ok|1", "0|read|nil, :register :a|ok|1"), Options{}, "PASS", ""},
	})
}

func TestEachSpellingOfANumberIsThatNumber(t *testing.T) {
	read := func(written, got string) string {
		return history("0|write|"+written+"|ok|"+written, "0|read|nil|ok|"+got)
	}
	const sentence = "FAIL with --assume exact-numbers"
	ask(t, map[string]question{
		"exponent": {read("10000000", "1.0E7"), Options{}, "PASS", sentence},
		"decimal":  {read("10", "10.00M"), Options{}, "PASS", sentence},
		"fraction": {read("1.5", "1.50"), Options{}, "PASS", sentence},
		"another":  {read("1", "10.0M"), Options{}, "FAIL", ""},
	})
}

func TestNoVerdictRestsOnTheMeaningOfTheResultOfAnIncrement(t *testing.T) {
	read := func(count string) string {
		return history("0|increment|nil|ok|1", "0|increment|nil|ok|2", "0|read|nil|ok|"+count)
	}
	ask(t, map[string]question{
		"counts":        {read("2"), Options{}, "UNKNOWN", "PASS with --assume steps-of-one"},
		"amounts":       {read("3"), Options{}, "UNKNOWN", "FAIL with --assume steps-of-one"},
		"assumed":       {read("2"), Options{Assume: "steps-of-one"}, "PASS", ""},
		"wrong in both": {read("1"), Options{}, "FAIL", ""},
		"given":         {history("0|increment|2|ok|2", "0|read|nil|ok|2"), Options{}, "PASS", ""},
	})
}

func TestTheValueOfAnAcquireMayNameTheLock(t *testing.T) {
	two := history("0|acquire|:a|ok|:a", "1|acquire|:b|ok|:b")
	ask(t, map[string]question{
		"two readings":   {two, Options{}, "UNKNOWN", "named-locks"},
		"named locks":    {two, Options{Assume: "named-locks"}, "PASS", ""},
		"one lock":       {two, Options{Assume: "one-lock"}, "FAIL", ""},
		"wrong each way": {history("0|acquire|:a|ok|:a", "1|acquire|:b|ok|:b", "2|acquire|:b|ok|:b"), Options{}, "FAIL", ""},
	})
}
