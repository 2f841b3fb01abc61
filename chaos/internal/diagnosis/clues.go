package diagnosis

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"raftlab/harness"
	"raftlab/linearizability"
)

// clue is a set of things that the record shows in the time of a story.
type clue uint64

// What the faults did.
const (
	restarted clue = 1 << iota
	lostPower
	tornWrite
	betweenFiles // a node was killed at a rename
	damagedFile
	diskFailed
	syncFailed // or a step has let a disk call fail, which may have been an fsync
	cutOff
	paused
	lateRequest
	lateReply
	lateVote
	lateSnapshot
	wrongClock
	changedMembers
	overlappingChanges // a leader was asked for a second change before it could commit the first
	earlyChange        // a leader was asked for a change before its first commit

	// What the nodes did.
	tornBefore         // a node restarted that had recovered from a torn write before
	majorityRestarted  // by one fault
	sharedTerm         // two nodes led one term
	voterRestarted     // between their elections
	longerLog          // a deposed leader won again; it had taken at least as many writes in vain as its successor had acknowledged
	alternation        // two nodes led in turn, each of them twice
	splitBrain         // a deposed leader went on acknowledging writes
	ackedAlone         // the node that acknowledged the write was cut off from all others
	rejoinedWrong      // a deposed leader applied nothing on its own, but differs as a follower
	tookSnapshot       // a node's snapshot jumped past its applied index, so it came from the leader
	stateWentBack      // the applied index of a node fell without a restart
	missedOwnWrite     // see timeline.missesOwnWrite
	readsExpired       // the deposed leader later refused reads, although it still took itself for the leader
	readBeforeReply    // it had answered the read, or an earlier one, without a late reply
	readWhileCut       // the node with the wrong reply was cut off, so it has asked no new leader
	refusedWhenDeposed // the node that refused a write had led at the call, in a term that was over at the reply
	inventedValue      // a read of the run returned a value that no client had sent
	otherDamage        // the run has different replicas, two leaders in a term, or a change of members
	shortLog           // the dead node says that it cannot decode its log
	shortState         // or its snapshot or state
	failedToStart      // the dead node never answered after a restart
	endlessException   // see incident.stuckAt

	// What the messages show: see messages.go.
	readableMessages
	unsentCommit
	outdatedWinner
	unmatchedCommit

	brokenRule = unsentCommit | outdatedWinner // no correct store shows these
)

func (c clue) has(all clue) bool { return c&all == all }

func (c clue) given(shown bool) clue {
	if !shown {
		return 0
	}
	return c
}

var raftWords = regexp.MustCompile(`(?i)\braft\b|append_?entries|request_?vote|\bterm[ =:"]+\d`)

// usesRaft reports whether the name of the system, its status or its logs have words of Raft. A role and a term alone do not count, because
// the client of any database with a primary reports them.
func (r Run) usesRaft() bool {
	ofRaft := func(s harness.Sample) bool { return s.Status != nil && strings.Contains(s.Status.Role, "candidate") }
	for _, samples := range r.Samples {
		if slices.ContainsFunc(samples, ofRaft) {
			return true
		}
	}

	for _, log := range r.Logs {
		for _, line := range log[:min(len(log), tailLines)] {
			if raftWords.MatchString(line.Text) {
				return true
			}
		}
	}
	return strings.Contains(strings.ReplaceAll(strings.ToLower(r.System), "raftlab", ""), "raft")
}

func (c *incident) clues() clue {
	_, stuck := c.stuckAt()
	all := c.cluesOfFaults() | c.cluesOfLeaders() | c.cluesOfStates() | endlessException.given(stuck)

	if c.Exit != nil {
		_, failed := c.failedRestart()
		all |= failedToStart.given(failed) | c.Exit.clues()
	}
	if m := c.missed; m != nil {
		all |= readsExpired.given(c.refusedReadsAfter(m.wrong)) | ackedAlone.given(c.acknowledgedAlone(m.write))
		all |= missedOwnWrite.given(c.missesOwnWrite(*m)) | readBeforeReply.given(c.readsWithoutReply(m.wrong))
		all |= readWhileCut.given(c.cutThroughout(m.wrong))
	}

	write, isRefusal := c.refusalOf(c.Violation)
	all |= refusedWhenDeposed.given(isRefusal && c.mayBeLogged(write) && c.outdated(write))

	_, _, hasRivals := c.rivals(c.At)
	all |= otherDamage.given(hasRivals || c.divergence() != nil || all.has(changedMembers))
	return all | inventedValue.given(c.inventsValue()) | readableMessages.given(len(appendsOf(c.Traffic.Messages)) > 0)
}

// readsWithoutReply reports whether the server of a read has answered any read of that term as a deposed leader, before a late reply came.
func (t *timeline) readsWithoutReply(read operation) bool {
	node := t.server(read)
	term := t.before(read).Term
	return slices.ContainsFunc(t.Operations, func(op operation) bool {
		deposed := isRead(op) && succeeded(op) && t.server(op) == node && t.before(op).Term == term && t.leaderAt(op.Call).Term > term
		return deposed && !t.happened(lateReply, node, t.leaderOf(term).At, op.Return)
	})
}

func (t *timeline) inventsValue() bool {
	sent := map[string]bool{}
	for _, op := range t.Operations {
		sent[op.Value] = true
	}
	return slices.ContainsFunc(t.Operations, func(op operation) bool { return isRead(op) && op.Got != nil && !sent[*op.Got] })
}

func (c *incident) cluesOfFaults() (all clue) {
	for _, e := range c.events {
		if !e.overlaps(c.window.From, c.window.To) {
			continue
		}

		wasTorn := func(node string) bool { return c.happened(tornWrite, node, 0, e.From-1) }
		all |= e.clues | tornBefore.given(e.clues.has(restarted) && slices.ContainsFunc(e.nodes, wasTorn))
		all |= majorityRestarted.given(e.clues == restarted && 2*len(e.nodes) > max(len(c.Samples), len(c.asked)))
	}
	return all
}

// sampleLag is the time in which the lab sees a new role.
const sampleLag = 150 * time.Millisecond

// leaders returns the leader at the start of the story, and the later ones.
func (c *incident) leaders() []harness.Election {
	first := c.leaderAt(c.window.From)
	return slices.DeleteFunc(slices.Clone(c.elections), func(e harness.Election) bool {
		return e.At < first.At || e.At > c.window.To+sampleLag || len(c.proofs) == 0
	})
}

func (c *incident) cluesOfLeaders() (all clue) {
	leaders := c.leaders()
	for i, e := range leaders {
		_, wroteOn := c.writeAfterDeposal(e.Term)
		all |= splitBrain.given(wroteOn)

		first := c.leaderOf(e.Term)
		if e.Term > 0 && first != e {
			ofVoter := func(other event) bool {
				return other.clues.has(restarted) && other.overlaps(first.At-sampleLag, e.At) && !slices.Equal(other.nodes, []string{e.Node})
			}
			all |= sharedTerm | voterRestarted.given(slices.ContainsFunc(c.events, ofVoter))
		}
		if i == 0 {
			continue
		}

		cameBack := c.isComeback(e)
		all |= alternation.given(cameBack && i > 1 && c.isComeback(leaders[i-1]))
		all |= longerLog.given(cameBack && c.outgrew(e.Node, leaders[i-1]))
	}
	return all
}

// isComeback reports whether the leader before the last one was elected again, without having followed the last one.
func (t *timeline) isComeback(e harness.Election) bool {
	i := slices.Index(t.elections, e)
	if i < 2 || t.elections[i-2].Node != e.Node || t.elections[i-1].Node == e.Node {
		return false
	}

	between := t.elections[i-1]
	var own uint64
	for _, s := range t.Samples[e.Node] {
		switch {
		case s.Status == nil || s.At >= e.At:
		case s.Status.Term < between.Term:
			own = max(own, s.Status.Applied)
		case s.Status.Applied > own:
			return false
		}
	}
	return true
}

// outgrew reports whether the log of a deposed leader is probably as long as that of its successor.
func (t *timeline) outgrew(node string, successor harness.Election) bool {
	term := t.leaderAt(successor.At - 1).Term
	pending, acknowledged := 0, 0
	for _, op := range t.Operations {
		unanswered := op.Outcome == linearizability.Unknown || end(op) > successor.At
		switch {
		case isRead(op):
		case unanswered && t.server(op) == node && t.before(op).Term == term:
			pending++
		case succeeded(op) && t.before(op).Term == successor.Term:
			acknowledged++
		}
	}
	return pending > 0 && pending >= acknowledged
}

func (c *incident) cluesOfStates() (all clue) {
	last := map[string]harness.Sample{}
	for _, s := range c.reports {
		before, known := last[s.Node]
		last[s.Node] = s
		if !known || s.At < c.window.From || s.At > c.window.To || !slices.Contains(c.nodes, s.Node) {
			continue
		}

		sameProcess := s.At-before.At <= sampleLag && !c.happened(restarted, s.Node, before.At-sampleLag, s.At)
		all |= stateWentBack.given(sameProcess && s.Status.Applied < before.Status.Applied)
		all |= tookSnapshot.given(c.installed(before, s))
	}

	if c.states != nil {
		all |= rejoinedWrong.given(c.rejoined(c.states[0]) || c.rejoined(c.states[1]))
	}
	return all
}

// installed reports whether a follower got a snapshot that another node had long had, and that was ahead of its state.
func (t *timeline) installed(before, now harness.Sample) bool {
	ahead := now.Status.Snapshot > max(before.Status.Applied, before.Status.Snapshot) && before.Status.Applied > 0
	return ahead && slices.ContainsFunc(t.reports, func(s harness.Sample) bool {
		return s.At < before.At-sampleLag && s.Status.Snapshot == now.Status.Snapshot
	})
}

// rejoined reports whether the sample is of a deposed leader of the story that has reached its index as a follower.
func (c *incident) rejoined(s harness.Sample) bool {
	deposed := func(e harness.Election) bool { return e.Node == s.Node && e.Term < s.Status.Term }
	leaderIsWrong := c.FirstLoss > 0 && c.FirstLoss < c.At

	return s.Status.Role != leaderRole && slices.ContainsFunc(c.leaders(), deposed) && !leaderIsWrong
}

// refusedReadsAfter reports whether the server of a read later failed its reads while it still led the same term.
func (t *timeline) refusedReadsAfter(read operation) (refused bool) {
	for _, op := range t.Operations {
		later := isRead(op) && op.Call > read.Call && t.server(op) == t.server(read)
		if later && t.before(op).Term == t.before(read).Term && t.calledLeader(op) && t.lastedOut(op) {
			refused = !succeeded(op)
		}
	}
	return refused
}

// lastedOut reports whether the server ran from the call to the reply.
func (t *timeline) lastedOut(op operation) bool {
	return !t.happened(restarted, t.server(op), op.Call, end(op)) && !t.happened(paused, t.server(op), op.Call, end(op))
}

func (t *timeline) acknowledgedAlone(write operation) bool {
	return wrote(write) && write.Return < t.isolatedUntil(write) && t.ledThroughout(write)
}

// cutThroughout reports whether a step kept the server of an operation cut off until its reply.
func (t *timeline) cutThroughout(op operation) bool {
	return slices.ContainsFunc(t.events, func(e event) bool {
		return e.step && e.clues.has(cutOff) && slices.Contains(e.nodes, t.server(op)) && e.From <= op.Call && end(op) <= e.To-sampleLag
	})
}
