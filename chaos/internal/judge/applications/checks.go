// Package applications has the checks of a compose project whose services differ, and of the services beside a cluster.
//
//	for _, report := range applications.Checks(rec) { ... } // "charged once", "api works again", "the load of api succeeds"
//
// An application has no history to check. Instead, package watch compares it with its fault-free baseline after each heal, and writes an
// application.Record. This package turns that record into one report per invariant, service and load. The run stops at its first trouble,
// so a check that it didn't finish is not covered, and never passes.
//
// A trouble is a symptom, such as a failing health check, that outlasted its deadline. A suspicion is an observation that a correct
// application could also produce, and changes no verdict. A step is one message of a request, at which a fault can be injected.
//
// Start with [Checks]. Each distinct crash of a service, such as a Go runtime error in its log, fails a check of its own.
package applications

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/check"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/flat"
	"raftlab/internal/harness/control"
)

// Checks returns the reports on the invariants, the work, the services, their crashes and the loads of an application.
func Checks(rec *record.Record) (reports []check.Report) {
	a := rec.Application
	for _, i := range a.Invariants {
		reports = append(reports, named(i.Name, checkInvariant(rec, i)))
	}
	if len(a.Invariants) == 0 {
		reports = append(reports, named("data", check.NotCovered("x-raftlab has neither `always` nor `eventually`")))
	}
	if a.Compared > 0 || slices.ContainsFunc(a.Troubles(), application.Trouble.OfWork) {
		for _, name := range []string{application.WorkIsDone, application.WorkIsDoneOnce} {
			reports = append(reports, named(name, checkWork(rec, a, name)))
		}
	}

	reports = append(reports, Services(rec, a)...)
	for _, name := range a.CrashChecks() {
		reports = append(reports, named(name, checkRecovery(rec, a, name, "the exits and the logs of the service")))
	}
	for _, service := range application.LoadServices(a.Load) {
		reports = append(reports, checkLoad(rec, a, service)...)
	}
	return slices.Concat(reports, checkCatchingUp(rec, a), checkSecondCopies(a))
}

func named(name string, c check.Report) check.Report {
	c.Name = name
	return c
}

// checkLoad returns a check for each request that runs beside a service.
func checkLoad(rec *record.Record, a *application.Record, service string) (reports []check.Report) {
	ok := 0
	for _, op := range rec.History.Operations {
		if op.Node == service && op.Error == "" && op.Return > 0 {
			ok++
		}
	}

	names := a.LoadChecks(service)
	looked := humanize.Count(ok, "successful execution")
	if len(names) > 1 {
		looked += " in total"
	}
	for _, name := range names {
		c := checkRecovery(rec, a, name, looked)
		c.SawNothing = ok == 0
		if c.Verdict == verdict.Pass && a.LockedOut {
			c = check.NotCovered(application.WhyLockedOut)
		}
		reports = append(reports, named(name, c))
	}
	return reports
}

// checkCatchingUp returns the check of the fault `burst`, if the run has one.
func checkCatchingUp(rec *record.Record, a *application.Record) []check.Report {
	i := slices.IndexFunc(rec.Faults, func(f fault.Record) bool { return f.Fault.Kind == fault.Burst && f.Done() })
	if i < 0 {
		return nil
	}

	name := application.Trouble{Symptom: application.Behind}.Check()
	evidence := rec.Faults[i].Evidence
	c := checkRecovery(rec, a, name, evidence.Says)
	if c.Verdict == verdict.Pass && (len(a.WithoutDamage().FailedChecks()) > 0 || evidence.Outcome != fault.Verified) {
		c = check.NotCovered("another check failed, or the burst was not verified")
	} else if c.Verdict == verdict.Pass && !slices.Contains(a.CaughtUp, rec.Faults[i].Number) {
		c = check.NotCovered("the backlog showed no clear trend after the burst")
	}
	return []check.Report{named(name, c)}
}

// checkWork checks that requests neither lost nor duplicated their writes. It can't pass after another failure, because the lab has then
// compared only some of the requests.
func checkWork(rec *record.Record, a *application.Record, name string) check.Report {
	c := checkRecovery(rec, a, name, "the writes of "+humanize.Count(a.Compared, "request"))
	c.SawNothing = a.Compared == 0
	isSuspected := func(s application.Suspicion) bool { return s.Check == name }
	ending := a.WithoutDamage()

	switch {
	case c.Verdict != verdict.Pass:
	case len(ending.Troubles())+len(ending.FailedChecks()) > 0:
		return check.NotCovered("another failed check ended the run")
	case slices.ContainsFunc(a.Suspicions, isSuspected):
		c.Looked += ", partly inconclusive"
	}
	return c
}

// Services returns a check for each service that must work again.
func Services(rec *record.Record, a *application.Record) (reports []check.Report) {
	for _, service := range a.Services() {
		name := application.Trouble{Service: service}.Check()
		reports = append(reports, named(name, checkService(rec, a, name, service)))
	}
	return reports
}

// checkService checks that a service recovered. If the run has a baseline, a PASS also requires that the service showed some activity.
func checkService(rec *record.Record, a *application.Record, name, service string) check.Report {
	replicas := a.Of(service)
	c := checkRecovery(rec, a, name, replicas[0].Watched())
	if c.Verdict == verdict.Pass && replicas[0].Outside {
		return check.NotCovered("it is an external service")
	}
	if c.Verdict != verdict.Pass || a.Baseline == nil {
		return c
	}

	if i := slices.IndexFunc(replicas, application.Container.NeverServed); i >= 0 {
		c.Verdict = verdict.Unknown
		c.Reason = replicas[i].Unserved(replicas[i].Ports[0])
	} else if slices.Contains(a.NotObserved(), service) {
		c.Verdict = verdict.Nothing
	}
	return c
}

func afterward(from time.Duration) control.Interval {
	return control.Interval{From: from, To: math.MaxInt64}
}

// checkRecovery returns the report of the named check, based on its first trouble. Without a trouble the check passes, unless the run
// ended too early to tell, or the check depends on something else that failed.
func checkRecovery(rec *record.Record, a *application.Record, name, looked string) check.Report {
	for _, r := range a.Recoveries {
		i := slices.IndexFunc(r.Troubles, func(t application.Trouble) bool { return t.Check() == name })
		if i < 0 {
			continue
		}
		t := r.Troubles[i]
		c := check.Report{Name: name, Verdict: verdict.Fail, Class: verdict.Recovery, Looked: looked}
		c.Reason = cmp.Or(stepFaultPrefix(rec, a, name), flat.After(a.Causes(r, t, rec.Faults))) + humanize.Printable(t.String())
		if t.Logged != nil {
			c.Reason += humanize.Printable(fmt.Sprintf("; %s logged: %s", t.Logged.Container, t.Logged.Text))
		}
		if t.Symptom == application.Down || t.Symptom == application.Crashes { // no time would have helped
			c.Class = verdict.Safety
		} else if t.OfWork() {
			c.Reason += fmt.Sprintf("; unchanged %v after the heal (--converge-within)", r.Took.Round(time.Second)) + t.Scope.Remark()
		} else if t.Symptom != application.Behind { // a trend has no deadline
			c.Reason += lateness(t.Lateness, a.Bound)
		}
		if origin, follows := a.Origin(t); follows {
			c.Reason += "; caused by the failure of " + origin.Service
		}
		if t.Symptom == application.Unseen || t.Symptom == application.Paused {
			c.Verdict = verdict.Unknown
		}

		switch {
		case a.Usual(t):
			c.Verdict = verdict.Unknown
			c.Reason += "; the project does the same without faults"
		case a.Uncontrolled(t):
			c.Verdict = verdict.Unknown
			c.Reason += "; this is weak evidence, and there is no fault-free run of the same length to compare it with"
		}
		c.Kind = checklist.Converges
		c.During = afterward(r.From + r.Took)
		return c
	}

	c := check.Report{Verdict: verdict.Pass, Class: verdict.Recovery, Looked: looked}
	hasTroubles := len(a.WithoutDamage().Troubles()) > 0
	switch {
	case !hasTroubles && (!a.Finished() || rec.Interrupted):
		c = c.Inconclusive("the run ended before the final check of the services")
	case rec.Interrupted:
		c = c.Uncovered("the run was interrupted after another check had failed")
	case a.IsShadowed(name):
		c = c.Uncovered("it depends on something that failed another check")
	}
	return c
}

// lateness returns the end of the reason for a missed time limit: how long the recovery took, or how long the lab waited.
func lateness(t application.Lateness, bound time.Duration) string {
	switch {
	case t.BackAfter > 0:
		return fmt.Sprintf("; back after %.0f s; the limit is %.0f s (--converge-within)", t.BackAfter.Seconds(), bound.Seconds())
	case t.BrokenAfter > 0:
		return fmt.Sprintf("; still broken after %.0f s; the limit is %.0f s (--converge-within)", t.BrokenAfter.Seconds(), bound.Seconds())
	}
	return fmt.Sprintf("; it had at least %v to recover (--converge-within)", bound)
}

// stepFaultPrefix returns the start of a failed check's reason if a fault at a step is the likely cause, and otherwise an empty string.
// It presents the step as the cause only for a race, or if the run had no other fault.
func stepFaultPrefix(rec *record.Record, a *application.Record, check string) string {
	trial, found := a.Culprit(check, rec.Faults)
	switch {
	case !found:
		return ""
	case !a.IsRace(trial) && (len(a.Trials) > 1 || len(rec.Faults) > 1):
		return humanize.Printable(fmt.Sprintf("after fault #%d (%s at %s), ", trial.Number, trial.Strike.Label(), trial.Strike.Step))
	}
	return humanize.Printable("if " + a.Condition(trial) + ": ")
}

// checkInvariant returns the report of a user's invariant. A violation that may only be a delay counts as a failure to converge.
func checkInvariant(rec *record.Record, i application.Invariant) check.Report {
	c := check.Report{Name: i.Name, Verdict: verdict.Pass, Class: verdict.Safety, Looked: fmt.Sprintf("%s in %s", humanize.Count(i.Runs, "execution"), i.Service)}
	switch {
	case i.Output != "":
		c = c.Fails(stepFaultPrefix(rec, rec.Application, i.Name) + i.Brief())
		if i.In != "" {
			c.Reason += " in " + i.In
		}
		c.Reason += i.Scope.Remark()
	case !i.Final && len(rec.Application.WithoutDamage().Troubles()) > 0:
		c = c.Uncovered("a service did not recover")
	case i.Runs == 0:
		c = c.Inconclusive("it never gave a result: " + cmp.Or(i.Problem, "the run ended early"))
	case !i.Final:
		c = c.Inconclusive("it did not run at the end: " + cmp.Or(i.Problem, "the run ended early"))
	case i.IgnoredFrom > 0:
		c = c.Uncovered(application.WhyIgnored)
	}
	c.Reason = humanize.Printable(c.Reason)

	switch {
	case c.Verdict != verdict.Fail:
		return c
	case i.Faultless:
		c.Reason += "; it was violated without any fault, so check the application and this command"
		c.Kind = checklist.Certain
		return c
	case i.BackAfter+i.BrokenAfter > 0 && !i.Changing:
		c.Reason += lateness(i.Lateness, rec.Application.Bound)
	case i.Growing:
		c.Reason += fmt.Sprintf("; the backlog kept growing for at least %v without faults or load (--converge-within)", rec.Application.Bound)
	case i.Changing:
		c.Class = verdict.Recovery
		c.Reason += "; the output was still changing when the lab gave up, so the application may just be slow"
		if i.BackAfter > 0 {
			c.Reason += lateness(i.Lateness, rec.Application.Bound)
		}
	case i.Eventually:
		c.Reason += fmt.Sprintf("; unchanged for %v without faults or load (--converge-within)", rec.Application.Bound)
	default:
		return c
	}

	c.Kind = checklist.Converges
	c.During = afterward(i.At)
	return c
}
