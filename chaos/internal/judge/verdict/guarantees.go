package verdict

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/harness/workload"
	"raftlab/internal/harness/control"
	"raftlab/internal/history/calls"
	"raftlab/linearizability"
)

// This file holds a store to the guarantees that it documents for each node; see control.Guarantees. In virtual time, a single failed
// operation is a violation. In real time, a busy machine can fail any operation, so only a lasting failure is one.

// breach is a violation of a guarantee.
type breach struct {
	control.Interval
	reason string
}

// addGuarantees adds the check if the store has guarantees, and its clients have waited as long as these assume.
func (j *judge) addGuarantees() {
	isHasty := cmp.Or(j.OperationTimeout, record.OperationMax) < record.OperationMax
	if j.Guarantees == nil || isHasty {
		return
	}

	d := j.progress().duties()
	owed := d.load.only(d.isOwed)
	c := passing(len(owed), fmt.Sprintf("%s at nodes that had been connected to a majority for %v",
		humanize.Count(len(owed), "operation"), j.Guarantees.ServesWithin))

	during := always
	breaches := slices.Concat(d.failures(owed), d.refusedHandovers(owed), d.lateExpiries(), d.anomalies())
	if len(breaches) > 0 {
		c = c.with(Fail, humanize.Printable(breaches[0].reason))
		during = breaches[0].Interval
	}
	if during != always {
		j.result.Moments = append(j.result.Moments, Moment{Check: checklist.Guarantees, At: during.To, Explanation: linearizability.Explanation{Sentence: c.Reason}})
	}
	j.addExcusable(checklist.Guarantees, during, func() Check { return c })
}

func (j *judge) isVirtual() bool { return j.Backend == "virtual" }

// failures returns the operations that were owed and have failed.
func (d duties) failures(owed load) (breaches []breach) {
	open := map[string]load{} // by node and operation: the failures since the last success
	for _, op := range owed {
		service := op.Node + " " + string(op.Kind)
		earlier := open[service]
		if op.Outcome == linearizability.OK {
			delete(open, service)
			continue
		}
		if len(earlier) > 0 && !d.isCalm(op.Node, control.Interval{From: earlier[0].Call, To: endOf(op)}) {
			earlier = nil
		}

		tries := append(earlier, op)
		open[service] = tries
		hasLasted := len(tries) >= liveness.AbnormalTries && tries.end()-tries[0].Call > d.Guarantees.ServesWithin
		if d.isVirtual() || hasLasted {
			breaches = append(breaches, breach{tries.during(), d.describeFailure(tries)})
		}
	}
	return breaches
}

func (d duties) describeFailure(tries load) string {
	last := tries[len(tries)-1]
	what := fmt.Sprintf("the %s of key %s (operation #%d)", last.Kind, last.Key, last.ID)
	if len(tries) > 1 {
		what = describeTries(tries)
	}

	why := fmt.Sprintf("it had been connected to a majority for more than %v", d.Guarantees.ServesWithin)
	if f, found := d.handoverDuring(tries.during()); found {
		why = fmt.Sprintf("a planned handover (fault #%d, %s) must not fail any request", f.Number, f.Fault)
	} else if !d.isCalm(last.Node, tries.during()) {
		why = "it must serve this operation during the fault"
	}
	return fmt.Sprintf("%s failed %s at %v, although %s; error: %s", last.Node, what, humanize.Duration(last.Call), why, last.Error)
}

// heldMin is less than the time for which a node holds a request during a handover, with the shortest timeout that clients use.
const heldMin = 50 * time.Millisecond

// refusedHandovers returns the requests that a node has refused at once because of a handover. No slow machine explains that.
func (d duties) refusedHandovers(owed load) (breaches []breach) {
	for _, op := range owed {
		isRefused := op.Outcome == linearizability.Failed && op.Marks.Handover
		if isRefused && op.Return-op.Call < heldMin {
			breaches = append(breaches, breach{load{op}.during(), d.describeFailure(load{op})})
		}
	}
	return breaches
}

// anomalies returns what is only a warning for a store without guarantees.
func (d duties) anomalies() (breaches []breach) {
	texts := append(d.abnormalities(), d.electionStorm())
	if d.isVirtual() { // a busy machine slows writes down too
		texts = append(texts, d.slowWrites())
	}

	for _, text := range texts {
		if text != "" {
			breaches = append(breaches, breach{always, text})
		}
	}
	return breaches
}

// lateExpiries returns the reads that have found a key after its time. The clock of a key stands still unless the cluster commits, so only
// the time between quick writes counts.
func (d duties) lateExpiries() (breaches []breach) {
	if !d.isVirtual() || d.WorkloadName != workload.Leases.Name || d.History.Header.Meta["timers"] != "" {
		return nil
	}

	ttls := map[string]time.Duration{}
	renewed := map[string]time.Duration{} // by key: when its time may last have begun anew
	for _, op := range d.load {
		switch {
		case op.Kind == calls.Exists:
		case op.Outcome == linearizability.Unknown:
			renewed[op.Key] = always.To
		default:
			renewed[op.Key] = max(renewed[op.Key], endOf(op))
		}
		if op.Kind == calls.Grant {
			ms, _ := calls.Parse[calls.Number](op.Value) // the checker of the history reports an invalid input
			ttls[op.Key] = time.Duration(ms) * time.Millisecond
		}
	}

	committing := d.committing()
	for _, op := range d.load {
		since := control.Interval{From: renewed[op.Key], To: op.Call}
		isFound := op.Kind == calls.Exists && op.Got != nil && *op.Got == "true"
		if !isFound || since.To <= since.From {
			continue
		}

		lived := since.To - since.From - total(outside(since, committing))
		allowed := ttls[op.Key] + time.Duration(1+d.electionsDuring(since))*d.Guarantees.ExpiresWithin
		if lived > allowed {
			reason := fmt.Sprintf("%s still had the key %s at %v (operation #%d), although the cluster had been committing for %v since its last renewal; "+
				"its TTL is %v", op.Node, op.Key, humanize.Duration(op.Call), op.ID, humanize.Duration(lived), ttls[op.Key])
			breaches = append(breaches, breach{since, reason})
		}
	}
	return breaches
}

const (
	quickWriteMax = 100 * time.Millisecond
	writeGapMax   = 300 * time.Millisecond
)

// committing returns the times in which quick writes of the workload lease followed each other closely.
func (d duties) committing() (times []control.Interval) {
	var previous time.Duration
	for _, op := range d.load {
		isQuickWrite := op.Kind != calls.Exists && op.Outcome == linearizability.OK && op.Return-op.Call <= quickWriteMax
		if !isQuickWrite {
			continue
		}
		if op.Return-previous <= writeGapMax {
			times = append(times, control.Interval{From: previous, To: op.Return})
		}
		previous = op.Return
	}
	return merged(times)
}

// electionsDuring counts terms, because the monitor can miss a short leadership.
func (j *judge) electionsDuring(during control.Interval) int {
	var before, after uint64
	for _, t := range j.Observed.Terms {
		if t.At <= during.From {
			before = max(before, t.Term)
		}
		if t.At <= during.To+noticedWithin {
			after = max(after, t.Term)
		}
	}
	return int(after - before)
}
