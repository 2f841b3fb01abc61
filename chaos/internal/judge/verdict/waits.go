package verdict

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/observe/pending"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/loadgen"
	"raftlab/linearizability"
)

// This file feeds the record to package pending, which finds the waits of the run. The table of excuses says which parts of them count.

type operation = linearizability.Operation

type symptom = liveness.Symptom

// wait is a time in which the cluster did not do something that the rule of progress demands.
type wait struct {
	control.Interval
	lack  symptom
	bound time.Duration
	idle  []control.Interval // times that the table of excuses has taken out; the wait goes on after each

	previous time.Duration      // of the last success before the wait; zero if there was none
	rests    []control.Interval // no client tried such an operation
	client   int
	starts   []control.Interval // of the program of this client
	lag      pending.Wait       // of a follower
	refusal  fault.RefusedCommand
	fault    int  // the number of the fault that has sent the command
	isFinal  bool // still pending after the last heal, so the check "converged" reports it
}

func (w wait) sighting() sighting {
	s := sighting{Interval: w.Interval, kind: checklist.Waits, check: checklist.Availability, node: w.lag.Node, wait: &w}
	if w.lack == liveness.StuckFollower {
		s.kind = lag
	}
	return s
}

// brief returns a text such as "no leader for 12s".
func (w wait) brief() string {
	return fmt.Sprintf("%s for %v", w.lack.Words(), humanize.Duration(w.lasted()))
}

func rests(_ *judge, s sighting) []control.Interval  { return s.wait.rests }
func starts(_ *judge, s sighting) []control.Interval { return s.wait.starts }

// lasted returns the length of the wait without its idle times.
func (w wait) lasted() time.Duration { return total(outside(w.Interval, w.idle)) }

// load is a list of operations in the order of their ends.
type load []*operation

func loadOf(history []operation) (l load) {
	ops := loadgen.LoadByReturn(history)
	for i := range ops {
		l = append(l, &ops[i])
	}
	return l
}

func endOf(op *operation) time.Duration { return max(op.Call, op.Return) }

func (l load) only(wanted func(*operation) bool) load {
	return slices.DeleteFunc(slices.Clone(l), func(op *operation) bool { return !wanted(op) })
}

func (l load) end() time.Duration {
	if len(l) == 0 {
		return 0
	}
	return endOf(l[len(l)-1])
}

// succeeded reports whether an operation began and succeeded within a time.
func (l load) succeeded(during control.Interval) bool {
	return slices.ContainsFunc(l, func(op *operation) bool {
		return op.Outcome == linearizability.OK && op.Call >= during.From && op.Return <= during.To
	})
}

// unanswered returns the times from a call to the next success, or else to `end`. It leaves out most quick successes, which are the bulk
// of a history.
func (l load) unanswered(end time.Duration) (waits []wait) {
	l = l.only(func(op *operation) bool { return !op.Starting })
	if len(l) == 0 {
		return nil
	}

	var tracker pending.Tracker
	var longest time.Duration
	demand := pending.Demand{Since: l[0].Call, Services: []pending.Lack{pending.Answer}}
	for _, op := range l {
		wasPending := len(tracker.Pending(demand)) > 0
		try := pending.Try{Call: op.Call, Return: endOf(op), OK: op.Outcome == linearizability.OK}
		w := tracker.Try(pending.Answer, try)
		w.From = max(w.From, demand.Since)

		took := w.To - cmp.Or(w.Previous, w.From)
		if try.OK && (wasPending || took > min(longest, record.OperationMax)) {
			waits = append(waits, wait{Interval: w.Interval, previous: w.Previous})
			longest = max(longest, took)
		}
	}

	for _, w := range tracker.Pending(demand) {
		waits = append(waits, wait{Interval: control.Interval{From: w.From, To: end}, previous: w.Previous})
	}
	return waits
}

// idleIn returns the times without an operation. The pause that a client keeps after a quick refusal is none of them.
func (j *judge) idleIn(l load) []control.Interval {
	return l.idle(max(j.Interval, j.OperationTimeout, record.OperationMax))
}

// restsOf returns the idle times of one client. If the rate does not let it try each node within the bound, then the lab has used up that
// bound. So only a part of each pause counts, which leaves the client two tries at each node.
func (j *judge) restsOf(own load) []control.Interval {
	nodes := time.Duration(len(j.Nodes))
	if nodes*j.Interval > j.Bounds.Client {
		return own.idle(j.Bounds.Client / (2 * nodes))
	}
	return j.idleIn(own)
}

// idle returns the times outside of each operation and the pause after it.
func (l load) idle(pause time.Duration) []control.Interval {
	var busy []control.Interval
	for _, op := range l {
		busy = append(busy, control.Interval{From: op.Call, To: endOf(op) + pause})
	}
	return outside(whole(true)[0], merged(busy))
}

// leaderWaits returns the times without a leader in which some function did not succeed. The nodes alone do not decide, because the leader
// may be a node that the lab does not know.
func (p *progress) leaderWaits() (waits []wait) {
	if !p.leaderKnown() {
		return nil
	}

	byFunction := map[linearizability.Kind]load{}
	for _, op := range p.load {
		byFunction[op.Kind] = append(byFunction[op.Kind], op)
	}

	for _, function := range slices.Sorted(maps.Keys(byFunction)) {
		for _, w := range byFunction[function].unanswered(p.load.end()) {
			for _, gap := range p.result.Gaps {
				if overlap(gap, w.Interval) {
					waits = append(waits, wait{
						Interval: control.Interval{From: max(gap.From, w.From), To: min(gap.To, w.To)},
						lack:     liveness.NoLeader, bound: p.Bounds.Leader, rests: p.untried,
					})
				}
			}
		}
	}
	return waits
}

// serviceWaits returns the times in which no client succeeded with one of these operations. If none has ever succeeded, the client may
// be wrong, which the check "coverage" reports.
func (p *progress) serviceWaits(lack liveness.Symptom, ops load) (waits []wait) {
	// A client that hangs in another operation cannot send one of these, so that time counts too.
	failed := p.load.only(func(op *operation) bool { return op.Outcome != linearizability.OK })
	idle := p.idleIn(slices.Concat(ops, failed))

	for _, w := range ops.unanswered(p.load.end()) {
		w.lack = lack
		w.bound = p.Bounds.Client
		w.rests = idle
		if w.previous > 0 {
			waits = append(waits, w)
		}
	}
	return waits
}

// lackedANode returns the times of the faults that may stop a store without failover.
func (j *judge) lackedANode() []control.Interval {
	mayNeedEachNode := j.NoFailover || !j.leaderKnown() && !j.holdsElections()
	if !mayNeedEachNode {
		return nil
	}
	return timesOf(j.Faults, disrupts)
}

// choseNodes returns the times in which no client was free to try all nodes.
func (j *judge) choseNodes() []control.Interval {
	return append(timesOf(j.Faults, func(f fault.Record) bool { return f.Fault.Directs() }), j.Audits...)
}

// clientWaits returns the times from a call to the next success, of a client that tries all nodes.
func (p *progress) clientWaits() (waits []wait) {
	for _, client := range p.TryAll {
		own := p.load.only(func(op *operation) bool { return op.Client == client && !listened(*op) })
		idle := p.restsOf(own)

		var starts []control.Interval
		for _, op := range own {
			if op.Starting {
				starts = append(starts, control.Interval{From: op.Call, To: endOf(op) + 1})
			}
		}
		starts = merged(starts)

		for _, w := range own.unanswered(p.load.end()) {
			waits = append(waits, wait{
				Interval: w.Interval,
				lack:     liveness.UnservedClient, bound: p.Bounds.Client, starts: starts, rests: idle, client: client,
			})
		}
	}
	return waits
}

// commandWaits returns the times in which the lab repeated a command in vain.
func (p *progress) commandWaits() (waits []wait) {
	for _, e := range p.timeline().Effects {
		var refusal fault.RefusedCommand
		switch {
		case e.Fault != nil:
			refusal = e.Fault.Refused
		case e.Span != nil:
			refusal = fault.RefusedCommand{Interval: e.Span.Interval, Command: e.Span.Refused}
		}
		if refusal.Command == "" {
			continue
		}

		waits = append(waits, wait{Interval: refusal.Interval, lack: liveness.RefusedCommand, bound: p.Bounds.Client, refusal: refusal, fault: e.Number})
	}
	return waits
}

// otherFaults returns the times of the faults beside that of a command.
func (j *judge) otherFaults(s sighting) []control.Interval {
	return merged(timesOf(j.Faults, func(f fault.Record) bool { return f.Number != s.wait.fault && disrupts(f) }))
}

func (j *judge) guessedLeader() []control.Interval { return whole(j.result.Observed.Inferred) }

// The monitor notices within noticedWithin that no node leads.
const noticedWithin = time.Second

// listened reports whether an operation is a successful watch or stale read. It shows neither that the store works nor that the client waits.
func listened(op linearizability.Operation) bool {
	return op.Outcome == linearizability.OK && liveness.NeedsNoMajority(&op)
}
