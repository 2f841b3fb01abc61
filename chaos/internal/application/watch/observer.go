package watch

import (
	"context"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/internal/backend/containers"
	"raftlab/internal/sleep"
)

// This file polls the containers: one goroutine for each, from the start of the run to its end. It changes the observations of the polled
// container, notes in the timeline when something is new, and withdraws the suspicions about connections that are back.

// observer polls the containers. It owns their observations; its other files are process.go and probes.go.
type observer struct {
	*environment
	timeline *timeline
	fleet    *fleet
	findings *findings
	ask      asker
}

// The lab polls more often while it waits for a recovery. The polls during a fault also make the traffic that proves a partition.
const (
	pollEvery     = time.Second
	urgentEvery   = 400 * time.Millisecond
	daemonTimeout = 30 * time.Second
)

// follow polls a container until ctx ends, or the container turns out to be a job.
func (o *observer) follow(ctx context.Context, c *container) {
	for ctx.Err() == nil && !c.job {
		began := time.Now()
		seen := o.poll(ctx, c, began)
		if ctx.Err() != nil {
			return
		}

		o.lock()
		if c.isRecycling(began) && seen.symptom != application.Down {
			seen = c.observation
		}
		c.note(seen, began)
		o.unlock()

		sleep.For(ctx, urgentEvery)
		if !o.urgent() {
			sleep.For(ctx, pollEvery-urgentEvery)
		}
		o.awaitNextPoll(ctx, c)
	}
}

// urgent reports whether a recovery waits for the next poll. It acquires the lock.
func (o *observer) urgent() bool {
	o.lock()
	defer o.unlock()

	if o.timeline.waiting == nil || o.timeline.waiting.overtime {
		return false
	}
	hasSymptom := func(c *container) bool { return c.symptom != "" }
	isEarly := time.Since(o.timeline.waitBegan) < 2*steady && !o.timeline.onDemand()
	return isEarly || o.fleet.any(hasSymptom)
}

// poll reads all signs of a container once, and returns the first symptom among them.
func (o *observer) poll(ctx context.Context, c *container, began time.Time) observation {
	limited, cancel := context.WithTimeout(ctx, daemonTimeout)
	defer cancel()

	state, err := o.inside.State(limited, c.name)
	if err != nil {
		return unseen(err)
	}
	process := o.pollProcess(c, state, began)
	if o.readsLogs() {
		if err := o.readLog(limited, c); err != nil {
			return unseen(err)
		}
	}
	if o.system != nil {
		o.pollConnections(limited, c)
		o.pollMessages(c)
	}
	if process.symptom != "" || c.job {
		return process
	}

	if seen := o.pollHealth(ctx, c, began); seen.symptom != "" || o.system == nil {
		return seen
	}
	if seen := o.pollPorts(ctx, c); seen.symptom != "" {
		return seen
	}

	o.lock()
	defer o.unlock()
	switch {
	case c.socketsErr != nil:
		return observation{}
	case o.fleet.baseline == nil:
		return c.awaitExposed(o.timeline.isStarting())
	}
	return c.checkListeners(o.timeline, o.fleet)
}

// readsLogs reports whether new log lines matter now: before the first fault, and in a quiet wait. It acquires the lock.
func (o *observer) readsLogs() bool {
	o.lock()
	defer o.unlock()
	return o.system != nil && (o.timeline.frozen.IsZero() || (o.timeline.waiting != nil && o.timeline.waiting.isQuiet()))
}

// readLog gives the new lines of a container to its logBook, and to its crashBook.
func (o *observer) readLog(ctx context.Context, c *container) error {
	return o.inside.Lines(ctx, c.name, c.log.read, func(line containers.Line) {
		o.lock()
		defer o.unlock()

		c.log.read = later(c.log.read, line.At)
		if !o.fleet.isOutside(c) {
			c.crashes.noteLine(line, o.system.Harmless)
		}
		if !c.log.frozen.IsZero() {
			c.log.compare(line)
			return
		}
		c.log.learn(line)
		o.timeline.lastNews = later(o.timeline.lastNews, c.log.lastNews)
	})
}

// pollConnections reads the sockets of a container. One without an address shares those of another.
func (o *observer) pollConnections(ctx context.Context, c *container) {
	if c.state.Paused {
		return
	}

	var connections []containers.Connection
	var listening []int
	var err error
	if c.state.Running && len(c.state.Addresses) > 0 {
		connections, err = o.inside.Connections(ctx, c.name)
		if err == nil {
			listening, err = o.inside.Listening(ctx, c.name)
		}
	}

	o.lock()
	defer o.unlock()
	c.socketsErr = err
	if err != nil {
		return
	}

	if c.noteListeners(listening) {
		o.timeline.showsSign(c, !c.socketsRead.IsZero())
	}
	c.noteConnections(connections, *o.fleet, o.timeline, time.Now())
	o.findings.withdrawCleared()
}

// pollMessages takes what the listener has seen on the connections of a container. It acquires the lock.
func (o *observer) pollMessages(c *container) {
	if c.job {
		o.listener.Remove(c.name)
		return
	}
	o.listener.Place(c.name, c.service, c.state.Addresses)
	sent := o.listener.TakeSent(c.name)
	waiting := o.listener.Waiting(c.name)

	o.lock()
	defer o.unlock()
	now := time.Now()
	if o.timeline.loadBegan.IsZero() && !o.timeline.hadFault() {
		o.listener.NoteStreams()
	}

	c.noteSent(sent, *o.fleet, now)
	c.noteWaiting(waiting, *o.fleet, now)
}
