//go:build linux

package main

import (
	"slices"

	"raftlab/internal/backend/tapwire"
)

// This file carries out what the lab decides about pieces and connections.

func (t *tracker) obey(command tapwire.Frame) {
	f := t.byID[command.Conn]
	switch {
	case command.Kind == tapwire.Intercept:
		t.intercept(command.Has(tapwire.On))
	case f == nil || f.broken != nil:
	case command.Kind == tapwire.Verdict && command.Has(tapwire.FromClient):
		t.judge(f, command.Number, command.Has(tapwire.Hold))
	case command.Kind == tapwire.Verdict:
		t.judge(f.back, command.Number, command.Has(tapwire.Hold))
	case command.Kind == tapwire.Release:
		t.release(f)
		t.release(f.back)
	case command.Kind == tapwire.Replace && command.Has(tapwire.FromClient):
		t.replace(f, int(command.Number), command.Data)
	case command.Kind == tapwire.Replace:
		t.replace(f.back, int(command.Number), command.Data)
	case command.Kind == tapwire.Break:
		t.breakOff(f, command.Has(tapwire.Reset))
	}

	if command.Kind != tapwire.Verdict {
		t.lab.put(tapwire.Frame{Kind: tapwire.Done})
	}
}

func (t *tracker) intercept(on bool) {
	t.intercepts = on
	if on {
		return
	}
	for _, f := range t.byEnds {
		for len(f.waiting) > 0 {
			t.pass(f, t.takeWaiting(f))
		}
	}
}

func (t *tracker) wait(f *flow, c chunk) {
	f.waiting = append(f.waiting, c)
	t.waitingBytes += c.cost()
}

func (t *tracker) takeWaiting(f *flow) chunk {
	c := shift(&f.waiting)
	t.waitingBytes -= c.cost()
	return c
}

// holds relies on the order of the verdicts: all chunks before the first held one have passed.
func (f *flow) holds() bool { return len(f.waiting) > 0 && f.waiting[0].held }

func (t *tracker) judge(f *flow, number uint64, hold bool) {
	i := slices.IndexFunc(f.waiting, func(c chunk) bool { return c.number == number })
	if i < 0 { // the end of the interception has released it
		return
	}
	f.waiting[i].number = 0
	f.waiting[i].held = hold

	t.passJudged(f)
	if hold {
		t.dropQueued(f)
		t.forge(f, f.passed, ack, nil) // the dropped packets may have acknowledged data of the other direction
	}
}

// release leaves those chunks waiting whose verdicts are still on their way.
func (t *tracker) release(f *flow) {
	for i := range f.waiting {
		f.waiting[i].held = false
	}
	t.passJudged(f)
}

func (t *tracker) passJudged(f *flow) {
	for len(f.waiting) > 0 && f.waiting[0].number == 0 && !f.holds() {
		t.pass(f, t.takeWaiting(f))
	}
}

// pass gives a chunk to its receiver.
func (t *tracker) pass(f *flow, c chunk) {
	switch {
	case c.queued:
		t.network.decide(c.id, true)
	case !c.passed:
		t.forge(f, c.sequence, c.flag|ack, c.data)
	}

	f.finPassed = f.finPassed || c.flag == fin
	if precedes(f.passed, c.end()) {
		f.passed = c.end()
	}
}

// forge sends data, or else one segment without data, in the name of the sender of a flow.
func (t *tracker) forge(f *flow, sequence uint32, flags byte, data []byte) {
	sequence += f.offset
	for {
		size := min(len(data), forgedMax)
		if size > 0 && size == len(data) {
			flags |= psh
		}
		t.network.inject(forged{from: f.from, to: f.to, sequence: sequence, acknowledged: f.acknowledged, flags: flags,
			window: f.window, data: data[:size]}.packet())

		sequence += uint32(size)
		data = data[size:]
		if len(data) == 0 {
			return
		}
	}
}

func (t *tracker) dropQueued(f *flow) {
	for i, c := range f.waiting {
		if c.queued {
			t.network.decide(c.id, false)
			f.waiting[i].queued = false
		}
	}
}

func (t *tracker) discard(f *flow) {
	t.discardEarly(f)
	t.dropQueued(f)
	for len(f.waiting) > 0 {
		t.takeWaiting(f)
	}
}

// breakage is the state of a flow of a broken connection. None of its packets passes, and the agent answers them as a proxy would that has
// closed its sockets.
type breakage struct {
	reset   bool
	fin     uint32 // the sequence number of the FIN that the receiver gets
	repeats int    // how often a bare acknowledgement has got this FIN again
}

// repeatsMax ends an exchange with an end that answers the FIN, but does not take it.
const repeatsMax = 8

// breakOff ends a connection for both ends.
func (t *tracker) breakOff(conn *flow, reset bool) {
	for _, f := range conn.both() {
		t.discard(f)
		f.broken = &breakage{reset: reset, fin: f.passed}
		if reset {
			t.forge(f, f.passed, rst|ack, nil)
			continue
		}

		// The proxy has read all that the receiver has sent. Otherwise, the receiver would send the held bytes again.
		f.acknowledged = f.back.next
		if f.finPassed {
			f.broken.fin--
		}
		t.forge(f, f.broken.fin, fin|ack, nil)
	}
}

// answerBroken answers a segment of a broken connection. If bytes that had passed were lost on their way, the first FIN or reset had the
// wrong sequence number. The end then tells the right one with an acknowledgement (RFC 5961, section 3.2).
func (t *tracker) answerBroken(f *flow, s segment) {
	if !f.ended && s.has(fin|rst) {
		f.ended = true
		t.report(f, chunk{flag: fin})
	}
	if s.has(rst) || !s.has(ack) {
		return
	}
	proxy := f.back
	if proxy.broken.reset {
		t.network.inject(s.refusal())
		return
	}

	end := s.sequence() + uint32(len(s.payload()))
	writes := len(s.payload()) > 0 && precedes(f.next, end)
	bare := len(s.payload()) == 0 && !s.has(fin)
	if s.has(fin) && !writes {
		proxy.acknowledged = end + 1
	}

	lacksFIN := !precedes(proxy.broken.fin, f.acknowledgedBy(s))
	switch {
	case lacksFIN && !bare:
		t.forge(proxy, f.acknowledgedBy(s), fin|ack, nil)
	case lacksFIN && s.window() > 0 && proxy.broken.repeats < repeatsMax:
		proxy.broken.repeats++
		t.forge(proxy, f.acknowledgedBy(s), fin|ack, nil)
	case !bare && !writes:
		t.forge(proxy, f.acknowledgedBy(s), ack, nil)
	}
	if writes { // right after a FIN, Linux also takes a reset with the sequence number of this FIN (tcp_reset_check)
		t.network.inject(s.refusal())
	}
}
