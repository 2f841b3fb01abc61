package virtual

import (
	"cmp"
	"errors"
	"slices"
	"syscall"
	"time"

	"github.com/cespare/xxhash/v2"

	"raftlab/harness/cluster/virtual/internal/supervisor/protocol"
	"raftlab/internal/virtual/machine"
	"raftlab/internal/virtual/overlay"
	"raftlab/internal/virtual/wire"
)

// due returns when the conductor must next attend to the guest, or zero.
func (g *guest) due(now time.Time) time.Time {
	g.k.mu.Lock()
	defer g.k.mu.Unlock()
	if !g.next.IsZero() && g.next.Before(g.resumed) { // the clock jumps over a pause
		g.next = g.resumed
		g.latest = g.resumed.Add(g.lag)
	}

	switch {
	case g.paused:
		return time.Time{}
	case g.process != nil && len(g.posted)+len(g.changed) > 0:
		return now
	case g.process == nil || g.next.IsZero():
		return g.next
	}
	return g.latest
}

// turn hands the process what is new. If its time has come, the process then runs until all its goroutines wait.
func (g *guest) turn() {
	var err error
	if g.process == nil {
		err = g.start()
	} else {
		g.gather()
		if g.next.IsZero() {
			return
		}
		mayLag := time.Now().Before(g.latest) && g.hasRoom()
		if mayLag {
			return
		}

		g.process.From = g.clock.nodeTime(g.next)
		g.process.LoopAfter = g.loopAfter()
		g.prepare(g.process.Page)
		err = g.process.Continue()
	}

	for g.process != nil && g.collect() && err == nil && g.process.Asks && !g.k.halted() && !g.busy.isLoop {
		g.prepare(g.process.Page)
		err = g.process.Continue()
	}

	if g.process != nil {
		g.record()
		g.k.noteStart(g.process.Computing)
	}
	if err == nil && g.process != nil {
		err = g.checkBusy()
	}

	switch {
	case errors.Is(err, overlay.ErrEnded):
		g.finish(syscall.SIGKILL)
	case err != nil:
		g.abandon(err)
	}
}

// prepare writes what the process must know when it continues.
func (g *guest) prepare(page *wire.Page) {
	page.Now = g.clock.nodeTime(time.Now())
	g.clock.mu.Lock()
	page.Skew = int64(g.clock.by)
	g.clock.mu.Unlock()
	if g.files != nil {
		g.files.Prepare(page)
	}
}

// gather fills the inbox in an order that does not depend on the order of the lab's goroutines. What does not fit waits for the next turn.
func (g *guest) gather() {
	g.k.mu.Lock()
	posted := g.posted
	changed := g.changed
	g.posted = nil
	g.changed = nil
	for _, s := range changed {
		s.changed = false
	}
	g.k.mu.Unlock()

	slices.SortStableFunc(posted, func(a, b wire.Message) int { return cmp.Or(cmp.Compare(a.Op, b.Op), cmp.Compare(a.ID, b.ID)) })
	for i, m := range posted {
		if !g.hasRoom() {
			g.k.mu.Lock()
			g.posted = append(posted[i:], g.posted...)
			g.k.mu.Unlock()
			break
		}
		if m.Op != wire.Datagram || g.sockets[m.ID] != nil {
			g.tell(m)
		}
	}

	slices.SortFunc(changed, func(a, b *socket) int { return cmp.Compare(a.id, b.id) })
	for _, s := range changed {
		if g.sockets[s.id] == s {
			s.report()
		}
	}
}

// hasRoom reports whether the inbox takes the largest message, and some without data.
func (g *guest) hasRoom() bool { return g.process.In.Fits(wire.DataMax + 1024) }

func (g *guest) tell(m wire.Message) {
	now := time.Now()
	m.At = g.clock.nodeTime(now)
	if m.Op == wire.Input {
		g.expect(now, inputLag)
	} else {
		g.expect(now, g.lag)
	}

	g.process.In.Put(m)
	g.now.In = mixed(g.now.In, m)
}

// expect notes the time of a message or a timer, and how long its turn may wait for further ones.
func (g *guest) expect(at time.Time, lag time.Duration) {
	isFirst := g.next.IsZero()
	if isFirst || at.Before(g.next) {
		g.next = at
	}
	if latest := at.Add(lag); isFirst || latest.Before(g.latest) {
		g.latest = latest
	}
}

func mixed(hash uint64, m wire.Message) uint64 {
	return machine.Mix(hash, uint64(m.Op)+1, uint64(m.ID), uint64(m.A), uint64(m.B), uint64(m.At), xxhash.Sum64(m.Data))
}

// collect executes the messages of the process, and reports whether it is still alive. After a kill in a call, the rest has never happened.
func (g *guest) collect() (alive bool) {
	for m := range g.process.Out.Take {
		if g.ended() {
			return false
		}
		isLog := m.Op == wire.Print && (m.ID != 1 || g.disk != nil) // the output of a client is its answer
		if !isLog && m.Op != protocol.Busy {
			g.now.Out = mixed(g.now.Out, m)
		}

		result, err := g.execute(m)
		g.process.Answer = result
		if err != nil {
			g.process.Answer = -int64(errnoOf(err))
		}
	}
	return !g.ended()
}

// record notes what the process has done in its turn.
func (g *guest) record() {
	p := g.process
	g.turns.Add(1)

	g.now.At = time.Since(g.k.began)
	g.now.Process = g.name
	g.now.Order = p.Hash
	g.k.setup.Trace.Add(g.now)
	g.now = machine.Turn{}

	g.next = time.Time{}
	if p.Next != 0 {
		g.expect(g.clock.labTime(p.Next), g.lag)
	}

	g.clock.mu.Lock()
	defer g.clock.mu.Unlock()
	g.clock.reads += p.ClockReads - g.reads
	g.reads = p.ClockReads
}
