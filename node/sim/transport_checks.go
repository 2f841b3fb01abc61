package sim

import (
	"time"

	"raftlab/raft"
)

// This file has the checks of each message that a node sends. They change only the counters of messages.

// These limits find nodes that answer each other without end. In a correct run, at most a few hundred messages are in flight.
const (
	stormMessages = 20_000  // messages in flight
	stormInSecond = 100_000 // messages in a virtual second; this limit also finds a loop with only one message in flight
)

// repeatedMax is the number of times that a leader may send the same entries to a follower if no message is lost. A correct
// leader rarely sends the same entries more than three times.
const repeatedMax = 8

func (t *transport) checkStorm() {
	if second := t.clock.now / time.Second; second != t.second {
		t.second, t.inSecond = second, 0
	}
	if t.inSecond++; t.inSecond > stormInSecond {
		t.fail(messageStorm, "%d messages were sent in one second: the nodes are in an endless message loop", stormInSecond)
	}
	if t.flying > stormMessages {
		t.fail(messageStorm, "%d messages are in flight: the nodes are in an endless message loop", stormMessages)
	}
}

func (t *transport) checkMessage(from, to *node, message *raft.Message) {
	switch {
	case message.Type == raft.MsgTimeoutNow:
		t.checkTransfer(from, to, message)
	case message.Type == raft.MsgVote, message.Type == raft.MsgVoteReply && !message.Reject:
		from.audit.checkVote(message)
	case message.Type == raft.MsgAppendReply && !message.Reject:
		t.checkConfirmedEntries(from, to, message)
	case message.Type == raft.MsgAppend && len(message.Entries) > 0:
		t.checkRepeated(from, to, message)
	}
}

// checkRepeated checks that a leader does not send the same entries again and again over a link that works.
func (t *transport) checkRepeated(from, to *node, message *raft.Message) {
	p, _ := from.raft.Progress(to.id)
	if message.Entries[0].Index != p.Match+1 {
		return
	}
	if times := t.network.countRepeat(from.slot, to.slot, message.Term, p.Match); times > repeatedMax {
		t.fail(messageStorm, "%v has sent entry %d to %v %d times, although the link lost no message", from.id, p.Match+1, to.id, times)
	}
}

// checkTransfer checks that the target of a leadership transfer has all entries of the leader. A target with a shorter log
// cannot win the election and only disrupts the leader.
func (t *transport) checkTransfer(from, to *node, message *raft.Message) {
	t.mark("transfer-checked")
	if from.raft.Term() != message.Term { // the sender has stepped down, and its log may have changed
		return
	}
	if to.up && t.cluster.hasItsData(message.To) && to.driver != nil && to.raft.LastIndex() < from.raft.LastIndex() {
		t.fail(unsafeTransfer, "%v transferred leadership to %v, which has entries only up to %d; the leader's last entry is %d", from.id, to.id, to.raft.LastIndex(), from.raft.LastIndex())
	}
}

// checkConfirmedEntries checks that a follower's reply confirms only entries that are also in the leader's log. After a wrong
// confirmation, the leader could commit an entry that no majority has.
func (t *transport) checkConfirmedEntries(from, to *node, message *raft.Message) {
	if !to.up || to.driver == nil || from.driver == nil {
		return
	}

	leader, follower := to.raft, from.raft
	if leader.Role() != raft.Leader || leader.Term() != message.Term || follower.Term() != message.Term {
		return
	}

	t.mark("confirmed-entries-checked")
	have, ok := follower.TermAt(message.Index)
	want, known := leader.TermAt(message.Index)
	if message.Index > leader.LastIndex() || ok && known && have != want {
		t.fail(falseAck, "%v confirmed entry %d to the leader %v, but the entry has term %d on the follower and term %d on the leader", from.id, message.Index, to.id, have, want)
	}
}
