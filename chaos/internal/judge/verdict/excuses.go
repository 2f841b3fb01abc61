package verdict

import (
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/record/declare"
	"raftlab/chaos/internal/record/liveness"
)

// excuses is the table "cause × kind of failure → verdict". The first rule that explains a sighting decides. So a rule that warns follows
// the silent ones, and a rule that leaves a doubt follows those that leave none.
//
// A row that takes time out of a wait must keep to three rules:
//
//   - Its time is declared, or measured from the same kind of event.
//   - It covers what the lab is doing, never the time in which the lab waits for the store.
//   - It covers only the nodes that the lab acts on, and ends as soon as they are seen to work.
var excuses []rule

// columns maps each kind of failure that a cause can explain to its verdict. All other kinds stay a FAIL. For a wait, Pass means that the
// time does not count.
type columns map[checklist.Failure]Verdict

// The table is no plain variable, because some of its causes depend on waits, to which it applies.
func init() {
	excuses = []rule{
		// Reports in logs.
		{cause: "the project declares this line harmless", verdicts: columns{logged: Pass}, fits: (*judge).isHarmless},
		{cause: "it mentions a disk error that the lab injected", verdicts: columns{logged: Pass}, fits: (*judge).namesDiskError},
		{cause: "it is part of an exit, which is checked separately", verdicts: columns{logged: Pass}, fits: (*judge).belongsToExit},
		{cause: "it mentions a lost connection after a fault", verdicts: columns{logged: Pass}, fits: (*judge).namesLostPeer,
			warn: (*judge).warnOfLostPeer},

		// Statuses that break a rule of Raft.
		{cause: "the node left the cluster and may have rejoined as a new member", verdicts: columns{brokenRule: Pass}, fits: (*judge).hasLeft},
		{cause: "a fault wiped or damaged the node's files", verdicts: columns{brokenRule: Pass}, fits: (*judge).hasLostFiles},
		because("a command fault may have restored a backup", brokenRule, (*judge).mayBeRestored),
		because("a disk fault may have kept the vote from being persisted", brokenRule, (*judge).mayBeUnwritten),

		// Commands.
		autopilot("promote a learner", lostChange, (*judge).mayBePromoted),
		autopilot("add a node when it starts", lostChange, (*judge).mayHaveJoined),
		autopilot("undo a change after it has taken effect", lostChange, (*judge).wasUndoneOnPurpose),
		autopilot("prefer this node as the leader", refusedTransfer, (*judge).mayBePreferred),

		// Times that do not count.
		{cause: "the clients sent no requests", verdicts: columns{clientWait: Pass}, meets: rests, clock: pauses},
		{cause: "the lab was already stopping the run", verdicts: columns{clientWait: Pass, lag: Pass}, during: (*judge).afterEnd},
		{cause: "no leader could be elected", verdicts: columns{clientWait: Pass}, during: (*judge).leaderless},
		{cause: "the lab did not forward client connections",
			verdicts: columns{clientWait: Pass, convergence: Environment, finalReads: Environment},
			during:   (*judge).interrupted},
		{cause: "the lab controlled clients and messages", verdicts: columns{clientWait: Pass, convergence: Unknown, finalReads: Unknown},
			during: (*judge).staged},
		{cause: "random faults were injected back to back",
			verdicts: columns{clientWait: Pass, convergence: Unknown, finalReads: Unknown}, during: (*judge).stormy,
			warn: (*judge).warnOfStorm},
		{cause: "the schedule stopped the clients", verdicts: columns{clientWait: Pass}, during: (*judge).idle},
		{cause: "a fault began before the store could recover from another", verdicts: columns{clientWait: Pass}, during: (*judge).bursts},
		{cause: "restarted nodes were still starting", verdicts: columns{clientWait: Pass, lag: Pass}, meets: (*judge).startTimes},
		{cause: "a fault hit a store that may need every node", verdicts: columns{clientWait: Pass}, during: (*judge).lackedANode,
			lacks: []symptom{liveness.NoCommit, liveness.NoRead}},
		{cause: "the lab pinned the client to a node", verdicts: columns{clientWait: Pass}, during: (*judge).choseNodes,
			lacks: []symptom{liveness.UnservedClient}},
		{cause: "the client process was still starting", verdicts: columns{clientWait: Pass}, meets: starts,
			lacks: []symptom{liveness.UnservedClient}},
		{cause: "another fault affected nodes that the command may need", verdicts: columns{clientWait: Pass}, meets: (*judge).otherFaults,
			lacks: []symptom{liveness.RefusedCommand}},
		{cause: "the leader was only inferred, so the lab may have asked the wrong node", verdicts: columns{clientWait: Pass},
			during: (*judge).guessedLeader, lacks: []symptom{liveness.RefusedCommand}},
		{cause: "the leader may back off for as long as a fault kept the follower away", verdicts: columns{lag: Pass}, meets: (*judge).absence,
			clock: extends},

		// Times that do not count, but give a warning.
		{cause: unpromisedCause, verdicts: columns{clientWait: Pass, lag: Pass, termRise: Pass}, meets: (*judge).unpromisedFor,
			warn: (*judge).warnOfUnpromised},
		{cause: "random faults hit during a change between two voters and one, and no leader lasted afterwards",
			verdicts: columns{clientWait: Pass, termRise: Unknown, convergence: Unknown, finalReads: Unknown},
			during:   (*judge).deadlocked, warn: (*judge).warnOfDeadlock},
		{cause: "the store reported too few connected voters that were ready, or its autopilot may have removed some",
			verdicts: columns{clientWait: Pass, termRise: Unknown}, during: (*judge).shortOfVoters, warn: (*judge).warnOfMembers},
		{cause: "the store reported that the node was not a member, or its autopilot may have removed it", verdicts: columns{lag: Pass},
			meets: (*judge).outsideOfCluster, warn: (*judge).warnOfMembers},

		// The record does not prove the failure.
		{cause: "the node returned no status, but no client request hung there", verdicts: columns{lag: Unknown}, fits: (*judge).isOnlySilent,
			says: adding("; no client request hung there, so check its status request, or set --recovery if it starts slowly")},
		{cause: "the lab sent only reads", verdicts: columns{clientWait: Unknown}, fits: (*judge).isUnproven,
			lacks: []symptom{liveness.UnservedClient},
			says:  adding("; however, the lab sent only reads, which a new leader may refuse until its first write")},
		{cause: "a leader was elected eventually, and the usual election time is unknown",
			verdicts: columns{clientWait: Unknown}, fits: (*judge).awaitsSlowElection, says: (*judge).saySlowElection},
		{cause: floodCause, verdicts: columns{clientWait: Unknown, lag: Unknown}, fits: (*judge).isUnprovenFlood,
			says: adding("; however, clients sent too few requests to prove a stall")},
		{cause: "clients sent too few requests to prove a stall", verdicts: columns{clientWait: Pass, lag: Pass}, fits: (*judge).isUnproven},
		{cause: "the lab could not read the status of working nodes", verdicts: columns{convergence: Unknown},
			fits: (*judge).isOnlyUnreadable, says: (*judge).sayUnreadable},

		// The lab or a fault may have caused the failure.
		{cause: "only one node at a time served these operations before the first fault",
			verdicts: columns{finalReads: Unknown}, during: (*judge).oneAtATime},
		{cause: "the lab may have destroyed durable data",
			verdicts: columns{
				wrongData: Unknown, clientWait: Unknown, lag: Unknown, termRise: Unknown, convergence: Unknown, finalReads: Unknown, remains: Unknown,
			},
			during: (*judge).diskFailed},
		{cause: "the container platform was too slow",
			verdicts: columns{clientWait: Unknown, lag: Unknown, termRise: Unknown, convergence: Unknown, finalReads: Unknown, remains: Unknown},
			during:   (*judge).platformSlow},
		{cause: "the cluster was not fully healed",
			verdicts: columns{clientWait: Unknown, lag: Unknown, termRise: Unknown, convergence: Unknown, finalReads: Unknown}, during: (*judge).notHealed},
		{cause: "a fault slowed down nodes or links, skewed timers, isolated clients or hit a dependency",
			verdicts: columns{clientWait: Unknown, lag: Unknown, convergence: Unknown, finalReads: Unknown}, during: (*judge).slowed},
		{cause: "the store was working through a backlog at full speed",
			verdicts: columns{clientWait: Unknown, convergence: Unknown, finalReads: Unknown},
			fits:     (*judge).isBacklogged, says: (*judge).sayBacklogged},

		// The whole run.
		{cause: "the lab could not finish the run", verdicts: columns{failedCheck: Environment}, fits: (*judge).isBroken, says: sayBroken},
		{cause: "the lab killed the nodes to stop the run", verdicts: columns{failedCheck: Nothing}, fits: (*judge).followsFromHalt},
		{cause: "an undeclared reply may have been a success", verdicts: columns{failedCheck: Unknown}, fits: (*judge).mayLackSuccesses,
			says: adding("; however, an undeclared reply may have been a success")},
		{cause: "the machine was overloaded, and the store was merely slow", verdicts: columns{failedCheck: Unknown}, fits: (*judge).isOnlyLate,
			says: (*judge).sayOverloaded},
	}
}

const (
	unpromisedCause = "the store does not guarantee availability during this fault"
	floodCause      = "the nodes flooded each other, but clients sent too few requests to prove a stall"
)

// because returns a rule that turns a failure into a warning.
func because(cause string, kind checklist.Failure, fits func(*judge, sighting) bool) rule {
	warn := func(_ *judge, s sighting) warning {
		return warning{text: s.quote + "; tolerated because " + cause}
	}
	return rule{cause: cause, verdicts: columns{kind: Pass}, fits: fits, warn: warn}
}

// autopilot is for what a store does by itself. It is a failure unless the project declares an autopilot.
func autopilot(habit string, kind checklist.Failure, fits func(*judge, sighting) bool) rule {
	isDeclared := func(j *judge, s sighting) bool { return j.Autopilot && fits(j, s) }
	return because("the declared autopilot may "+habit, kind, isDeclared)
}

// toAccept ends the reason of a check with the line that accepts it.
func toAccept(condition, line string) string {
	return "; if " + condition + ", add this to x-raftlab: " + line
}

// lack tells a hunt about such a line, so that it can join those of all its runs.
func (j *judge) lack(field declare.Missing) {
	j.result.Undeclared = declare.Join(j.result.Undeclared, field)
}

// ask returns the reason of a check that lacks a time in x-raftlab. On an overloaded machine, that time says nothing about the store, so a
// hunt does not get it.
func (j *judge) ask(field declare.Missing) string {
	if j.Overload.IsZero() {
		j.lack(field)
	}
	return field.Why + toAccept("this is normal", field.Line())
}

const autopilotLine = `autopilot: "true"`

// adding is for a failure that is not proven. Its check is not Excused, so a hunt does not try to confirm it.
func adding(text string) func(*judge, sighting, Check) Check {
	return func(_ *judge, _ sighting, c Check) Check { return c.with(c.Verdict, c.Reason+text) }
}
