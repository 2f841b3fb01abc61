// Package progress has the checks of liveness. They ask whether the store served whenever package duty says that it had to.
//
//	waits := progress.WaitsOf(rec, model)
//	report := waits.Availability() // FAIL: no leader for 12s although a majority was connected; the limit is 10s
//
// The main one is the rule of progress: while a majority of the voters is up and connected for longer than the time limit, it has a leader,
// acknowledges writes, answers reads, and each connected member advances. [WaitsOf] finds every [Wait] in the record, whatever its reason.
// The table of package expected takes out the times that do not count, and availability.go reports what is left as stalls. A wait fails
// only if the history proves it (proof.go), because clients may not have tried.
//
// The rule accepts any read and write at any node, so further checks follow each function (functions.go), each command (commands.go),
// the end of the run (recovery.go), and the stricter guarantees of raftd (guarantees.go). What Raft does not forbid is a warning.
//
// A function is a type of client operation, such as cas, and a command is an administrative request, such as transfer. A bound is a time
// limit. A lag is a wait for a single follower, and a flood is a wait that exceeded its limit in messages rather than in time.
//
// Package liveness has the terms, and explains the rule in full.
package progress

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/check"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/duty"
	"raftlab/chaos/internal/observe/pending"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/intervals"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/internal/harness/control"
	"raftlab/linearizability"
)

type operation = linearizability.Operation

// Waits holds every period of a run in which the cluster made no progress. It's immutable after WaitsOf.
type Waits struct {
	rec     *record.Record
	model   *duty.Model
	all     []Wait             // each kind before those that it can cause
	untried []control.Interval // no client had an operation
	outages liveness.Outages
}

// WaitsOf finds the waits of a run.
func WaitsOf(rec *record.Record, model *duty.Model) *Waits {
	ws := &Waits{rec: rec, model: model, untried: idleIn(rec, model.Load)}
	ws.outages = liveness.OutagesOf(rec.History.Operations, liveness.Reported(rec.Gaps, rec.WithInferred().Observed))
	ws.all = slices.Concat(
		leaderWaits(rec, model, ws.untried),
		serviceWaits(rec, model, liveness.NoCommit, model.Writes),
		serviceWaits(rec, model, liveness.NoRead, model.Load.Only(liveness.IsRead)),
		clientWaits(rec, model),
		commandWaits(rec, model),
		followerWaits(rec, model),
	)
	return ws
}

// Wait is a period in which the cluster lacked something that the rule of progress requires, such as a leader or a successful write. It
// only becomes a stall if it exceeds its time limit, and nothing explains it.
type Wait struct {
	control.Interval
	Lack  liveness.Symptom
	Bound time.Duration
	Idle  []control.Interval // times that the table has taken out; the wait goes on after each

	previous time.Duration      // of the last success before the wait; zero if there was none
	Rests    []control.Interval // no client tried such an operation
	client   int
	Starts   []control.Interval // of the program of this client
	lag      pending.Wait       // of a follower
	refusal  fault.RefusedCommand
	fault    int  // the number of the fault that has sent the command
	isFinal  bool // still pending after the last heal, so the check "converged" reports it
}

// Violation returns the wait for the table, which decides whether it is too long.
func (w Wait) Violation() check.Violation {
	v := check.Violation{Interval: w.Interval, Kind: checklist.Waits, Check: checklist.Availability, Node: w.lag.Node, Evidence: w}
	if w.Lack == liveness.StuckFollower {
		v.Kind = checklist.Lag
	}
	return v
}

// Brief returns a text such as "no leader for 12s".
func (w Wait) Brief() string {
	return fmt.Sprintf("%s for %v", w.Lack.Words(), humanize.Duration(w.Lasted()))
}

// Lasted returns the length of the wait without its idle times.
func (w Wait) Lasted() time.Duration { return intervals.Total(intervals.Outside(w.Interval, w.Idle)) }

func (w Wait) String() string {
	const connected = "a majority was connected"
	lasted := humanize.Duration(w.Lasted())

	var text string
	switch w.Lack {
	case liveness.NoLeader:
		text = fmt.Sprintf("no leader for %v although %s", lasted, connected)
	case liveness.NoCommit:
		text = fmt.Sprintf("no write succeeded for %v although %s", lasted, connected)
	case liveness.NoRead:
		text = fmt.Sprintf("no read succeeded for %v although %s", lasted, connected)
	case liveness.UnservedClient:
		text = fmt.Sprintf("client %d was not served for %v although it tried all nodes, and %s", w.client, lasted, connected)
	case liveness.RefusedCommand:
		text = fmt.Sprintf("the command %s did not succeed for %v although %s", w.refusal.Command, lasted, connected)
	case liveness.StuckFollower:
		text = fmt.Sprintf("the follower %s was stuck at applied index %d for %v although it could reach the leader %s, which had applied %d",
			w.lag.Node, w.lag.Index, lasted, w.lag.Leader, w.lag.Goal)
		if w.lag.Lack == pending.Status {
			text = fmt.Sprintf("the follower %s returned no status for %v although it could reach the leader %s", w.lag.Node, lasted, w.lag.Leader)
		}
	}

	text += fmt.Sprintf("; the limit is %v", humanize.Duration(w.Bound))
	if w.refusal.Error != "" {
		text += "; last error: " + humanize.Printable(w.refusal.Error)
	}
	return text
}

// leaderWaits returns the periods without a leader in which some type of operation didn't succeed. The statuses alone aren't enough,
// because the leader may be a node that the lab doesn't know.
func leaderWaits(rec *record.Record, model *duty.Model, untried []control.Interval) (waits []Wait) {
	if !rec.KnowsLeader() {
		return nil
	}

	byFunction := map[linearizability.Kind]duty.Load{}
	for _, op := range model.Load {
		byFunction[op.Kind] = append(byFunction[op.Kind], op)
	}

	for _, function := range slices.Sorted(maps.Keys(byFunction)) {
		for _, w := range unanswered(byFunction[function], model.Load.End()) {
			for _, gap := range rec.Gaps {
				if intervals.Overlap(gap, w.Interval) {
					waits = append(waits, Wait{
						From: max(gap.From, w.From), To: min(gap.To, w.To),
						Lack: liveness.NoLeader, Bound: rec.Bounds.Leader, Rests: untried,
					})
				}
			}
		}
	}
	return waits
}

// serviceWaits returns the times in which no client succeeded with one of these operations. If none has ever succeeded, the client may
// be wrong, which the check "coverage" reports.
func serviceWaits(rec *record.Record, model *duty.Model, lack liveness.Symptom, ops duty.Load) (waits []Wait) {
	// A client that hangs in another operation cannot send one of these, so that time counts too.
	failed := model.Load.Only(func(op *operation) bool { return op.Outcome != linearizability.OK })
	idle := idleIn(rec, slices.Concat(ops, failed))

	for _, w := range unanswered(ops, model.Load.End()) {
		w.Lack = lack
		w.Bound = rec.Bounds.Client
		w.Rests = idle
		if w.previous > 0 {
			waits = append(waits, w)
		}
	}
	return waits
}

// clientWaits returns the times from a call to the next success, of a client that tries all nodes.
func clientWaits(rec *record.Record, model *duty.Model) (waits []Wait) {
	for _, client := range rec.TryAll {
		own := model.Load.Only(func(op *operation) bool { return op.Client == client && !duty.Listened(*op) })
		idle := idleTimesOf(rec, own)

		var starts []control.Interval
		for _, op := range own {
			if op.Starting {
				starts = append(starts, control.Interval{From: op.Call, To: duty.EndOf(op) + 1})
			}
		}
		starts = intervals.Merged(starts)

		for _, w := range unanswered(own, model.Load.End()) {
			waits = append(waits, Wait{
				Interval: w.Interval,
				Lack:     liveness.UnservedClient, Bound: rec.Bounds.Client, Starts: starts, Rests: idle, client: client,
			})
		}
	}
	return waits
}

// commandWaits returns the times in which the lab repeated a command in vain.
func commandWaits(rec *record.Record, model *duty.Model) (waits []Wait) {
	for _, e := range model.Timeline.Effects {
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

		waits = append(waits, Wait{Interval: refusal.Interval, Lack: liveness.RefusedCommand, Bound: rec.Bounds.Client, refusal: refusal, fault: e.Number})
	}
	return waits
}

// unanswered returns the times from a call to the next success, or else to `end`. It leaves out most quick successes, which are the bulk
// of a history.
func unanswered(l duty.Load, end time.Duration) (waits []Wait) {
	l = l.Only(func(op *operation) bool { return !op.Starting })
	if len(l) == 0 {
		return nil
	}

	var tracker pending.Tracker
	var longest time.Duration
	demand := pending.Demand{Since: l[0].Call, Services: []pending.Lack{pending.Answer}}
	for _, op := range l {
		wasPending := len(tracker.Pending(demand)) > 0
		try := pending.Try{Call: op.Call, Return: duty.EndOf(op), OK: op.Outcome == linearizability.OK}
		w := tracker.Try(pending.Answer, try)
		w.From = max(w.From, demand.Since)

		took := w.To - cmp.Or(w.Previous, w.From)
		if try.OK && (wasPending || took > min(longest, record.OperationMax)) {
			waits = append(waits, Wait{Interval: w.Interval, previous: w.Previous})
			longest = max(longest, took)
		}
	}

	for _, w := range tracker.Pending(demand) {
		waits = append(waits, Wait{From: w.From, To: end, previous: w.Previous})
	}
	return waits
}

// idleIn returns the times without an operation. The pause that a client keeps after a quick refusal is none of them.
func idleIn(rec *record.Record, l duty.Load) []control.Interval {
	return idle(l, max(rec.Interval, rec.OperationTimeout, record.OperationMax))
}

// idleTimesOf returns the times in which one client was idle. If the rate is too low for it to try every node within the time limit, the
// lab is to blame for the wait. Most of each pause then counts as idle, so that the client gets two attempts at each node.
func idleTimesOf(rec *record.Record, own duty.Load) []control.Interval {
	nodes := time.Duration(len(rec.Nodes))
	if nodes*rec.Interval > rec.Bounds.Client {
		return idle(own, rec.Bounds.Client/(2*nodes))
	}
	return idleIn(rec, own)
}

// idle returns the times outside of each operation and the pause after it.
func idle(l duty.Load, pause time.Duration) []control.Interval {
	var busy []control.Interval
	for _, op := range l {
		busy = append(busy, control.Interval{From: op.Call, To: duty.EndOf(op) + pause})
	}
	return intervals.Outside(intervals.Whole(true)[0], intervals.Merged(busy))
}
