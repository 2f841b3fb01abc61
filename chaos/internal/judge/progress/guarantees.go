package progress

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/check"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/duty"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/intervals"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/harness/workload"
	"raftlab/internal/harness/control"
	"raftlab/internal/history/calls"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// This file holds a store to the guarantees that it documents for each node; see control.Guarantees. In virtual time, a single failed
// operation is a violation. In real time, a busy machine can fail any operation, so only a lasting failure is one.

// Guarantees fails if a node has not kept them. It is absent unless the store has some, and its clients waited as long as they assume.
func Guarantees(rec *record.Record, model *duty.Model) check.Report {
	hasShortTimeout := cmp.Or(rec.OperationTimeout, record.OperationMax) < record.OperationMax
	if rec.Guarantees == nil || hasShortTimeout {
		return check.Absent
	}

	g := &guarantees{rec: rec, model: model, isVirtual: rec.Backend == "virtual"}
	owed := model.Load.Only(g.isOwed)
	c := check.Passing(len(owed), fmt.Sprintf("%s at nodes that had been connected to a majority for %v",
		humanize.Count(len(owed), "operation"), rec.Guarantees.ServesWithin))
	breaches := slices.Concat(g.failures(owed), g.refusedHandovers(owed), g.lateExpiries(), g.needlessElections(), g.anomalies())
	if len(breaches) == 0 {
		return c
	}

	first := breaches[0]
	c = c.Fails(humanize.Printable(first.reason))
	c.During = first.Interval
	if c.During != intervals.Always {
		c.Moments = []verdict.Moment{{Check: checklist.Guarantees, At: c.During.To, Sentence: c.Reason, Pattern: first.pattern,
			Operations: first.operations}}
	}
	return c
}

// guarantees finds the breaches of one run.
type guarantees struct {
	rec       *record.Record
	model     *duty.Model
	isVirtual bool
}

// breach is a violation of a guarantee.
type breach struct {
	control.Interval
	reason     string
	pattern    linearizability.Pattern // may be empty
	operations []int64
}

// failure returns the breach of some failed tries.
func (g *guarantees) failure(tries duty.Load) breach {
	return breach{tries.During(), g.describeFailure(tries), checklist.FailedRequest, []int64{tries[len(tries)-1].ID}}
}

// patientTimeout is the operation timeout in which a client that knows all nodes gets past those that hang.
const patientTimeout = 6 * time.Second

// callMax is the time in which a calm cluster serves any call, even with the largest value on the slowest link. A call that has waited
// longer had to succeed if its end was calm, whatever faults it met before.
const callMax = 30 * time.Second

// isOwed reports whether an operation had to succeed. A watch reports the end of its stream only later, so it never had to.
func (g *guarantees) isOwed(op *operation) bool {
	during := duty.Load{op}.During()
	during.From = max(during.From, during.To-callMax)
	isCalm := func(node string) bool { return g.model.HadToServe(node, during) }

	switch {
	case op.Kind == workload.Watch || op.Starting || op.Marks.Provoked:
		return false
	case g.rec.Members.MayBeOutside(op.Node, during.From) || g.mayUseDeadConnection(op):
		return false
	case !op.Marks.AnyNode:
		return isCalm(op.Node) || g.isLocalRead(op)
	case g.rec.OperationTimeout >= patientTimeout && !op.Marks.NoReply: // with that mark, the client has not waited to try the other nodes
		return slices.ContainsFunc(g.rec.Nodes, isCalm)
	}
	return len(sets.Filter(g.rec.Nodes, isCalm)) == len(g.rec.Nodes)
}

// idleConnectionMax is how long a client keeps a connection that it does not use.
const idleConnectionMax = 30 * time.Second

// mayUseDeadConnection reports whether an operation got no reply after a fault that ends idle connections without telling the client. After
// a power cut, the node resets such a connection at once.
func (g *guarantees) mayUseDeadConnection(op *operation) bool {
	if !op.Marks.NoReply {
		return false
	}

	return slices.ContainsFunc(g.rec.Injections(), func(f fault.Record) bool {
		isRecent := f.From <= op.Call && op.Call < record.EffectOf(f).To+idleConnectionMax
		isReset := f.CutsPower() && !g.rec.Hangs(op)
		return isRecent && (isReset || f.Fault.HitsClients() || f.Fault.Kind == fault.NewAddress || f.Fault.Kind == fault.PowerOff)
	})
}

// isLocalRead reports whether an operation is a stale read that needs no other node, at a node that has only been partitioned since it last
// had to serve.
func (g *guarantees) isLocalRead(op *operation) bool {
	if op.Kind != calls.QueryStale {
		return false
	}
	request, err := calls.ParseTreeRequest(op.Value)
	if err != nil || request.After > 0 {
		return false
	}

	return slices.ContainsFunc(g.rec.Faults, func(f fault.Record) bool {
		isInside := f.From <= op.Call && duty.EndOf(op) < f.To
		justBefore := control.Interval{From: f.From - 1, To: f.From - 1}
		return f.Fault.Kind == fault.Partition && isInside && g.model.HadToServe(op.Node, justBefore) && !record.Overlapped(f, g.rec.Faults)
	})
}

// failures returns the operations that were owed and have failed.
func (g *guarantees) failures(owed duty.Load) (breaches []breach) {
	open := map[string]duty.Load{} // by node and operation: the failures since the last success
	for _, op := range owed {
		service := op.Node + " " + string(op.Kind)
		earlier := open[service]
		if op.Outcome == linearizability.OK {
			delete(open, service)
			continue
		}
		if len(earlier) > 0 && !g.model.HadToServe(op.Node, control.Interval{From: earlier[0].Call, To: duty.EndOf(op)}) {
			earlier = nil
		}

		tries := append(earlier, op)
		open[service] = tries
		hasLasted := len(tries) >= liveness.AbnormalTries && tries.End()-tries[0].Call > g.rec.Guarantees.ServesWithin
		if g.isVirtual || hasLasted {
			breaches = append(breaches, g.failure(tries))
		}
	}
	return breaches
}

// describeFailure says which operations have failed, and why they had to succeed.
func (g *guarantees) describeFailure(tries duty.Load) string {
	last := tries[len(tries)-1]
	what := fmt.Sprintf("the %s of key %s (operation #%d)", last.Kind, last.Key, last.ID)
	if len(tries) > 1 {
		what = describeTries(tries)
	}

	why := fmt.Sprintf("it had been connected to a majority for more than %v", g.rec.Guarantees.ServesWithin)
	if f, found := g.handoverDuring(tries.During()); found {
		why = fmt.Sprintf("a planned handover (fault #%d, %s) must not fail any request", f.Number, f.Fault)
	} else if !g.model.HadToServe(last.Node, tries.During()) {
		why = "it must serve this operation during the fault"
	}
	return fmt.Sprintf("%s failed %s at %v, although %s; error: %s", last.Node, what, humanize.Duration(last.Call), why, last.Error)
}

// handoverDuring returns the planned handover that overlaps a time.
func (g *guarantees) handoverDuring(during control.Interval) (f fault.Record, found bool) {
	during.To++
	i := slices.IndexFunc(g.model.Handovers, func(f fault.Record) bool { return intervals.Overlap(record.EffectOf(f).Interval, during) })
	if i < 0 {
		return f, false
	}
	return g.model.Handovers[i], true
}

// heldMin is less than the time for which a node holds a request during a handover, with the shortest timeout that clients use.
const heldMin = 50 * time.Millisecond

// refusedHandovers returns the requests that a node has refused at once because of a handover. No slow machine explains that.
func (g *guarantees) refusedHandovers(owed duty.Load) (breaches []breach) {
	for _, op := range owed {
		isRefused := op.Outcome == linearizability.Failed && op.Marks.Handover
		if isRefused && op.Return-op.Call < heldMin {
			breaches = append(breaches, g.failure(duty.Load{op}))
		}
	}
	return breaches
}

// needlessElections returns the terms that began while the leader was connected to a majority. Patient clients would not notice them. In
// real time, a busy machine can cause one.
func (g *guarantees) needlessElections() (breaches []breach) {
	terms := g.rec.Observed.Terms
	for i := 1; i < len(terms) && g.isVirtual; i++ {
		if g.model.MayElect(terms[i].At) {
			continue
		}

		reason := fmt.Sprintf("term %d began at %v, although no fault had separated the leader from a majority for more than %v",
			terms[i].Term, humanize.Duration(terms[i].At), g.rec.Guarantees.ServesWithin)
		began := control.Interval{From: terms[i].At, To: terms[i].At}
		breaches = append(breaches, breach{Interval: began, reason: reason, pattern: checklist.NeedlessElection})
	}
	return breaches
}

// anomalies returns what is only a warning for a store without guarantees.
func (g *guarantees) anomalies() (breaches []breach) {
	texts := append(abnormalities(g.rec, g.model), electionStorm(g.rec, g.model))
	if g.isVirtual { // a busy machine slows writes down too
		texts = append(texts, slowWrites(g.rec, g.model))
	}

	for _, text := range texts {
		if text != "" {
			breaches = append(breaches, breach{Interval: intervals.Always, reason: text})
		}
	}
	return breaches
}

// lateExpiries returns the reads that have found a key after its time. The clock of a key stands still unless the cluster commits, so only
// the time between quick writes counts.
func (g *guarantees) lateExpiries() (breaches []breach) {
	if !g.isVirtual || g.rec.WorkloadName != workload.Leases.Name || g.rec.History.Header.Meta["timers"] != "" {
		return nil
	}

	ttls := map[string]time.Duration{}
	renewed := map[string]time.Duration{} // by key: when its time may last have begun anew
	for _, op := range g.model.Load {
		switch {
		case op.Kind == calls.Exists:
		case op.Outcome == linearizability.Unknown:
			renewed[op.Key] = intervals.Always.To
		default:
			renewed[op.Key] = max(renewed[op.Key], duty.EndOf(op))
		}
		if op.Kind == calls.Grant {
			ms, _ := calls.Parse[calls.Number](op.Value) // the checker of the history reports an invalid input
			ttls[op.Key] = time.Duration(ms) * time.Millisecond
		}
	}

	committing := committing(g.model)
	for _, op := range g.model.Load {
		since := control.Interval{From: renewed[op.Key], To: op.Call}
		isFound := op.Kind == calls.Exists && op.Got != nil && *op.Got == "true"
		if !isFound || since.To <= since.From {
			continue
		}

		lived := since.To - since.From - intervals.Total(intervals.Outside(since, committing))
		allowed := ttls[op.Key] + time.Duration(1+electionsDuring(g.rec, since))*g.rec.Guarantees.ExpiresWithin
		if lived > allowed {
			reason := fmt.Sprintf("%s still had the key %s at %v (operation #%d), although the cluster had been committing for %v since its last renewal; "+
				"its TTL is %v", op.Node, op.Key, humanize.Duration(op.Call), op.ID, humanize.Duration(lived), ttls[op.Key])
			breaches = append(breaches, breach{since, reason, "late-expiry", []int64{op.ID}})
		}
	}
	return breaches
}

const (
	quickWriteMax = 100 * time.Millisecond
	writeGapMax   = 300 * time.Millisecond
)

// committing returns the times in which quick writes of the workload lease followed each other closely.
func committing(model *duty.Model) (times []control.Interval) {
	var previous time.Duration
	for _, op := range model.Load {
		isQuickWrite := op.Kind != calls.Exists && op.Outcome == linearizability.OK && op.Return-op.Call <= quickWriteMax
		if !isQuickWrite {
			continue
		}
		if op.Return-previous <= writeGapMax {
			times = append(times, control.Interval{From: previous, To: op.Return})
		}
		previous = op.Return
	}
	return intervals.Merged(times)
}

// electionsDuring returns the number of elections in a time. It counts terms, because the monitor can miss a short leadership.
func electionsDuring(rec *record.Record, during control.Interval) int {
	var before, after uint64
	for _, t := range rec.Observed.Terms {
		if t.At <= during.From {
			before = max(before, t.Term)
		}
		if t.At <= during.To+duty.NoticedWithin {
			after = max(after, t.Term)
		}
	}
	return int(after - before)
}
