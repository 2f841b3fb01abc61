package judge

import (
	"context"
	"fmt"
	"maps"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"

	"raftlab/linearizability"
	"raftlab/linearizability/internal/jepsen"
	"raftlab/linearizability/transactions"
)

// A verdict never rests on a guess. Where the file of another tool has two reasonable readings, both are judged. If they disagree, there is
// no verdict until Options.Assume names the right one.
const (
	timeOrder     = "time-order"
	lineOrder     = "line-order"
	looseNumbers  = "loose-numbers"
	exactNumbers  = "exact-numbers"
	nilUnknown    = "nil-is-unknown"
	nilEmpty      = "nil-is-empty"
	oneRegister   = "one-register"
	keysInValues  = "keys-in-values"
	straysMayHold = "strays-are-unknown"
	straysFailed  = "strays-failed"
	emptyFailed   = "empty-is-failure"
	emptyFound    = "empty-is-result"
	resultAmount  = "result-is-amount"
	stepsOfOne    = "steps-of-one"
	oneLock       = "one-lock"
	namedLocks    = "named-locks"
	oneTest       = "one-test"
	separateTests = "separate-tests"
)

// oneReading is the name of the check that compares the readings.
const oneReading = "one reading"

// opposites are the pairs of readings.
var opposites = [][2]string{{timeOrder, lineOrder}, {looseNumbers, exactNumbers}, {nilUnknown, nilEmpty}, {oneRegister, keysInValues}, {straysMayHold, straysFailed},
	{emptyFailed, emptyFound}, {resultAmount, stepsOfOne}, {oneLock, namedLocks}, {oneTest, separateTests}}

// assumptions is a set of readings.
type assumptions map[string]bool

func words(list string) []string {
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' || r == ' ' })
}

func assumed(list string) (assumptions, error) {
	a := assumptions{}
	var known []string
	for _, word := range words(list) {
		a[word] = true
	}
	for _, pair := range opposites {
		if known = append(known, pair[:]...); a[pair[0]] && a[pair[1]] {
			return nil, fmt.Errorf("the assumptions %s and %s contradict each other", pair[0], pair[1])
		}
	}
	for _, word := range words(list) {
		if !slices.Contains(known, word) {
			return nil, fmt.Errorf("unknown assumption %q; use one of %s", word, strings.Join(known, ", "))
		}
	}
	return a, nil
}

// doubt is a place where a file has two readings.
type doubt struct {
	place        string
	usual, other string
	weaker       bool // the other reading allows all that the usual one allows
	settled      bool // the usual reading is a rule of raftlab, so the other one is only worth a sentence, unless it excuses a FAIL
}

// reading is a history as the checkers need it.
type reading struct {
	history      linearizability.History
	transactions *transactions.History // nil for single operations
	strays       []jepsen.Event
	doubts       []doubt
	clientOrders []func() jepsen.History

	replies      replies
	countsWrites bool
}

// read converts a history under the assumptions, and lists the doubts that they leave.
func (a assumptions) read(h jepsen.History, o Options) (r reading, err error) {
	note := func(d doubt) {
		if !a[d.usual] && !a[d.other] {
			r.doubts = append(r.doubts, d)
		}
	}
	if place, contradicts := h.Disorder(); contradicts {
		note(doubt{place: place, usual: timeOrder, other: lineOrder})
	} else if place != "" {
		note(doubt{place: place, usual: lineOrder, other: timeOrder, weaker: true})
	}
	if place := h.Twins(); place != "" {
		note(doubt{place: place, usual: looseNumbers, other: exactNumbers})
	} else if bare, quoted, point := h.SpellingLines(); bare > 0 && quoted > 0 {
		place := fmt.Sprintf(`the file has numbers with and without quotes, such as "4" and 4, first in the lines %d and %d`, quoted, bare)
		note(doubt{place: place, usual: looseNumbers, other: exactNumbers})
	} else if point > 0 {
		place := fmt.Sprintf("a number such as 4.0 counts as 4, first in line %d", point)
		note(doubt{place: place, usual: looseNumbers, other: exactNumbers, settled: o.test != testFailed})
	}
	switch {
	case a[timeOrder]:
		h = h.ByTimes()
	case a[lineOrder]:
		h = h.ByLines()
	}
	if a[exactNumbers] {
		h = h.Exactly()
	}
	r.strays = h.Strays()
	r.clientOrders = h.ClientOrders()
	// An empty history could have any model. Only the result for transactions has fields that programs read in addition to the verdict.
	if Transactional(h) || h.Len() == 0 && empty(h) && o.fitTransactions() == nil {
		r.history.Torn = h.Torn
		r.transactions, err = transactions.FromJepsen(h)
		return r, err
	}
	r.history, err = linearizability.FromJepsen(h)
	if err != nil {
		return r, askFunction(err, h)
	}
	r.countsWrites = h.Reading().CountsWrites
	r.replies, err = readReplies(h, r.history.Operations, o)
	if err != nil {
		return r, err
	}
	if op := a.readNil(r.history.Operations, o); op != nil {
		note(doubt{place: op.Name() + " returned nil, which can mean that the client did not get the value, or that everything was lost", usual: nilUnknown, other: nilEmpty})
	}
	if i := slices.IndexFunc(r.history.Operations, failedAsEmpty); i >= 0 {
		note(doubt{place: r.history.Operations[i].Name() + " failed with an error that may mean that it found the queue empty", usual: emptyFailed, other: emptyFound})
		for i, op := range r.history.Operations {
			if a[emptyFound] && failedAsEmpty(op) {
				r.history.Operations[i].Result = linearizability.Result{Outcome: linearizability.OK}
			}
		}
	}
	if op := a.readSteps(h, r.history.Operations); op != nil {
		note(doubt{place: op.Name() + " has a number only in its completion, which can be the amount or the new count", usual: resultAmount, other: stepsOfOne})
	}
	if locks := byLockName(h, r.history.Operations); locks != nil {
		note(doubt{place: "the calls of acquire have different values, which can name the client or the lock", usual: oneLock, other: namedLocks})
		if a[namedLocks] {
			r.history.Operations = locks
		}
	}
	if keys := keysWithin(h, r.history.Operations); keys != nil {
		note(doubt{place: "each written value seems to contain a key, but the reads are not called with [key nil]", usual: oneRegister, other: keysInValues, weaker: true})
		if a[keysInValues] {
			splitBy(keys, r.history.Operations)
		}
	}
	return r, nil
}

func empty(h jepsen.History) bool {
	for range h.EachEvent() {
		return false
	}
	return true
}

// largeCalls is the length from which the text of a history is worth a collection, so that the checkers get its memory.
const largeCalls = 200_000

// judgeReadings judges a history of another tool in each of its readings. It clears *h.
func judgeReadings(ctx context.Context, h *jepsen.History, o Options) (Result, error) {
	a, err := assumed(o.Assume)
	if err != nil {
		return Result{}, err
	}
	left, err := leaveOut(h, o.Ignore)
	if err != nil {
		return Result{}, err
	}
	o = o.initialAs(h.Reading())
	o.isOfOtherTool = h.Reading().IsOfOtherTool
	o.Assume, o.Ignore, o.Map = "", "", "" // they are about the file, not about its operations
	large := h.Len() >= largeCalls
	if large {
		debug.FreeOSMemory() // the operations do not fit into the place of the text
	}
	usual, err := a.read(*h, o)
	if err != nil {
		return Result{}, err
	}
	doubts := usual.doubts
	if len(doubts) == 0 {
		if *h = (jepsen.History{}); large {
			runtime.GC()
		}
	}
	r, err := a.judge(ctx, usual, o)
	if err != nil {
		return r, err
	}
	if r.Verdict == linearizability.Pass {
		doubts = slices.DeleteFunc(doubts, func(d doubt) bool { return d.weaker })
	}
	if left != "" {
		r.Include(Check{Name: "left out", Verdict: linearizability.Pass, Reason: left})
	}
	err = a.compare(ctx, &r, *h, doubts, o)
	if err == nil {
		a.doubtMixedSpellings(&r, *h)
	}
	return r, err
}

// doubtMixedSpellings withdraws a FAIL that each reading of the numbers may owe to a spelling: the loose one joins the keys 1.1 and 1.10,
// and the exact one rejects 5.0 for 5.
func (a assumptions) doubtMixedSpellings(r *Result, h jepsen.History) {
	if r.Verdict != linearizability.Fail || a[looseNumbers] || a[exactNumbers] || h.Twins() == "" {
		return
	}
	place := h.Respelling()
	if place != "" {
		r.withdraw(fmt.Sprintf("%s, and %s: the verdict is FAIL with --assume %s and with --assume %s, but neither may fit both; "+
			"record the results as the clients spell them", h.Twins(), place, looseNumbers, exactNumbers))
	}
}

// compare judges each combination of the other readings, and withdraws the verdict if one of them has another.
func (a assumptions) compare(ctx context.Context, r *Result, h jepsen.History, doubts []doubt, o Options) error {
	mentioned := false
	for choice := 1; choice < 1<<len(doubts); choice++ {
		other, settled := maps.Clone(a), true
		var places, usuals, others []string
		for i, d := range doubts {
			if choice&(1<<i) != 0 {
				other[d.other], settled = true, settled && d.settled
				places, usuals, others = append(places, d.place), append(usuals, d.usual), append(others, d.other)
			}
		}
		if mentioned && other[exactNumbers] {
			continue
		}
		var again Result
		read, err := other.read(h, o)
		if err == nil {
			again, err = other.judge(ctx, read, o)
		}
		if err != nil || again.Verdict == r.Verdict { // a reading in which the file makes no sense is not reasonable
			continue
		}
		why := fmt.Sprintf("%s: the verdict is %s with --assume %s, and %s with --assume %s",
			strings.Join(places, "; "), r.Verdict, strings.Join(usuals, ","), again.Verdict, strings.Join(others, ","))
		switch {
		case settled && r.Verdict != linearizability.Fail:
			mentioned = true
			r.Include(Check{Name: oneReading, Verdict: linearizability.Pass, Reason: why})
		case slices.Equal(others, []string{lineOrder}) && r.Verdict != linearizability.Undecided && again.Verdict != linearizability.Undecided:
			return fmt.Errorf("%s; sort the operations by their time, or give one of these options", why)
		default:
			r.withdraw(why)
			return nil
		}
	}
	return nil
}

func (a assumptions) judgeByTimes(ctx context.Context, read reading, o Options) (r Result, err error) {
	if read.transactions != nil {
		r, err = Isolated(ctx, read.transactions, o)
		r = r.cutOff(read.history.Torn)
	} else {
		if o.Model == "" && read.replies.showCounter(read.history.Operations) {
			o.Model = linearizableCounter
		}
		r, err = History(ctx, read.history, o)
	}
	if err == nil {
		r.checkReplies(ctx, read, o)
		r.requireReads(read.history.Operations, o)
	}
	if err != nil || len(read.strays) == 0 {
		return r, err
	}
	r.Include(Check{Name: "left out", Verdict: linearizability.Pass,
		Reason: fmt.Sprintf("events of the types :fail and :info that complete no call: %d, the first in line %d", len(read.strays), read.strays[0].Line)})
	for _, e := range read.strays {
		if r.Verdict == linearizability.Fail && !a[straysFailed] && e.Type == jepsen.Info && slices.Contains(changing, e.F) {
			r.withdraw(fmt.Sprintf("the %s in line %d has an unknown outcome but no call, and may explain the history; add its call, or use --assume %s", e.F, e.Line, straysFailed))
		}
	}
	return r, nil
}

// changing are the functions with which clients change objects. A nemesis with another name has other functions.
var changing = words("txn write put cas delete add append enqueue dequeue drain increment decrement broadcast acquire release transfer")

// withdraw makes the verdict UNKNOWN, because it would rest on a guess.
func (r *Result) withdraw(why string) {
	for i := range r.Checks {
		if c := &r.Checks[i]; c.Verdict == linearizability.Fail {
			c.Verdict = linearizability.Undecided
		}
	}
	r.Checks = append(r.Checks, Check{Name: oneReading, Verdict: linearizability.Undecided, Reason: why})
	if r.Reason != "" {
		why += ": " + r.Reason
	}
	r.Verdict, r.Reason, r.Violation, r.Violations, r.Sentences, r.Keys = linearizability.Undecided, why, nil, nil, nil, nil
	r.Firsts = nil
}
