package watch

import (
	"cmp"
	"slices"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/wire/steps"
	"raftlab/internal/sets"
)

// This file turns the polls before the first fault into a baseline. It changes the fleet's baseline, each container's part of it, and the
// limits in the timeline. When it freezes the baseline, it also resets the containers' restarts and logs, and may add suspicions.
//
// Services make noise while they wait for each other at their start, so only the later half of this time shows what is usual, and only if
// it goes on.

// learner makes the baseline, and extends it until the first fault.
type learner struct {
	*environment
	timeline *timeline
	fleet    *fleet
	findings *findings
	work     *workChecker
}

// timeLimitMin is the default time limit for a recovery, unless the start of the project takes long.
const timeLimitMin = 30 * time.Second

// currentTimeLimit returns the time limit for a recovery. While the lab learns, it grows with each service that turns out to be slow.
func (ln *learner) currentTimeLimit() time.Duration {
	return cmp.Or(ln.timeline.timeLimit, ln.defaultTimeLimit(time.Now()))
}

func (ln *learner) defaultTimeLimit(now time.Time) time.Duration {
	var slowest time.Duration
	for _, c := range ln.fleet.running() {
		slowest = max(slowest, c.startTime(ln.timeline.half(now), now), c.awaitedByCompose)
	}
	return max(timeLimitMin, 3*slowest.Round(time.Second))
}

// adopt makes a baseline the reference for all further polls.
func (ln *learner) adopt(b *application.Baseline) {
	t := ln.timeline
	ln.fleet.baseline = b
	t.timeLimit = cmp.Or(t.timeLimit, b.Bound)
	t.startLimit = max(t.startLimit, b.Idle)

	for _, c := range ln.fleet.containers {
		c.usual, _ = b.Of(c.name)
		c.health.useless = c.usual.NeverHealthy
		for _, port := range c.usual.Ports {
			c.ports[port.Number] = port
		}
	}
}

// learnt returns the baseline of a project that has run without a load so far.
func (ln *learner) learnt(now time.Time) *application.Baseline {
	half := ln.timeline.half(now)
	b := &application.Baseline{Idle: now.Sub(ln.timeline.began), Bound: ln.defaultTimeLimit(now)}
	for _, c := range ln.fleet.running() {
		b.Replicas = append(b.Replicas, c.learnt(half, now))
	}
	b.Steps = ln.background(half, now)
	return ln.extended(b, now)
}

// freezeBaseline ends the time without faults, and adds to the baseline what the project has shown in it. A second call does nothing.
func (ln *learner) freezeBaseline() {
	t := ln.timeline
	if !t.frozen.IsZero() {
		return
	}
	t.frozen = time.Now()
	ln.adopt(ln.extended(ln.fleet.baseline, t.frozen))

	for _, c := range ln.fleet.containers {
		c.restarts = nil
		c.log.freeze(t.frozen, c.usual.Phrases)
		c.tolerateUnused(*ln.fleet, t.began, ln.findings)
		c.tolerateUnsent()
	}
}

// extended returns a copy of a baseline with all that this run has seen up to now.
func (ln *learner) extended(b *application.Baseline, now time.Time) *application.Baseline {
	t := ln.timeline
	age := now.Sub(t.began)
	half := t.half(now)
	loaded := t.loadedFor(now)
	longer := &application.Baseline{Watched: max(b.Watched, age), Idle: b.Idle, Loaded: max(b.Loaded, loaded), Bound: b.Bound}
	longer.Steps = ln.work.reliableSteps(b.Steps)
	isLong := age >= b.Idle || now.Sub(t.ready) >= t.timeLimit // in a shorter time, the noise of the start would pass for usual

	for _, c := range ln.fleet.containers {
		if c.job {
			longer.Jobs = append(longer.Jobs, c.name)
			continue
		}

		usual, _ := b.Of(c.name)
		usual.NeverHealthy = c.health.useless
		usual.Ports = c.answers()
		usual.Habits = c.extendedHabits(usual, now, loaded > b.Loaded)
		usual.Asks = c.extendedAsks(usual.Asks, ln.fleet.tapped(), now)
		usual.Listens = sets.Intersect(usual.Listens, c.listening)

		if isLong {
			usual.Phrases = c.log.usualPhrases(half, now, usual.Phrases)
			usual.Life = c.shortestLife(half, now, usual.Life)
		}
		longer.Replicas = append(longer.Replicas, usual)
	}
	return longer
}

// background returns a catalog with the messages of the idle project, and those of its start.
func (ln *learner) background(half, now time.Time) (catalog steps.Catalog) {
	for _, c := range ln.fleet.running() {
		for _, e := range c.sortedExchanges() {
			m := c.messages[e]
			kind := steps.Kind{Sender: c.service, Receiver: e.server, Message: e.message}
			if !e.fromClient {
				kind.Sender, kind.Receiver = kind.Receiver, kind.Sender
			}

			step := steps.Step{Kind: kind}
			if m.sent.last.After(half) && !catalog.IsIdle(kind) {
				catalog.Idle = append(catalog.Idle, steps.Listed{Step: step, Meaning: m.listed.Meaning})
			}
			if _, listed := catalog.Find(step); m.sent.regular(now) && !listed {
				periodic := m.listed
				periodic.Step = step
				periodic.Every = m.sent.gap
				catalog.Background = append(catalog.Background, periodic)
			}
		}
	}
	catalog.Starts = ln.stepsOfStarts(catalog, half)
	return catalog
}

// stepsOfStarts returns the messages that each service sends only at its start. It keeps all messages of a transaction, because the name of
// a commit doesn't tell what it has stored.
func (ln *learner) stepsOfStarts(catalog steps.Catalog, half time.Time) (all []steps.Listed) {
	for _, c := range ln.fleet.running() {
		if c == ln.fleet.firstOf(c.service) {
			all = append(all, ln.listener.StepsOfStart(c.state.Addresses, c.state.Started, half)...)
		}
	}
	return slices.DeleteFunc(all, func(step steps.Listed) bool { return catalog.IsIdle(step.Kind) && !step.InTransaction })
}

// baselineEnd returns when Learn ends, unless the project shows something new.
func (ln *learner) baselineEnd() time.Time {
	return later(ln.timeline.lastNews.Add(ln.currentTimeLimit()), ln.timeline.began.Add(ln.system.IdleMin))
}

// hasOpenQuestion reports whether something may be on a timer: a line was logged twice, or a connection was used twice, or once after the
// start.
func (ln *learner) hasOpenQuestion() bool {
	now := time.Now()
	for _, c := range ln.fleet.running() {
		if c.log.mayHaveTimer(now) {
			return true
		}
		for _, l := range c.links {
			once := l.uses.count == 1 && l.uses.first.After(ln.timeline.ready) && now.Sub(l.uses.first) < ln.system.IdleMin
			if once || l.uses.undecided(now) || l.standing.undecided(now) {
				return true
			}
		}
	}
	return false
}
