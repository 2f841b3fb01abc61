package tap

import (
	"context"
	"errors"
	"fmt"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/wire/steps"
	"raftlab/internal/sets"
	"raftlab/internal/sleep"
)

const (
	// lastWork is the time in which the receiver of a message may work on it before its kill.
	lastWork = 200 * time.Millisecond
	// down is the time for which a killed container stays so, and overdue that for which a delay outlasts the first timeout.
	down    = 500 * time.Millisecond
	overdue = 500 * time.Millisecond
)

// moment implements steps.Moment.
type moment struct {
	*trial
	ctx         context.Context
	uncancelled context.Context // a fault must also end after an interrupt

	trace *trace
	hit   *hit
	first *execution // nil in the background
}

func (m *moment) Reset() error {
	m.mark("lost with a reset")
	return m.sever(m.hit.conn, true)
}

func (m *moment) Close() error {
	m.mark("lost, and the connection is closed")
	return m.sever(m.hit.conn, false)
}

// Truncate spreads the strikes of a trial evenly over the piece that names the message, which is the last one of a database's reply.
// That piece stays held, so no later one can follow the part.
func (m *moment) Truncate() error {
	whole := m.hit.piece
	part := whole[:len(whole)*(m.Struck+1)/(m.Strike.Times+1)]

	evidence := fmt.Sprintf("cut off %d bytes before the end of its packet, and the connection is closed", len(whole)-len(part))
	if m.Strike.Times > 1 {
		evidence += "; each further cut comes later"
	}
	m.mark(evidence)

	if err := m.tap.Replace(m.uncancelled, m.hit.conn.id, m.hit.fromClient, 0, part); err != nil {
		return err
	}
	return m.sever(m.hit.conn, false)
}

func (m *moment) Withhold() error {
	m.await(m.ctx, m.Strike.Within, func() bool { return m.hit.abandoned })
	m.mark(fmt.Sprintf("lost; no data follows it for %v, but TCP keepalives are answered", m.lasted()))
	return m.sever(m.hit.conn, true)
}

func (m *moment) Delay() error {
	return m.outlastCaller(func() error {
		m.mark(fmt.Sprintf("held back for %v", m.lasted()))
		m.note(m.hit.Name + " arrives")
		return m.release(m.hit.conn)
	})
}

func (m *moment) Pause() error {
	victim := m.hit.victim
	reservation := m.awaitRest(m.ctx, m.hit)
	if err := m.processes.Pause(m.uncancelled, victim); err != nil {
		return err
	}

	return m.outlastCaller(func() error {
		m.mark(fmt.Sprintf("%s is then paused for %v", victim, m.lasted()) + reservation)
		m.note(victim + " continues")

		errs := sets.Map(m.unsilence(), m.release)
		return errors.Join(append(errs, m.processes.Resume(m.uncancelled, victim))...)
	})
}

func (m *moment) Kill() error {
	victim := m.hit.victim
	reservation := m.awaitRest(m.ctx, m.hit)
	if m.Strike.Fault.Type().Victim == steps.Receiver {
		m.await(m.ctx, lastWork, func() bool { return m.hit.continued })
	}
	if err := m.processes.Kill(m.uncancelled, victim); err != nil {
		return err
	}
	m.mark(victim + " is then killed" + reservation)

	var errs []error
	for _, c := range m.unsilence() {
		errs = append(errs, m.sever(c, false))
	}

	sleep.For(m.ctx, down)
	m.note(victim + " starts again")
	errs = append(errs, m.processes.Start(m.uncancelled, victim))
	m.Application.AwaitWork(m.ctx, victim)
	return errors.Join(errs...)
}

// outlastCaller calls `end` soon after the first caller has given up. A fixed time would miss bugs: it may outlast another timeout, which
// rolls all back. A second request runs meanwhile, so that what the first one has read or locked becomes old.
func (m *moment) outlastCaller(end func() error) error {
	m.await(m.ctx, m.Strike.Within, func() bool {
		hasFailed := m.first != nil && m.first.ended && m.first.Problem != ""
		return m.hit.gaveUp || m.hit.abandoned || hasFailed
	})

	var second *execution
	if m.loaded && !m.OneAtATime {
		second = m.begin(m.ctx, m.trace, m.request.Name, m.requestLimit())
		m.await(m.ctx, m.request.Took, func() bool { return second.ended }) // a test suite may need seconds for its first message
	}
	sleep.For(m.ctx, min(m.silence(), time.Second)+overdue)

	err := end()
	m.locked(func() { m.trace.last = time.Now() })
	if second != nil {
		m.finishRequest(m.ctx, m.trace, second)
	}
	return err
}

func (m *moment) lasted() time.Duration { return humanize.Duration(time.Since(m.hit.at)) }

// mark writes the evidence beside the message.
func (m *moment) mark(evidence string) {
	m.locked(func() {
		line := &m.trace.lines[m.hit.line]
		line.Note = evidence
		line.Fault = true
	})
}

// note adds a line to the diagram.
func (m *moment) note(text string) { m.locked(func() { m.trace.note(text) }) }

func (m *moment) sever(c *conn, reset bool) error {
	err := m.tap.Break(m.uncancelled, c.id, reset)
	m.Listener.forget(c)
	return err
}

func (m *moment) release(c *conn) error {
	m.locked(func() {
		c.withheld = false
		if !c.ended.IsZero() {
			m.Listener.noteInDoubt(c)
		}
	})
	return m.tap.Release(m.uncancelled, c.id)
}

// unsilence lets the messages of the victim pass again, and returns the connections on which the Tap holds some.
func (m *moment) unsilence() (held []*conn) {
	m.locked(func() {
		m.hit.silenced = false
		held = m.hit.held
	})
	return held
}
