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

// This file checks for lost and doubled work, which package tap finds as differences between the writes of a request and those of the
// baseline. It changes only the workChecker, and returns its troubles and suspicions to the caller.
//
// A difference is sure if the messages prove lost or doubled work. Even then, it counts only if the hunt's fault-free copy doesn't show
// it too, because the baseline has seen only a few requests. Any other difference is a suspicion, and doesn't delay a recovery.

// workChecker compares the writes of the requests with the baseline.
type workChecker struct {
	*environment
	timeline   *timeline
	fleet      *fleet
	findings   *findings
	damages    *damages
	trials     *trialLog
	invariants *invariantChecker

	pending string // what awaitWork waits for
}

// differences returns the requests whose writes differ from a catalog, without those that a check has found wrong before.
func (wc *workChecker) differences(catalog steps.Catalog) []tap.Difference {
	if !catalog.HasEffects() {
		return nil
	}

	all := slices.DeleteFunc(wc.listener.Differences(catalog), wc.damages.explains)
	for i, d := range all {
		// A store may confirm a write before it is durable. After its restart, the second write may be the only one.
		mayHaveForgotten := func(c *container) bool { return c.service == d.Write.Receiver && c.state.Started.After(d.Began) }
		if d.Doubled && slices.ContainsFunc(wc.fleet.containers, mayHaveForgotten) {
			all[i].Sure = false
		}
	}
	return all
}

// sureDifferences returns the differences that prove lost or doubled work. It leaves out the requests in `found`, and work that one of the
// troubles may only be delaying. It acquires the lock.
func (wc *workChecker) sureDifferences(troubles []trouble, found []tap.Difference) []tap.Difference {
	wc.lock()
	defer wc.unlock()

	links := wc.fleet.allLinks()
	return sets.Filter(wc.differences(wc.fleet.baseline.Steps), func(d tap.Difference) bool {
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

// awaitWork is the last part of a recovery, and runs while the load is paused. It waits for the application to repair the sure
// differences that aren't in `found`, and adds troubles for the remaining ones once repairs have stopped for patienceForRepair. It also
// runs after a service has failed, because that may be a known finding, which must not hide lost work in another service.
func (wc *workChecker) awaitWork(ctx context.Context, r recovery, found []tap.Difference) (_ recovery, decided bool) {
	wc.lock()
	hadFault := wc.timeline.hadFault()
	patience := wc.patienceForRepair()
	wc.unlock()

	open := wc.sureDifferences(r.troubles, found)
	if len(open) == 0 || !hadFault || wc.listener.Mutes() { // a job that hangs on a silent connection is not lost yet
		return r, true
	}
	wc.invariants.checkAlways(ctx) // an invariant says it better, and one bug should be one finding
	defer wc.setPending("")

	for progressed := time.Now(); len(open) > 0 && time.Since(progressed) < patience; {
		wc.setPending(open[0].Write.Sender + " " + describeWork(open[0]) + within(progressed.Add(patience)))
		if wc.findings.isBroken() || !sleep.For(ctx, eventuallyEvery) {
			return r, wc.findings.isBroken() || r.failed()
		}

		before := len(open)
		open = wc.sureDifferences(r.troubles, found)
		if len(open) < before {
			progressed = time.Now()
		}
	}

	wc.lock()
	defer wc.unlock()
	return wc.addTroubles(r, open), true
}

// setPending says what the lab waits for. It acquires the lock.
func (wc *workChecker) setPending(text string) {
	wc.lock()
	defer wc.unlock()
	wc.pending = text
}

// patienceForRepair returns how long to wait for the application to repair lost work. Unless the user set a limit, it allows for a retry
// after a minute, and for two periods of the slowest timer, which may be a cleanup job.
func (wc *workChecker) patienceForRepair() time.Duration {
	if wc.timeline.hasUserLimit {
		return wc.timeline.timeLimit
	}

	patience := max(wc.timeline.timeLimit, steps.Long)
	for _, c := range wc.fleet.running() {
		for _, ask := range c.usual.Asks {
			patience = max(patience, 2*ask.Every+steady)
		}
	}
	return patience + wc.fleet.baseline.Steps.Work
}

// addTroubles adds one trouble to a recovery for the lost work among the differences, and one for the doubled work.
func (wc *workChecker) addTroubles(r recovery, open []tap.Difference) recovery {
	now := time.Now()
	for _, d := range open {
		t := trouble{Service: d.Write.Sender, Container: d.Write.Sender, Symptom: workSymptom(d), Detail: describeWork(d)}
		t.since = later(d.Latest, wc.timeline.firstFault)
		t.Sign = wc.timeline.dated(application.Sign{Server: d.Write.Receiver, Ask: d.Write.Message}, now)

		if !slices.ContainsFunc(r.troubles, func(other trouble) bool { return other.Symptom == t.Symptom }) {
			t.Scope = wc.damages.scopeOf(describeAll(open, t))
			r.troubles = append(r.troubles, t)
			r.took = now.Sub(r.since)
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

// reliableSteps returns the catalog without the writes that a request has lacked or repeated although no fault has begun. A job that isn't
// surely lost may still wait in a queue.
func (wc *workChecker) reliableSteps(catalog steps.Catalog) steps.Catalog {
	for _, d := range wc.differences(catalog) {
		silence := time.Since(d.Latest)
		if d.Doubled || d.Sure && silence >= workTime(catalog) || silence > wc.timeline.timeLimit && !d.Queued {
			catalog = catalog.Without(d.Write.Kind)
		}
	}
	return catalog
}

// suspectWork returns suspicions about the first lost and the first doubled effect of a run that has passed. A project with an invariant of
// that kind gets none, because it has said itself which writes matter.
func (wc *workChecker) suspectWork(r *application.Record) (all []application.Suspicion) {
	if !r.Finished() || wc.findings.isBroken() || !wc.timeline.hadFault() {
		return nil
	}

	for _, d := range wc.differences(wc.fleet.baseline.Steps) {
		s := application.Suspicion{Fault: wc.faultAround(d), Container: d.Write.Sender, Check: workCheck(d)}
		s.Text = describeWork(d) + "; " + adviceAbout(d)
		if d.Repeated { // mostly harmless, so it must not be the one suspicion about its check; without the id, a hunt reports it once
			s.Check = ""
			s.Text = fmt.Sprintf("has completed %s at %s again; %s", d.Write.Message, d.Write.Receiver, adviceAbout(d))
		}

		isRecent := !d.Doubled && time.Since(d.Latest) < workTime(wc.fleet.baseline.Steps)
		decides := func(i application.Invariant) bool { return i.Eventually != d.Doubled }
		isAlike := func(other application.Suspicion) bool { return other.Check == s.Check }
		if !isRecent && !d.Queued && !slices.ContainsFunc(r.Invariants, decides) && !slices.ContainsFunc(all, isAlike) {
			all = append(all, s)
		}
	}
	return all
}

// adviceAbout says why a difference may be harmless, and how to find out.
func adviceAbout(d tap.Difference) string {
	switch {
	case d.Repeated:
		return "the request was sent twice, and may be meant to count twice; add an `always` invariant to find out"
	case d.Doubled:
		return "this may be harmless; add an `always` invariant to find out"
	}
	return "the write may be optional or delayed; add an `eventually` invariant to find out"
}

// faultAround returns the number of the fault that has probably met a request, or 0.
func (wc *workChecker) faultAround(d tap.Difference) int {
	for _, trial := range wc.trials.all {
		if slices.ContainsFunc(trial.Requests, func(e steps.Execution) bool { return e.ID == d.ID }) {
			return trial.Number
		}
	}
	for _, r := range wc.findings.recoveries {
		if later(r.since, r.quiet).After(d.Began) {
			return r.fault
		}
	}
	return 0
}
