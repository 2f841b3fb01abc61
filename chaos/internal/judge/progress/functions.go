package progress

import (
	"fmt"
	"math"
	"slices"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/check"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/duty"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/intervals"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/internal/harness/control"
	"raftlab/internal/history/frequent"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// This file finds a type of operation that worked at first, and then keeps failing at one node or at all. The rule of progress misses
// this, because any read and write at any node satisfies it.

// Functions returns a failed check for each such function.
func (ws *Waits) Functions() (reports []check.Report) {
	calmTimes := ws.model.Owed(duty.Functions)

	var dead []linearizability.Kind
	report := func(tries duty.Load, where string, bound time.Duration) {
		function := tries[0].Kind
		if slices.Contains(dead, function) {
			return
		}
		dead = append(dead, function)

		c := check.Report{Name: checklist.Function(string(function)), Verdict: verdict.Fail, Class: verdict.Recovery, Looked: "the periods with no fault active"}
		c.Reason = fmt.Sprintf("%s worked earlier, but %s %s failed with no fault active; the limit is %v; most frequent error: %s",
			function, describeTries(tries), where, humanize.Duration(bound), usualError(tries))
		c.Kind = checklist.Converges
		c.During = tries.During()
		reports = append(reports, c)
	}

	for _, calm := range calmTimes {
		for _, tries := range failureStreaks(ws.rec, ws.model, calm, atAnyNode) {
			if isDeadEverywhere(ws.rec, ws.model, tries, calmTimes) {
				report(tries, "at all nodes", ws.rec.Bounds.Client)
			}
		}
		for _, tries := range failureStreaks(ws.rec, ws.model, calm, atItsNode) {
			if ws.isDeadAtNode(tries, calmTimes) {
				report(tries, "at "+tries[0].Node, ws.rec.NodeBound())
			}
		}
	}
	return reports
}

// isDeadEverywhere reports whether a function has stopped working at all nodes that serve. It leaves plain reads and writes to the
// rule of progress, and so a cluster that serves nothing.
func isDeadEverywhere(rec *record.Record, model *duty.Model, tries duty.Load, calmTimes []control.Interval) bool {
	during := tries.During()
	if isService(tries[0]) || during.To-during.From <= rec.Bounds.Client || !isBeyondChance(model, tries, calmTimes) {
		return false
	}

	served := model.Load.Only(func(op *operation) bool {
		return op.Outcome == linearizability.OK && !duty.Listened(*op) && intervals.Middle(during) <= op.Call && op.Call < during.To
	})
	return len(served) > 0 && len(sets.Except(served.Nodes(), tries.Nodes())) == 0
}

// isDeadAtNode reports whether a function has stopped working at one node. The time in which this node is behind its leader doesn't
// count, because the rule of progress checks that.
func (ws *Waits) isDeadAtNode(tries duty.Load, calmTimes []control.Interval) bool {
	var lags []control.Interval
	for _, w := range ws.all {
		if w.lag.Node == tries[0].Node {
			lags = append(lags, w.Interval)
		}
	}

	succeeded := func(op *operation) bool { return op.Outcome == linearizability.OK }
	hasLasted := intervals.LongestOutside(tries.During(), intervals.Merged(lags)) > ws.rec.NodeBound()
	return hasLasted && isBeyondChance(ws.model, tries, calmTimes) && standOut(ws.rec, ws.model, tries, succeeded)
}

// chanceMax is the probability below which a streak of failures is no longer put down to chance.
const chanceMax = 1e-6

// isBeyondChance reports whether a streak of failures is too long for the operation's earlier failure rate. Transactions may abort often,
// and followers may refuse every write, so the rate is measured only at nodes that had served the operation. Failures after the last
// success at the failing nodes are left out, because the operation may already have been broken.
func isBeyondChance(model *duty.Model, tries duty.Load, calmTimes []control.Interval) bool {
	first := tries[0]
	earlier := model.Load.Only(func(op *operation) bool { return op.Kind == first.Kind && !op.Starting && op.Call < first.Call })
	succeeded := earlier.Only(func(op *operation) bool { return op.Outcome == linearizability.OK })
	servers := succeeded.Nodes()

	failing := tries.Nodes()
	var lastSuccess time.Duration
	for _, op := range succeeded.Only(func(op *operation) bool { return slices.Contains(failing, op.Node) }) {
		lastSuccess = max(lastSuccess, op.Call)
	}

	calm := earlier.Only(func(op *operation) bool {
		isInside := func(i control.Interval) bool { return i.From <= op.Call && duty.EndOf(op) <= i.To }
		mayBeDead := op.Call > lastSuccess && slices.Contains(failing, op.Node)
		return slices.Contains(servers, op.Node) && !mayBeDead && slices.ContainsFunc(calmTimes, isInside)
	})
	failed := calm.Only(func(op *operation) bool { return op.Outcome != linearizability.OK })
	return len(servers) > 0 && isUnlikely(len(tries), len(failed), len(calm))
}

// isUnlikely reports whether chance cannot explain a row of failures, given how many of some comparable tries have failed.
func isUnlikely(row, failed, tried int) bool {
	failureRate := float64(failed+1) / float64(tried+2) // Laplace's rule of succession
	return row >= liveness.AbnormalTries && math.Pow(failureRate, float64(row)) < chanceMax
}

// usualError returns the most frequent error of some operations.
func usualError(l duty.Load) string {
	var errs frequent.Errors
	for _, op := range l {
		errs.Add(op.Error)
	}
	return humanize.Printable(errs.String())
}
