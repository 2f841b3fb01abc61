// Package expected has the one table of failures that the lab, a fault or a declaration explains.
//
//	table := expected.For(rec, model, waits)
//	rulings := table.Apply(violation, &ledger)
//
// Each row has a cause, and a verdict for each kind of violation that this cause can explain: PASS if the violation is expected, and
// UNKNOWN or ENVIRONMENT if the store may not be to blame. Every other violation stays a FAIL. For a wait, PASS means that the time of the
// cause does not count, so the rest of the wait may still fail.
//
// The table only assigns verdicts. Package duty knows when a cause was present, and the package of a check knows what its evidence
// means. Each ruling that changes a result goes into the [Ledger], which the console, the report and the hunt show.
//
// A wait is a period in which the cluster made no progress (progress.Wait). A ruling is the table's decision on one violation.
//
// Start with [For], which lists the rows. apply.go applies them.
package expected

import (
	"raftlab/chaos/internal/judge/check"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/crashes"
	"raftlab/chaos/internal/judge/duty"
	"raftlab/chaos/internal/judge/invariants"
	"raftlab/chaos/internal/judge/progress"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/internal/harness/control"
)

// Table is the table for one run.
type Table struct {
	// Rules are in order of precedence: the first that explains a violation decides. So rules that warn come after the silent ones, and rules
	// that make a check inconclusive come after those that let it pass.
	Rules []Rule

	model *duty.Model
	waits *progress.Waits
	times map[duty.Cause][]control.Interval // see timesOf
}

// Rule is a row of the table.
type Rule struct {
	Cause    string // appears in results, and is the same in each run
	verdicts columns

	// One of these finds the cause.
	during duty.Cause                               // the periods of the model in which it was present
	meets  func(check.Violation) []control.Interval // its merged times, if they depend on the violation
	fits   func(check.Violation) bool               // whether it explains all of the violation

	lacks []liveness.Symptom // the waits to which the rule applies; nil for all
	clock clock

	warn func(check.Violation) check.Warning              // may be nil
	says func(check.Violation, check.Report) check.Report // rewords the failed check; nil for the usual words
}

// columns maps each kind of violation that a cause can explain to its verdict.
type columns map[checklist.Failure]verdict.Verdict

// For returns the table for a run.
func For(rec *record.Record, model *duty.Model, waits *progress.Waits) Table {
	const (
		wait, lag, terms     = checklist.Waits, checklist.Lag, checklist.Terms
		converges, finals    = checklist.Converges, checklist.Finals
		logged, rule, failed = checklist.Logged, checklist.BrokenRule, checklist.Failed
	)
	var (
		unserved = []liveness.Symptom{liveness.UnservedClient}
		refused  = []liveness.Symptom{liveness.RefusedCommand}
	)
	isUnproven := on(func(w progress.Wait) bool { return !waits.IsProven(w) })

	return Table{model: model, waits: waits, times: map[duty.Cause][]control.Interval{}, Rules: []Rule{
		// Reports in logs.
		{Cause: "the project declares this line harmless", verdicts: pass(logged), fits: in(rec, crashes.IsHarmless)},
		{Cause: "it mentions a disk error that the lab injected", verdicts: pass(logged), fits: in(rec, crashes.NamesDiskError)},
		{Cause: "it is part of an exit, which is checked separately", verdicts: pass(logged), fits: in(rec, crashes.BelongsToExit)},
		{Cause: "it mentions a lost connection after a fault", verdicts: pass(logged), fits: in(rec, crashes.NamesLostPeer),
			warn: on(crashes.Report.LostPeerWarning)},

		// Statuses that break a rule of Raft.
		{Cause: "the node left the cluster and may have rejoined as a new member", verdicts: pass(rule), fits: in(rec, invariants.HasLeft)},
		{Cause: "a fault wiped or damaged the node's files", verdicts: pass(rule), fits: in(rec, invariants.HasLostFiles)},
		because("a command fault may have restored a backup", rule, in(rec, invariants.MayBeRestored)),
		because("a disk fault may have kept the vote from being persisted", rule, in(rec, invariants.MayBeUnwritten)),

		// Commands.
		autopilot(rec, "promote a learner", checklist.LostChange, invariants.MayBePromoted),
		autopilot(rec, "add a node when it starts", checklist.LostChange, invariants.MayHaveJoined),
		autopilot(rec, "undo a change after it has taken effect", checklist.LostChange, invariants.WasUndoneOnPurpose),
		autopilot(rec, "prefer this node as the leader", checklist.RefusedTransfer, progress.MayBePreferred),

		// Times that do not count.
		{Cause: "the clients sent no requests", verdicts: pass(wait), clock: pauses,
			meets: on(func(w progress.Wait) []control.Interval { return w.Rests })},
		{Cause: "the lab was already stopping the run", verdicts: pass(wait, lag), during: duty.Stopping},
		{Cause: "no leader could be elected", verdicts: pass(wait), during: duty.Leaderless},
		{Cause: "the lab did not forward client connections", during: duty.NotForwarded,
			verdicts: columns{wait: verdict.Pass, converges: verdict.Environment, finals: verdict.Environment}},
		{Cause: "the lab controlled clients and messages", verdicts: unknown(converges, finals).pass(wait), during: duty.Staged},
		{Cause: "random faults were injected back to back", verdicts: unknown(converges, finals).pass(wait), during: duty.Stormy,
			warn: on(waits.WarnOfStorm)},
		{Cause: "the schedule stopped the clients", verdicts: pass(wait), during: duty.Idle},
		{Cause: "a fault began before the store could recover from another", verdicts: pass(wait), during: duty.Burst},
		{Cause: "restarted nodes were still starting", verdicts: pass(wait, lag), meets: on(waits.StartTimes)},
		{Cause: "a fault hit a store that may need every node", verdicts: pass(wait), during: duty.LackedANode,
			lacks: []liveness.Symptom{liveness.NoCommit, liveness.NoRead}},
		{Cause: "the lab pinned the client to a node", verdicts: pass(wait), during: duty.Pinned, lacks: unserved},
		{Cause: "the client process was still starting", verdicts: pass(wait), lacks: unserved,
			meets: on(func(w progress.Wait) []control.Interval { return w.Starts })},
		{Cause: "another fault affected nodes that the command may need", verdicts: pass(wait), meets: on(waits.OtherFaults), lacks: refused},
		{Cause: "the leader was only inferred, so the lab may have asked the wrong node", verdicts: pass(wait), lacks: refused,
			meets: throughout(rec.WithInferred().Observed.Inferred)},
		{Cause: "the leader may back off for as long as a fault kept the follower away", verdicts: pass(lag), meets: on(waits.Absence),
			clock: extends},

		// Times that do not count, but give a warning.
		{Cause: progress.Unpromised, verdicts: pass(wait, lag, terms), meets: waits.Unpromised, warn: waits.WarnOfUnpromised},
		{Cause: "random faults hit during a change between two voters and one, and no leader lasted afterwards",
			verdicts: unknown(terms, converges, finals).pass(wait), during: duty.Deadlocked, warn: waits.WarnOfDeadlock},
		{Cause: "the store reported too few connected voters that were ready, or its autopilot may have removed some",
			verdicts: unknown(terms).pass(wait), during: duty.ShortOfVoters, warn: on(waits.WarnOfMembers)},
		{Cause: "the store reported that the node was not a member, or its autopilot may have removed it", verdicts: pass(lag),
			meets: on(waits.OutsideOfCluster), warn: on(waits.WarnOfMembers)},

		// The record does not prove the failure.
		{Cause: "the node returned no status, but no client request hung there", verdicts: unknown(lag), fits: on(waits.IsOnlySilent),
			says: adding("; no client request hung there, so check its status request, or set --recovery if it starts slowly")},
		{Cause: "the lab sent only reads", verdicts: unknown(wait), fits: isUnproven, lacks: unserved,
			says: adding("; however, the lab sent only reads, which a new leader may refuse until its first write")},
		{Cause: "a leader was elected eventually, and the usual election time is unknown", verdicts: unknown(wait),
			fits: on(waits.AwaitsSlowElection), says: waits.SaySlowElection},
		{Cause: progress.UnprovenFlood, verdicts: unknown(wait, lag), fits: on(waits.IsUnprovenFlood),
			says: adding("; however, clients sent too few requests to prove a stall")},
		{Cause: "clients sent too few requests to prove a stall", verdicts: pass(wait, lag), fits: isUnproven},
		{Cause: "the lab could not read the status of working nodes", verdicts: unknown(converges), fits: waits.IsOnlyUnreadable,
			says: waits.SayUnreadable},

		// The lab or a fault may have caused the failure.
		{Cause: "only one node at a time served these operations before the first fault", verdicts: unknown(finals),
			meets: throughout(rec.Final != nil && rec.Final.OneAtATime)},
		{Cause: "the lab may have destroyed durable data", meets: throughout(rec.MayHaveLostData()),
			verdicts: unknown(checklist.Wrong, wait, lag, terms, converges, finals, checklist.Remains)},
		{Cause: "the container platform was too slow", meets: throughout(rec.Failed.Slow != ""),
			verdicts: unknown(wait, lag, terms, converges, finals, checklist.Remains)},
		{Cause: "the cluster was not fully healed", verdicts: unknown(wait, lag, terms, converges, finals), during: duty.Unhealed},
		{Cause: "a fault slowed down nodes or links, skewed timers, isolated clients or hit a dependency",
			verdicts: unknown(wait, lag, converges, finals), during: duty.Slowed},
		{Cause: "the store was working through a backlog at full speed", verdicts: unknown(wait, converges, finals),
			fits: waits.IsBacklogged, says: waits.SayBacklogged},

		// The whole run.
		{Cause: "the lab could not finish the run", verdicts: columns{failed: verdict.Environment}, meets: throughout(rec.BrokeOff()), says: sayAborted},
		{Cause: "the lab killed the nodes to stop the run", verdicts: columns{failed: verdict.Nothing}, fits: in(rec, crashes.LacksNodes)},
		{Cause: "an undeclared reply may have been a success", verdicts: unknown(failed), fits: in(rec, mayLackSuccesses),
			says: adding("; however, an undeclared reply may have been a success")},
		{Cause: "a service may need a blocked destination", verdicts: unknown(failed), fits: in(rec, mayLackDestination),
			says: adding("; however, the project may need a destination that the lab has blocked")},
		{Cause: "the machine was overloaded, and the store was merely slow", verdicts: unknown(failed), fits: in(rec, isOnlyLate),
			says: sayOverloaded(rec.Overload)},
	}}
}
