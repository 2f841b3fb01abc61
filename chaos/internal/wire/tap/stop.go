package tap

import (
	"cmp"
	"context"
	"slices"
	"time"

	"raftlab/chaos/internal/wire/steps"
	"raftlab/internal/sleep"
)

// This file stops a replica while it works on a request. Only that request runs: among many, some would wait in the backlog of the
// listening socket, which even a graceful server resets.

const (
	// A quick request would be over before the signal. So the Tap holds back the first call that the replica makes for it, until
	// heldAfterSignal after the signal.
	heldAfterSignal = 600 * time.Millisecond
	// A replica that makes no call counts as busy with a request that it has not answered for acceptedAfter.
	acceptedAfter = 30 * time.Millisecond
	// A proxy may send nothing to a replica for a while after its last stop, as nginx does for the 10 s of fail_timeout.
	shunnedMax = 25 * time.Second
)

// Stopper stops one replica of a service.
type Stopper struct {
	trial   *trial // its Strike has the call to hold back, if there is one
	replica string
	slowest time.Duration // of the signals
}

// Stopper uses the first request in which the service takes part.
func (p *Project) Stopper(service, replica string) *Stopper {
	t := &trial{Project: p}
	p.locked(func() { t.tap = p.Listener.tap })

	for _, request := range p.Catalog.Requests {
		first := slices.IndexFunc(request.Steps, func(s steps.Listed) bool { return s.Sender == service })
		if first < 0 {
			continue
		}

		t.request = request
		t.loaded = true
		if step := request.Steps[first]; !step.Reply {
			t.Strike = steps.NewStrike(step.Step, steps.Late)
		}
		break
	}
	return &Stopper{trial: t, replica: replica}
}

// Stop returns when the replica has ended. If no request makes it busy, it gets its signal all the same.
func (s *Stopper) Stop(ctx context.Context, r steps.Replicas) (steps.Stop, error) {
	uncancelled := context.WithoutCancel(ctx)
	var deadline time.Time
	stop, err := s.whileBusy(ctx, shunnedMax, "gets its stop signal", func() error {
		began := time.Now()
		grace, err := r.Signal(uncancelled, s.replica)
		s.slowest = max(s.slowest, time.Since(began))
		deadline = time.Now().Add(grace)
		return err
	})
	if err != nil || AwaitEnd(ctx, r, s.replica, time.Until(deadline)) {
		return stop, err
	}

	// A replica that ignores the signal still takes requests when the engine kills it.
	last, err := s.whileBusy(ctx, steps.Brief, "is killed, because it has outlived its stop signal", func() error {
		if r.HasEnded(uncancelled, s.replica) {
			return nil
		}
		return r.Kill(uncancelled, s.replica)
	})
	if last.Dropped != "" {
		stop = last
	}
	stop.Killed = true
	return stop, err
}

// AwaitEnd reports whether a container ends in time.
func AwaitEnd(ctx context.Context, r steps.Replicas, container string, limit time.Duration) bool {
	deadline := time.Now().Add(limit)
	for !r.HasEnded(context.WithoutCancel(ctx), container) {
		if time.Now().After(deadline) || !sleep.For(ctx, 10*pollEvery) {
			return false
		}
	}
	return true
}

// WorksWithoutStop reports whether the replica answers a request that gets the same delay, but no signal.
func (s *Stopper) WorksWithoutStop(ctx context.Context) (bool, error) {
	control, err := s.whileBusy(ctx, shunnedMax, "", func() error {
		sleep.For(ctx, s.slowest)
		return nil
	})
	return control.Busy && control.Dropped == "" && ctx.Err() == nil, err
}

// whileBusy calls `act` once: when a request makes the replica busy, or else after `patience`.
func (s *Stopper) whileBusy(ctx context.Context, patience time.Duration, what string, act func() error) (stop steps.Stop, err error) {
	t := s.trial
	if err := t.tap.Intercept(ctx, true); err != nil {
		return stop, err
	}
	defer func() { err = cmp.Or(err, t.tap.Intercept(context.WithoutCancel(ctx), false)) }()

	for began := time.Now(); t.loaded && time.Since(began) < patience && ctx.Err() == nil; {
		stop, err = s.attempt(ctx, what, act)
		if stop.Busy || err != nil {
			return stop, err
		}
		sleep.For(ctx, 10*pollEvery+min(time.Since(began)/5, 2*time.Second))
	}
	return stop, act()
}

// attempt executes one request, and calls `act` if that makes the replica busy.
func (s *Stopper) attempt(ctx context.Context, what string, act func() error) (stop steps.Stop, err error) {
	t := s.trial
	trace, end := t.follow(&t.Strike)
	defer end()
	request := t.begin(ctx, trace, t.request.Name, t.requestLimit())

	var held *hit
	if t.Strike.Message != "" {
		held = t.awaitStep(ctx, trace, request)
		stop.Busy = held != nil && held.sender.container == s.replica
	} else {
		t.await(ctx, t.requestLimit(), func() bool {
			_, waited := s.caller(trace)
			stop.Busy = waited >= acceptedAfter
			return stop.Busy || request.ended
		})
	}

	var caller place
	var before int // number of lines
	if stop.Busy {
		t.locked(func() {
			caller, _ = s.caller(trace)
			stop.Caller = caller.service
			before = len(trace.lines)
			trace.add(steps.Line{At: time.Since(trace.began), Note: s.replica + " " + what, Fault: true})
		})
		err = act()
		t.locked(func() { stop.Late = stop.Caller != "" && s.answers(caller, trace.lines[before:]) })
		sleep.For(ctx, heldAfterSignal)
	}
	if held != nil {
		m := moment{trial: t, uncancelled: context.WithoutCancel(ctx)}
		err = cmp.Or(err, m.release(held.conn))
	}
	t.finish(ctx, trace, request)

	t.locked(func() {
		isComplete := len(trace.lines) < linesMax
		if stop.Caller != "" && request.Problem != "" && isComplete && !s.answers(caller, trace.lines[before:]) {
			stop.Dropped = request.Problem
			stop.Lines = trace.diagram()
		}
	})
	return stop, err
}

// caller returns the container that has waited longest for an answer of the replica, if any. It needs the lock of the Listener.
func (s *Stopper) caller(trace *trace) (caller place, waited time.Duration) {
	l := s.trial.Listener
	for c, called := range trace.calls {
		if l.placeOf(c.server).container == s.replica && time.Since(called) >= waited {
			caller = l.placeOf(c.client)
			waited = time.Since(called)
		}
	}
	return caller, waited
}

// answers reports whether the next message of the replica to its caller is no error. Later calls of the request may fail for other reasons.
func (s *Stopper) answers(caller place, lines []steps.Line) bool {
	next := slices.IndexFunc(lines, func(l steps.Line) bool { return l.Sender == s.replica && l.Receiver == caller.container })
	return next >= 0 && !lines[next].Answer.IsServerError()
}
