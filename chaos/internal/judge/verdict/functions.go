package verdict

import (
	"fmt"
	"math"
	"slices"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/internal/harness/control"
	"raftlab/internal/history/frequent"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// This file finds a function that has worked, and then dies at one node or at all. The rule of progress misses it, because it accepts any
// read and write at any node.

// addFunctions adds a check for each such function.
func (j *judge) addFunctions() {
	p := j.progress()
	disturbed := slices.Concat(p.uncounted(), p.afterEnd(), p.notHealed())
	for _, s := range p.states {
		disturbed = append(disturbed, s.Interval)
	}
	calmTimes := outside(always, merged(disturbed))

	var dead []linearizability.Kind
	report := func(tries load, where string, bound time.Duration) {
		function := tries[0].Kind
		if slices.Contains(dead, function) {
			return
		}
		dead = append(dead, function)

		c := Check{Name: checklist.Function(string(function)), Verdict: Fail, Class: Recovery, Looked: "the periods with no fault active"}
		c.Reason = fmt.Sprintf("%s worked earlier, but %s %s failed with no fault active; the limit is %v; most frequent error: %s",
			function, describeTries(tries), where, humanize.Duration(bound), tries.usualError())
		j.add(c.Name, func() Check { return j.excused(checklist.Converges, tries.during(), c) })
	}

	for _, calm := range calmTimes {
		for _, tries := range p.triesInVain(calm, atAnyNode) {
			if p.isDeadEverywhere(tries, calmTimes) {
				report(tries, "at all nodes", p.Bounds.Client)
			}
		}
		for _, tries := range p.triesInVain(calm, atItsNode) {
			if p.isDeadAtNode(tries, calmTimes) {
				report(tries, "at "+tries[0].Node, p.nodeBound())
			}
		}
	}
}

// nodeBound is the time that a single node has to get back to work.
func (j *judge) nodeBound() time.Duration { return max(j.Bounds.Converge, j.Bounds.Client) }

// isDeadEverywhere leaves plain reads and writes to the rule of progress, and so a cluster that serves nothing.
func (p *progress) isDeadEverywhere(tries load, calmTimes []control.Interval) bool {
	during := tries.during()
	if isService(tries[0]) || during.To-during.From <= p.Bounds.Client || !p.isBeyondChance(tries, calmTimes) {
		return false
	}

	served := p.load.only(func(op *operation) bool {
		return op.Outcome == linearizability.OK && !listened(*op) && middle(during) <= op.Call && op.Call < during.To
	})
	return len(served) > 0 && len(sets.Except(served.nodes(), tries.nodes())) == 0
}

// isDeadAtNode does not count the time in which the node is behind its leader, which the rule of progress judges.
func (p *progress) isDeadAtNode(tries load, calmTimes []control.Interval) bool {
	var lags []control.Interval
	for _, w := range p.waits {
		if w.lag.Node == tries[0].Node {
			lags = append(lags, w.Interval)
		}
	}

	succeeded := func(op *operation) bool { return op.Outcome == linearizability.OK }
	return longestOutside(tries.during(), merged(lags)) > p.nodeBound() && p.isBeyondChance(tries, calmTimes) && p.standOut(tries, succeeded)
}

// chanceMax is how likely a row of failures may be for a function that works.
const chanceMax = 1e-6

// isBeyondChance reports whether a function had worked before some tries, and too seldom failed to explain them. A transaction may be
// aborted often, and a follower may refuse each write, so only the nodes that had served it tell how often it fails. Their failures
// since their last success tell nothing, because the function may have died before an earlier fault.
func (p *progress) isBeyondChance(tries load, calmTimes []control.Interval) bool {
	first := tries[0]
	earlier := p.load.only(func(op *operation) bool { return op.Kind == first.Kind && !op.Starting && op.Call < first.Call })
	succeeded := earlier.only(func(op *operation) bool { return op.Outcome == linearizability.OK })
	servers := succeeded.nodes()

	failing := tries.nodes()
	var lastSuccess time.Duration
	for _, op := range succeeded.only(func(op *operation) bool { return slices.Contains(failing, op.Node) }) {
		lastSuccess = max(lastSuccess, op.Call)
	}

	calm := earlier.only(func(op *operation) bool {
		isInside := func(i control.Interval) bool { return i.From <= op.Call && endOf(op) <= i.To }
		mayBeDead := op.Call > lastSuccess && slices.Contains(failing, op.Node)
		return slices.Contains(servers, op.Node) && !mayBeDead && slices.ContainsFunc(calmTimes, isInside)
	})
	failed := calm.only(func(op *operation) bool { return op.Outcome != linearizability.OK })
	return len(servers) > 0 && isUnlikely(len(tries), len(failed), len(calm))
}

// isUnlikely reports whether chance cannot explain a row of failures, given how many of some comparable tries have failed.
func isUnlikely(row, failed, tried int) bool {
	failureRate := float64(failed+1) / float64(tried+2) // Laplace's rule of succession
	return row >= liveness.AbnormalTries && math.Pow(failureRate, float64(row)) < chanceMax
}

func (l load) during() control.Interval { return control.Interval{From: l[0].Call, To: l.end()} }

func (l load) nodes() (nodes []string) {
	for _, op := range l {
		if !slices.Contains(nodes, op.Node) {
			nodes = append(nodes, op.Node)
		}
	}
	return nodes
}

func (l load) usualError() string {
	var errs frequent.Errors
	for _, op := range l {
		errs.Add(op.Error)
	}
	return humanize.Printable(errs.String())
}
