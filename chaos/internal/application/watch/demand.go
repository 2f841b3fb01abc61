package watch

import (
	"context"
	"slices"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/internal/sleep"
)

// This file decides when the lab starts a program in a run with a calm load, as the list of a hunt has. Requests, health checks and
// invariants are most of the cost of a run. So they run when a verdict waits for them, and less and less often while the lab only waits.
//
// All functions but awaitNextLook need w.mu.

// restEvery is the time between two checks during the last watch.
const restEvery = 10 * time.Second

// overtimeEvery is the time between two requests or health checks in an overtime, which lasts minutes and changes no verdict.
const overtimeEvery = 2500 * time.Millisecond

// onDemand is false before the first fault, because that time must show the same as the baseline.
func (w *Watch) onDemand() bool { return w.calm > 0 && !w.firstFault.IsZero() }

// wantsRequest reports whether the load executes its command now. The clients ask at the full rate.
func (w *Watch) wantsRequest() bool {
	if w.calm == 0 {
		return true
	}
	pause := w.calmPause()
	isCrowd := w.clients > application.Load.Clients

	switch {
	case w.resting:
		return w.age().Requests < w.restsUntil.Requests

	case w.striking > 0 && isCrowd && w.ids.last-w.idAtStrike < int64(w.clients):
		return true
	case w.striking > 0 && w.requested.Before(w.groupBegan.Add(w.calm)): // even a slow load must meet a short fault
		return time.Since(w.requested) >= w.calm
	case w.striking > 0 && !w.buildsBacklog(): // later requests would meet the same as the first ones
		return w.hasRested(w.requested, pause)

	case w.waiting != nil && w.waiting.overtime:
		return time.Since(w.requested) >= max(pause, overtimeEvery)
	case w.waiting != nil && slices.ContainsFunc(w.loads, w.lacksSuccesses):
		return true
	case w.waiting == nil && w.striking == 0 && w.warm && isCrowd: // the next fault must meet many requests
		return true
	case w.striking == 0 && isCrowd && slices.ContainsFunc(w.loads, w.pilesUp):
		mayHang := w.warm // before the first fault, the requests are only slow
		return mayHang && time.Since(w.requested) >= max(pause, w.bound/3)
	}
	return time.Since(w.requested) >= pause
}

// calmPause returns the time between two requests that decide nothing. A heavy load must not fill the machine with them.
func (w *Watch) calmPause() time.Duration {
	var took time.Duration
	for _, request := range w.baseline.Steps.Requests {
		took = max(took, request.Took)
	}
	if w.onDemand() {
		took *= 3
	}
	return max(w.calm, min(took, steady))
}

// buildsBacklog reports whether the faults have hit only workers, whose jobs pile up meanwhile.
func (w *Watch) buildsBacklog() bool {
	serves := func(c *container) bool { return c.hit && (w.isServer(c) || len(c.links) == 0) }
	fails := func(l *load) bool { return l.failed.After(w.groupBegan) }
	return !slices.ContainsFunc(w.running(), serves) && !slices.ContainsFunc(w.loads, fails)
}

// lacksSuccesses reports whether a load has succeeded since the heal, and needs more executions than those that run.
func (w *Watch) lacksSuccesses(l *load) bool {
	row := countSince(l.successes, w.healed)
	return row > 0 && row+len(l.running) < l.needed
}

// wantsAlways reports whether an invariant in `always` runs now, beside its execution at the end of each recovery.
func (w *Watch) wantsAlways(i *invariant, last time.Time) bool {
	switch {
	case w.single || w.resting:
		return false
	case !w.onDemand():
		return true
	case w.striking > 0:
		return w.hasRested(later(last, w.groupBegan), alwaysEvery)
	}
	return i.held.Before(w.healed) || w.hasRested(last, restEvery)
}

// wantsHealthCheck reports whether a health check on demand is due.
func (w *Watch) wantsHealthCheck(c *container, now time.Time) bool {
	h := c.health
	age := now.Sub(h.checked)
	a := w.waiting

	switch {
	case h.checked.Before(c.state.Started):
		return true
	case a != nil && a.overtime:
		return age >= overtimeEvery
	case a != nil && h.failures > 0:
		return age >= lookEvery
	case a != nil && a.isQuiet() && now.After(a.decisive()): // a connection that only this check uses must not seem silent
		return h.checked.Before(a.decisive()) || age >= 2*checkEvery
	case a != nil:
		return min(age, now.Sub(w.asked)) >= restEvery
	case w.single && w.listener.Mutes():
		return false
	case w.single: // a step of the background may be a message of this check
		return (!w.atRequest || h.failures > 0) && age >= checkEvery
	case w.striking > 0: // the messages of this check may be the only ones that meet the fault
		return slices.ContainsFunc(c.links, w.hasHitServer) && w.hasRested(later(h.checked, w.groupBegan), checkEvery)
	}
	return false
}

// decisive returns the time from which a health check can end a wait without a load.
func (a wait) decisive() time.Time { return later(a.quiet.Add(steady), a.until) }

// awaitNextLook puts off the next look at a container while nothing waits for it.
func (w *Watch) awaitNextLook(ctx context.Context, c *container) {
	canWait := func() bool {
		w.mu.Lock()
		defer w.mu.Unlock()

		atRequest := w.single && (w.atRequest || w.listener.Mutes()) && !c.struck
		inLongFault := !w.single && !w.bursts.inForce && w.striking > 0 && time.Since(w.groupBegan) > 2*steady
		return w.onDemand() && (atRequest || inLongFault) && time.Since(c.looked) < steady
	}
	for canWait() && sleep.For(ctx, urgentEvery) {
	}
}
