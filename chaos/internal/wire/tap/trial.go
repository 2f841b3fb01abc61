package tap

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/wire/steps"
	"raftlab/internal/backend/containers"
	"raftlab/internal/sets"
	"raftlab/internal/sleep"
)

const (
	// missesMax is the number of successful requests without the step after which it counts as not reached.
	missesMax = 3
	// requestMin is the time that a request gets beside its usual time and the fault. A client without a timeout may wait for ever.
	requestMin = 15 * time.Second
)

// ErrBroken says that a trial has given up, because its requests fail before they reach the step.
var ErrBroken = errors.New("the requests failed before they reached this step")

// trial is a steps.Trial in progress.
type trial struct {
	*Project
	steps.Trial
	tap       containers.Tap
	processes steps.Processes
	request   steps.Request // the zero value if the project has no load
	loaded    bool
}

// Try executes requests until the fault has struck as often as planned, or until that is hopeless. When it returns, the fault has ended, but
// the project may not have recovered. Any error but ErrBroken is one of the lab or the backend.
func (p *Project) Try(ctx context.Context, strike steps.Strike, processes steps.Processes) (_ steps.Trial, err error) {
	t := &trial{Project: p, Strike: strike, processes: processes}
	t.request, t.loaded = p.Catalog.Request(strike.Request)
	p.locked(func() {
		t.tap = p.Listener.tap
		err = p.Listener.failure
	})
	if err != nil {
		return t.Trial, err
	}

	if err := t.tap.Intercept(ctx, true); err != nil {
		return t.Trial, err
	}
	if strike.AtStart() {
		err = t.tryAtStart(ctx)
	} else {
		err = t.repeat(ctx)
	}
	ended := t.tap.Intercept(context.WithoutCancel(ctx), p.Listener.Mutes())
	return t.Trial, cmp.Or(ended, p.Listener.Err(), err)
}

func (t *trial) repeat(ctx context.Context) error {
	misses := 0
	progressed := time.Now()
	for t.Struck < t.Strike.Acts() && misses < missesMax && ctx.Err() == nil {
		before := t.Struck
		problem, err := t.attempt(ctx)

		switch {
		case err != nil:
			return err
		case t.Struck > before:
			progressed = time.Now()
			misses = 0
		case problem == "":
			misses++
		case time.Since(progressed) > t.Patience:
			t.Evidence = cmp.Or(t.Evidence, ErrBroken.Error()+", with "+problem)
			t.Cut = true
			return ErrBroken
		default:
			sleep.For(ctx, min(time.Second, time.Since(progressed)))
		}
	}

	if t.Strike.InBackground() {
		t.Evidence = cmp.Or(t.Evidence, "the message was never sent")
	}
	t.Evidence = cmp.Or(t.Evidence, humanize.Count(misses, "request")+" succeeded without this message")
	return nil
}

// attempt executes one request, and strikes if it reaches the step. It returns the problem of the request.
func (t *trial) attempt(ctx context.Context) (problem string, err error) {
	trace, end := t.follow(&t.Strike)
	defer end()

	var first *execution
	if !t.Strike.InBackground() {
		first = t.begin(ctx, trace, t.request.Name, t.requestLimit())
	}

	hit := t.awaitStep(ctx, trace, first)
	if hit != nil {
		err = t.strike(ctx, trace, first)
	}

	if first != nil {
		t.finishRequest(ctx, trace, first)
		problem = first.Problem
	}
	t.awaitSilence(ctx, trace, t.silence())

	if hit != nil && !hit.missed && err == nil {
		t.locked(func() { t.record(trace) })
	}
	return problem, err
}

func (t *trial) requestLimit() time.Duration { return requestMin + 3*t.request.Took + t.Strike.Within }

// silence is shorter than the window, because the executions without faults have shown the pauses of this request.
func (t *trial) silence() time.Duration { return min(t.window(), t.request.Pause+300*time.Millisecond) }

func (t *trial) finishRequest(ctx context.Context, trace *trace, e *execution) {
	t.finish(ctx, trace, e)
	t.Requests = append(t.Requests, e.Execution)
}

// awaitStep returns nil if the step does not come. It will then not be struck any more.
func (t *trial) awaitStep(ctx context.Context, trace *trace, request *execution) (h *hit) {
	limit := t.requestLimit() + t.window()
	step, _ := t.Catalog.Find(t.Strike.Step)
	switch {
	case step.AtStart():
		limit = 2*step.After + steps.Brief
	case request == nil:
		limit = step.Every + t.window()
	}

	t.await(ctx, limit, func() bool {
		isOver := request != nil && request.ended && time.Since(trace.last) > t.window()
		return trace.hit != nil || isOver
	})
	t.locked(func() {
		h = trace.hit
		trace.strike = nil
	})
	return h
}

// strike decides the fate of the message that has come.
func (t *trial) strike(ctx context.Context, trace *trace, request *execution) error {
	h := trace.hit
	t.Application.Hit([]string{h.sender.container, h.receiver.container}, false)
	if h.victim != "" {
		t.Application.Hit([]string{h.victim}, true)
	}

	m := &moment{trial: t, ctx: ctx, uncancelled: context.WithoutCancel(ctx), trace: trace, hit: h, first: request}
	return t.Strike.Fault.Type().Act(m)
}

// record counts a strike. It needs the lock of the Listener.
func (t *trial) record(trace *trace) {
	h := trace.hit
	t.Struck++

	// The message may belong to an earlier request, whose job was still in a queue.
	isKnown := slices.ContainsFunc(t.Requests, func(e steps.Execution) bool { return e.ID == h.ID })
	if h.ID != 0 && !isKnown {
		t.Requests = append(t.Requests, steps.Execution{ID: h.ID, Problem: "it began before this trial"})
	}
	if t.Struck > 1 {
		return
	}

	line := trace.lines[h.line]
	t.Evidence = fmt.Sprintf("%s from %s to %s: %s", line.Message, line.Sender, line.Receiver, line.Note)
	t.Lines = trace.diagram()
	t.Ends = sets.Union(t.Ends, sets.Without([]string{line.Sender, line.Receiver}, steps.Load))
}
