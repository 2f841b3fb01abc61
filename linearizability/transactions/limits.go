package transactions

import (
	"cmp"
	"fmt"
	"slices"

	"raftlab/internal/history/memory"
)

// Limits bounds the work of a check. With the zero value, each level gets the whole budget of steps.
type Limits struct {
	// Needed are the levels on which the caller's verdict rests. Each other level only describes the history further, and stays
	// Undecided if it takes much longer than the check of a correct history.
	Needed []Level
	// MemoryBytes limits what the search for an order of the writes remembers; default 1 GiB. The rest of the checker needs memory
	// in proportion to the history.
	MemoryBytes int64
}

// Budgets count steps, so that a verdict is the same on each machine. A step is the work of following one edge.
const (
	searchSteps     = 100_000_000 // for a needed level
	searchStepsEach = 4000        // more for each transaction, to try orders
	extraSteps      = 1_000_000   // for another level
	extraStepsEach  = 40
	extraStepsStale = 20_000    // more for each transaction with a stale read, which brings its own cycles
	likelyStepsEach = 200       // for likelyOrders
	lateSteps       = 1_000_000 // after the time limit, if the search has no cycle yet

	peelStepsEach = 8 // the cost of a look at the whole graph, for each transaction
	literalSteps  = 4 // the cost of giving a literal to the solver
)

// These are upper estimates of the memory.
const (
	versionBytes = 48  // for an operation, in versions
	clockBytes   = 20  // for a transaction
	graphBytes   = 200 // for a transaction, while a level is decided
	orderBytes   = 24  // for a version, while a level is decided
	clauseBytes  = 128 // with its copy in the solver, but without the next two
	pairBytes    = 160
	linkBytes    = 48
)

// budget is what the decision of one level may use.
type budget struct {
	cycleSteps  int // for a short cycle that the history proves
	steps       int // for a trial
	clauseBytes int64
}

// budgetOf returns the budget of a level. The levels up to read committed always get the whole one, because the others rely on them.
func (j *judge) budgetOf(l Level) budget {
	b := budget{clauseBytes: cmp.Or(j.limits.MemoryBytes, 1<<30)}
	if j.isNeeded(l) || l.Isolation <= ReadCommitted {
		b.cycleSteps, b.steps = searchSteps, searchSteps+searchStepsEach*len(j.h.txns)
		return b
	}
	b.steps = extraSteps + extraStepsEach*len(j.h.txns)
	b.cycleSteps = b.steps / 4
	b.steps += min(j.staleReads, searchSteps/extraStepsStale) * extraStepsStale
	return b
}

// isNeeded reports whether the caller needs the level, or another one that is still open and can follow from it.
func (j *judge) isNeeded(l Level) bool {
	return len(j.limits.Needed) == 0 || slices.ContainsFunc(j.limits.Needed, func(needed Level) bool {
		isRelated := l.Includes(needed) || needed.Includes(l)
		return l == needed || isRelated && j.r.Verdict(needed) == Undecided
	})
}

// hasRoom reports whether the process has the memory for another graph. After the first no, it stays no: a later level would rely on
// one that was not decided.
func (j *judge) hasRoom() bool {
	if j.noRoom == nil {
		j.noRoom = memory.Room(graphBytes*int64(len(j.h.txns)) + orderBytes*int64(len(j.writer)))
	}
	return j.noRoom == nil
}

var errClauses = fmt.Errorf("the search for an order of the writes has reached the limit of memory; %w", memory.ErrNoRoom)
