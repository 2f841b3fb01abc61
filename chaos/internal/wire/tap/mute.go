package tap

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/wire/steps"
	"raftlab/internal/sets"
	"raftlab/internal/sleep"
)

// This file has the fault `mute`. The Tap holds all data of a connection, in both directions, and neither end is told. A client must give
// up by a timeout of its own. If it does not, the connection stays silent beyond the trial, so that the verdict shows what has stopped.
//
// A pool may have a timeout for its queries, and none for its logins. So the next new connection of the client is silent too.

// mutes reports whether the Tap must hold a piece of this connection. It needs l.mu.
func (l *Listener) mutes(c *conn) bool {
	old := l.replaced
	isNext := old != nil && c.client == old.client && c.server == old.server && c.opened.After(old.muted)
	if isNext {
		l.replaced = nil
		l.mute(c)
	}
	return !c.muted.IsZero()
}

// mute needs l.mu.
func (l *Listener) mute(c *conn) {
	c.muted = time.Now()
	l.muted = append(l.muted, c)
}

// Mutes reports whether a connection is silent now.
func (l *Listener) Mutes() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.muted) > 0
}

func (m *moment) Mute() error {
	l := m.Listener
	struck := m.hit.conn
	m.locked(func() {
		l.mute(struck)
		isPooled := struck.opened.Before(m.trace.began)
		if isPooled || struck.hasLogin && !m.hit.Setup { // otherwise the next one would show the same
			l.replaced = struck
		}
	})

	fate, err := m.awaitTimeout(struck)
	evidence := "lost, and the connection is silent; " + fate

	second := m.provokeConnection()
	var next *conn
	m.locked(func() {
		l.replaced = nil
		if n := len(l.muted); n > 0 && l.muted[n-1] != struck {
			next = l.muted[n-1]
		}
	})
	if next != nil && err == nil {
		fate, err = m.awaitTimeout(next)
		evidence += "; the next new connection is silent too; " + fate
	}
	m.mark(evidence)

	if second != nil {
		m.finishRequest(m.ctx, m.trace, second)
	}
	return err
}

// backoffMax is the pause that a loop may make after an error.
const backoffMax = 10 * time.Second

// provokeConnection gives a client that has given up the time to connect again. Many pools wait for the next request.
func (m *moment) provokeConnection() (second *execution) {
	needsNone := func() bool { return m.Listener.replaced == nil || len(m.Listener.muted) > 0 }
	if m.first == nil {
		m.await(m.ctx, backoffMax+m.window(), needsNone)
		return nil
	}
	if m.await(m.ctx, m.window(), needsNone) {
		return nil
	}

	<-m.first.done
	second = m.begin(m.ctx, m.trace, m.request.Name, m.requestLimit())
	m.await(m.ctx, m.request.Took+m.window(), needsNone)
	return second
}

// awaitTimeout waits until the client gives up a silent connection. The server is then told, so that it frees its locks.
func (m *moment) awaitTimeout(c *conn) (fate string, _ error) {
	const lookEvery = 200 * time.Millisecond

	var client string
	m.locked(func() { client = m.Listener.placeOf(c.client).container })
	hasGivenUp := func() (ended bool) {
		m.locked(func() { ended = c.clientEnded })
		// If data has had no acknowledgement for TCP_USER_TIMEOUT, Linux sends no reset (tcp_write_timeout in net/ipv4/tcp_timer.c).
		return ended || m.Application.HasDropped(client, int(c.clientPort), c.muted)
	}

	patience := m.Strike.Within
	isExcused := m.mayLackTimeout(c)
	if isExcused {
		patience = min(patience, steps.Long)
	}

	for !hasGivenUp() {
		if time.Since(c.muted) < patience && sleep.For(m.ctx, lookEvery) {
			continue
		}

		m.Hung = client
		fate = fmt.Sprintf("%s still waits after %v", client, time.Since(c.muted).Round(time.Second))
		if isExcused {
			return fate + ", and then gets a reset", m.unmute(m.uncancelled, c)
		}
		return fate, nil
	}
	return fmt.Sprintf("%s gives up within %v", client, humanize.Duration(time.Since(c.muted))), m.unmute(m.uncancelled, c)
}

// mayLackTimeout reports whether a careful client could wait for ever too. The silence then ends before the verdict, and gives only a
// suspicion. A client that only listens expects no answer by any time. And libpq, which most clients of PostgreSQL use, can limit a login,
// but not the wait for a result ("Parameter Key Words" in its manual).
func (m *moment) mayLackTimeout(c *conn) (may bool) {
	_, isPoll := m.Catalog.Find(steps.Step{Kind: m.Strike.Kind})
	m.locked(func() {
		onlyListens := len(c.decoder.Waiting()) > 0 && !isPoll
		awaitsResult := c.decoder.IsPostgres() && !m.hit.Setup
		may = c == m.hit.conn && (onlyListens || awaitsResult)
	})
	return may
}

func (p *Project) unmute(ctx context.Context, c *conn) error {
	l := p.Listener
	err := l.currentTap().Break(ctx, c.id, true)
	l.forget(c)
	p.locked(func() { l.muted = sets.Without(l.muted, c) })
	return err
}

// Unmute resets the connections that trials have left silent.
func (p *Project) Unmute(ctx context.Context) error {
	var muted []*conn
	p.locked(func() { muted = slices.Clone(p.Listener.muted) })

	var errs []error
	for _, c := range muted {
		errs = append(errs, p.unmute(ctx, c))
	}
	return errors.Join(append(errs, p.Listener.currentTap().Intercept(ctx, false))...)
}
