package watch

import (
	"slices"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/wire/steps"
	"raftlab/internal/sets"
)

// This file asks all checks, and decides whether the baseline is back. All functions need w.mu.

// judge decides a wait if all has worked for long enough, or if something is overdue. Only looks that have begun after `asked` count.
func (w *Watch) judge(a wait, asked time.Time) (r recovery, decided bool) {
	m := w.momentOf(a)
	r = recovery{wait: a, took: time.Since(a.since), troubles: slices.Clone(a.found)}
	works := time.Now().After(a.until) && len(a.found) == 0
	worksSince := a.since
	var undecided []string // services that neither work nor have failed yet
	var stranded []string  // see application.Recovery

	for _, c := range w.checked() {
		hasFailed := func(t trouble) bool { return t.Container == c.name && t.Symptom != application.LoadFails }
		if slices.ContainsFunc(a.found, hasFailed) {
			continue
		}

		found := w.judgeContainer(c, m)
		switch {
		case c.isDown() && c.looked.Sub(later(c.since, asked)) > steady: // nothing will start it
			found.trouble = c.troubleNow(m)
		case c.crash.Symptom != "" && !c.isDown():
			found = condition{missing: c.crash.Detail, trouble: c.crash}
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
		if found.trouble.Symptom == "" && (c.symptom != "" || found.skipped) {
			stranded = append(stranded, application.Trouble{Service: c.state.Service}.Check())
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
			stranded = append(stranded, l.failingChecks(a)...)
		}
	}

	if works {
		return recovery{wait: a, took: worksSince.Sub(a.since)}, true
	}
	r.stranded = sets.Union(a.stranded, stranded)
	hopeless := time.Since(m.weakLimit()) > 4*max(w.bound, w.baseline.Idle)+grace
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

// judgeLoad also kills the executions that hang, and lets a burst excuse a refusal.
func (w *Watch) judgeLoad(l *load, a wait) (condition, []trouble) {
	l.abandonRuns(a.since, w.bound/3)
	found, troubles := l.judge(a, w.bound, time.Now())
	if len(troubles) == 0 {
		return found, nil
	}

	w.suspicions = append(w.suspicions, w.bursts.excuseRefusal(l, a, w.listener.ServerErredSince(a.limit))...)
	if w.bursts.lockedOut {
		return condition{since: a.since}, nil
	}
	return found, troubles
}

// judgeContainer returns the first sign of a container that is not back. It prefers one that is overdue.
func (w *Watch) judgeContainer(c *container, m moment) (all condition) {
	if w.isOutside(c) && c.isDown() {
		return condition{missing: c.detail}
	} else if w.isOutside(c) {
		return condition{}
	}

	signs := []condition{c.judgeRestarts(m), c.judgeSymptom(m)}
	if c.symptom == "" && !w.firstFault.IsZero() {
		serves := m.isServer(c) || len(c.ports) > 0
		signs = append(signs, c.log.judge(m, c.looked, m.quietTime(c), serves), w.judgeTraffic(c, m))
	}

	for _, sign := range signs {
		all.since = later(all.since, sign.since)
		all.skipped = all.skipped || sign.skipped
		if all.missing == "" {
			all.missing = sign.missing
		}
		if all.trouble.Symptom == "" {
			all.trouble = sign.trouble
		}
	}
	all.trouble.Service = c.state.Service
	all.trouble.Container = c.name
	return all
}

// judgeTraffic looks at the messages only when the connections are back, because a missing connection is the plainer cause.
func (w *Watch) judgeTraffic(c *container, m moment) condition {
	found, excused := c.judgeConnections(m)
	w.suspicions.addExcuses(excused)
	if found.missing == "" {
		found.missing, found.trouble = c.judgeAsks(m)
	}
	return found
}
