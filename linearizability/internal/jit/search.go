// Package jit decides whether the operations on one register are linearizable, also if its values repeat.
//
// It follows just-in-time linearization (Lowe, "Testing for linearizability", 2017): a sweep goes through the returns of the operations,
// and keeps the configurations in which all operations that have returned have taken effect. These rules keep their number small:
//
//   - A read takes effect as soon as the register has its value.
//   - Of equal open writes, the one that returns first takes effect first.
//   - Equal writes of unknown outcome are a counter, and not a set.
//   - A put takes effect only when an operation that returns needs it. If this is too late, it hides just before the last put.
//   - A configuration is dropped if another one can continue in every way in which it can.
//
// With many clients, too many configurations are left. So a sweep keeps only the most promising ones, and at a dead end it goes back and
// keeps more. Any order that it finds is correct. A dead end proves a violation only if the sweep has lost no configuration, either in
// the history itself or in a relaxation: a simpler history that is linearizable if the real one is.
package jit

import "math"

// Kind says what an operation does with the register.
type Kind uint8

const (
	Read    Kind = iota // finds Expect
	Refusal             // a cas that finds another value than Expect
	Put                 // writes Value; a delete is a put of the value 0
	Swap                // a cas that finds Expect and writes Value
)

// Never is the return of a write of unknown outcome, which need not take effect.
const Never int64 = math.MaxInt64

// Operation is an operation on a register. Values are small numbers, and the register begins with 0.
type Operation struct {
	Kind          Kind
	Expect, Value int32
	Call, Return  int64
}

// Write says when an operation changes the register.
type Write struct {
	Operation int32 // position in the history
	At        int64
}

// Verdict says whether a history is linearizable.
type Verdict int

const (
	Undecided Verdict = iota
	Pass
	Fail
)

// Result is a verdict with its evidence.
type Result struct {
	Verdict Verdict
	Order   []Write // for Pass
	FailsAt int64   // for Fail: the first return at which no order is left
}

// Limits end a search.
type Limits struct {
	MemoryBytes int64 // for the configurations
	// Proceed is called every few thousand steps with their number so far, and ends the search by returning false. A step makes or compares
	// a configuration.
	Proceed func(steps int64) bool
}

// Search decides a history whose operations are in the order of their calls. The result depends only on the arguments.
func Search(ops []Operation, limits Limits) Result {
	h := newHistory(ops)
	s := newSweep(h, &meter{proceed: limits.Proceed})
	widthMax := int(limits.MemoryBytes / h.bytesPerWidth())

	var e effort
	furthest := 0 // the number of returns that some order explains
	for {
		goal := len(h.returns)
		if e > 0 {
			goal = min(goal, furthest+e.distance()/4)
		}
		s.width, s.thrifty = min(e.width(), max(1, widthMax)), e == 0
		reached := s.runTo(goal)
		furthest = max(furthest, s.returned)

		switch {
		case reached && goal == len(h.returns):
			return Result{Verdict: Pass, Order: h.order(s.configs[0].last)}
		case reached:
			e, s.scarce = 0, noValue
			continue
		case s.stopped:
			return Result{}
		}

		culprit := h.ops[h.returns[furthest]]
		if !s.lossy || e > 0 && s.refutes(ops, furthest, e) {
			return Result{Verdict: Fail, FailsAt: culprit.Return}
		}
		if e.width() >= widthMax && e.distance() > furthest && e > 0 {
			return Result{}
		}
		if culprit.Kind != Refusal {
			s.scarce = culprit.Expect
		}
		e++
		s.rewind(furthest - e.distance())
	}
}

// effort counts the attempts to get past a dead end.
type effort int

// width is the number of configurations that a sweep keeps.
func (e effort) width() int { return 2 << (3 * e / 2) }

// distance is the number of returns that a sweep goes back.
func (e effort) distance() int { return 8 << (2 * e) }

// meter counts the steps of all sweeps of a search.
type meter struct {
	proceed      func(steps int64) bool
	steps, asked int64
	stopped      bool
}

func (m *meter) exhausted() bool {
	if m.steps-m.asked >= 4096 && !m.stopped {
		m.asked = m.steps
		m.stopped = !m.proceed(m.steps)
	}
	return m.stopped
}
