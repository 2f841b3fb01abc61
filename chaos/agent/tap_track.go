//go:build linux

package main

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"

	"raftlab/internal/backend/tapwire"
)

// tracker turns packets into pieces, so that the lab sees each byte once and in order. It also decides which bytes the receivers get.
//
// A packet stays in the queue of the kernel only while it waits for its verdict. The tracker keeps the bytes that the lab holds, and sends
// them itself later. The kernel would drop a queued packet when its sender is killed (nfqnl_dev_drop), and when any program removes a hook
// from the namespace, as the heal of a partition does (nf_queue_nf_hook_drop).
type tracker struct {
	network tapNetwork
	lab     tapLab

	intercepts   bool
	byEnds       map[[2]netip.AddrPort]*flow // by sender and receiver
	byID         map[uint64]*flow            // from the client
	lastID       uint64
	lastNumber   uint64 // of a piece that waits
	earlyBytes   int
	waitingBytes int
}

type tapNetwork interface {
	decide(id uint32, pass bool)
	inject(packet []byte)
}

type tapLab interface {
	put(tapwire.Frame)
	busy() bool
}

// flow is one direction of a connection.
type flow struct {
	conn       uint64
	fromClient bool
	from, to   netip.AddrPort
	back       *flow // the other direction

	// The sender has told these with its packets.
	last         time.Time
	acknowledged uint32
	window       uint16

	// These are sequence numbers: of the first byte, of the first one that the lab has not seen, and of the first one that the receiver
	// must not get yet. A FIN takes one number.
	first, next, passed uint32
	early               []chunk // behind bytes that are still missing, in the order of their sequence numbers
	waiting             []chunk // seen by the lab, and not passed
	gap, ended          bool    // Gap of the next piece; the lab has seen End
	finPassed           bool

	second      time.Time // the start of the period for bulkBytes
	secondBytes int

	translated bool   // the lab has replaced bytes of the connection, so none of its packets passes as it is
	offset     uint32 // what the receiver's sequence numbers are ahead of the sender's

	broken *breakage // nil unless the lab has broken the connection
}

// chunk is either data, a FIN or a reset.
type chunk struct {
	sequence uint32
	data     []byte
	flag     byte // fin, rst or 0

	passed bool   // its packet has gone on
	queued bool   // its packet is still in the kernel
	id     uint32 // of this packet

	number uint64 // of its piece until the verdict, and then 0
	held   bool
}

const (
	connectionsMax = 1 << 16
	earlyMax       = 16 << 20 // bytes of all flows
	waitingMax     = 32 << 20 // bytes of all flows; above it, TCP must send its packets again
	chunkOverhead  = 128      // bytes, so that the limits also hold for tiny packets
	bulkBytes      = 4 << 20  // per second and flow; further data that waits for no verdict becomes a gap
	resetDistance  = 1 << 24  // bytes from the expected sequence number; a reset further away belongs to an earlier connection
	forgedMax      = 1220     // bytes of data that fit the smallest MTU of IPv6
)

func (c chunk) end() uint32 { return c.sequence + uint32(len(c.data)) + uint32(c.flag&fin) }
func (c chunk) cost() int   { return len(c.data) + chunkOverhead }

// precedes compares sequence numbers, which wrap around (RFC 9293, section 3.4).
func precedes(a, b uint32) bool { return int32(a-b) < 0 }

func newTracker(network tapNetwork, lab tapLab) *tracker {
	return &tracker{network: network, lab: lab, byEnds: map[[2]netip.AddrPort]*flow{}, byID: map[uint64]*flow{}}
}

// take decides about a packet, at once or after a verdict. It keeps the bytes of the packet.
func (t *tracker) take(p queued, now time.Time) {
	var f *flow
	s, ok := parseSegment(p.packet)
	if ok {
		f = t.find(s)
	}
	if f == nil {
		t.network.decide(p.id, true)
		return
	}

	f.last = now
	if f.broken != nil {
		t.network.decide(p.id, false)
		t.answerBroken(f, s)
		return
	}
	if s.has(rst) {
		t.takeReset(f, s, p.id)
		return
	}

	if s.has(ack) && !precedes(f.acknowledgedBy(s), f.acknowledged) {
		f.acknowledged = f.acknowledgedBy(s)
		f.window = s.window()
		t.arrived(f.back, f.acknowledged)
	}
	if s.has(syn) || len(s.payload()) == 0 && !s.has(fin) {
		t.forward(f, s, p.id)
		return
	}
	t.takeData(f, s, p.id)
}

// find returns the flow of a segment, or nil if it says nothing to the lab. A connection begins when the server accepts it.
func (t *tracker) find(s segment) *flow {
	ends := s.ends()
	f := t.byEnds[ends]
	if f != nil && s.has(syn) && f.first != s.sequence()+1 { // a new connection has the same ports
		t.forget(f)
		f = nil
	}

	switch {
	case f != nil || !s.has(ack) || s.has(rst):
		return f
	case s.has(syn):
		return t.open(ends, false, s.sequence()+1, s.acknowledged())
	case len(s.payload()) == 0:
		return nil
	}

	// The tracker has missed the start. Linux gives clients high ports.
	f = t.open(ends, ends[0].Port() > ends[1].Port(), s.sequence(), s.acknowledged())
	f.gap = true
	f.back.gap = true
	return f
}

// open adds a connection, and returns its flow from ends[0] to ends[1].
func (t *tracker) open(ends [2]netip.AddrPort, fromClient bool, first, firstBack uint32) *flow {
	if len(t.byID) >= connectionsMax {
		t.forgetOld()
	}

	t.lastID++
	f := &flow{fromClient: fromClient, from: ends[0], to: ends[1], first: first, acknowledged: firstBack}
	f.back = &flow{fromClient: !fromClient, from: ends[1], to: ends[0], first: firstBack, acknowledged: first, back: f}
	for _, f := range f.both() {
		f.conn = t.lastID
		f.next = f.first
		f.passed = f.first
		t.byEnds[[2]netip.AddrPort{f.from, f.to}] = f
		if f.fromClient {
			t.byID[f.conn] = f
		}
	}
	return f
}

func (f *flow) both() [2]*flow { return [2]*flow{f, f.back} }

func (t *tracker) forget(f *flow) {
	for _, f := range f.both() {
		t.discard(f)
		delete(t.byEnds, [2]netip.AddrPort{f.from, f.to})
	}
	delete(t.byID, f.conn)
}

// forgetOld forgets half of the connections: first those that have ended, and then those that have been silent longest.
func (t *tracker) forgetOld() {
	worth := func(f *flow) int {
		switch {
		case len(f.waiting)+len(f.back.waiting) > 0:
			return 2
		case f.ended || f.back.ended:
			return 0
		}
		return 1
	}
	all := slices.SortedFunc(maps.Values(t.byID), func(a, b *flow) int {
		return cmp.Or(cmp.Compare(worth(a), worth(b)), later(a.last, a.back.last).Compare(later(b.last, b.back.last)))
	})
	for _, f := range all[:len(all)/2] {
		t.forget(f)
	}
}

// takeData takes a segment with data or a FIN.
func (t *tracker) takeData(f *flow, s segment, id uint32) {
	var chunks []chunk
	if len(s.payload()) > 0 {
		chunks = append(chunks, chunk{sequence: s.sequence(), data: s.payload()})
	}
	if s.has(fin) {
		chunks = append(chunks, chunk{sequence: s.sequence() + uint32(len(s.payload())), flag: fin})
	}
	start := s.sequence()
	end := chunks[len(chunks)-1].end()

	drained := f.ended && len(f.waiting) == 0
	passes := !t.intercepts || !precedes(f.passed, end) || drained
	fits := t.waitingBytes < waitingMax
	continues := !f.ended && !precedes(f.next, start) && precedes(f.next, end)
	switch {
	case passes:
		t.forward(f, s, id)
	case continues && fits && len(chunks) == 1 && !f.holds() && !f.translated:
		chunks[0].queued = true
		chunks[0].id = id
	default:
		t.network.decide(id, false)
		old := min(max(int(int32(f.passed-start)), 0), len(s.payload())) // the receiver may have lost these bytes
		t.forge(f, start, ack, s.payload()[:old])                        // also without them, the other direction needs the acknowledgement
	}
	if f.ended || !passes && !fits {
		return
	}

	for _, c := range chunks {
		c.passed = passes
		t.order(f, c)
	}
}

func (t *tracker) takeReset(f *flow, s segment, id uint32) {
	stray := precedes(s.sequence(), f.passed-resetDistance) || precedes(f.next+resetDistance, s.sequence())
	if stray || f.ended && len(f.waiting) == 0 {
		t.forward(f, s, id)
		return
	}

	c := chunk{sequence: f.next, flag: rst, id: id, passed: !t.intercepts}
	c.queued = t.intercepts && !f.ended && !f.holds() && !f.translated
	if c.passed {
		t.forward(f, s, id)
	} else if !c.queued {
		t.network.decide(id, false)
	}
	if !f.ended {
		f.gap = f.gap || len(f.early) > 0
		t.discardEarly(f)
		t.show(f, c)
	} else if f.waiting[len(f.waiting)-1].flag != rst { // it follows a FIN that waits
		t.wait(f, c)
	}
}

// order shows a chunk if it continues its flow, and otherwise keeps it until the bytes before it have come.
func (t *tracker) order(f *flow, c chunk) {
	if !precedes(f.next, c.sequence) {
		t.showNew(f, c)
		t.showEarly(f)
		return
	}

	if t.earlyBytes > earlyMax { // either TCP sends them again, or they become a gap
		for _, other := range t.byEnds {
			t.discardEarly(other)
		}
	}
	at, found := slices.BinarySearchFunc(f.early, c, func(a, b chunk) int {
		return cmp.Or(int(int32(a.sequence-b.sequence)), int(int32(a.end()-b.end())))
	})
	if !found {
		f.early = slices.Insert(f.early, at, c)
		t.earlyBytes += c.cost()
	}
}

func (t *tracker) showEarly(f *flow) {
	for len(f.early) > 0 && !precedes(f.next, f.early[0].sequence) {
		c := shift(&f.early)
		t.earlyBytes -= c.cost()
		t.showNew(f, c)
	}
}

// shift removes the first chunk of a list, so that the garbage collector can free its data.
func shift(list *[]chunk) chunk {
	c := (*list)[0]
	(*list)[0] = chunk{}
	*list = (*list)[1:]
	return c
}

// arrived notes that the receiver has all bytes before a sequence number. Those that the tracker has not got have passed a full queue. Only
// this tells them from lost bytes, which TCP sends again.
func (t *tracker) arrived(f *flow, sequence uint32) {
	for !f.ended && precedes(f.next, sequence) {
		f.gap = true
		f.next = sequence
		if len(f.early) > 0 && precedes(f.early[0].sequence, sequence) {
			f.next = f.early[0].sequence
		}
		t.showEarly(f)
	}
	if precedes(f.passed, sequence) {
		f.passed = sequence
	}
}

// showNew shows the part of a chunk that the lab has not seen.
func (t *tracker) showNew(f *flow, c chunk) {
	if f.ended || !precedes(f.next, c.end()) {
		return
	}
	c.data = c.data[f.next-c.sequence:]
	c.sequence = f.next
	f.next = c.end()
	t.show(f, c)
}

func (t *tracker) show(f *flow, c chunk) {
	f.ended = c.flag != 0
	if t.intercepts {
		t.lastNumber++
		c.number = t.lastNumber
		t.wait(f, c)
		t.report(f, c)
		return
	}

	t.pass(f, c)
	if f.last.Sub(f.second) >= time.Second {
		f.second = f.last
		f.secondBytes = 0
	}
	f.secondBytes += len(c.data)
	if !f.ended && (f.secondBytes > bulkBytes || t.lab.busy()) {
		f.gap = true
		return
	}
	t.report(f, c)
}

func (t *tracker) report(f *flow, c chunk) {
	piece := tapwire.Frame{Kind: tapwire.Piece, Conn: f.conn, Number: c.number, Client: f.to, Server: f.from, Data: c.data,
		Flags: tapwire.Gap.If(f.gap) | tapwire.End.If(c.flag != 0) | tapwire.Waits.If(c.number != 0)}
	if f.fromClient {
		piece.Flags |= tapwire.FromClient
		piece.Client, piece.Server = f.from, f.to
	}
	f.gap = false
	t.lab.put(piece)
}

func (t *tracker) discardEarly(f *flow) {
	for _, c := range f.early {
		t.earlyBytes -= c.cost()
	}
	f.early = nil
}
