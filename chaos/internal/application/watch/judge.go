package watch

import (
	"fmt"
	"slices"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/steps"
)

// This file decides whether the baseline is back. All functions need w.mu.

// condition is how far a container has recovered, by one of its signs or by all.
type condition struct {
	since   time.Time // the sign has been as usual since then
	missing string    // what the lab still waits for; empty if it has recovered
	trouble trouble   // has a symptom if the lab has waited for long enough
}

// judge decides a wait if all has worked for long enough, or if something is overdue. Only looks that have begun after `asked` count.
func (w *Watch) judge(a wait, asked time.Time) (r recovery, decided bool) {
	r = recovery{wait: a, took: time.Since(a.since), troubles: slices.Clone(a.found)}
	works := time.Now().After(a.until) && len(a.found) == 0
	worksSince := a.since
	var undecided []string // services that neither work nor have failed yet
	var failing []string   // the checks of those among them that fail now

	for _, c := range w.running() {
		hasFailed := func(t trouble) bool { return t.Container == c.name && t.Symptom != application.LoadFails }
		if slices.ContainsFunc(a.found, hasFailed) {
			continue
		}

		found := w.judgeContainer(c, a)
		if c.isDown() && c.looked.Sub(later(c.since, asked)) > steady { // nothing will start it
			found.trouble = w.troubleOf(c)
		}

		isBack := found.missing == "" && c.looked.After(asked) // in virtual time, a look of the same instant may have come first
		works = works && isBack
		worksSince = later(worksSince, found.since)
		if found.trouble.Symptom != "" {
			found.trouble.LostClients = w.lostClients(c, found.trouble.Trouble)
			r.troubles = append(r.troubles, found.trouble)
		} else if !isBack {
			undecided = append(undecided, c.state.Service)
		}
		if c.symptom != "" && found.trouble.Symptom == "" {
			failing = append(failing, application.Trouble{Service: c.state.Service}.Check())
		}
	}

	var grace time.Duration
	for _, l := range w.loads {
		if a.isQuiet() {
			break
		}
		found, troubles := w.judgeLoad(l, a)
		works = works && found.missing == ""
		worksSince = later(worksSince, found.since)
		grace = max(grace, l.grace())
		r.troubles = append(r.troubles, troubles...)
		if len(troubles) == 0 && found.missing != "" {
			undecided = append(undecided, steps.Load)
			failing = append(failing, l.failingChecks(a)...)
		}
	}

	if works {
		return recovery{wait: a, took: worksSince.Sub(a.since)}, true
	}
	r.stranded = fault.Union(a.stranded, failing)
	hopeless := time.Since(w.weakLimit(a)) > 4*max(w.bound, w.baseline.Idle)+grace
	if hopeless && len(r.troubles) == 0 {
		unseen := application.Trouble{
			Service: w.running()[0].state.Service, Container: "the application",
			Symptom: application.Unseen, Detail: "neither worked nor failed for long enough",
		}
		r.troubles = []trouble{{unseen, a.since}}
	}
	return r, len(r.troubles) > 0 && (hopeless || w.explain(r.troubles, undecided))
}

// explain reports whether each of these services needs one that has failed. The lab waits for all others, so that no failure hides another.
func (w *Watch) explain(troubles []trouble, services []string) bool {
	links := slices.Concat(w.links(), w.baseline.LoadLinks())
	return !slices.ContainsFunc(services, func(service string) bool {
		return !slices.ContainsFunc(troubles, func(t trouble) bool { return t.Explains(service, links) })
	})
}

func (w *Watch) judgeLoad(l *load, a wait) (condition, []trouble) {
	l.abandonRuns(a.since, w.bound/3)
	if l.worksSince(a.since) {
		return condition{since: l.succeededAfter(a.since)}, nil
	}

	found := condition{missing: "its load"}
	overdue := time.Since(a.limit) - l.grace()
	if overdue > 0 && (l.failed.After(a.limit) || overdue > w.bound/2) {
		if w.excusesRefusal(l, a) {
			return condition{since: a.since}, nil
		}
		return found, l.troubles(a)
	}
	return found, nil
}

// judgeContainer returns the first sign of a container that is not back. It prefers one that is overdue.
func (w *Watch) judgeContainer(c *container, a wait) (all condition) {
	if w.isOutside(c) && c.isDown() {
		return condition{missing: c.detail}
	} else if w.isOutside(c) {
		return condition{}
	}

	signs := []condition{w.judgeRestarts(c, a), w.judgeSymptom(c, a)}
	if c.symptom == "" && !w.firstFault.IsZero() {
		signs = append(signs, w.judgeLog(c, a), w.judgeTraffic(c, a))
	}

	for _, sign := range signs {
		all.since = later(all.since, sign.since)
		if all.missing == "" {
			all.missing = sign.missing
		}
		if all.trouble.Symptom == "" {
			all.trouble = sign.trouble
		}
	}
	return all
}

// troubleOf describes the symptom that a container has now.
func (w *Watch) troubleOf(c *container) trouble {
	if w.isOutside(c) { // the lab cannot judge its clients without it
		return c.trouble(application.Unseen, "is outside, and "+c.detail, c.troubleSince)
	}

	t := c.trouble(c.symptom, c.detail, c.troubleSince)
	mayBeJob := c.isDown() && c.state.Exit == 0 && len(c.state.Ports) == 0 && c.state.Started.Before(w.firstFault)
	if mayBeJob {
		t.Sign = w.dated(application.Sign{})
	}
	return t
}

func (c *container) trouble(symptom application.Symptom, detail string, since time.Time) trouble {
	return trouble{application.Trouble{Service: c.state.Service, Container: c.name, Symptom: symptom, Detail: detail}, since}
}

// weakTrouble is a trouble that counts only if the project does not show it without faults.
func (w *Watch) weakTrouble(c *container, symptom application.Symptom, detail string, since time.Time, sign application.Sign) trouble {
	t := c.trouble(symptom, detail, since)
	if !w.firstFault.IsZero() {
		t.Sign = w.dated(sign)
	}
	return t
}

func (w *Watch) dated(sign application.Sign) *application.Sign {
	sign.Age = time.Since(w.began)
	sign.Loaded = w.loadedFor(time.Now())
	return &sign
}

// weakLimit is the limit for connections and logs. A client that doubles its pauses may wait as long again as the fault has lasted.
func (w *Watch) weakLimit(a wait) time.Time {
	if w.groupBegan.IsZero() {
		return a.limit
	}
	return a.limit.Add(w.healed.Sub(w.backsOff))
}

// signLimit is weakLimit for a connection or an ask of one container. The default bound leaves the slowest service the time for its start.
// Once the container and its servers work, only its own start counts, and the pause that it may have reached until then.
func (w *Watch) signLimit(c *container, a wait) time.Time {
	if a.overtime {
		return a.limit
	}

	ready := later(a.since, c.since)
	start := c.usual.Start // without its wait for the servers
	for _, server := range w.running() {
		if !slices.ContainsFunc(c.links, func(l *link) bool { return l.server == server.state.Service }) {
			continue
		}
		if server.symptom != "" {
			return w.weakLimit(a)
		}
		ready = later(ready, server.since)
		start = min(start, c.usual.Start-server.usual.Start)
	}

	patience := max(boundMin, c.usual.Start+2*start)
	own := later(ready, a.quiet).Add(patience + ready.Sub(w.backsOff))
	if w.ownBound || own.After(w.weakLimit(a)) {
		return w.weakLimit(a)
	}
	return own
}

// judgeSymptom judges the process, the health check and the ports.
func (w *Watch) judgeSymptom(c *container, a wait) condition {
	if c.symptom == "" {
		found := condition{since: later(a.since, c.since)}
		stay := w.stay(c, a)
		switch {
		case c.hasHealthCheck() && c.health.failures > 0:
			found.missing = "must pass its health check in time"
		case c.hasHealthCheck() && w.onDemand() && a.isQuiet() && c.health.passed.Before(a.decisive()):
			found.missing = "must pass its health check"
		case c.looked.Sub(found.since) < stay:
			found.missing = fmt.Sprintf("must keep working for %v", humanize.Duration(stay))
		}
		return found
	}

	// A wait can outlast its limit while another service is slow. One slow answer at that time is no failure.
	relapses := 0
	for _, o := range c.outages {
		if o.to.After(a.limit) {
			relapses++
		}
	}
	lasts := c.troubleSince.Before(a.limit) || time.Since(c.troubleSince) > w.bound || relapses > 0

	found := condition{missing: c.detail}
	isCurrent := c.looked.After(a.since)                                                      // on a full machine, the first look after the heal can outlast the limit
	if time.Now().After(a.limit) && isCurrent && lasts && c.symptom != application.Restarts { // judgeRestarts counts those
		found.trouble = w.troubleOf(c)
	}
	return found
}

// stay returns for how long a container must work until it would have shown a failure.
func (w *Watch) stay(c *container, a wait) time.Duration {
	if !a.isQuiet() && w.onDemand() { // the wait without the load follows
		return 0
	}
	if !a.isQuiet() || !w.concerns(c) {
		return steady
	}

	stay := w.quietTime(c, a)
	isNewProcess := c.state.Started.After(w.groupBegan) && !c.recycled.Equal(c.state.Started)
	switch {
	case isNewProcess && showsWork(c.usual, c):
		return max(stay, min(c.usual.Start, w.bound))
	case isNewProcess: // nothing tells when it has started
		return max(stay, c.usual.Start+steady, w.bound)
	}
	return stay
}

// quietTime returns how long a container needs to log an error, if its periodic work fails. A slow timer is worth a whole wait only at the
// end of the run.
func (w *Watch) quietTime(c *container, a wait) time.Duration {
	period := c.usual.LogEvery + lookEvery
	if a.fault != 0 {
		period = min(period, w.bound)
	}
	return max(steady, period)
}

// concerns reports whether the faults of this group have hit the container, or a service to which it connects.
func (w *Watch) concerns(c *container) bool {
	return c.hit || slices.ContainsFunc(c.links, w.hasHitServer)
}

func (w *Watch) hasHitServer(l *link) bool {
	return slices.ContainsFunc(w.running(), func(c *container) bool { return c.hit && c.state.Service == l.server })
}

// judgeRestarts looks for a crash loop. The next process may end like the last one, so it must live twice as long.
func (w *Watch) judgeRestarts(c *container, a wait) condition {
	restarts := c.restartsSince(a.since)
	if len(restarts) == 0 {
		return condition{}
	}

	last := restarts[len(restarts)-1]
	lasting := 2 * steady
	endedWithoutFault := last.at.Add(-last.life).After(a.since.Add(-steady)) || last.at.After(a.since.Add(w.bound/2))
	if endedWithoutFault { // otherwise the fault may have ended a process of any age
		lasting = max(lasting, 2*min(last.life, w.bound))
	}
	found := condition{since: last.at}
	if c.looked.Sub(last.at) >= lasting && !c.state.Restarting {
		return found
	}

	found.missing = "has restarted, and must keep running"
	endedAgain := last.at.After(a.limit) || (c.state.Restarting && time.Now().After(a.limit))
	if len(restarts) >= 2 && endedAgain && !c.isDown() {
		detail := fmt.Sprintf("restarts without end: %d times since the heal; its last process lived for %v",
			len(restarts), humanize.Duration(last.life))
		found.trouble = w.weakTrouble(c, application.Restarts, detail, c.loopBegan(), application.Sign{Life: last.life})
	}
	return found
}

// loopBegan returns when the first process of the latest row of restarts began. The lab may have taken this process for recovered.
func (c *container) loopBegan() time.Time {
	first := len(c.restarts) - 1
	began := func(r restart) time.Time { return r.at.Add(-r.life) }
	for first > 0 && began(c.restarts[first]).Equal(c.restarts[first-1].at) && c.restarts[first-1].life <= 2*c.restarts[first].life {
		first--
	}
	return began(c.restarts[first])
}

// repeatsMin is the number of lines from which an error counts as lasting.
const repeatsMin = 3

// judgeLog waits until no new error is due any more.
func (w *Watch) judgeLog(c *container, a wait) (found condition) {
	if !a.isQuiet() {
		return found
	}

	// Many services log one line for each fault, so the gaps between groups, or between the trials of a batch, say nothing. The last wait
	// has the time for them.
	measured := w.groupBegan
	if len(w.unjudged) > 1 {
		measured = w.unjudged[len(w.unjudged)-2]
	}
	if a.fault == 0 {
		measured = w.firstFault
	}

	for _, s := range c.log.allSeries(a.quiet, measured) {
		if s.count > 0 {
			found.since = later(found.since, s.last)
		}
		if a.fault != 0 && w.onDemand() && (w.isServer(c) || len(c.ports) > 0) { // its gaps are those between the lab's own requests
			s.gap = min(s.gap, steady)
		}
		due := max(w.quietTime(c, a), min(2*s.gap, w.bound), 2*s.quietGap)
		if found.missing != "" || c.looked.Sub(s.last) >= due {
			continue
		}

		found.missing = "has logged: " + application.Shorten(s.example)
		if s.count >= repeatsMin && s.last.After(w.weakLimit(a)) {
			detail := fmt.Sprintf("keeps logging a new error, %s in %v: %s", humanize.Count(s.lines, "time"),
				s.last.Sub(s.first).Round(time.Second), application.Shorten(s.example))
			found.trouble = w.weakTrouble(c, application.Complains, detail, s.first, application.Sign{Phrase: s.phrase})
		}
	}
	return found
}

// judgeTraffic looks at the messages only when the connections are back, because a missing connection is the plainer cause.
func (w *Watch) judgeTraffic(c *container, a wait) condition {
	found := w.judgeConnections(c, a)
	if found.missing == "" {
		found.missing, found.trouble = w.judgeAsks(c, a)
	}
	return found
}

// judgeConnections waits until the container uses each connection again that it used again and again without faults. One that only the
// load uses is rightly idle while the load pauses, or fails before it gets there. The load has a check of its own.
func (w *Watch) judgeConnections(c *container, a wait) (found condition) {
	loadFails := slices.ContainsFunc(w.loads, func(l *load) bool { return !l.worksSince(a.since) })

	for _, habit := range c.usual.Habits {
		l := c.link(habit.Server, habit.Port)
		if habit.Every == 0 || habit.Loaded == a.isQuiet() || l.excused || habit.Loaded && loadFails {
			continue
		}

		uses := l.usage(habit)
		from := later(a.since, a.quiet)
		isStruck := c.hit || w.hasHitServer(l)
		isQuick := habit.Every <= w.bound/3 // a slow timer on another link is missed when it is overdue
		awaited := isStruck || w.concerns(c) && isQuick || a.fault == 0
		servesLoad := habit.Loaded && w.onDemand() && !uses.after.Before(from) // the wait without the load follows
		inTime := c.looked.Sub(uses.last) <= silenceMax(habit.Every)
		if inTime && (!awaited || uses.since(from) || servesLoad) {
			if habit.Held && isStruck { // a slow timer on another link is no time of recovery
				found.since = later(found.since, l.back)
			}
			continue
		}

		// The requests of the load may all go to another replica.
		lately := later(from, c.looked.Add(-silenceMax(habit.Every)-steady))
		if w.takenOver(c, habit, lately, habit.Loaded) {
			continue
		}

		found.missing = "has not used " + habit.String() + " again"
		switch {
		case c.looked.Before(w.signLimit(c, a).Add(2 * habit.Every)):
		case habit.Loaded && c.looked.Sub(w.asked) < min(w.bound, boundMin)+2*habit.Every: // the load may have paused until this wait
		case w.isServer(c) && w.takenOver(c, habit, lately, true):
			w.excuse(c, l, a.fault, "no longer uses its connection to "+habit.String()+", but another replica does; "+
				"either its clients prefer that replica, or its consumer is dead; an invariant in this service would decide")
		default:
			found.trouble = w.disconnected(c, habit)
			return found
		}
	}
	return found
}

func (w *Watch) disconnected(c *container, habit application.Habit) trouble {
	if c.unlinked != nil {
		blind := unseen(c.unlinked)
		return c.trouble(blind.symptom, blind.detail, w.groupBegan)
	}

	when := "without faults"
	if habit.Loaded {
		when = "under the load and without faults"
	}
	detail := fmt.Sprintf("no longer uses its connection to %s; %s, it does so at least every %v",
		habit, when, max(habit.Every.Round(time.Second), time.Second))
	sign := application.Sign{Server: habit.Server, Port: habit.Port}
	return w.weakTrouble(c, application.Disconnected, detail, w.groupBegan, sign)
}
