package sim

import (
	"time"

	"raftlab/raft"
)

// network decides whether a message arrives, when, and whether it arrives twice.
type network struct {
	plan   *Plan
	flying int       // number of messages in flight
	landed []*flight // delivered messages; new messages reuse their memory
	sent   uint64

	second   time.Duration // the current second of virtual time
	inSecond int

	cut       [slotsMax][slotsMax]uint8 // number of faults that cut the link [from][to]
	clogged   [slotsMax][slotsMax]time.Duration
	arrival   [2][slotsMax][slotsMax]time.Duration // arrival time of the last message on each link: [0] of small messages, [1] of log entries
	repeated  [slotsMax][slotsMax]repeated
	clientCut [slotsMax]uint8
	delayed   [16]time.Duration // by message type: until this time, the messages take longer than an election timeout
	lossy     int               // number of active Lossy faults
	lossyRate float64
	calm      bool // in the second phase, no message is lost, duplicated or late
}

// repeatedMax is the number of times that a leader may send the same entries to a follower if no message is lost. A correct
// leader rarely sends the same entries more than three times.
const repeatedMax = 8

// repeated counts how often a leader has sent the same entry to a follower. It counts only the first entry that the follower has not
// confirmed. A lost message resets the count.
type repeated struct {
	term  raft.Term
	match raft.Index
	times int
	last  time.Duration // when the leader last sent the entry
	from  time.Duration // before this time, nothing is counted, because the leader still recovers from a lost message
}

type flight struct {
	message  raft.Message
	from, to int
	sent     time.Duration
	life     uint32 // simNode.life of the sender when it sent the message
	installs int    // how often the sender and the receiver had changed their release when the message was sent; a later change closes the connection
}

// These limits find nodes that answer each other without end. In a correct run, at most a few hundred messages are in flight.
const (
	stormMessages = 20_000  // messages in flight
	stormInSecond = 100_000 // messages in a virtual second; this limit also finds a loop with only one message in flight
)

type transport struct {
	w *world
	m *simNode
}

func (t *transport) SetMembers(others []raft.Member) { t.m.others = others }

func (t *transport) Send(messages []raft.Message) {
	w, m := t.w, t.m
	for i := range messages {
		w.send(m, &messages[i])
		if m.cutSend == messages[i].Type && m == w.acting && !m.starting {
			m.cutSend = 0
			w.mark("crash-between-two-sends")
			panic(powerCut{})
		}
	}
}

// send checks a message, and then drops it or schedules its arrival.
func (w *world) send(from *simNode, message *raft.Message) {
	n, to, rng := &w.network, w.byID[message.To], w.chance.network
	n.sent++
	w.checkStorm()
	w.checkMessage(from, to, message)
	loss := n.plan.Loss
	if n.lossy > 0 {
		loss = n.lossyRate
	}
	switch {
	case w.failure != nil:
	case n.cut[from.slot][to.slot] > 0:
		w.mark("message-cut")
		w.drop(from, to, message, "the link is cut")
	case from.awaitsLineage():
		w.drop(from, to, message, "no connection: the sender is still admitting another node")
	case !w.announce(from):
		w.drop(from, to, message, "no connection: the sender cannot write the id of its start")
	case tooOld(from, to):
		w.mark("connection-refused-release-too-old")
		w.drop(from, to, message, "refused: one of the two nodes has a release that is too old")
	case !n.calm && loss > 0 && rng.Float64() < loss:
		w.drop(from, to, message, "lost")
	case !n.calm && n.plan.Duplicate > 0 && rng.Float64() < n.plan.Duplicate:
		w.mark("message-twice")
		w.scheduleArrival(from, to, message)
		w.scheduleArrival(from, to, message)
	default:
		w.scheduleArrival(from, to, message)
	}
}

func (w *world) checkStorm() {
	n := &w.network
	if second := w.now / time.Second; second != n.second {
		n.second, n.inSecond = second, 0
	}
	if n.inSecond++; n.inSecond > stormInSecond {
		w.fail("storm", "%d messages were sent in one second: the nodes are in an endless message loop", stormInSecond)
	}
	if n.flying > stormMessages {
		w.fail("storm", "%d messages are in flight: the nodes are in an endless message loop", stormMessages)
	}
}

func (w *world) checkMessage(from, to *simNode, message *raft.Message) {
	switch {
	case message.Type == raft.MsgTimeoutNow:
		w.checkTransfer(from, to, message)
	case message.Type == raft.MsgVote, message.Type == raft.MsgVoteReply && !message.Reject:
		w.checkVote(from, message)
	case message.Type == raft.MsgAppendReply && !message.Reject:
		w.checkConfirmedEntries(from, to, message)
	case message.Type == raft.MsgAppend && len(message.Entries) > 0:
		w.checkRepeated(from, to, message)
	}
}

func (w *world) scheduleArrival(from, to *simNode, message *raft.Message) {
	n, f, t := &w.network, from.slot, to.slot
	at := w.now + n.latency(w)
	if !n.calm && t%2 == 1 && len(message.Entries) > 0 {
		at += n.plan.Slow
	}
	last := &n.arrival[0][f][t]
	if n.plan.Slow > 0 && (message.Ordered || len(message.Entries) > 0) { // small messages overtake log entries, as in package transport
		last = &n.arrival[1][f][t]
	}
	if n.plan.Ordered {
		at = max(at, *last)
	} else if at < *last {
		w.mark("message-overtook")
	}
	*last = max(at, *last)
	if held := n.clogged[f][t]; at < held {
		at = held
		w.mark("message-held-by-clog")
	}
	if n.delayed[message.Type] > w.now {
		at += w.electionTimeout() + time.Duration(w.chance.network.Int64N(2*int64(w.electionTimeout())))
		w.mark("message-later-than-an-election-timeout")
		n.disturbed(f, t, at)
	}
	w.fly(at, flight{message: *message, from: f, to: t, sent: w.now, life: from.life, installs: from.installs + to.installs})
}

func (w *world) fly(until time.Duration, f flight) {
	n := &w.network
	n.flying++
	if len(n.landed) == 0 {
		n.landed = append(n.landed, new(flight))
	}
	last := len(n.landed) - 1
	to := n.landed[last]
	n.landed, *to = n.landed[:last], f
	w.schedule(event{at: until, kind: evArrive, slot: int32(f.to), flight: to})
}

func (n *network) latency(w *world) time.Duration {
	p, rng := n.plan, w.chance.network
	d := p.LatencyMin + time.Duration(rng.Int64N(int64(p.LatencyMax-p.LatencyMin)+1))
	if !n.calm && p.Late > 0 && rng.Float64() < p.Late {
		d += time.Duration(rng.Int64N(int64(p.LateMax) + 1))
	}
	return d
}

// checkRepeated checks that a leader does not send the same entries again and again over a link that works. Several messages
// at the same moment count as one, because several late replies can arrive together.
func (w *world) checkRepeated(from, to *simNode, message *raft.Message) {
	p, _ := from.raft().Progress(to.id)
	r := &w.network.repeated[from.slot][to.slot]
	if message.Entries[0].Index != p.Match+1 || !w.plan.Ordered || w.now < r.from || w.now == r.last {
		return
	}
	if r.term != message.Term || r.match != p.Match {
		*r = repeated{term: message.Term, match: p.Match}
	}
	r.last = w.now
	if r.times++; r.times > repeatedMax {
		w.fail("storm", "%v has sent entry %d to %v %d times, although the link lost no message", from.id, p.Match+1, to.id, r.times)
	}
}

// disturbed records that a message on a link is lost or late. Until the leader notices the loss, the follower rejects its
// entries, and the leader must send them again. checkRepeated therefore starts to count after a round trip.
func (n *network) disturbed(from, to int, until time.Duration) {
	for _, last := range n.arrival {
		until = max(until, last[from][to], last[to][from])
	}
	until += 2 * (n.plan.Slow + n.plan.LatencyMax + n.plan.LateMax)
	n.repeated[from][to], n.repeated[to][from] = repeated{from: until}, repeated{from: until}
}

func (w *world) drop(from, to *simNode, message *raft.Message, why string) {
	w.network.disturbed(from.slot, to.slot, w.now)
	if w.story.on() {
		w.tell("%v; %s", *message, why)
	}
	w.options.Picture.message(from.slot, to.slot, w.now, w.now, message, why)
}

// arrive puts a message into the inbox of a node. If the link was cut while the message was in flight, the message is lost.
func (w *world) arrive(f *flight) {
	w.network.flying--
	m, n := w.members[f.to], &w.network
	message := &f.message
	w.sum(uint64(message.Type)<<56|uint64(message.From)<<40|uint64(message.To)<<24|uint64(message.Term), uint64(message.Index)<<32|uint64(message.Commit)<<8|uint64(len(message.Entries)))
	why := ""
	switch {
	case n.cut[f.from][f.to] > 0:
		why = "the link is cut"
	case !m.up:
		why = "the receiver is down"
	case m.excluded:
		why = "refused: the receiver runs on an older copy of its disk"
	case f.installs != w.members[f.from].installs+m.installs, tooOld(w.members[f.from], m):
		why = "the connection was closed: a new release was installed, or a release is too old"
	}
	if why != "" {
		w.drop(w.members[f.from], m, message, why)
		return
	}
	if m.paused {
		m.heldMessages = append(m.heldMessages, *f)
		return
	}
	if !w.handshake(m, f) {
		w.drop(w.members[f.from], m, message, "refused by the receiver")
		return
	}
	sender := w.members[f.from]
	m.peers[f.from] = peer{sender.level, sender.address}
	if w.story.on() {
		w.tell("%v", *message)
	}
	if message.To != m.id {
		w.mark("message-to-an-earlier-id")
	}
	w.options.Picture.message(f.from, f.to, f.sent, w.now, message, "")
	m.inbox.Messages = append(m.inbox.Messages, *message)
	w.scheduleWake(m)
}

// cutAll adds a cut to each link for which `selected` returns true. If change is -1, cutAll removes a cut instead. A link
// works while it has no cut.
func (n *network) cutAll(selected func(from, to int) bool, change int) {
	for f := range slotsMax {
		for t := range slotsMax {
			if f != t && selected(f, t) {
				n.cut[f][t] = uint8(int(n.cut[f][t]) + change)
			}
		}
	}
}
