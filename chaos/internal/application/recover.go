package application

import (
	"context"
	"fmt"
	"slices"
	"time"

	"raftlab/harness"
)

// steady is the time for which all must work. A service often notices only a moment after a heal that its connections are dead.
const steady = 3 * time.Second

// wait describes one wait for a recovery.
type wait struct {
	fault int
	since time.Time // all should work from now on
	limit time.Time // a symptom after this time is a failure
}

type recovery struct {
	wait
	took     time.Duration
	troubles []trouble
}

type trouble struct {
	Trouble
	since time.Time
}

func (r recovery) record(zero time.Time) Recovery {
	found := Recovery{Fault: r.fault, From: r.since.Sub(zero), Took: r.took}
	for _, t := range r.troubles {
		t.Since = t.since.Sub(zero)
		found.Troubles = append(found.Troubles, t.Trouble)
	}
	return found
}

// Recover waits after the heal of a fault until all works again that worked before. It returns how long this took, or what still does not
// work. If ctx ends or another fault begins, the wait has no result.
func (w *Watch) Recover(ctx context.Context, fault int) (took time.Duration, troubles []Trouble, decided bool) {
	w.mu.Lock()
	after := wait{fault: fault, since: w.healed, limit: w.healed.Add(w.bound)}
	w.mu.Unlock()
	r, decided := w.await(ctx, after)
	return r.took, r.record(after.since).Troubles, decided
}

func (w *Watch) await(ctx context.Context, a wait) (r recovery, decided bool) {
	w.mu.Lock()
	strikes, asked := w.strikes, time.Now()
	w.asked, w.waiting = asked, true
	w.mu.Unlock()
	w.until(ctx, func() bool {
		if w.strikes != strikes || w.striking > 0 {
			return true
		}
		a.limit = w.afterBackOff(a)
		r, decided = w.judge(a, asked)
		return decided
	})
	w.mu.Lock()
	defer w.mu.Unlock()
	w.waiting = w.asked != asked
	if !decided {
		return r, false
	}
	w.recoveries = append(w.recoveries, r)
	if len(r.troubles) > 0 {
		w.breakOff()
	} else {
		w.recovered = strikes
	}
	return r, true
}

// afterBackOff returns the limit of a wait. The engine doubles its pause before each restart of a container, up to a minute
// (restartmanager in Moby). After a long fault, the service has had no chance yet while it waits for its first two starts.
func (w *Watch) afterBackOff(a wait) time.Time {
	for _, c := range w.running() {
		if c.state.Restarting && len(c.restartsSince(a.since)) < 2 && time.Since(a.since) < 3*time.Minute {
			return later(a.limit, time.Now().Add(w.bound))
		}
	}
	return a.limit
}

func (c *container) restartsSince(t time.Time) []time.Time {
	i, _ := slices.BinarySearchFunc(c.restarts, t, time.Time.Compare)
	return c.restarts[i:]
}

// judge decides a wait if all has worked for a while, or if something is overdue. Only looks that have begun after `asked` count.
func (w *Watch) judge(a wait, asked time.Time) (r recovery, decided bool) {
	r.wait = a
	works, worksSince := true, a.since
	// A look can take long. The lab waits for all, so that it names each service that is broken.
	overdue, complete := time.Now().After(a.limit), true
	for _, c := range w.running() {
		t, since, settled := w.judgeContainer(c, a)
		works = works && settled && !c.looked.Before(asked)
		worksSince = later(worksSince, since)
		complete = complete && c.looked.After(a.limit)
		if t.Symptom == Down && c.looked.Sub(later(c.since, asked)) > steady { // nothing will start it
			r.troubles, r.took = []trouble{t}, time.Since(a.since)
			return r, true
		}
		if t.Symptom != "" {
			r.troubles = append(r.troubles, t)
		}
	}
	var grace time.Duration
	for _, l := range w.loads {
		if w.loadEnded {
			break
		}
		grace = max(grace, l.grace())
		l.abandonRuns(a.since, w.bound/3)
		if l.worksSince(a.since) {
			worksSince = later(worksSince, l.succeededAfter(a.since))
			continue
		}
		works = false
		if time.Now().After(a.limit.Add(l.grace())) && (l.failed.After(a.limit) || time.Since(a.limit) > w.bound/2+l.grace()) {
			r.troubles = append(r.troubles, trouble{l.trouble(), a.since})
		}
	}
	hopeless := time.Since(a.limit) > 4*w.bound+grace
	switch {
	case works:
		r.troubles, r.took = nil, worksSince.Sub(a.since)
		return r, true
	case hopeless && len(r.troubles) == 0:
		r.troubles = []trouble{{Trouble{Service: w.running()[0].state.Service, Container: "the application", Symptom: Unseen,
			Detail: "neither worked nor failed for long enough"}, a.since}}
	}
	r.took = time.Since(a.since)
	return r, overdue && (complete || hopeless) && len(r.troubles) > 0
}

// judgeContainer returns the trouble that the container has now, or since when it works, and whether that is long enough.
func (w *Watch) judgeContainer(c *container, a wait) (t trouble, since time.Time, settled bool) {
	t = trouble{Trouble{Service: c.state.Service, Container: c.name, Symptom: c.symptom, Detail: c.detail}, c.troubleSince}
	restarts := c.restartsSince(a.since)
	if n := len(restarts); n >= 3 && c.symptom != "" && c.symptom != Down {
		t.Symptom, t.Detail = Restarts, fmt.Sprintf("restarts without end: %d times since the heal", n)
	}
	if c.symptom != "" {
		return t, since, false
	}
	lasting := steady
	if n := len(restarts); n > 0 { // the next process may end like the last one
		lasting = 2 * steady
		if n > 1 {
			lasting = min(max(lasting, 2*restarts[n-1].Sub(restarts[n-2])), w.bound)
		}
	}
	since = later(a.since, c.since)
	settled = c.looked.Sub(since) >= lasting
	r, complains := w.complaintOf(c, a.since)
	if !complains {
		return t, later(since, c.log.lastNew(w.phases(c, a.since))), settled
	}
	if r.count >= 3 && r.last.After(a.limit) {
		t.Symptom, t.since = Complains, r.first
		t.Detail = fmt.Sprintf("keeps logging a new error, %d times in %v: %s", r.count, r.last.Sub(a.since).Round(time.Second),
			shorten(r.example))
	}
	return t, since, false
}

func (w *Watch) phases(c *container, since time.Time) phases {
	return phases{born: c.born, stops: c.stops, ready: w.ready, firstFault: w.firstFault, since: since, last: w.loadEnded || len(w.loads) == 0}
}

func (w *Watch) complaintOf(c *container, since time.Time) (repetition, bool) {
	if !w.judgesLogs() {
		return repetition{}, false
	}
	return c.log.worst(w.phases(c, since), c.looked, w.bound/2)
}

// Starter starts a container that has ended.
type Starter func(ctx context.Context, name string) error

// revive starts the containers that have ended, and reports whether all works then.
func (w *Watch) revive(ctx context.Context, start Starter) (works bool) {
	var ended []string
	w.mu.Lock()
	for _, c := range w.running() {
		if c.symptom == Down {
			c.revived, ended = true, append(ended, c.name)
		}
	}
	w.mu.Unlock()
	if len(ended) == 0 || harness.Parallel(ended, func(name string) error { return start(ctx, name) }) != nil {
		return false
	}
	started := time.Now()
	w.until(ctx, func() bool {
		works = !slices.ContainsFunc(w.running(), func(c *container) bool {
			return c.symptom != "" || c.looked.Sub(later(c.since, started)) < steady
		})
		return works || time.Since(started) > w.bound
	})
	return works
}

// Settle ends the run: it waits until all works, stops the load, and executes each invariant.
func (w *Watch) Settle(ctx context.Context, stopLoad func(), start Starter) {
	w.mu.Lock()
	last := wait{since: later(w.healed, w.ready), limit: time.Now().Add(w.bound)}
	w.mu.Unlock()
	if !w.troubled() {
		w.await(ctx, last)
	}
	w.loadedUntil = time.Now()
	w.endLoad(ctx, stopLoad)
	stopped := time.Now()
	if w.troubled() {
		w.checkDespiteTrouble(ctx, start)
		return
	}
	w.awaitEventually(ctx)
	if len(w.loads) > 0 && !w.firstFault.IsZero() && w.broken.Err() == nil { // now the logs count too
		w.await(ctx, wait{since: stopped, limit: later(stopped.Add(w.bound), time.Now().Add(steady))})
	}
	w.finishAlways(ctx)
}

func (w *Watch) troubled() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.ContainsFunc(w.recoveries, func(r recovery) bool { return len(r.troubles) > 0 })
}
