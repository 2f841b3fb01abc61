// Package race decides a history with a plain porcupine model, in at most a fixed multiple of the calls that porcupine needs.
//
// Each order of search is exponential on some histories, so several take turns. One is porcupine's own. Its rivals are the search by levels
// and, when that slows down, the orders that the outputs reveal, and the reachable states. Before a rival calls the model, porcupine's order
// runs until it has spent more than all rivals together. The first verdict ends the race. No clock takes part, so the result is the same on
// each machine.
//
// A rival may ask more of the model than porcupine does: it reaches other states, compares more of them, and keeps them longer. If the
// model panics there, the rival drops out. A rival's Pass counts after the model has replayed its order, and its Fail only if the model
// has got each state of the proof as it had returned it.
package race

import (
	"errors"
	"fmt"
	"runtime/debug"
	"slices"

	"github.com/anishathalye/porcupine"

	"raftlab/internal/history/memory"
	"raftlab/linearizability/internal/search"
)

// Job is one partition of a history. As in porcupine, every operation must take effect.
type Job struct {
	History []porcupine.Operation
	Problem search.Problem
	Init    func() any // each strategy gets an initial state of its own
	Hints   []search.Hint
	First   Strategy // for tests: this rival runs to its end before porcupine's order begins
}

// Strategy is a participant of the race.
type Strategy int

const (
	Porcupine Strategy = iota
	Levels
	Outputs
	Reachable
)

// Result is the outcome of a race.
type Result struct {
	Verdict search.Verdict
	Orders  [][]int // for Pass a linearization, and otherwise the beginnings of orders that get furthest
	Panic   error   // of the model, at a call that porcupine would make too
	IsEarly bool    // the verdict is that of Job.First
}

// race is one run of Solve.
type race struct {
	Job
	scale
	witness
	result Result

	porcupine     *depthFirst // nil after it has run out of memory
	spent, rivals cost        // by porcupine's order, and by all others

	mayProceed  func(steps, bytes int64) error
	askedAt     int64 // the steps at its last call
	levelBytes  int64
	hasProposed bool
	hasExplored bool
	isOver      bool
}

// Solve decides a job. Every few hundred steps it calls mayProceed with their number and an estimate of its memory, and stops at an error.
func Solve(job Job, mayProceed func(steps, bytes int64) error) Result {
	r := &race{Job: job, scale: scaleOf(job.Problem.Init), mayProceed: mayProceed}
	r.porcupine = newDepthFirst(r.metered(job.Problem, &r.spent, func(int64) {}))

	// An operation that returns before its call can never take effect. Only porcupine's order is made for that.
	if !slices.ContainsFunc(job.History, func(op porcupine.Operation) bool { return op.Return < op.Call }) {
		r.runFirst()
		r.enter(r.byLevels)
		r.enter(r.byOutputs)
	}
	r.runPorcupineWhile(func() bool { return true })

	if r.result.Orders == nil && r.porcupine != nil {
		r.result.Orders = r.porcupine.orders()
	}
	return r.result
}

// runFirst runs the rival that the job puts first.
func (r *race) runFirst() {
	if r.First == Porcupine {
		return
	}
	r.enter([]func(){Levels: r.byLevels, Outputs: r.byOutputs, Reachable: r.byReachableStates}[r.First])
	r.result.IsEarly = r.isOver
	r.First = Porcupine
}

// errOver unwinds a rival when the race has ended.
var errOver = errors.New("the race is over")

// enter runs a rival until it returns or panics, or the race ends.
func (r *race) enter(rival func()) {
	defer func() { _ = recover() }()
	r.ask(1)
	rival()
}

func (r *race) finish(verdict search.Verdict, order []int) {
	r.isOver = true
	r.result.Verdict = verdict
	if len(order) > 0 {
		r.result.Orders = [][]int{order}
	}
}

// Porcupine's order runs alone while it needs only a few steps for each operation that it places, since no rival could save much.
const (
	headStartSteps   = 256
	easyStepsPerMove = 12
)

// rivalsPercent is what the rivals may spend, compared with porcupine's order.
const rivalsPercent = 90

// ask returns when a rival may make a call that handles this number of states. It panics if the race ends before that.
func (r *race) ask(states int64) {
	wanted := r.rivals
	wanted.add(states, r.comparisons(states))
	isPorcupinesTurn := func(spareSteps int64) bool {
		isEasy := r.spent.work <= stepWork*(headStartSteps+easyStepsPerMove*int64(r.porcupine.deepest))
		return isEasy || r.spent.calls*rivalsPercent/100 < wanted.calls+spareSteps || r.spent.work*rivalsPercent/100 < wanted.work+spareSteps*stepWork
	}

	if r.porcupine != nil && r.First == Porcupine && isPorcupinesTurn(0) {
		r.runPorcupineWhile(func() bool { return isPorcupinesTurn(turnSteps) })
	}
	r.poll()
	if r.isOver {
		panic(errOver)
	}
}

// turnSteps is the length of a rival's turn.
const turnSteps = 64

func (r *race) runPorcupineWhile(hasTurn func() bool) {
	defer func() {
		value := recover()
		if value != nil {
			r.isOver = true
			r.result.Panic = fmt.Errorf("%v\n\n%s", value, debug.Stack())
		}
	}()

	for !r.isOver && r.porcupine != nil && hasTurn() {
		r.porcupine.step()
		if r.porcupine.verdict != search.Undecided {
			r.finish(r.porcupine.verdict, nil)
		}
		r.poll()
	}
}

// poll calls mayProceed if that is due. If the machine has no memory left, the rivals go on alone: they need much less.
func (r *race) poll() {
	steps := (r.spent.work + r.rivals.work) / stepWork
	if steps < r.askedAt+256 || r.isOver {
		return
	}
	r.askedAt = steps

	bytes := r.levelBytes
	if r.porcupine != nil {
		bytes += nodeBytes * int64(r.porcupine.nodes)
	}
	err := r.mayProceed(steps, bytes)
	switch {
	case errors.Is(err, memory.ErrNoRoom) && r.porcupine != nil:
		r.result.Orders = r.porcupine.orders()
		r.porcupine = nil
	case err != nil:
		r.isOver = true
	}
}
