package transport

import (
	"raftlab/node/internal/wire"
	"raftlab/raft"
)

// outgoing contains the messages to one peer in two queues. Small messages, such as heartbeats, are sent first. Ordered messages,
// which are mostly log entries, wait until sender.window allows more data. Callers of all methods must hold sender.mu.
type outgoing struct {
	small   []raft.Message
	ordered []raft.Message
	next    int // position in `ordered` of the first message that was not sent yet
	bytes   int
	term    raft.Term // highest term that this node has entered, as far as the queued messages show
}

func (o *outgoing) len() int { return len(o.small) + len(o.ordered) - o.next }

func (o *outgoing) push(m raft.Message) {
	if m.Type != raft.MsgPreVote && m.Type != raft.MsgPreVoteReply { // a pre-vote has the next term, which this node may never enter
		o.term = max(o.term, m.Term)
	}
	o.bytes += wire.Size(&m)
	if !m.Ordered && len(m.Entries) == 0 {
		o.small = append(o.small, m)
		return
	}
	if last := len(o.ordered) - 1; last >= o.next && len(m.Entries) == 0 {
		// On a slow link, Raft repeats the same empty append with each heartbeat. The queue keeps only the latest one.
		if l := &o.ordered[last]; len(l.Entries) == 0 && l.Index == m.Index && l.Term == m.Term && l.Type == m.Type {
			o.bytes -= wire.Size(l)
			*l = m
			return
		}
	}
	if o.next > len(o.ordered)/2 { // under constant load the queue never becomes empty, so remove the sent messages here
		n := copy(o.ordered, o.ordered[o.next:])
		clear(o.ordered[n:])
		o.ordered, o.next = o.ordered[:n], 0
	}
	o.ordered = append(o.ordered, m)
}

// takeSmall removes and returns all small messages. `spare` is the previous result, which the caller no longer needs; the queue
// reuses its memory.
func (o *outgoing) takeSmall(spare []raft.Message) []raft.Message {
	batch := o.small
	o.small = spare[:0]
	for i := range batch {
		o.bytes -= wire.Size(&batch[i])
	}
	return batch
}

func (o *outgoing) takeOrdered() (m raft.Message, ok bool) {
	if o.next == len(o.ordered) {
		return m, false
	}
	m, o.ordered[o.next] = o.ordered[o.next], raft.Message{} // clear the element, so that the garbage collector can free the entries
	if o.next++; o.next == len(o.ordered) {
		o.ordered, o.next = o.ordered[:0], 0
	}
	o.bytes -= wire.Size(&m)
	return m, true
}

func (o *outgoing) dropStale() (dropped uint64) {
	for o.next < len(o.ordered) && o.ordered[o.next].Term < o.term {
		o.takeOrdered()
		dropped++
	}
	return dropped
}

func (o *outgoing) clear() {
	clear(o.small)
	clear(o.ordered)
	o.small, o.ordered, o.next, o.bytes = o.small[:0], o.ordered[:0], 0, 0
}
