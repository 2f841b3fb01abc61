package tap

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"raftlab/chaos/internal/wire/steps"
	"raftlab/internal/sleep"
)

// Application is the live project. No load and no invariant runs in it while a Project works.
type Application interface {
	// NewID returns the id for a request.
	NewID() int64
	// Request executes the load with this name once. The result is empty after a success.
	Request(ctx context.Context, name string, id int64) (problem string)
	// ContainerOf returns the first container of a service, unless that is a job.
	ContainerOf(service string) (name string, runs bool)
	// Hit says that a fault has reached some containers, and whether it stops their processes.
	Hit(containers []string, stops bool)
	// AwaitWork waits until a container that the lab has started works again, but not for long.
	AwaitWork(ctx context.Context, container string)
	// HasDropped reports whether a look after a time has found a container without its connection from a port.
	HasDropped(container string, clientPort int, since time.Time) bool
}

// Project executes single requests. Only one goroutine may use it at a time.
type Project struct {
	Listener    *Listener
	Application Application
	Catalog     steps.Catalog
	// Patience is the time for which requests may fail before they reach a step, because the project still recovers from the last trial.
	Patience time.Duration
	// OneAtATime forbids a second request during a delay, because the executions of the load may share their data.
	OneAtATime bool
}

const pollEvery = 10 * time.Millisecond

// await calls `done` with the lock of the Listener until it returns true, and reports whether it has in time.
func (p *Project) await(ctx context.Context, limit time.Duration, done func() bool) (met bool) {
	deadline := time.Now().Add(limit)
	for {
		p.locked(func() { met = done() })
		if met || ctx.Err() != nil || !time.Now().Before(deadline) {
			return met
		}
		sleep.For(ctx, pollEvery)
	}
}

func (p *Project) locked(do func()) {
	p.Listener.mu.Lock()
	defer p.Listener.mu.Unlock()
	do()
}

// follow makes a new trace that of the Listener, until the call of `end`.
func (p *Project) follow(strike *steps.Strike) (t *trace, end func()) {
	idle := map[steps.Kind]bool{}
	for _, message := range p.Catalog.Idle {
		idle[message.Kind] = true
	}

	t = newTrace(idle, strike)
	p.locked(func() { p.Listener.trace = t })
	return t, func() { p.locked(func() { p.Listener.trace = nil }) }
}

// window returns the silence after which a request has no more messages for sure. A worker may find its job only at its next poll.
func (p *Project) window() time.Duration {
	const slowestPoll = 10 * time.Second

	window := time.Second
	for _, step := range p.Catalog.Background {
		if step.Every <= slowestPoll {
			window = max(window, step.Every)
		}
	}
	return max(window, p.Catalog.Work) + 500*time.Millisecond
}

// awaitSilence waits until the request has sent nothing for a while. Some projects never become silent.
func (p *Project) awaitSilence(ctx context.Context, t *trace, silence time.Duration) {
	p.await(ctx, silence+3*p.window(), func() bool { return time.Since(t.last) >= silence })
}

// execution is a request that runs in the background. Listener.mu guards its fields.
type execution struct {
	steps.Execution
	began time.Time
	ended bool
	took  time.Duration
	done  chan struct{}
}

// begin starts a request, and kills it after `limit`.
func (p *Project) begin(ctx context.Context, t *trace, name string, limit time.Duration) *execution {
	id := p.Application.NewID()
	p.locked(func() { t.ids = append(t.ids, id) })
	return p.start(ctx, id, name, limit)
}

// start is begin for an id that the trace has.
func (p *Project) start(ctx context.Context, id int64, name string, limit time.Duration) *execution {
	e := &execution{ID: id, began: time.Now(), done: make(chan struct{})}
	p.Listener.BeginRequest(name, id)

	go func() {
		defer close(e.done)
		ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("timed out after %v", limit.Round(time.Second)))
		defer cancel()

		problem := p.Application.Request(ctx, name, e.ID)
		p.Listener.EndRequest(e.ID, problem == "")
		p.locked(func() {
			e.Problem = problem
			e.took = time.Since(e.began)
			e.ended = true
		})
	}()
	return e
}

// finish waits for the end of a request, and adds it to the diagram.
func (p *Project) finish(ctx context.Context, t *trace, e *execution) {
	<-e.done
	sleep.For(ctx, time.Microsecond) // in virtual time, the process that has ended may still have its turn

	p.locked(func() {
		end := steps.Line{At: e.began.Add(e.took).Sub(t.began), Note: fmt.Sprintf("request %d succeeds", e.ID)}
		if e.Problem != "" {
			end.Note = fmt.Sprintf("request %d fails", e.ID)
		}
		t.ends = append(t.ends, end)
	})
}

// diagram returns the lines of a trace that has ended.
func (t *trace) diagram() []steps.Line {
	lines := slices.Concat(t.lines, t.ends)
	slices.SortStableFunc(lines, func(a, b steps.Line) int { return cmp.Compare(a.At, b.At) })
	return lines
}
