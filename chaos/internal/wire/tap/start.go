package tap

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"time"

	"raftlab/chaos/internal/wire/protocol"
	"raftlab/chaos/internal/wire/steps"
	"raftlab/internal/sleep"
)

// This file lists and reaches the steps of a start, which are its durable writes. A service that takes a lock for its migrations must be
// able to start again after a kill between two of them.

// earlyWrite is a durable message that a client has sent while the project started.
type earlyWrite struct {
	protocol.Message
	server     netip.Addr
	opened, at time.Time // of its connection, and of the message
}

// earlyWritesMax limits those of one client.
const earlyWritesMax = 512

// isStepOfStart leaves out the reads, because a first start has more of them than a later one.
func isStepOfStart(fromClient bool, m protocol.Message) bool {
	return fromClient && m.Durable && m.Name != ""
}

func (l *Listener) noteEarly(c *conn, fromClient bool, m protocol.Message) {
	if isStepOfStart(fromClient, m) && len(l.early[c.client]) < earlyWritesMax {
		l.early[c.client] = append(l.early[c.client], earlyWrite{Message: m, server: c.server, opened: c.opened, at: time.Now()})
	}
}

// StepsOfStart returns the durable writes that a container has sent from the start of its process until a time, in their order.
func (l *Listener) StepsOfStart(addresses []netip.Addr, started, until time.Time) (all []steps.Listed) {
	l.mu.Lock()
	defer l.mu.Unlock()

	counts := map[steps.Kind]int{}
	for _, address := range addresses {
		for _, w := range l.early[address] {
			isOwn := !w.opened.Before(started) // a job may have had the address before
			receiver, isService := l.places[w.server]
			if !isOwn || !isService || w.at.After(until) {
				continue
			}

			kind := steps.Kind{Sender: l.placeOf(address).service, Receiver: receiver.service, Message: w.Name}
			counts[kind]++
			if counts[kind] <= nthMax {
				step := listed(steps.Step{Request: steps.Start, Kind: kind, Nth: counts[kind]}, w.Message)
				step.After = w.at.Sub(started)
				all = append(all, step)
			}
		}
	}

	slices.SortStableFunc(all, func(a, b steps.Listed) int { return cmp.Compare(a.After, b.After) })
	return all
}

// tryAtStart restarts the sender, and injects the fault if that start reaches the step. A write that only an empty store needs is not reached.
func (t *trial) tryAtStart(ctx context.Context) error {
	uncancelled := context.WithoutCancel(ctx)
	container, runs := t.Application.ContainerOf(t.Strike.Sender)
	if !runs {
		t.Evidence = t.Strike.Sender + " has no running container"
		return nil
	}

	t.Application.Hit([]string{container}, true)
	if err := t.processes.Kill(uncancelled, container); err != nil {
		return err
	}
	t.Ends = []string{container}
	sleep.For(ctx, down)

	trace, end := t.follow(&t.Strike)
	defer end()
	t.locked(func() {
		trace.starting = container
		trace.note(container + " starts after a kill")
	})
	if err := t.processes.Start(uncancelled, container); err != nil {
		return err
	}

	if t.awaitStep(ctx, trace, nil) == nil {
		t.Evidence = container + " has started again without this message"
		t.Application.AwaitWork(ctx, container)
		return nil
	}
	if err := t.strike(ctx, trace, nil); err != nil {
		return err
	}
	t.locked(func() { t.record(trace) })
	return nil
}

// ofStart reports whether a message is on a connection of the new process.
func (t *trace) ofStart(p passing) bool {
	client := p.receiver
	if p.fromClient {
		client = p.sender
	}
	return client.container == t.starting && !p.conn.opened.Before(t.began)
}
