package verdict

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/record/flat"
	"raftlab/chaos/internal/record/logs"
	"raftlab/chaos/internal/wire/steps"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
)

// checkApplication adds the checks that take the place of those of a cluster. It has none for panics: a runtime error fails the check
// of its service, and a deliberate panic is an exit like any other.
func (j *judge) checkApplication() {
	a := j.Application
	if j.Healed != nil {
		j.healed = checkHealed(*j.Healed).Verdict
	}
	for _, i := range a.Invariants {
		j.add(i.Name, func() Check { return j.checkRule(i) })
	}
	if len(a.Invariants) == 0 {
		j.add("data", func() Check {
			return Check{Verdict: Nothing, Looked: notChecked("x-raftlab has neither `always` nor `eventually`")}
		})
	}
	if a.Compared > 0 || slices.ContainsFunc(a.Troubles(), application.Trouble.OfWork) {
		for _, name := range []string{application.WorkIsDone, application.WorkIsDoneOnce} {
			j.add(name, func() Check { return j.checkWork(a, name) })
		}
	}
	j.checkServices(a)
	for _, service := range application.LoadServices(a.Load) {
		j.checkLoad(a, service)
	}
	j.checkCatchingUp(a)
	j.checkSecondCopies(a)
	j.settled()
	j.add(checklist.Records, func() Check { return checkRecords(j.History, j.Written, j.Failed.Files, j.Changed) })
	j.checkAssertionsAndFaults()
	j.checkRegression(a)
	j.add(checklist.Coverage, j.checkInjected)
	j.checkEnvironment()

	for _, e := range logs.Exceptions(j.logTexts()) { // a framework prints those that a handler has not caught, and goes on
		j.addWarning(warning{text: "an exception in the log of " + e.String(), kind: e.Node + ": " + kindOf(e.Line)})
	}
}

// checkLoad adds a check for each request that runs beside a service.
func (j *judge) checkLoad(a *application.Record, service string) {
	ok := 0
	for _, op := range j.History.Operations {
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
		j.add(name, func() Check {
			c := j.checkRecovery(a, name, looked)
			c.sawNothing = ok == 0
			if c.Verdict == Pass && a.LockedOut {
				return Check{Verdict: Nothing, Looked: notChecked(application.WhyLockedOut)}
			}
			return c
		})
	}
}

// checkCatchingUp adds the check of the fault `burst`, if the run has one.
func (j *judge) checkCatchingUp(a *application.Record) {
	i := slices.IndexFunc(j.Faults, func(f fault.Record) bool { return f.Fault.Kind == fault.Burst && f.Done() })
	if i < 0 {
		return
	}

	name := application.Trouble{Symptom: application.Behind}.Check()
	evidence := j.Faults[i].Evidence
	j.add(name, func() Check {
		c := j.checkRecovery(a, name, evidence.Says)
		if c.Verdict == Pass && (len(a.WithoutDamage().FailedChecks()) > 0 || evidence.Outcome != fault.Verified) {
			return Check{Verdict: Nothing, Looked: notChecked("another check failed, or the burst was not verified")}
		}
		if c.Verdict == Pass && !slices.Contains(a.CaughtUp, j.Faults[i].Number) {
			return Check{Verdict: Nothing, Looked: notChecked("the backlog showed no clear trend after the burst")}
		}
		return c
	})
}

// checkWork judges the writes of the requests. After another failure, the lab compares only some of them, so the check cannot pass.
func (j *judge) checkWork(a *application.Record, name string) Check {
	c := j.checkRecovery(a, name, "the writes of "+humanize.Count(a.Compared, "request"))
	c.sawNothing = a.Compared == 0
	isSuspected := func(s application.Suspicion) bool { return s.Check == name }
	ending := a.WithoutDamage()

	switch {
	case c.Verdict != Pass:
	case len(ending.Troubles())+len(ending.FailedChecks()) > 0:
		return Check{Verdict: Nothing, Looked: notChecked("another failed check ended the run")}
	case slices.ContainsFunc(a.Suspicions, isSuspected):
		c.Looked += ", partly inconclusive"
	}
	return c
}

// checkServices adds a check for each service that must work again.
func (j *judge) checkServices(a *application.Record) {
	for _, service := range a.Services() {
		name := application.Trouble{Service: service}.Check()
		j.add(name, func() Check { return j.checkService(a, name, service) })
	}
}

// checkService passes only a service that the lab has seen at work. Only a baseline tells that.
func (j *judge) checkService(a *application.Record, name, service string) Check {
	replicas := a.Of(service)
	c := j.checkRecovery(a, name, replicas[0].Watched())
	if c.Verdict == Pass && replicas[0].Outside {
		return Check{Verdict: Nothing, Looked: notChecked("it is an external service")}
	}
	if c.Verdict != Pass || a.Baseline == nil {
		return c
	}

	if i := slices.IndexFunc(replicas, application.Container.NeverServed); i >= 0 {
		c.Verdict = Unknown
		c.Reason = replicas[i].Unserved(replicas[i].Ports[0])
	} else if slices.Contains(a.NotObserved(), service) {
		c.Verdict = Nothing
	}
	return c
}

func afterward(from time.Duration) control.Interval {
	return control.Interval{From: from, To: math.MaxInt64}
}

// checkRecovery judges the troubles that concern one check. A run ends with its first trouble, so that the others have no final result.
func (j *judge) checkRecovery(a *application.Record, name, looked string) Check {
	for _, r := range a.Recoveries {
		i := slices.IndexFunc(r.Troubles, func(t application.Trouble) bool { return t.Check() == name })
		if i < 0 {
			continue
		}
		t := r.Troubles[i]
		c := Check{Name: name, Verdict: Fail, Class: Recovery, Looked: looked}
		c.Reason = cmp.Or(j.ifStruck(a, name), afterFaults(a.Causes(r, t, j.Faults))) + humanize.Printable(t.String())
		if t.Logged != nil {
			c.Reason += humanize.Printable(fmt.Sprintf("; %s logged: %s", t.Logged.Container, t.Logged.Text))
		}
		if t.Symptom == application.Down || t.Symptom == application.Crashes { // no time would have helped
			c.Class = Safety
		} else if t.OfWork() {
			c.Reason += fmt.Sprintf("; unchanged %v after the heal (--converge-within)", r.Took.Round(time.Second)) + t.Scope.Remark()
		} else if t.Symptom != application.Behind { // a trend has no deadline
			c.Reason += lateness(t.Lateness, a.Bound)
		}
		if origin, follows := a.Origin(t); follows {
			c.Reason += "; caused by the failure of " + origin.Service
		}
		if t.Symptom == application.Unseen || t.Symptom == application.Paused {
			c.Verdict = Unknown
		}

		switch {
		case a.Usual(t):
			c.Verdict = Unknown
			c.Reason += "; the project does the same without faults"
		case a.Uncontrolled(t):
			c.Verdict = Unknown
			c.Reason += "; this is weak evidence, and there is no fault-free run of the same length to compare it with"
		}
		return j.excused(checklist.Converges, afterward(r.From+r.Took), c)
	}
	c := Check{Verdict: Pass, Class: Recovery, Looked: looked}
	hasTroubles := len(a.WithoutDamage().Troubles()) > 0
	switch {
	case !hasTroubles && (!a.Finished() || j.Interrupted):
		c.Verdict, c.Reason = Unknown, "the run ended before the final check of the services"
	case j.Interrupted:
		c.Verdict, c.Looked = Nothing, notChecked("the run was interrupted after another check had failed")
	case a.IsShadowed(name):
		c.Verdict, c.Looked = Nothing, notChecked("it depends on something that failed another check")
	}
	return c
}

// lateness ends the reason of a check that has missed its time limit.
func lateness(t application.Lateness, bound time.Duration) string {
	switch {
	case t.BackAfter > 0:
		return fmt.Sprintf("; back after %.0f s; the limit is %.0f s (--converge-within)", t.BackAfter.Seconds(), bound.Seconds())
	case t.BrokenAfter > 0:
		return fmt.Sprintf("; still broken after %.0f s; the limit is %.0f s (--converge-within)", t.BrokenAfter.Seconds(), bound.Seconds())
	}
	return fmt.Sprintf("; it had at least %v to recover (--converge-within)", bound)
}

// ifStruck begins the reason of a failed check if one fault at a step is the suspect, and is empty otherwise. The step is the cause only
// if the run has had no other fault.
func (j *judge) ifStruck(a *application.Record, check string) string {
	trial, found := a.Culprit(check, j.Faults)
	switch {
	case !found:
		return ""
	case !a.IsRace(trial) && (len(a.Trials) > 1 || len(j.Faults) > 1):
		return humanize.Printable(fmt.Sprintf("after fault #%d (%s at %s), ", trial.Number, trial.Strike.Label(), trial.Strike.Step))
	}
	return humanize.Printable("if " + a.Condition(trial) + ": ")
}

// afterFaults begins the sentence about a trouble. Of many faults it gives only the numbers, so that a short line keeps the trouble.
func afterFaults(faults []fault.Record) string {
	const namedMax = 4
	var names []string
	for _, f := range faults {
		name := fmt.Sprintf("#%d", f.Number)
		if len(faults) <= namedMax {
			name += " (" + flat.Name(f) + ")"
		}
		names = append(names, name)
	}
	switch len(names) {
	case 0:
		return ""
	case 1:
		return "after fault " + names[0] + ", "
	}
	last := len(names) - 1
	return "after faults " + humanize.List(names[:last]) + " and " + names[last] + ", "
}

func (j *judge) checkRule(i application.Invariant) Check {
	c := Check{Name: i.Name, Verdict: Pass, Class: Safety, Looked: fmt.Sprintf("%s in %s", humanize.Count(i.Runs, "execution"), i.Service)}
	switch {
	case i.Output != "":
		c.Verdict, c.Reason = Fail, j.ifStruck(j.Application, i.Name)+i.Brief()
		if i.In != "" {
			c.Reason += " in " + i.In
		}
		c.Reason += i.Scope.Remark()
	case !i.Final && len(j.Application.WithoutDamage().Troubles()) > 0:
		c.Verdict, c.Looked = Nothing, notChecked("a service did not recover")
	case i.Runs == 0:
		c.Verdict, c.Reason = Unknown, "it never gave a result: "+cmp.Or(i.Problem, "the run ended early")
	case !i.Final:
		c.Verdict, c.Reason = Unknown, "it did not run at the end: "+cmp.Or(i.Problem, "the run ended early")
	case i.IgnoredFrom > 0:
		c.Verdict, c.Looked = Nothing, notChecked(application.WhyIgnored)
	}
	c.Reason = humanize.Printable(c.Reason)
	switch {
	case c.Verdict != Fail:
		return c
	case i.Faultless:
		c.Reason += "; it was violated without any fault, so check the application and this command"
		return c
	case i.BackAfter+i.BrokenAfter > 0 && !i.Changing:
		c.Reason += lateness(i.Lateness, j.Application.Bound)
	case i.Growing:
		c.Reason += fmt.Sprintf("; the backlog kept growing for at least %v without faults or load (--converge-within)", j.Application.Bound)
	case i.Changing:
		c.Class = Recovery
		c.Reason += "; the output was still changing when the lab gave up, so the application may just be slow"
		if i.BackAfter > 0 {
			c.Reason += lateness(i.Lateness, j.Application.Bound)
		}
	case i.Eventually:
		c.Reason += fmt.Sprintf("; unchanged for %v without faults or load (--converge-within)", j.Application.Bound)
	default:
		return j.excused(checklist.Wrong, always, c)
	}
	return j.excused(checklist.Converges, afterward(i.At), c)
}

// checkInjected is the check "coverage" of an application, which need not serve anybody during a fault.
func (j *judge) checkInjected() Check {
	c := passing(len(j.Planned), fmt.Sprintf("%d of %s in the schedule", len(j.Faults), humanize.Count(len(j.Planned), "fault")))
	missing := neverInjected(j.Planned, j.Faults)
	if len(missing) > 0 && j.worst() == Fail {
		c.Verdict, c.Looked = Nothing, notChecked("the lab injects no more faults after a failure")
	} else if len(missing) > 0 {
		c.Verdict, c.Reason = Unknown, strings.Join(missing, "; ")
	}
	return c
}

// applicationPassed says what a PASS means.
func (r Result) applicationPassed() string {
	a := r.Application
	proven := slices.DeleteFunc(slices.Clone(r.Faults), func(f fault.Record) bool { return f.Evidence.Outcome != fault.Verified })
	judged := sets.Filter(sets.Except(a.Services(), a.NotObserved()), func(service string) bool { return !a.Of(service)[0].Outside })
	observed := humanize.Count(len(judged), "service")

	var text string
	switch {
	case a.Excused():
		text = "checks failed only with a second copy, which the project does not claim to support"
	case a.Regression.Check != "" && len(a.FailedChecks()) > 0:
		result := "did not fail, but its service showed no activity"
		if slices.ContainsFunc(r.Checks, func(c Check) bool { return c.Name == a.Regression.Check && c.Verdict == Pass }) {
			result = "held"
		}
		text = humanize.Printable(fmt.Sprintf("the check %q %s; known findings: %s", a.Regression.Check, result, humanize.List(a.FailedChecks())))
	case len(judged) == 0:
		text = "no service exited or kept logging errors after " + humanize.Count(len(proven), "fault")
	case len(r.Faults) == 0:
		text = observed + " worked, but no fault was injected"
	default:
		text = fmt.Sprintf("%s recovered from %s", observed, humanize.Count(len(proven), "fault"))
	}
	if a.StepsChanged {
		text += "; the steps have changed, so the fault was injected at all of them"
	}
	if len(a.Suspicions) > 0 {
		text += "; " + humanize.Count(len(a.Suspicions), "inconclusive observation")
	}
	return text + "; " + a.DataChecked()
}

// diagram returns the messages around the fault at a step that is to blame for the first failed check.
func (r Result) diagram() (lines []string) {
	for _, c := range r.Checks {
		trial, found := r.Application.Culprit(c.Name, r.Faults)
		if stopped, atStop := r.Application.FailedStop(c.Name); atStop {
			trial.Lines = stopped.Stops[0].Lines
			found = true
		}
		if c.Verdict != Fail || !found {
			continue
		}

		label := "steps   "
		for _, row := range steps.Diagram(trial.Lines) {
			lines = append(lines, label+row)
			label = "        "
		}
		break
	}
	return lines
}

// applicationLines returns the lines of Result.Lines before that about the checks.
func (r Result) applicationLines() (lines []string) {
	a := r.Application
	for _, i := range a.Invariants {
		if i.Output == "" {
			continue
		}
		lines = append(lines, fmt.Sprintf("broken  %s: %s", i.Name, i.Brief()))
		for _, line := range i.Story(r.Faults) {
			lines = append(lines, fmt.Sprintf("%6.1fs  %s: %s", line.At.Seconds(), line.Container, line.Text))
		}
	}
	for _, d := range a.Damage {
		isShown := a.ScopeOf(d.Check) == application.HitRequests && d == a.DamageOf(d.Check)[0]
		if !isShown {
			lines = append(lines, fmt.Sprintf("broken  %s: %s%s", d.Check, afterFaults(a.CausesOf(d, r.Faults)), d.Brief()))
		}
	}
	lines = append(lines, r.diagram()...)
	for _, s := range a.Suspicions {
		lines = append(lines, "inconclusive: "+s.String())
	}
	if c := r.Counts; len(a.Load) > 0 {
		lines = append(lines, fmt.Sprintf("load    %s, of which %s succeeded; median %v, p99 %v", humanize.Count(c.Operations, "execution"),
			humanize.Thousands(c.OK), humanize.Duration(r.Served.Median), humanize.Duration(r.Served.P99)))
	}
	if len(a.Invariants) == 0 && r.Verdict == Pass {
		lines = append(lines, "data    "+a.Advice())
	}
	return lines
}
