package watch

import (
	"cmp"
	"context"
	"slices"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/wire/steps"
	"raftlab/internal/sets"
)

// This file has one wait for a recovery: it asks all checks of the containers and loads, until all work or one is overdue. It changes the
// timeline's fields for the wait, and adds suspicions about connections and asks that haven't come back.

// waiter decides whether the containers and the loads are back at their baseline.
type waiter struct {
	*environment
	timeline *timeline
	fleet    *fleet
	findings *findings
	trials   *trialLog
	workload *workload
}

// await waits until `decide` has decided, or ctx ends.
func (wt *waiter) await(ctx context.Context, a wait) (r recovery, decided bool) {
	t := wt.timeline
	asked := time.Now()
	wt.lock()
	t.waitBegan = asked
	t.waiting = &a
	wt.unlock()

	wt.until(ctx, func() bool {
		a.deadline = wt.extendedDeadline(a)
		r, decided = wt.decide(a, asked)
		decided = decided && ctx.Err() == nil
		return decided
	})
	decided = decided || r.failed() // the wait for the other services must not lose what is certain

	wt.lock()
	defer wt.unlock()
	if t.waiting == &a {
		t.waiting = nil
	}
	if decided && !r.failed() {
		t.recovered = t.faults
	}
	return r, decided
}

// extendedDeadline returns the deadline of a wait, which must leave a service the time that TCP and the Docker daemon take or grant.
func (wt *waiter) extendedDeadline(a wait) time.Time {
	deadline := later(a.deadline, wt.timeline.retransmitted)
	for _, c := range wt.fleet.running() {
		// The Docker daemon doubles its pause before each restart of a container, up to a minute (restartmanager in Moby). After a long
		// fault, the service has had no chance yet while it waits for its first two starts.
		heldBack := c.state.Restarting && c.symptom != "" && len(c.restartsSince(a.since)) < 2
		if heldBack && time.Since(a.since) < 3*time.Minute {
			deadline = later(deadline, time.Now().Add(wt.timeline.timeLimit))
		}

		// By Docker's rule, a health check may fail during its start period.
		if c.symptom == application.Unhealthy && len(c.restartsSince(a.since)) == 0 {
			deadline = later(deadline, c.state.Started.Add(c.state.HealthStartPeriod))
		}
	}
	return deadline
}

// decide ends a wait if all has worked for long enough, or if something is overdue. Only polls that began after `asked` count.
func (wt *waiter) decide(a wait, asked time.Time) (r recovery, decided bool) {
	m := wt.momentOf(a)
	r = recovery{wait: a, took: m.now.Sub(a.since), troubles: slices.Clone(a.found)}
	works := m.now.After(a.until) && len(a.found) == 0
	worksSince := a.since
	var undecided []string // services that neither work nor have failed yet
	var stranded []string  // checks that a trouble leaves without a result

	for _, c := range m.running() {
		hasFailed := func(t trouble) bool {
			return t.Container == c.name && t.Symptom != application.LoadFails && !t.isCrash()
		}
		if slices.ContainsFunc(a.found, hasFailed) {
			continue
		}

		found := wt.checkContainer(c, m)
		if c.isDown() && c.polled.Sub(later(c.since, asked)) > steady { // nothing will start it
			found.trouble = c.troubleNow(m)
		}

		isBack := found.missing == "" && c.polled.After(asked) // in virtual time, a poll of the same instant may have come first
		works = works && isBack
		worksSince = later(worksSince, found.since)
		if found.trouble.Symptom != "" {
			found.trouble.LostClients = m.lostClients(c, found.trouble.Trouble)
			r.troubles = append(r.troubles, found.trouble)
		} else if !isBack {
			undecided = append(undecided, c.service)
		}
		if found.trouble.Symptom == "" && (c.symptom != "" || found.skipped) {
			stranded = append(stranded, application.Trouble{Service: c.service}.Check())
		}
	}

	var grace time.Duration
	for _, l := range wt.workload.loads {
		if a.isQuiet() {
			break
		}
		found, troubles := wt.workload.checkLoad(l, a)
		works = works && found.missing == ""
		worksSince = later(worksSince, found.since)
		grace = max(grace, l.grace())
		r.troubles = append(r.troubles, troubles...)
		if len(troubles) == 0 && found.missing != "" {
			undecided = append(undecided, steps.Load)
			stranded = append(stranded, l.failingChecks(a)...)
		}
	}

	// A crash fails the wait, but doesn't end it: whether its service works again is a check of its own.
	if !slices.ContainsFunc(a.found, trouble.isCrash) { // Stop adds any further ones
		for _, c := range m.checked() {
			r.troubles = append(r.troubles, c.crashTroubles()...)
		}
	}

	if works && !r.failed() {
		return recovery{wait: a, took: worksSince.Sub(a.since)}, true
	}
	r.stranded = sets.Union(a.stranded, stranded)
	hopeless := time.Since(m.weakDeadline()) > 4*max(m.timeLimit, m.baseline.Idle)+grace
	hasOnlyCrashes := len(sets.Filter(r.troubles, trouble.isCrash)) == len(r.troubles)
	if hopeless && hasOnlyCrashes {
		r.troubles = append(r.troubles, trouble{
			Service: m.running()[0].service, Container: whole, since: a.since,
			Symptom: application.Unseen, Detail: "neither worked nor failed for long enough",
		})
	}
	return r, r.failed() && (hopeless || m.explain(r.troubles, undecided))
}

// momentOf returns what the checks may know now.
func (wt *waiter) momentOf(a wait) moment {
	m := moment{wait: a, timeline: *wt.timeline, fleet: *wt.fleet, now: time.Now()}
	m.loadFails = wt.workload.failsSince(a.since, m.now)
	m.lastTrial = wt.trials.lastBegan()
	return m
}

// explain reports whether the troubles account for all of these services, because each depends on one that has failed. Otherwise the wait
// goes on, so that one failure doesn't hide another.
func (f fleet) explain(troubles []trouble, services []string) bool {
	links := f.allLinks()
	return !slices.ContainsFunc(services, func(service string) bool {
		return !slices.ContainsFunc(troubles, func(t trouble) bool { return t.Explains(service, links) })
	})
}

// checkContainer combines all checks of a container. It returns the first sign that is missing, and the first that is overdue.
func (wt *waiter) checkContainer(c *container, m moment) (all condition) {
	if m.isOutside(c) {
		if c.isDown() {
			all.missing = c.detail
		}
		return all
	}

	signs := []condition{c.checkRestarts(m), c.checkSymptom(m)}
	if c.symptom == "" && m.hadFault() {
		serves := m.isServer(c) || len(c.ports) > 0
		signs = append(signs, c.log.check(m, c.polled, m.quietTime(c), serves), wt.checkTraffic(c, m))
	}

	for _, sign := range signs {
		all.since = later(all.since, sign.since)
		all.skipped = all.skipped || sign.skipped
		all.missing = cmp.Or(all.missing, sign.missing)
		if all.trouble.Symptom == "" {
			all.trouble = sign.trouble
		}
	}
	all.trouble.Service = c.service
	all.trouble.Container = c.name
	return all
}

// checkTraffic checks the asks only when the connections are back, because a missing connection is the plainer cause.
func (wt *waiter) checkTraffic(c *container, m moment) condition {
	found := c.checkConnections(m, wt.findings)
	if found.missing == "" {
		found.missing, found.trouble = c.checkAsks(m)
	}
	return found
}

// suspectUnsent adds a suspicion for each periodic request that has ceased by the end of the run.
func (wt *waiter) suspectUnsent(ctx context.Context) {
	ended := time.Now()
	hasUnread := func(c *container) bool { return len(c.usual.Asks) > 0 && !c.polled.After(ended) }
	hasRead := wt.until(ctx, func() bool { // only the next poll takes the messages of the last health check
		return !wt.timeline.onDemand() || wt.findings.isBroken() || !wt.fleet.any(hasUnread)
	})

	wt.lock()
	defer wt.unlock()
	m := wt.momentOf(wait{})
	if !hasRead || !m.hadFault() || wt.findings.isBroken() || !m.tapped() {
		return
	}

	for _, c := range m.running() {
		wt.findings.suspicions = append(wt.findings.suspicions, c.ceasedAsks(m)...)
	}
}
