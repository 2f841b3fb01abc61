package verdict

import (
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/record/declare"
	"raftlab/chaos/internal/record/liveness"
)

// excuses is the table "cause × kind of failure → verdict". The first rule that explains a sighting decides. So a rule that warns follows
// the silent ones, and a rule that leaves a doubt follows those that leave none. A wait that an excuse turns into a PASS begins anew after
// the excused time. A connected follower must advance even then, unless the rule has a verdict for its lag.
var excuses []rule

// The table is no plain variable, because some of its causes depend on waits, to which it applies.
func init() {
	excuses = []rule{
		// Reports in logs.
		{cause: "the project declares this line harmless", verdicts: only(Pass, logged), fits: (*judge).isHarmless},
		{cause: "it names an error that the lab has injected into the disk", verdicts: only(Pass, logged), fits: (*judge).namesDiskError},
		{cause: "it belongs to an exit, which is judged by itself", verdicts: only(Pass, logged), fits: (*judge).belongsToExit},
		{cause: "it names a lost connection, and follows a fault of the lab", verdicts: only(Pass, logged), fits: (*judge).namesLostPeer,
			warn: (*judge).warnOfLostPeer},

		// Statuses that break a rule of Raft.
		{cause: "the node has left the cluster, and may have joined as a new member", verdicts: only(Pass, brokenRule), fits: (*judge).hasLeft},
		{cause: "a fault has taken files from the node", verdicts: only(Pass, brokenRule), fits: (*judge).hasLostFiles},
		because("the fault command may have restored a backup", brokenRule, (*judge).mayBeRestored),
		because("a fault of the disk may have delayed the write of the vote", brokenRule, (*judge).mayBeUnwritten),

		// Commands.
		autopilot("promote a learner", lostChange, (*judge).mayBePromoted),
		autopilot("add a node when it starts", lostChange, (*judge).mayHaveJoined),
		autopilot("undo a change after it has taken effect", lostChange, (*judge).wasUndoneOnPurpose),
		autopilot("prefer this node as the leader", refusedTransfer, (*judge).mayBePreferred),

		// Times that do not count.
		{cause: "the clients did not ask", verdicts: only(Pass, checklist.Waits), meets: rests, clock: pauses},
		{cause: "the lab had begun to end the run", verdicts: only(Pass, checklist.Waits, lag), during: (*judge).afterEnd},
		{cause: "no node could lead", verdicts: columns(Fail, Pass, Fail, Fail, Fail, Fail), during: (*judge).leaderless},
		{cause: "the lab did not forward the connections of clients", verdicts: columns(Fail, Pass, Fail, Environment, Environment, Fail),
			during: (*judge).interrupted},
		{cause: "the lab directed the clients and the messages", verdicts: columns(Fail, Pass, Fail, Unknown, Unknown, Fail),
			during: (*judge).staged},
		{cause: "random faults followed each other without a pause", verdicts: columns(Fail, Pass, Fail, Unknown, Unknown, Fail), during: (*judge).stormy,
			warn: (*judge).warnOfStorm},
		{cause: "the schedule stopped the clients", verdicts: columns(Fail, Pass, Fail, Fail, Fail, Fail), during: (*judge).idle},
		{cause: "a fault began before the store could recover from another", verdicts: columns(Fail, Pass, Fail, Fail, Fail, Fail),
			during: (*judge).bursts},
		{cause: "restarted nodes had their declared time to recover", verdicts: only(Pass, checklist.Waits), meets: (*judge).recoveries,
			lacks: []symptom{liveness.NoLeader}},
		{cause: "a fault hit a store that may need each node", verdicts: only(Pass, checklist.Waits), during: (*judge).lackedANode,
			lacks: []symptom{liveness.NoCommit, liveness.NoRead}},
		{cause: "the lab chose the node for the client", verdicts: only(Pass, checklist.Waits), during: (*judge).choseNodes,
			lacks: []symptom{liveness.UnservedClient}},
		{cause: "the client waited for its own program", verdicts: only(Pass, checklist.Waits), meets: starts,
			lacks: []symptom{liveness.UnservedClient}},
		{cause: "another fault held nodes that the command may need", verdicts: only(Pass, checklist.Waits), meets: (*judge).otherFaults,
			lacks: []symptom{liveness.RefusedCommand}},
		{cause: "the lab has only inferred the leader, and may have asked another node", verdicts: only(Pass, checklist.Waits),
			during: (*judge).guessedLeader, lacks: []symptom{liveness.RefusedCommand}},
		{cause: "the leader may back off for as long as a fault kept the follower away", verdicts: only(Pass, lag), meets: (*judge).absence,
			clock: extends},

		// Times that do not count, but give a warning.
		{cause: unpromisedCause, verdicts: only(Pass, checklist.Waits, lag, checklist.Terms), meets: (*judge).unpromisedFor,
			warn: (*judge).warnOfUnpromised},
		{cause: "random faults met a change between two voters and one, and no leader has lasted since",
			verdicts: columns(Fail, Pass, Unknown, Unknown, Unknown, Fail), during: (*judge).deadlocked, warn: (*judge).warnOfDeadlock},
		{cause: "the store said that too few of the connected nodes voted or were ready, or it has an autopilot and could not say",
			verdicts: columns(Fail, Pass, Unknown, Fail, Fail, Fail), during: (*judge).shortOfVoters, warn: (*judge).warnOfMembers},
		{cause: "the store said that the node was no member, or it has an autopilot and could not say", verdicts: only(Pass, lag),
			meets: (*judge).outsideOfCluster, warn: (*judge).warnOfMembers},

		// The record does not prove the failure.
		{cause: "no client hung at the node that gave no status", verdicts: only(Unknown, lag), fits: (*judge).isOnlySilent,
			says: adding("; no client hung there, so see whether its status works, or set --recovery if it starts slowly")},
		{cause: "the lab sent only reads", verdicts: only(Unknown, checklist.Waits), fits: (*judge).isUnproven,
			lacks: []symptom{liveness.UnservedClient},
			says:  adding("; but the lab sent only reads in this time, and a new leader may refuse them until its first write")},
		{cause: "a leader came by itself after the majority had returned, and no failover has measured an election",
			verdicts: only(Unknown, checklist.Waits), fits: (*judge).awaitsSlowElection, says: (*judge).saySlowElection},
		{cause: floodCause, verdicts: only(Unknown, checklist.Waits, lag), fits: (*judge).isUnprovenFlood,
			says: adding("; but clients did not try enough to prove a stall")},
		{cause: "the clients did not try enough to prove a stall", verdicts: only(Pass, checklist.Waits, lag), fits: (*judge).isUnproven},
		{cause: "the lab could not read the status of nodes that work", verdicts: only(Unknown, checklist.Converges),
			fits: (*judge).isOnlyUnreadable, says: (*judge).sayUnreadable},

		// The lab or a fault may have caused the failure.
		{cause: "at most one node at a time executed such operations before the first fault",
			verdicts: columns(Fail, Fail, Fail, Fail, Unknown, Fail), during: (*judge).oneAtATime},
		{cause: "the lab may have destroyed durable data", verdicts: columns(Unknown, Unknown, Unknown, Unknown, Unknown, Unknown),
			during: (*judge).diskFailed},
		{cause: "the container platform was too slow", verdicts: columns(Fail, Unknown, Unknown, Unknown, Unknown, Unknown),
			during: (*judge).platformSlow},
		{cause: "the cluster was not fully healed", verdicts: columns(Fail, Unknown, Unknown, Unknown, Unknown, Fail), during: (*judge).notHealed},
		{cause: "a fault slowed nodes or links down, hit a service that the store may need, cut clients off, or made timers of nodes fire " +
			"too early or too late", verdicts: columns(Fail, Unknown, Fail, Unknown, Unknown, Fail), during: (*judge).slowed},

		// The whole run.
		{cause: "the lab could not finish the run", verdicts: only(Environment, failedCheck), fits: (*judge).isBroken, says: sayBroken},
		{cause: "the lab had killed the nodes to end the run", verdicts: only(Nothing, failedCheck), fits: (*judge).followsFromHalt},
		{cause: "the machine was overloaded, and the store was only slow", verdicts: only(Unknown, failedCheck), fits: (*judge).isOnlyLate,
			says: (*judge).sayOverloaded},
	}
}

const (
	unpromisedCause = "the store does not promise to serve during such a fault"
	floodCause      = "the nodes flooded each other, but the clients did not try enough to prove a stall"
)

// columns returns the verdicts of a general cause for Wrong, Waits, Terms, Converges, Finals and Remains. For a wait, Pass means that the
// time does not count. A member must advance even then, if it is connected to a leader with a majority.
func columns(row ...Verdict) map[checklist.Failure]Verdict {
	verdicts := map[checklist.Failure]Verdict{}
	for kind, v := range row {
		if v != Fail {
			verdicts[checklist.Failure(kind)] = v
		}
	}
	if row[checklist.Waits] == Unknown {
		verdicts[lag] = Unknown
	}
	return verdicts
}

func only(v Verdict, kinds ...checklist.Failure) map[checklist.Failure]Verdict {
	verdicts := map[checklist.Failure]Verdict{}
	for _, kind := range kinds {
		verdicts[kind] = v
	}
	return verdicts
}

// because returns a rule that turns a failure into a warning.
func because(cause string, kind checklist.Failure, fits func(*judge, sighting) bool) rule {
	warn := func(_ *judge, s sighting) warning {
		return warning{text: s.quote + "; this is excused, because " + cause}
	}
	return rule{cause: cause, verdicts: only(Pass, kind), fits: fits, warn: warn}
}

// autopilot is for what a store does by itself. It is a failure unless the project declares an autopilot.
func autopilot(habit string, kind checklist.Failure, fits func(*judge, sighting) bool) rule {
	isDeclared := func(j *judge, s sighting) bool { return j.Autopilot && fits(j, s) }
	return because("the declared autopilot may "+habit, kind, isDeclared)
}

// toAccept ends the reason of a check with the line that accepts it.
func toAccept(condition, line string) string {
	return "; if " + condition + ", write this into x-raftlab: " + line
}

// lack tells a hunt about such a line, so that it can join those of all its runs.
func (j *judge) lack(field declare.Missing) {
	j.result.Undeclared = declare.Join(j.result.Undeclared, field)
}

const autopilotLine = `autopilot: "true"`

// adding is for a failure that is not proven. Its check is not Excused, so a hunt does not try to confirm it.
func adding(text string) func(*judge, sighting, Check) Check {
	return func(_ *judge, _ sighting, c Check) Check { return c.with(c.Verdict, c.Reason+text) }
}
