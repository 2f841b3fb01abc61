package watch

import (
	"context"
	"fmt"
	"slices"
	"time"

	"raftlab/chaos/internal/application"
)

// This file lets package tap use the application while it injects a fault at a step. The steady load is paused then, and tap sends single
// requests instead. The file draws request ids, and marks the containers that a trial hits. Its exported methods acquire the lock.

// singleRequests runs one command of the load at a time, and answers questions about the containers. It implements tap.Application.
type singleRequests struct {
	*environment
	timeline *timeline
	fleet    *fleet
	workload *workload

	shells chan *client // the free clients; in containers, a new one takes longer than most requests
}

func (s singleRequests) close() {
	for len(s.shells) > 0 {
		(<-s.shells).Close()
	}
}

// NewID returns a request id that the run hasn't used.
func (s singleRequests) NewID() int64 {
	s.lock()
	defer s.unlock()
	return s.workload.ids.next()
}

// Request runs the load's command with this name once. It returns how the command failed, or an empty string.
func (s singleRequests) Request(ctx context.Context, name string, id int64) string {
	for _, l := range s.workload.loads {
		i := slices.IndexFunc(l.commands, func(c application.Command) bool { return c.Request == name })
		if i < 0 {
			continue
		}

		c := s.clientOf(l)
		defer func() { s.shells <- c }()
		_, problem := c.request(ctx, l.commands[i], id)
		return problem
	}
	return fmt.Sprintf("the load has no request %q", name)
}

// clientOf returns a free client of a load, or a new one.
func (s singleRequests) clientOf(l *load) *client {
	select {
	case c := <-s.shells:
		if c.load == l {
			return c
		}
		c.Close()
	default:
	}
	return &client{workload: s.workload, load: l}
}

// ContainerOf returns the first container of a service that isn't a job.
func (s singleRequests) ContainerOf(service string) (name string, runs bool) {
	s.lock()
	defer s.unlock()

	c := s.fleet.firstOf(service)
	if c == nil {
		return "", false
	}
	return c.name, true
}

// Hit marks the targets of a trial, and whether it stops their processes.
func (s singleRequests) Hit(containers []string, stops bool) {
	s.lock()
	defer s.unlock()
	s.fleet.hit(containers, stops)
}

// AwaitWork waits until a restarted container shows no symptom, and polls its queues again. It gives up after half the time limit of a
// recovery.
func (s singleRequests) AwaitWork(ctx context.Context, name string) {
	started := time.Now()
	s.until(ctx, func() bool {
		c := s.fleet.containerNamed(name)
		isSilent := func(ask application.Ask) bool {
			return ask.Every <= steady && !c.askedAnyhow(ask).last.After(c.polled.Add(-pollEvery))
		}
		works := c.polled.After(started) && c.symptom == "" && !slices.ContainsFunc(s.fleet.asksForWork(c), isSilent)
		return works || time.Since(started) > s.timeline.timeLimit/2
	})
}

// HasDropped reports whether a container has closed the connection from one of its ports, according to a poll that began after `since`.
func (s singleRequests) HasDropped(name string, clientPort int, since time.Time) bool {
	s.lock()
	defer s.unlock()

	c := s.fleet.containerNamed(name)
	if c == nil || !c.socketsRead.After(since.Add(pollEvery)) { // a slow poll may be older than the connection
		return false
	}
	for _, connection := range c.sockets {
		if connection.Open && !connection.Accepted && connection.ClientPort == clientPort {
			return false
		}
	}
	return true
}
