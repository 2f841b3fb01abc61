package watch

import (
	"cmp"
	"slices"
	"time"

	"raftlab/chaos/internal/application"
)

// This file turns the looks before the first fault into a baseline. Services make noise while they wait for each other at their start, so
// only the later half of this time shows what is usual, and only if it goes on.
// All functions need w.mu.

// boundMin is the default time for a recovery, unless the start of the project takes long.
const boundMin = 30 * time.Second

// currentBound returns the time for a recovery. While the Watch learns, it grows with each service that turns out to be slow.
func (w *Watch) currentBound() time.Duration { return cmp.Or(w.bound, w.defaultBound(time.Now())) }

func (w *Watch) defaultBound(now time.Time) time.Duration {
	var slowest time.Duration
	for _, c := range w.running() {
		slowest = max(slowest, c.startTime(w.half(now), now), c.awaitedByCompose)
	}
	return max(boundMin, 3*slowest.Round(time.Second))
}

// adopt makes a baseline the measure of all further looks.
func (w *Watch) adopt(b *application.Baseline) {
	w.baseline = b
	w.bound = cmp.Or(w.bound, b.Bound)

	for _, c := range w.containers {
		c.usual, _ = b.Of(c.name)
		c.health.useless = c.usual.NeverHealthy
		for _, port := range c.usual.Ports {
			c.ports[port.Number] = port
		}
	}
}

// learnt returns the baseline of a project that has run without a load so far.
func (w *Watch) learnt(now time.Time) *application.Baseline {
	b := &application.Baseline{Idle: now.Sub(w.began), Bound: w.defaultBound(now)}
	for _, c := range w.running() {
		usual := application.Usual{Name: c.name, Start: c.startTime(w.half(now), now), LogEvery: c.log.period(now), Unopened: c.unopened}
		usual.Listens = c.unpublished()
		for _, l := range c.links {
			habit := application.Habit{Server: l.server, Port: l.port, Held: l.heldSince(w.half(now))}
			habit.Standing = habit.Held && l.standing.regular(now)
			if uses := l.usage(habit); uses.regular(now) {
				habit.Every = uses.gap
			}
			usual.Habits = append(usual.Habits, habit)
		}
		usual.Asks = c.usualAsks(w.half(now), now)
		if !showsWork(usual, c) {
			usual.Start = c.log.lastNews.Sub(c.state.Started).Truncate(time.Second) // only its log tells when it has started
		}
		usual.Start = max(usual.Start, 0)
		b.Replicas = append(b.Replicas, usual)
	}
	b.Steps = w.background(now)
	return w.extended(b, now)
}

// fixBaseline ends the time without faults, and adds to the baseline what the project has shown in it.
func (w *Watch) fixBaseline() {
	if !w.fixed.IsZero() {
		return
	}
	w.fixed = time.Now()
	w.adopt(w.extended(w.baseline, w.fixed))

	for _, c := range w.containers {
		c.restarts = nil
		c.log.fix(w.fixed, c.usual.Phrases)
		w.suspicions.addExcuses(c.excuseUnused(w.fleet, w.began))
		c.excuseUnsent()
	}
}

// extended returns a copy of a baseline with all that this run has seen up to now.
func (w *Watch) extended(b *application.Baseline, now time.Time) *application.Baseline {
	age := now.Sub(w.began)
	longer := &application.Baseline{Watched: max(b.Watched, age), Idle: b.Idle, Loaded: max(b.Loaded, w.loadedFor(now)), Bound: b.Bound}
	longer.Steps = w.reliableSteps(b.Steps)
	isLong := age >= b.Idle || now.Sub(w.ready) >= w.bound // in a shorter time, the noise of the start would pass for usual

	for _, c := range w.containers {
		if c.job {
			longer.Jobs = append(longer.Jobs, c.name)
			continue
		}

		usual, _ := b.Of(c.name)
		usual.NeverHealthy = c.health.useless
		usual.Ports = c.answers()
		usual.Habits = c.extendedHabits(usual, now, w.loadedFor(now) > b.Loaded)
		usual.Asks = c.extendedAsks(usual.Asks, w.tapped(), now)
		usual.Listens = slices.DeleteFunc(slices.Clone(usual.Listens), func(port int) bool { return !slices.Contains(c.listening, port) })

		if isLong {
			usual.Phrases = c.log.usualPhrases(w.half(now), now, usual.Phrases)
			usual.Life = c.shortestLife(w.half(now), now, usual.Life)
		}
		longer.Replicas = append(longer.Replicas, usual)
	}
	return longer
}

// excuseUnused deals with the connections of the baseline that a container has never used in this copy. They stay in the baseline, because
// the next copy may start better.
func (c *container) excuseUnused(f fleet, began time.Time) (suspected []suspicion) {
	for _, habit := range c.usual.Habits {
		l := c.link(habit.Server, habit.Port)
		if habit.Every == 0 || l.usage(habit).count > 0 {
			continue
		}

		l.excused = true
		if !habit.Loaded && !f.takenOver(c, habit, began, true) { // the few requests so far may have needed no such connection
			text := "has not used its connection to " + habit.String() + " since it started, even before any fault; " +
				"it did so in another copy, so it may have a startup race"
			suspected = append(suspected, c.excuse(l, 0, text))
		}
	}
	return suspected
}

// extendedHabits corrects the habits of a container by what it has done in this run, and adds its other connections. Only the run that has
// had the load for longest may call a connection busy, because a cache may make it idle after the first requests.
func (c *container) extendedHabits(usual application.Usual, now time.Time, longestLoad bool) (habits []application.Habit) {
	for _, known := range usual.Habits {
		c.link(known.Server, known.Port)
	}

	for _, l := range c.links {
		habit, known := usual.Habit(l.server, l.port)
		if !known {
			habit.Held = l.open && now.Sub(l.keptSince) >= 2*lookEvery // a connection for each request may be open at any one moment
		}

		uses := l.usage(habit).rhythm
		if habit.Loaded {
			uses = l.standing.loaded
		}
		switch {
		case habit.Every > 0 && uses.count == 0: // see excuseUnused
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

// shortestLife returns the shortest life of the processes that have ended since a time, or `known` if that is shorter. Restarts that have
// ceased were those of the start.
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
