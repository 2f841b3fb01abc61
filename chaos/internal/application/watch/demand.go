package watch

import (
	"context"
	"slices"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/internal/sleep"
)

// This file decides how often the lab starts a process under a calm load. Requests, health checks and invariants are most of the cost of a
// run. So they run when a verdict waits for them, and less and less often while the lab only waits. Nothing here changes any state.

// restEvery is the time between two runs of a health check or an invariant while the lab only waits for late failures.
const restEvery = 10 * time.Second

// overtimeEvery is the time between two requests or health checks in an overtime, which lasts minutes and changes no verdict.
const overtimeEvery = 2500 * time.Millisecond

// wantsRequest reports whether the load runs its command now. The clients ask at the full rate.
func (wl *workload) wantsRequest() bool {
	t := wl.timeline
	if t.calm == 0 {
		return true
	}
	pause := wl.calmPause()
	hasManyClients := wl.clients > application.Load.Clients
	idle := time.Since(wl.requested)

	switch {
	case t.resting:
		return wl.age().Requests < wl.restsUntil.Requests

	case t.activeFaults > 0 && hasManyClients && wl.ids.last-wl.idAtFault < int64(wl.clients):
		return true
	case t.activeFaults > 0 && wl.requested.Before(t.groupBegan.Add(t.calm)): // even a slow load must meet a short fault
		return idle >= t.calm
	case t.activeFaults > 0 && !wl.buildsBacklog(): // later requests would meet the same as the first ones
		return t.hasRested(wl.requested, pause)

	case t.waiting != nil && t.waiting.overtime:
		return idle >= max(pause, overtimeEvery)
	case t.waiting != nil && slices.ContainsFunc(wl.loads, wl.lacksSuccesses):
		return true
	case t.waiting == nil && t.activeFaults == 0 && t.warm && hasManyClients: // the next fault must meet many requests
		return true
	case t.activeFaults == 0 && hasManyClients && slices.ContainsFunc(wl.loads, wl.pilesUp):
		mayHang := t.warm // before the first fault, the requests are only slow
		return mayHang && idle >= max(pause, t.timeLimit/3)
	}
	return idle >= pause
}

// calmPause returns the pause between two requests that no verdict waits for. It is longer for slow requests, so that a heavy load doesn't
// saturate the host.
func (wl *workload) calmPause() time.Duration {
	var took time.Duration
	for _, request := range wl.fleet.baseline.Steps.Requests {
		took = max(took, request.Took)
	}
	if wl.timeline.onDemand() {
		took *= 3
	}
	return max(wl.timeline.calm, min(took, steady))
}

// buildsBacklog reports whether the faults have hit only workers, whose jobs pile up meanwhile.
func (wl *workload) buildsBacklog() bool {
	serves := func(c *container) bool { return c.hit && (wl.fleet.isServer(c) || len(c.links) == 0) }
	fails := func(l *load) bool { return l.failed.After(wl.timeline.groupBegan) }
	return !wl.fleet.any(serves) && !slices.ContainsFunc(wl.loads, fails)
}

// lacksSuccesses reports whether a load has begun to succeed since the heal, but needs more successes than its running requests can supply.
func (wl *workload) lacksSuccesses(l *load) bool {
	row := countSince(l.successes, wl.timeline.healed)
	return row > 0 && row+len(l.running) < l.needed
}

// pilesUp reports whether the application is slower than the load, so that many clients would overload it. If the newest request has ended,
// the older ones only hang.
func (wl *workload) pilesUp(l *load) bool {
	const runningMax = 4

	for _, e := range l.running {
		if !e.began.Before(wl.requested) {
			return len(l.running) >= runningMax
		}
	}
	return false
}

// wantsAlways reports whether an invariant in `always` runs now, apart from its run at the end of each recovery.
func (t *timeline) wantsAlways(i *invariant, last time.Time) bool {
	switch {
	case t.single || t.resting:
		return false
	case !t.onDemand():
		return true
	case t.activeFaults > 0:
		return t.hasRested(later(last, t.groupBegan), alwaysEvery)
	}
	return i.held.Before(t.healed) || t.hasRested(last, restEvery)
}

// wantsHealthCheck reports whether a health check on demand is due.
func (o *observer) wantsHealthCheck(c *container, now time.Time) bool {
	h := c.health
	age := now.Sub(h.checked)
	t := o.timeline
	a := t.waiting

	switch {
	case h.checked.Before(c.state.Started):
		return true
	case a != nil && a.overtime:
		return age >= overtimeEvery
	case a != nil && h.failures > 0:
		return age >= pollEvery
	case a != nil && a.isQuiet() && now.After(a.decisive()): // a connection that only this check uses must not seem silent
		return h.checked.Before(a.decisive()) || age >= 2*checkEvery
	case a != nil:
		return min(age, now.Sub(t.waitBegan)) >= restEvery
	case t.single && o.listener.Mutes():
		return false
	case t.single: // a step of the background may be a message of this check
		return (!t.atRequest || h.failures > 0) && age >= checkEvery
	case t.activeFaults > 0: // the messages of this check may be the only ones that meet the fault
		return slices.ContainsFunc(c.links, o.fleet.hasHitServer) && t.hasRested(later(h.checked, t.groupBegan), checkEvery)
	}
	return false
}

// awaitNextPoll puts off the next poll of a container while nothing waits for it.
func (o *observer) awaitNextPoll(ctx context.Context, c *container) {
	canWait := func() bool {
		o.lock()
		defer o.unlock()

		t := o.timeline
		atRequest := t.single && (t.atRequest || o.listener.Mutes()) && !c.stopped
		inLongFault := !t.single && !t.bursting && t.activeFaults > 0 && time.Since(t.groupBegan) > 2*steady
		return t.onDemand() && (atRequest || inLongFault) && time.Since(c.polled) < steady
	}
	for canWait() && sleep.For(ctx, urgentEvery) {
	}
}
