package sim

import (
	"time"

	"raftlab/raft"
)

// network is the links between the slots, and the faults on them. It decides whether a message arrives, when, and whether it arrives
// twice. It knows no nodes, and changes only itself.
type network struct {
	env
	rng  dice
	sent uint64 // number of messages and snapshots so far

	arrival  [2][slotsMax][slotsMax]time.Duration // arrival time of the last message on each link: [0] of small messages, [1] of log entries
	repeated [slotsMax][slotsMax]repeated

	linkFaults
}

// linkFaults are the active faults of a network. A link is [from][to].
type linkFaults struct {
	cut       [slotsMax][slotsMax]uint8         // number of faults that cut the link
	clogged   [slotsMax][slotsMax]time.Duration // until this time, the link holds its messages
	clientCut [slotsMax]uint8                   // number of faults that keep clients from the node
	delayed   [16]time.Duration                 // by message type: until this time, the messages take longer than an election timeout
	lossy     int                               // number of active Lossy faults
	lossyRate float64
}

// copies draws how often a message arrives: never, once or twice. In the second phase, no message is lost, duplicated or late.
func (n *network) copies() int {
	loss := n.plan.Loss
	if n.lossy > 0 {
		loss = n.lossyRate
	}

	switch {
	case n.clock.healing:
	case n.rng.happens(loss):
		return 0
	case n.rng.happens(n.plan.Duplicate):
		n.mark("message-twice")
		return 2
	}
	return 1
}

// arrivalTime draws when a message that is sent now arrives.
func (n *network) arrivalTime(from, to int, message *raft.Message) time.Duration {
	at := n.clock.now + n.latency()
	if !n.clock.healing && to%2 == 1 && len(message.Entries) > 0 {
		at += n.plan.Slow
	}

	last := &n.arrival[0][from][to]
	if n.plan.Slow > 0 && (message.Ordered || len(message.Entries) > 0) { // small messages overtake log entries, as in package transport
		last = &n.arrival[1][from][to]
	}

	if n.plan.Ordered {
		at = max(at, *last)
	} else if at < *last {
		n.mark("message-overtook")
	}

	*last = max(at, *last)
	if held := n.clogged[from][to]; at < held {
		at = held
		n.mark("message-held-by-clog")
	}

	if n.delayed[message.Type] > n.clock.now {
		at += n.plan.electionTimeout() + n.rng.below(2*n.plan.electionTimeout())
		n.mark("message-later-than-an-election-timeout")
		n.disturbed(from, to, at)
	}
	return at
}

func (n *network) latency() time.Duration {
	p := n.plan
	d := p.LatencyMin + n.rng.upTo(p.LatencyMax-p.LatencyMin)
	if !n.clock.healing && n.rng.happens(p.Late) {
		d += n.rng.upTo(p.LateMax)
	}
	return d
}

func (n *network) clientLatency() time.Duration {
	if n.plan.Near {
		return 0
	}
	return n.latency()
}

// streamTime draws how long the data of a snapshot travels.
func (n *network) streamTime(bytes int) time.Duration {
	d := time.Duration(bytes) * 10 * time.Nanosecond
	if !n.clock.healing {
		d += n.rng.upTo(n.plan.Stream)
	}
	return d
}

// drop records that a message is lost.
func (n *network) drop(from, to int, message *raft.Message, why string) {
	n.disturbed(from, to, n.clock.now)
	if n.tracing() {
		n.tell("%v; %s", *message, why)
	}
	n.picture.message(from, to, n.clock.now, n.clock.now, message, why)
}

// repeated counts how often a leader has sent the same entry to a follower. It counts only the first entry that the follower has not
// confirmed. A lost message resets the count.
type repeated struct {
	term  raft.Term
	match raft.Index
	times int
	last  time.Duration // when the leader last sent the entry
	from  time.Duration // before this time, nothing is counted, because the leader still recovers from a lost message
}

// countRepeat records that a leader sends the first entry after `match`, and returns how often it has done so. Several messages at the
// same moment count as one, because several late replies can arrive together. It returns zero for a message that does not count.
func (n *network) countRepeat(from, to int, term raft.Term, match raft.Index) int {
	r, now := &n.repeated[from][to], n.clock.now
	if !n.plan.Ordered || now < r.from || now == r.last {
		return 0
	}

	if r.term != term || r.match != match {
		*r = repeated{term: term, match: match}
	}
	r.last = now
	r.times++
	return r.times
}

// disturbed records that a message on a link is lost or late. Until the leader notices the loss, the follower rejects its
// entries, and the leader must send them again. countRepeat therefore starts to count after a round trip.
func (n *network) disturbed(from, to int, until time.Duration) {
	for _, last := range n.arrival {
		until = max(until, last[from][to], last[to][from])
	}
	until += 2 * (n.plan.Slow + n.plan.LatencyMax + n.plan.LateMax)
	n.repeated[from][to], n.repeated[to][from] = repeated{from: until}, repeated{from: until}
}

// suspend moves all times of the links, as clock.suspend does with the events.
func (n *network) suspend(during time.Duration) {
	for from := range slotsMax {
		for to := range slotsMax {
			n.arrival[0][from][to] += during
			n.arrival[1][from][to] += during
			n.clogged[from][to] += during
			n.repeated[from][to].from += during
		}
	}
}

// partition injects one of the faults from Isolate to Bridge. The node in `slot` is its target.
func (n *network) partition(f Fault, slot int) {
	n.cutFor(f.For, func(from, to int) bool {
		switch f.Kind {
		case Isolate:
			return from == slot || to == slot
		case Mute:
			return from == slot
		case Deaf:
			return to == slot
		case OneWay:
			return f.inGroup(from) && !f.inGroup(to)
		}
		isBridged := f.Kind == Bridge && (from == slot || to == slot)
		return !isBridged && f.inGroup(from) != f.inGroup(to)
	})
}

// cutFor cuts the selected links for a while.
func (n *network) cutFor(during time.Duration, selected func(from, to int) bool) {
	n.cutAll(selected, 1)
	n.undoAfter(during, func() { n.cutAll(selected, -1) })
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

// cutClients keeps the clients from a node for a while.
func (n *network) cutClients(slot int, during time.Duration) {
	n.clientCut[slot]++
	n.undoAfter(during, func() { n.clientCut[slot]-- })
}

// loseMessages injects the fault Lossy.
func (n *network) loseMessages(f Fault) {
	n.lossy++
	n.lossyRate = float64(min(f.N, 100)) / 100
	n.undoAfter(f.For, func() { n.lossy-- })
}

// undoAfter ends a fault after a delay, unless the second phase has ended all faults by then.
func (n *network) undoAfter(d time.Duration, undo func()) {
	n.clock.later(d, func() {
		if !n.clock.healing {
			undo()
		}
	})
}
