package watch

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"raftlab/chaos/internal/application"
)

// This file runs the active probes of a poll: the health check, and a request to each published port. It changes the container's health and
// portBook, and notes in the timeline when a probe first succeeds.

// pollHealth runs the health check if it's due. The lab doesn't wait for the Docker daemon's verdict, which by default takes three intervals
// of 30 s.
func (o *observer) pollHealth(ctx context.Context, c *container, began time.Time) observation {
	if !o.checkIsDue(c, began) {
		return c.health.sick
	}
	result := checkHealth(ctx, o.inside, c.name, c.state)

	o.lock()
	defer o.unlock()
	h := &c.health
	if !h.passes(result, c.state) {
		hopeless := o.fleet.baseline == nil && (result.lacksBinary || (c.state.Unhealthy && !o.timeline.isStarting()))
		h.noteFailure(result.failure, began, c.state, o.timeline.healed, hopeless)
		return h.sick
	}

	if h.passed.IsZero() {
		o.timeline.showsSign(c, h.failures > 0)
	}
	if c.polled.IsZero() {
		c.awaitedByCompose = o.timeline.began.Sub(c.state.Started)
	}
	h.notePass(began, result.took)
	return observation{}
}

// checkIsDue reports whether a poll runs the health check. It acquires the lock.
func (o *observer) checkIsDue(c *container, now time.Time) bool {
	o.lock()
	defer o.unlock()

	h := c.health
	if c.state.HealthCheck == nil || (h.useless != "" && !o.timeline.frozen.IsZero()) {
		return false
	}
	if o.timeline.onDemand() {
		return o.wantsHealthCheck(c, now)
	}

	stale := h.checked.Before(later(o.timeline.waitBegan, c.state.Started))
	awaited := o.timeline.waiting != nil && h.failures > 0
	resting := o.timeline.atRequest && h.failures == 0 // a check costs more than most trials, and the wait after them has its own
	return stale || awaited || (now.Sub(h.checked) >= checkEvery && !resting)
}

// pollPorts sends a request to each published port. Until a port has served, the lab keeps learning its answer.
func (o *observer) pollPorts(ctx context.Context, c *container) (seen observation) {
	for _, number := range c.state.Ports {
		path := o.system.PathAt(c.service, number)
		if path == application.Unasked {
			continue
		}

		o.lock()
		usual := c.ports[number]
		learns := o.fleet.baseline == nil || (o.timeline.frozen.IsZero() && !usual.Answer.Serves())
		o.unlock()
		if !learns && usual.Answer == application.Closed {
			continue
		}

		endpoint, err := o.inside.Endpoint(ctx, c.name, number)
		if err != nil {
			return unseen(err)
		}
		usual.Number = number
		usual.Path = path
		if learns {
			seen = cmp.Or(seen, o.learnPort(ctx, c, endpoint, usual))
			continue
		}
		seen = checkAnswer(o.ask.again(ctx, endpoint, usual), usual)
		if seen.symptom != "" {
			return seen
		}
	}
	return seen
}

// learnPort records the answer of a port as its usual one. Before the start is over, a port that doesn't serve yet is a symptom.
func (o *observer) learnPort(ctx context.Context, c *container, endpoint string, before application.Port) observation {
	port := o.ask.learn(ctx, endpoint, before, c.plain)

	o.lock()
	defer o.unlock()
	if !o.timeline.frozen.IsZero() { // a fault has begun during the request
		return observation{}
	}

	_, askedBefore := c.ports[port.Number]
	if c.noteAnswer(port) {
		o.timeline.showsSign(c, askedBefore)
	}
	if !port.Answer.Serves() && o.fleet.baseline == nil && o.timeline.isStarting() {
		return observation{application.Starting, fmt.Sprintf("%s on port %d", port.Says(), port.Number)}
	}
	return observation{}
}
