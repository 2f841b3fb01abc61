package sim

import (
	"time"

	"raftlab/node/internal/driver"
	"raftlab/node/internal/format"
	"raftlab/node/internal/lineage"
	"raftlab/raft"
)

// transport carries Raft's messages from node to node over the network, like package transport of raftd. It owns the messages in
// flight and the connections of each node, and fills the inboxes.
type transport struct {
	env
	cluster *cluster
	network *network

	flying int       // number of messages in flight
	landed []*flight // delivered messages; new messages reuse their memory

	second   time.Duration // the current second of virtual time
	inSecond int           // number of messages that were sent in it
}

// connections is the state of the transport in one process.
type connections struct {
	others       []raft.Member    // the members that the driver has passed to the transport last
	peers        [slotsMax]peer   // by slot
	met          [slotsMax]uint32 // by slot: the value of `life` of another node when this node last accepted a connection from it
	required     format.Level     // the node refuses connections from nodes with a lower format level
	heldMessages []flight         // messages that arrived during a pause

	announced lineage.Announcement // what the node sends when it connects to other nodes; empty before its first connection
	admitting bool                 // the node is in the handshake of another node
	excluded  bool                 // other nodes refuse this node, because its disk is an older copy
}

// peer is what a node learns about another node when it accepts a connection.
type peer struct {
	level   format.Level
	address string
}

// flight is a message on its way between two slots.
type flight struct {
	message  raft.Message
	from, to int
	sent     time.Duration
	life     uint32 // node.life of the sender when it sent the message
	installs int    // how often the sender and the receiver had changed their release when the message was sent; a later change closes the connection
}

// tooOld reports whether two nodes cannot connect, because one of them requires a newer release than the other node has.
func tooOld(a, b *node) bool { return a.level < b.required || b.level < a.required }

// send checks a message, and then drops it or schedules its arrival.
func (t *transport) send(from *node, message *raft.Message) {
	to := t.cluster.byID[message.To]
	t.network.sent++
	t.checkStorm()
	t.checkMessage(from, to, message)

	drop := func(why string) { t.network.drop(from.slot, to.slot, message, why) }
	switch {
	case t.failure != nil:
	case t.network.cut[from.slot][to.slot] > 0:
		t.mark("message-cut")
		drop("the link is cut")
	case from.awaitsLineage():
		drop("no connection: the sender is still admitting another node")
	case !from.announce():
		drop("no connection: the sender cannot write the id of its start")
	case tooOld(from, to):
		t.mark("connection-refused-release-too-old")
		drop("refused: one of the two nodes has a release that is too old")
	default:
		copies := t.network.copies()
		if copies == 0 {
			drop("lost")
		}
		for range copies {
			t.fly(t.network.arrivalTime(from.slot, to.slot, message), flight{*message, from.slot, to.slot, t.clock.now, from.life, from.installs + to.installs})
		}
	}
}

func (t *transport) fly(until time.Duration, f flight) {
	t.flying++
	if len(t.landed) == 0 {
		t.landed = append(t.landed, new(flight))
	}
	last := len(t.landed) - 1
	to := t.landed[last]
	t.landed, *to = t.landed[:last], f
	t.clock.schedule(event{at: until, kind: evArrive, slot: int32(f.to), flight: to})
}

// land ends a flight.
func (t *transport) land(f *flight) {
	t.flying--
	t.arrive(f)
	t.landed = append(t.landed, f)
}

// arrive puts a message into the inbox of a node. If the link was cut while the message was in flight, the message is lost.
func (t *transport) arrive(f *flight) {
	from, to, message := t.cluster.nodes[f.from], t.cluster.nodes[f.to], &f.message
	t.sum(uint64(message.Type)<<56|uint64(message.From)<<40|uint64(message.To)<<24|uint64(message.Term), uint64(message.Index)<<32|uint64(message.Commit)<<8|uint64(len(message.Entries)))

	drop := func(why string) { t.network.drop(f.from, f.to, message, why) }
	switch {
	case t.network.cut[f.from][f.to] > 0:
		drop("the link is cut")
	case !to.up:
		drop("the receiver is down")
	case to.excluded:
		drop("refused: the receiver runs on an older copy of its disk")
	case f.installs != from.installs+to.installs, tooOld(from, to):
		drop("the connection was closed: a new release was installed, or a release is too old")
	case to.paused:
		to.heldMessages = append(to.heldMessages, *f)
	case !t.handshake(from, to, f):
		drop("refused by the receiver")
	default:
		to.peers[f.from] = peer{from.level, from.address}
		if t.tracing() {
			t.tell("%v", *message)
		}
		if message.To != to.id {
			t.mark("message-to-an-earlier-id")
		}
		t.picture.message(f.from, f.to, f.sent, t.clock.now, message, "")
		to.deliver(*message)
	}
}

// deliverHeldMessages delivers the messages that arrived during a pause. The messages of one sender keep their order.
// Messages of different senders may change their order, because the node reads each connection in its own goroutine.
func (t *transport) deliverHeldMessages(m *node) {
	var read [slotsMax]time.Duration
	for i := range read {
		read[i] = t.network.rng.below(resumeMax)
	}
	for _, f := range m.heldMessages {
		t.fly(t.clock.now+read[f.from], f)
	}
	m.heldMessages = nil
}

// resumeMax is the time within which all connections deliver their messages after a pause.
const resumeMax = 2 * time.Millisecond

// endpoint is the transport as the driver of one node sees it.
type endpoint struct {
	transport *transport
	node      *node
}

func (t *transport) endpoint(m *node) driver.Messenger { return &endpoint{t, m} }

func (e *endpoint) SetMembers(others []raft.Member) { e.node.others = others }

func (e *endpoint) Send(messages []raft.Message) {
	m := e.node
	for i := range messages {
		e.transport.send(m, &messages[i])
		if m.cutSend == messages[i].Type && m == m.clock.acting && !m.starting {
			m.cutSend = 0
			m.mark("crash-between-two-sends")
			panic(powerCut{})
		}
	}
}

// PeerLevel implements driver.LeveledTransport.
func (e *endpoint) PeerLevel(id raft.ID) format.Level {
	if other := e.transport.cluster.current(id); other != nil {
		return e.node.peers[other.slot].level
	}
	return 0
}

// RequireLevel implements driver.LeveledTransport.
func (e *endpoint) RequireLevel(level format.Level) { e.node.required = max(e.node.required, level) }

// Reached implements driver.AddressFinder.
func (e *endpoint) Reached(id raft.ID) string {
	other := e.transport.cluster.current(id)
	switch {
	case other == nil:
		return ""
	case other == e.node:
		return e.node.address
	case !other.up || e.node.met[other.slot] != other.life: // not connected
		return ""
	}
	return e.node.peers[other.slot].address
}
