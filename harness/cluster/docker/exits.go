package docker

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/moby/moby/api/types/events"
	"github.com/moby/moby/client"

	"raftlab/internal/backend/containers"
	"raftlab/internal/sleep"
)

// exitWatch follows the event "die", which the engine sends for each end of a container, also if a restart policy then hides that end
// from its state. It also follows "kill", which has each signal that was sent through the engine, as by `docker stop`.
// The engine keeps only its last 256 events, so the stream stays open:
// https://docs.docker.com/reference/cli/docker/system/events/
type exitWatch struct {
	began time.Time     // on the clock of the engine, like all times here
	ahead time.Duration // of that clock
	stop  context.CancelFunc
	queue containers.ExitQueue[death]

	mu     sync.Mutex
	died   map[string]time.Time // by container: its last event
	probed map[string]time.Time // by container: the last end that a probe has shown
	asked  map[string]string    // by container: the signal that has asked its present process to stop
	broken error                // why the stream has ended
}

// lookBack is the time before the watch from which it wants the events that the engine still has: the start of the cluster.
const lookBack = 5 * time.Minute

// podmanDie is the only name by which the filters of Podman 4.3 know the event "die", although its stream reports it as "die".
const podmanDie = "died"

// death is the event "die" of a node.
type death struct {
	node, container string
	previous, at    time.Time // previous is the death before, or zero
	code            int
	asked           string // see containers.Exit
}

// TakeExits is for the lab's own record of exits.
func (c *Containers) TakeExits(ctx context.Context) ([]containers.Exit, error) {
	w := c.engine.exits.Load()
	if w == nil {
		c.watchExits(ctx)
		return nil, nil
	}

	err := w.awaitProbed(ctx)
	var exits []containers.Exit
	for _, d := range w.queue.Take() {
		exits = append(exits, containers.Exit{Node: d.node, At: d.at.Add(-w.ahead), Code: d.code, Asked: d.asked, Log: c.lastOutput(ctx, d)})
	}
	return exits, err
}

// ExitedAt returns when the last process of a node exited, on the lab's clock. It serves the lab's timeline.
func (c *Containers) ExitedAt(ctx context.Context, name string) (time.Time, error) {
	n, err := c.node(name)
	if err != nil {
		return time.Time{}, err
	}
	inspected, err := c.engine.inspect(ctx, n.id())
	if err != nil {
		return time.Time{}, fmt.Errorf("docker: inspect %s: %w", name, late(err))
	}

	finished, err := time.Parse(time.RFC3339Nano, inspected.State.FinishedAt)
	if w := c.engine.exits.Load(); w != nil {
		finished = finished.Add(-w.ahead)
	}
	return finished, err
}

// watchExits starts a watch, which ends when the engine is closed.
func (c *Containers) watchExits(ctx context.Context) {
	w := &exitWatch{died: map[string]time.Time{}, probed: map[string]time.Time{}, asked: map[string]string{}}
	w.ahead = (&inside{c: c}).clockAhead(ctx)
	w.began = time.Now().Add(w.ahead)
	w.queue.Take()
	ctx, w.stop = context.WithCancel(context.WithoutCancel(ctx))
	c.engine.exits.Store(w)

	go func() {
		err := c.followDeaths(ctx, w)
		w.mu.Lock()
		defer w.mu.Unlock()
		w.broken = fmt.Errorf("docker: follow the daemon's events: %w", err)
	}()
}

func (c *Containers) followDeaths(ctx context.Context, w *exitWatch) error {
	filters := client.Filters{}.Add("type", "container").Add("event", "die", podmanDie, "kill")
	stream := c.engine.api.Events(ctx, client.EventsListOptions{Since: timestamp(w.began.Add(-lookBack)), Filters: filters})
	for {
		select {
		case event := <-stream.Messages:
			if event.Action == events.ActionKill {
				w.noteSignal(event)
			} else {
				w.add(c.nodeIn(event.Actor.ID), event)
			}
		case err := <-stream.Err:
			return err
		}
	}
}

// nodeIn returns the node that a container belongs to, or an empty string.
func (c *Containers) nodeIn(container string) string {
	for _, name := range (&inside{c: c}).Names() {
		n, err := c.node(name)
		if err == nil && slices.Contains(n.containers(), container) {
			return name
		}
	}
	return ""
}

func (n *node) containers() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return append(slices.Clone(n.earlier), n.container)
}

// stopSignals has the signals with which programs are asked to stop, by their numbers on Linux, as the event "kill" has them.
var stopSignals = map[string]string{"1": "SIGHUP", "2": "SIGINT", "3": "SIGQUIT", "15": "SIGTERM"}

func (w *exitWatch) noteSignal(event events.Message) {
	w.mu.Lock()
	defer w.mu.Unlock()
	name, asksToStop := stopSignals[event.Actor.Attributes["signal"]]
	if asksToStop {
		w.asked[event.Actor.ID] = "another program had sent it " + name
	}
}

func (w *exitWatch) add(node string, event events.Message) {
	w.mu.Lock()
	defer w.mu.Unlock()

	d := death{node: node, container: event.Actor.ID, previous: w.died[event.Actor.ID], at: time.Unix(0, event.TimeNano)}
	d.code, _ = strconv.Atoi(event.Actor.Attributes["exitCode"]) // each such event has it
	d.asked = w.asked[d.container]
	delete(w.asked, d.container)
	w.died[d.container] = d.at
	if node != "" {
		w.queue.Add(d)
	}
}

// expect notes that a probe has found a container dead. The watch may be nil.
func (w *exitWatch) expect(container, finishedAt string) {
	finished, err := time.Parse(time.RFC3339Nano, finishedAt)
	if w == nil || err != nil || finished.Before(w.began) {
		return
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	w.probed[container] = finished
}

// awaitProbed waits for the events that a probe has overtaken.
func (w *exitWatch) awaitProbed(ctx context.Context) error {
	for {
		lags, err := w.lags()
		if !lags || err != nil {
			return err
		}
		if !sleep.For(ctx, 5*time.Millisecond) {
			return fmt.Errorf("docker: wait for the event of a container that has ended: %w", late(ctx.Err()))
		}
	}
}

func (w *exitWatch) lags() (bool, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for container, finished := range w.probed {
		if w.died[container].Before(finished) {
			return true, w.broken
		}
	}
	return false, w.broken
}

// lastOutput returns the end of what a process has written, as far as it is readable. Containers.Log reports the error.
func (c *Containers) lastOutput(ctx context.Context, d death) string {
	lines := client.ContainerLogsOptions{Until: timestamp(d.at), Tail: "10000"}
	if d.code == killedExit { // no report of a crash precedes it, and the lab may be waiting to start the node
		lines.Tail = "200"
	}
	if !d.previous.IsZero() {
		lines.Since = timestamp(d.previous)
	}

	var text strings.Builder
	_ = c.engine.copyLog(ctx, d.container, lines, &text)
	return text.String()[max(0, text.Len()-containers.ExitLogMax):]
}

func timestamp(t time.Time) string { return t.UTC().Format(time.RFC3339Nano) }
