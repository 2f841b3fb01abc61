package watch

import (
	"slices"
	"time"

	"raftlab/chaos/internal/application"
)

// This file derives one container's part of the baseline from its observations. `half` is the middle of the time without faults. Nothing
// here changes an observation, except that tolerateUnused marks links, and adds suspicions.

// learnt returns what a container has done without faults and without a load. learner.extended adds its ports, its log and its restarts.
func (c *container) learnt(half, now time.Time) application.Usual {
	usual := application.Usual{Name: c.name, Start: c.startTime(half, now), LogEvery: c.log.period(now), Unopened: c.unopened}
	usual.Listens = c.unpublished()
	for _, l := range c.links {
		habit := application.Habit{Server: l.server, Port: l.port, Held: l.heldSince(half)}
		habit.Standing = habit.Held && l.standing.regular(now)
		if uses := l.usage(habit); uses.regular(now) {
			habit.Every = uses.gap
		}
		usual.Habits = append(usual.Habits, habit)
	}
	usual.Asks = c.usualAsks(half, now)
	if !showsWork(usual, c) {
		usual.Start = c.log.lastNews.Sub(c.state.Started).Truncate(time.Second) // only its log tells when it has started
	}
	usual.Start = max(usual.Start, 0)
	return usual
}

// tolerateUnused marks each regular habit that this container hasn't used before the first fault, so that no recovery waits for it, and may
// add a suspicion about it. The habit stays in the baseline, because the next copy may start correctly.
func (c *container) tolerateUnused(f fleet, began time.Time, found *findings) {
	for _, habit := range c.usual.Habits {
		l := c.linkOf(habit)
		if habit.Every == 0 || l.usage(habit).count > 0 {
			continue
		}

		l.tolerated = true
		if !habit.Loaded && !f.takenOver(c, habit, began, true) { // the few requests so far may have needed no such connection
			text := "has not used its connection to " + habit.String() + " since it started, even before any fault; " +
				"it did so in another copy, so it may have a startup race"
			found.suspect(0, c.name, text)
		}
	}
}

// extendedHabits corrects the habits of a container by what it has done in this run, and adds its other connections. Only the run that has
// had the load for longest may call a connection busy, because a cache may make it idle after the first requests.
func (c *container) extendedHabits(usual application.Usual, now time.Time, longestLoad bool) (habits []application.Habit) {
	for _, known := range usual.Habits {
		c.linkOf(known)
	}

	for _, l := range c.links {
		habit, known := usual.Habit(l.server, l.port)
		if !known {
			habit.Held = l.open && now.Sub(l.keptSince) >= 2*pollEvery // a connection for each request may be open at any one moment
		}

		uses := l.usage(habit).rhythm
		if habit.Loaded {
			uses = l.standing.loaded
		}
		switch {
		case habit.Every > 0 && uses.count == 0: // see tolerateUnused
		case habit.Every > 0 && now.Sub(uses.last) > silenceMax(habit.Every): // it has ended without a fault
			habit = application.Habit{Server: l.server, Port: l.port, Held: habit.Held && l.open}
		case habit.Every > 0:
			habit.Every = max(habit.Every, uses.gap)
		case longestLoad && habit.Held && l.standing.loaded.regular(now):
			habit.Every = l.standing.loaded.gap
			habit.Standing = true
			habit.Loaded = true
		}
		habits = append(habits, habit)
	}
	return habits
}

// startTime returns how long a container has needed until it showed all its signs of work.
func (c *container) startTime(half, now time.Time) time.Duration {
	start := c.start
	for _, l := range c.links {
		switch {
		case l.uses.regular(now): // a timer may wait for one period before its first use
			start = max(start, l.firstAge-l.uses.gap)
		case l.heldSince(half):
			start = max(start, l.firstAge)
		}
	}
	return start
}

// shortestLife returns the shortest life of the processes that have exited since a time, or `known` if that is shorter. Restarts that have
// ceased were those of the start, and don't count.
func (c *container) shortestLife(since, now time.Time, known time.Duration) time.Duration {
	age := now.Sub(c.state.Started)
	if age > 3*known {
		known = 0
	}

	restarts := c.restartsSince(since)
	if len(restarts) == 0 || age > 2*restarts[len(restarts)-1].life {
		return known
	}
	for _, r := range restarts {
		if known == 0 || r.life < known {
			known = r.life
		}
	}
	return known
}

// showsWork reports whether a container has a sign of its own by which the lab can tell that it has started.
func showsWork(usual application.Usual, c *container) bool {
	answers := slices.ContainsFunc(c.answers(), func(p application.Port) bool { return p.Answer.Serves() })
	polls := slices.ContainsFunc(usual.Habits, func(h application.Habit) bool { return h.Every > 0 })
	return c.hasHealthCheck() || answers || polls || len(usual.Listens) > 0
}
