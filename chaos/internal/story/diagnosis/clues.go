package diagnosis

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/judge/anomaly"
	"raftlab/harness"
	"raftlab/internal/harness/monitoring"
	"raftlab/linearizability/loss"
)

// These clues follow those of package anomaly, which say what the faults did.
const (
	// What the nodes did.
	sharedTerm         = anomaly.ChangedMembers << (1 + iota) // two nodes led one term
	votedTwice                                                // a node granted two candidates its vote in one term
	forgotVote                                                // it did so around its restart, or its status had another vote after the restart
	countedOldVote                                            // a leader lacked a majority of its term, but had received a vote of an earlier one
	ackedAlone                                                // the node that acknowledged the write was cut off from all others
	stateWentBack                                             // the applied index of a node fell without a restart
	hadWrite                                                  // see trace.hadWrite
	missedOwnWrite                                            // see trace.missesOwnWrite
	appliedLate                                               // see trace.appliesLate
	servedByFollower                                          // see incident.followerServed
	readsExpired                                              // the deposed leader later refused reads, although it still took itself for the leader
	readWhileCut                                              // the node with the wrong reply was cut off, so it has asked no new leader
	refusedWhenDeposed                                        // the node that refused a write had led at the call, in a term that was over at the reply
	otherDamage                                               // the run has different replicas, two leaders in a term, or a change of members
	outlastedTerm                                             // the server of the wrong read may have learned of its successor before it replied

	// What the attempts of the guilty write show.
	hiddenAttempt // see hidesAttempt
	reusedKey     // nodes executed it twice with one idempotency key
	unkeyedRetry  // a library sent it again without the idempotency key of the attempt that had taken effect

	// What the messages show: see messages.go.
	readableMessages
	unsentCommit
	outdatedWinner
	forgotEntries
	truncatedLog
	oldCommit
	unmatchedCommit

	brokenRule = unsentCommit | outdatedWinner | forgotEntries | truncatedLog | oldCommit // no correct store shows these
)

var raftWords = regexp.MustCompile(`(?i)\braft\b|append_?entries|request_?vote|\bterm[ =:"]+\d`)

// usesRaft reports whether the name of the system, its status or its logs have words of Raft. A role and a term alone do not count, because
// the client of any database with a primary reports them.
func (r Run) usesRaft() bool {
	ofRaft := func(s monitoring.Sample) bool { return s.Status != nil && strings.Contains(s.Status.Role, "candidate") }
	for _, samples := range r.Samples {
		if slices.ContainsFunc(samples, ofRaft) {
			return true
		}
	}

	const firstLines = 200
	for _, log := range r.Logs {
		for _, line := range log[:min(len(log), firstLines)] {
			if raftWords.MatchString(line.Text) {
				return true
			}
		}
	}
	return strings.Contains(strings.ReplaceAll(strings.ToLower(r.System), "raftlab", ""), "raft")
}

func (c *incident) clues() anomaly.Clue {
	all := c.cluesOfFaults() | c.cluesOfLeaders() | c.cluesOfStates() | c.votes
	if m := c.missed; m != nil {
		all |= readsExpired.Given(c.refusedReadsAfter(m.Wrong)) | ackedAlone.Given(c.acknowledgedAlone(m.Write))
		all |= missedOwnWrite.Given(c.missesOwnWrite(*m)) | hadWrite.Given(c.HadWrite(*m))
		all |= appliedLate.Given(c.appliesLate(*m)) | servedByFollower.Given(c.followerServed)
		all |= readWhileCut.Given(c.cutThroughout(m.Wrong)) | outlastedTerm.Given(c.outlastedTerm(m.Wrong))
	}
	if c.duplicate != nil {
		return c.cluesOfDuplicate(*c.duplicate)
	}

	write, isRefusal := c.RefusalOf(c.Violation.Violation)
	all |= refusedWhenDeposed.Given(isRefusal && c.MayBeLogged(write) && c.Outdated(write) && !hidesAttempt(write))
	all |= hiddenAttempt.Given(isRefusal && hidesAttempt(write))

	_, _, hasRivals := c.rivals(c.At)
	all |= otherDamage.Given(hasRivals || c.Divergence() != nil || all.Has(anomaly.ChangedMembers))
	return all | readableMessages.Given(len(appendsOf(c.Traffic.Messages)) > 0)
}

// cluesOfDuplicate says who has failed to recognize a retry. Without a retry, the store has repeated the write by itself.
func (c *incident) cluesOfDuplicate(write operation) anomaly.Clue {
	if executed := write.Trail.Executed(); len(executed) > 1 {
		hasOneKey := executed[0].Once != "" && executed[0].Once == executed[1].Once
		return reusedKey.Given(hasOneKey) | unkeyedRetry.Given(!hasOneKey)
	}
	return reusedKey.Given(write.Once != "" && write.Attempts > 1 || c.Pattern == "reapplied-retry")
}

// outlastedTerm reports whether a read at a deposed leader may have gone through the log: it ended only when the node could have learned of
// its successor. That is ruled out for a store whose leader answers reads while it is cut off; a follower may only have redirected them.
// A paused node may always have learned of it, but its local state has no value of a later term.
func (t *trace) outlastedTerm(read operation) bool {
	term := t.StatusBefore(read).Term
	healed := t.IsolatedUntil(read)
	isLocalRead := func(op operation) bool {
		return isRead(op) && succeeded(op) && op.Return < t.IsolatedUntil(op) && (op.ID == read.ID || t.CalledLeader(op))
	}

	switch {
	case slices.ContainsFunc(t.Operations, isLocalRead):
		return false
	case t.Happened(anomaly.Paused, t.Server(read), read.Call, read.Return):
		return t.StatusBefore(t.WriteOf(read)).Term > term
	}
	return healed > 0 || t.StatusAfter(read).Term > term
}

func (c *incident) cluesOfFaults() (all anomaly.Clue) {
	for _, e := range c.events {
		all |= e.Clues.Given(e.Overlaps(c.window.From, c.window.To))
	}
	return all
}

// sampleLag is the time in which the lab sees a new role.
const sampleLag = 150 * time.Millisecond

// leaders returns the leader at the start of the story, and the later ones.
func (c *incident) leaders() []monitoring.Election {
	first := c.LeaderAt(c.window.From)
	return slices.DeleteFunc(slices.Clone(c.Elections), func(e monitoring.Election) bool {
		return e.At < first.At || e.At > c.window.To+sampleLag
	})
}

func (c *incident) cluesOfLeaders() (all anomaly.Clue) {
	for _, e := range c.leaders() {
		all |= sharedTerm.Given(e.Term > 0 && c.LeaderOf(e.Term) != e)
	}
	return all
}

func (c *incident) cluesOfStates() (all anomaly.Clue) {
	last := map[string]monitoring.Sample{}
	for _, s := range c.Reports {
		before, known := last[s.Node]
		last[s.Node] = s
		if !known || s.At < c.window.From || s.At > c.window.To {
			continue
		}

		hasRestarted := c.Happened(anomaly.Restarted, s.Node, before.At-sampleLag, s.At)
		sameProcess := s.At-before.At <= sampleLag && !hasRestarted
		all |= stateWentBack.Given(sameProcess && slices.Contains(c.nodes, s.Node) && s.Status.Applied < before.Status.Applied)
		all |= forgotVote.Given(hasRestarted && changesVote(*before.Status, *s.Status))
	}
	return all
}

func changesVote(before, now harness.Status) bool {
	hadVoted := before.Vote != nil && *before.Vote != ""
	return hadVoted && now.Term == before.Term && now.Vote != nil && *now.Vote != *before.Vote
}

// refusedReadsAfter reports whether the server of a read later failed its reads while it still led the same term.
func (t *trace) refusedReadsAfter(read operation) bool {
	failures := 0 // since the last success
	for _, op := range t.Operations {
		later := isRead(op) && op.Call > read.Call && t.Server(op) == t.Server(read)
		if !later || t.StatusBefore(op).Term != t.StatusBefore(read).Term || !t.CalledLeader(op) || !t.lastedOut(op) {
			continue
		}

		failures++
		if succeeded(op) {
			failures = 0
		}
	}

	return failures > 1 // a busy machine explains a single timeout just as well
}

// lastedOut reports whether the server ran from the call to the reply.
func (t *trace) lastedOut(op operation) bool {
	return !t.Happened(anomaly.Restarted, t.Server(op), op.Call, end(op)) && !t.Happened(anomaly.Paused, t.Server(op), op.Call, end(op))
}

func (t *trace) acknowledgedAlone(write operation) bool {
	return loss.Wrote(write) && write.Return < t.IsolatedUntil(write) && t.LedThroughout(write)
}

// cutThroughout reports whether a fault kept the server of an operation cut off until its reply.
func (t *trace) cutThroughout(op operation) bool {
	return slices.ContainsFunc(t.events, func(e event) bool {
		return e.Clues.Has(anomaly.CutOff) && slices.Contains(e.Nodes, t.Server(op)) && e.From <= op.Call && end(op) <= e.To
	})
}
