package watch

import (
	"fmt"
	"slices"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/internal/backend/containers"
)

// This file turns the Docker daemon's state of a container into a symptom. It changes the container's state, restarts and job mark, and notes
// in the timeline when one of them is new.

// pollProcess records the state of a container, and returns the symptom that it shows. It acquires the lock.
func (o *observer) pollProcess(c *container, state containers.State, began time.Time) observation {
	o.lock()
	defer o.unlock()

	restarted := o.noteRestart(c, state)
	c.state = state
	c.service = state.Service
	if o.timeline.activeFaults == 0 && o.timeline.healed.Before(began) {
		c.stopped = false
	}

	switch {
	case state.Paused:
		return observation{application.Paused, "is paused"}
	case state.Restarting:
		return observation{application.Restarts, fmt.Sprintf("keeps restarting; its last exit code was %d", state.Exit)}
	case !state.Running:
		return o.classifyExit(c)
	case restarted:
		return observation{application.Restarts, "keeps restarting"}
	case o.awaitsExit(c):
		return observation{application.Starting, "looks like a job and has not exited yet"}
	}
	return observation{}
}

// noteRestart reports whether the restart policy has restarted the container since the last poll, and sooner than in the baseline.
func (o *observer) noteRestart(c *container, state containers.State) bool {
	isNew := !c.state.Started.IsZero() && !state.Started.Equal(c.state.Started)
	if !isNew || c.stopped || c.revived {
		return false
	}

	r := restart{at: state.Started, life: state.Started.Sub(c.state.Started)}
	usual := c.usual.Recycles(r.life)
	if usual {
		c.recycled = r.at
	}
	if len(c.restarts) < 2 {
		o.timeline.lastNews = time.Now()
	}
	if !usual || o.timeline.frozen.IsZero() {
		c.restarts = append(c.restarts, r)
	}
	return !usual
}

// awaitsExit reports whether a container is probably a job, so that no fault may begin until it has exited.
func (o *observer) awaitsExit(c *container) bool {
	if o.fleet.baseline != nil {
		return o.timeline.frozen.IsZero() && slices.Contains(o.fleet.baseline.Jobs, c.name)
	}
	serves := c.state.Healthy || len(c.state.Ports) > 0 || len(c.listening) > 0
	return o.timeline.isStarting() && c.looksLikeJob() && !serves
}

// classifyExit decides whether a container that has exited is a job, or is down.
func (o *observer) classifyExit(c *container) observation {
	state := c.state
	isTool := o.fleet.hostsLoad(c) && toolName.MatchString(c.name)
	hasFinished := state.Exit == 0 && (len(state.Ports) == 0 || c.looksLikeJob())
	if o.fleet.baseline != nil && !slices.Contains(o.fleet.baseline.Jobs, c.name) {
		hasFinished = hasFinished && time.Since(o.timeline.began) >= o.fleet.baseline.Watched // in another copy, it still ran at this age
	}

	switch {
	case o.timeline.frozen.IsZero() && (isTool || hasFinished):
		c.job = true
		o.timeline.lastNews = time.Now()
		return observation{}
	case c.stopped:
		return observation{application.Down, "is stopped by the fault"}
	case state.Exit == 0 && !state.Policy:
		return observation{application.Down, "exited with code 0, and nothing restarts it"}
	case state.Policy:
		return observation{application.Down, fmt.Sprintf("exited with code %d, and its restart policy does not restart it", state.Exit)}
	}
	return observation{application.Down, fmt.Sprintf("exited with code %d and has no restart policy", state.Exit)}
}
