package watch

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/wire/steps"
	"raftlab/chaos/internal/wire/tap"
	"raftlab/internal/sets"
	"raftlab/internal/sleep"
)

// This file judges lost and doubled work, which package tap finds in the writes of the requests. A sure difference is a weak sign: the
// baseline has seen only a few requests, so the control must confirm that all have the same writes. Each other one is a suspicion, for which
// no recovery waits.

// differences leaves out the requests that a check has found wrong before. It needs w.mu.
func (w *Watch) differences(catalog steps.Catalog) []tap.Difference {
	if !catalog.HasEffects() {
		return nil
	}

	all := slices.DeleteFunc(w.listener.Differences(catalog), w.damages.explains)
	for i, d := range all {
		// A store may confirm a write before it is durable. After its restart, the second write may be the only one.
		mayHaveForgotten := func(c *container) bool { return c.state.Service == d.Write.Receiver && c.state.Started.After(d.Began) }
		if d.Doubled && slices.ContainsFunc(w.containers, mayHaveForgotten) {
			all[i].Sure = false
		}
	}
	return all
}

// sureDifferences leaves out the requests that were found before, and the work that may only wait for the end of a trouble.
func (w *Watch) sureDifferences(troubles []trouble, found []tap.Difference) []tap.Difference {
	w.mu.Lock()
	defer w.mu.Unlock()

	links := slices.Concat(w.links(), w.baseline.LoadLinks())
	return sets.Filter(w.differences(w.baseline.Steps), func(d tap.Difference) bool {
		wasFound := slices.ContainsFunc(found, func(other tap.Difference) bool { return other.ID == d.ID })
		mayWait := slices.ContainsFunc(troubles, func(t trouble) bool { return t.mayHoldUp(d.Write, links) })
		return d.Sure && !wasFound && !mayWait
	})
}

// mayHoldUp reports whether a trouble concerns the sender of a write, or a service that the sender needs.
func (t trouble) mayHoldUp(write steps.Stored, links []application.Link) bool {
	switch t.Symptom {
	case application.Behind: // of the whole application
		return true
	case application.LoadFails: // any service on the way of a request may be the cause
		return write.Sender == steps.Load || application.Needs(links, steps.Load, write.Sender)
	}

	takesPart := t.Service == write.Sender || t.Service == write.Receiver
	return takesPart || slices.Contains(application.Dependants(links, t.Service), write.Sender)
}

// awaitWork is the last part of a recovery, in which the load pauses. It gives up when no request has been put right for a long time.
// It does not wait again for the requests that were found before. It also follows the failure of a service, which may be a known
// finding, and must not hide that another service loses work.
func (w *Watch) awaitWork(ctx context.Context, r recovery, found []tap.Difference) (_ recovery, decided bool) {
	w.mu.Lock()
	hadFault := !w.firstFault.IsZero()
	patience := w.now().workPatience()
	w.mu.Unlock()

	open := w.sureDifferences(r.troubles, found)
	if len(open) == 0 || !hadFault || w.listener.Mutes() { // a job that hangs on a silent connection is not lost yet
		return r, true
	}
	w.checkAlways(ctx) // an invariant says it better, and one bug should be one finding
	defer w.setOpenWork("")

	for progressed := time.Now(); len(open) > 0 && time.Since(progressed) < patience; {
		w.setOpenWork(open[0].Write.Sender + " " + describeWork(open[0]) + within(progressed.Add(patience)))
		if w.Broken() || !sleep.For(ctx, eventuallyEvery) {
			return r, w.Broken() || r.failed()
		}

		before := len(open)
		open = w.sureDifferences(r.troubles, found)
		if len(open) < before {
			progressed = time.Now()
		}
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	return judgeWork(r, open, &w.damages, w.now()), true
}

// judgeWork adds a trouble to a recovery for each kind of the differences that have lasted.
func judgeWork(r recovery, open []tap.Difference, known *damages, m moment) recovery {
	for _, d := range open {
		t := m.workTrouble(d)
		if !slices.ContainsFunc(r.troubles, func(other trouble) bool { return other.Symptom == t.Symptom }) {
			t.Scope = known.scopeOf(describeAll(open, t), m)
			r.troubles = append(r.troubles, t)
			r.took = m.now.Sub(r.since)
		}
	}
	r.work = open
	return r
}

// describeAll returns a line for each difference of the kind of a trouble.
func describeAll(work []tap.Difference, t trouble) string {
	var lines []string
	for _, d := range work {
		if d.Doubled == (t.Symptom == application.DoublesWork) {
			lines = append(lines, describeWork(d))
		}
	}
	return strings.Join(lines, "\n")
}

func (w *Watch) setOpenWork(text string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.openWork = text
}

// workPatience outlasts a retry after a minute, and two rounds of the slowest timer, which may be that of a sweeper.
func (m moment) workPatience() time.Duration {
	if m.ownBound {
		return m.bound
	}

	patience := max(m.bound, steps.Long)
	for _, c := range m.running() {
		for _, ask := range c.usual.Asks {
			patience = max(patience, 2*ask.Every+steady)
		}
	}
	return patience + m.baseline.Steps.Work
}

func (m moment) workTrouble(d tap.Difference) trouble {
	t := application.Trouble{Service: d.Write.Sender, Container: d.Write.Sender, Symptom: workSymptom(d), Detail: describeWork(d)}
	t.Sign = m.dated(application.Sign{Server: d.Write.Receiver, Ask: d.Write.Message}, m.now)
	return trouble{t, later(d.Latest, m.firstFault)}
}

func workSymptom(d tap.Difference) application.Symptom {
	if d.Doubled {
		return application.DoublesWork
	}
	return application.LosesWork
}

// workCheck returns the name of the check that a difference fails.
func workCheck(d tap.Difference) string { return application.Trouble{Symptom: workSymptom(d)}.Check() }

// describeWork returns a sentence without its subject, which is the sender of the write.
func describeWork(d tap.Difference) string {
	write := d.Write.Message + " at " + d.Write.Receiver
	if d.Times > 0 {
		return fmt.Sprintf("has completed %s %s for request %d, and %s without faults",
			write, humanize.Count(d.Times, "time"), d.ID, humanize.Count(d.Write.Times, "time"))
	}

	text := fmt.Sprintf("never completed %s for request %d, which was accepted", write, d.ID)
	if d.Removal != (steps.Kind{}) {
		text += fmt.Sprintf("; its job had left %s with %s", d.Removal.Receiver, d.Removal.Message)
	}
	return text
}

// workTime is how long the writes of a request may pause without faults.
func workTime(catalog steps.Catalog) time.Duration {
	pause := catalog.Work
	for _, request := range catalog.Requests {
		pause = max(pause, request.Pause)
	}
	return pause + steady
}

// reliableSteps returns the catalog without the writes that a request has lacked or repeated although no fault has begun. A job that is not
// surely lost may still wait in a queue. It needs w.mu.
func (w *Watch) reliableSteps(catalog steps.Catalog) steps.Catalog {
	for _, d := range w.differences(catalog) {
		silence := time.Since(d.Latest)
		if d.Doubled || d.Sure && silence >= workTime(catalog) || silence > w.bound && !d.Queued {
			catalog = catalog.Without(d.Write.Kind)
		}
	}
	return catalog
}

// suspectWork returns the first lost and the first doubled effect of a run that has passed. A project with an invariant of that kind has
// said itself which writes matter.
func (w *Watch) suspectWork(r *application.Record) (all []application.Suspicion) {
	if !r.Finished() || w.Broken() || w.firstFault.IsZero() {
		return nil
	}

	for _, d := range w.differences(w.baseline.Steps) {
		s := application.Suspicion{Fault: w.faultAround(d), Container: d.Write.Sender, Check: workCheck(d)}
		s.Text = describeWork(d) + "; " + doubtAbout(d)
		if d.Repeated { // mostly harmless, so it must not be the one suspicion about its check; without the id, a hunt reports it once
			s.Check = ""
			s.Text = fmt.Sprintf("has completed %s at %s again; %s", d.Write.Message, d.Write.Receiver, doubtAbout(d))
		}

		isRecent := !d.Doubled && time.Since(d.Latest) < workTime(w.baseline.Steps)
		decides := func(i application.Invariant) bool { return i.Eventually != d.Doubled }
		isAlike := func(other application.Suspicion) bool { return other.Check == s.Check }
		if !isRecent && !d.Queued && !slices.ContainsFunc(r.Invariants, decides) && !slices.ContainsFunc(all, isAlike) {
			all = append(all, s)
		}
	}
	return all
}

func doubtAbout(d tap.Difference) string {
	switch {
	case d.Repeated:
		return "the request was sent twice, and may be meant to count twice; add an `always` invariant to find out"
	case d.Doubled:
		return "this may be harmless; add an `always` invariant to find out"
	}
	return "the write may be optional or delayed; add an `eventually` invariant to find out"
}

// faultAround returns the number of the fault that has probably met a request, or 0.
func (w *Watch) faultAround(d tap.Difference) int {
	if number, found := w.trials.numberOf(d.ID); found {
		return number
	}
	for _, r := range w.recoveries {
		if later(r.since, r.quiet).After(d.Began) {
			return r.fault
		}
	}
	return 0
}
