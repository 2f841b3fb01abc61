//go:build linux

package main

// When the lab replaces bytes by more or fewer, the two ends of the connection count differently from then on. The tracker keeps the numbers
// of the sender, and translates them in each packet, as a NAT does after it has rewritten a command of FTP (RFC 3022, section 4.4).
//
// The new bytes are sent once, so no other fault may drop packets at that moment.

// replace drops the first `size` bytes that wait in a flow, and gives the receiver other data in their place.
func (t *tracker) replace(f *flow, size int, data []byte) {
	f.translated = true
	f.back.translated = true
	t.dropQueued(f)
	t.dropQueued(f.back)

	t.forge(f, f.passed, ack, data)
	f.offset += uint32(len(data))

	for size > 0 && len(f.waiting) > 0 {
		c := t.takeWaiting(f)
		size -= len(c.data)
		f.offset -= uint32(len(c.data))
		f.passed = c.end()
		f.back.acknowledged = f.passed
	}
	t.forge(f.back, f.back.passed, ack, nil) // otherwise, the sender would send the dropped bytes again
	t.passJudged(f)
}

// acknowledgedBy returns the acknowledgement in a segment of this flow, as the other end counts.
func (f *flow) acknowledgedBy(s segment) uint32 { return s.acknowledged() - f.back.offset }

// forward gives a packet to its receiver. A translated one loses its options, of which SACK has sequence numbers too.
func (t *tracker) forward(f *flow, s segment, id uint32) {
	if !f.translated || s.has(syn) {
		t.network.decide(id, true)
		return
	}

	t.network.decide(id, false)
	if s.has(rst) {
		t.forge(f, s.sequence(), rst|ack, nil)
		return
	}
	t.forge(f, s.sequence(), ack, s.payload())
	if s.has(fin) {
		t.forge(f, s.sequence()+uint32(len(s.payload())), fin|ack, nil)
	}
}
