package report

import (
	"cmp"
	"fmt"
	"html/template"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record/flat"
	"raftlab/chaos/internal/story/sequence"
)

// servicePart is what the page of an application has instead of keys, availability and operations.
type servicePart struct {
	*application.Record
	Violations []violatedRule
	Failures   []application.Error // of the load
	Advice     string              // how to check data; empty if the run has
	Diagrams   template.HTML       // empty unless a fault at a step is to blame
}

type violatedRule struct {
	application.Invariant
	Story []application.LogLine
}

// clusterOptions are the labels of details that mean nothing for an application.
var clusterOptions = []string{"at leader", "keys", "nodes", "workload"}

// forApplication changes the page of a run if it has tested an application.
func (p *page) forApplication() (err error) {
	a := p.Application
	if a == nil {
		return nil
	}
	p.App, p.Available, p.First = &servicePart{Record: a}, nil, nil
	p.Where = fmt.Sprintf("%s of %s", humanize.Count(len(a.Services()), "service"), p.System)
	p.Details = slices.DeleteFunc(p.Details, func(f Fact) bool { return slices.Contains(clusterOptions, f.Label) })
	for _, i := range a.Invariants {
		if i.Output != "" {
			p.App.Violations = append(p.App.Violations, violatedRule{i, i.Story(p.Faults)})
		}
	}
	if len(a.Invariants) == 0 {
		p.App.Advice = a.Advice()
	}
	p.App.Failures = application.Failures(p.History.Operations)
	p.App.Diagrams, err = p.diagrams()
	return err
}

// diagrams draws the request whose fault is to blame for the check in the headline.
func (r Run) diagrams() (template.HTML, error) {
	a := r.Application
	if c, failed := a.FailedStop(r.explained()); failed && r.Verdict == verdict.Fail {
		return sequence.Pair{Lines: c.Stops[0].Lines, Services: a.Services()}.HTML()
	}

	trial, found := a.Culprit(r.explained(), r.Faults)
	if !found || r.Verdict != verdict.Fail {
		return "", nil
	}

	pair := sequence.Pair{Strike: trial.Strike, Lines: trial.Lines, Services: a.Services()}
	if a.Baseline != nil && !trial.Strike.InBackground() {
		request, _ := a.Baseline.Steps.Request(trial.Strike.Request)
		pair.Usual = request.Lines
	}
	return pair.HTML()
}

// applicationStory explains a failed check of an application. It returns false for the checks that clusters have too.
func (r Run) applicationStory(c verdict.Check) (Story, bool) {
	if r.Application == nil {
		return Story{}, false
	}

	if _, failed := r.Application.FailedStop(c.Name); failed {
		return Story{Headline: sentenced(r.Application.Title(c.Name)), Lead: sentenced(c.Reason)}, true
	}

	condition, reason := r.condition(c)
	for _, i := range r.Application.Invariants {
		if i.Name != c.Name || i.Output == "" {
			continue
		}
		s := Story{Headline: sentenced(r.Application.Title(i.Name) + condition)}
		s.Lead = fmt.Sprintf("The invariant must print nothing, but at %s it printed: %s.", clock(i.At), reason)
		s.Facts = []Fact{{Label: "command", Text: i.Service + ": " + i.Command.String()}}
		var names []string
		for _, f := range r.Application.Suspects(i, r.Faults) {
			names = append(names, fmt.Sprintf("#%d %s", f.Number, flat.Name(f)))
		}
		if len(names) > 0 {
			s.Facts = append(s.Facts, Fact{Label: "faults since it last held", Text: strings.Join(names, "; ")})
		}
		return s, true
	}

	for _, t := range r.Application.Troubles() {
		if t.Check() != c.Name {
			continue
		}

		verb := " did not "
		if condition != "" {
			verb = " does not "
			reason = "after this fault, " + reason
		}
		headline := "The service " + t.Service + verb + "recover"
		if t.Symptom == application.LoadFails {
			headline = "The load" + verb + "succeed again"
		} else if t.Symptom == application.Behind {
			headline = "The application" + verb + "catch up after a burst"
		}
		if t.OfWork() || t.Crash != "" {
			headline = r.Application.Title(c.Name)
		}
		return Story{Headline: sentenced(headline + condition), Lead: sentenced(reason)}, true
	}
	return Story{}, false
}

// condition returns the end of a headline, such as " if COMMIT from api to db comes late", if a fault at a step is to blame for a check.
// The reason of such a check begins with the same words, so condition also returns it without them.
func (r Run) condition(c verdict.Check) (condition, reason string) {
	trial, found := r.Application.Culprit(c.Name, r.Faults)
	if !found {
		return "", c.Reason
	}

	words := "if " + humanize.Printable(r.Application.Condition(trial))
	return " " + words, strings.TrimPrefix(c.Reason, words+": ")
}

// otherCheck tells of a check that has not passed, and is not in the headline. In an application, its name says what should hold, so the
// label "jobs are done" beside "17, 18" would read as the opposite of the truth.
func (r Run) otherCheck(c verdict.Check) Fact {
	title := r.Application.Title(c.Name)
	switch {
	case r.Application == nil:
		return Fact{Label: c.Name, Text: sentenced(c.Reason)}
	case c.Verdict != verdict.Fail:
		return Fact{Label: "inconclusive", Text: sentenced("the check “" + c.Name + "” has no verdict: " + c.Reason)}
	case title == "":
		return Fact{Label: "also failed", Text: sentenced("the check “" + c.Name + "” failed: " + c.Reason)}
	}

	condition, reason := r.condition(c)
	return Fact{Label: "also failed", Text: title + condition + ": " + reason}
}

// Recovery says how long the application needed after a fault.
func (s *servicePart) Recovery(f fault.Record) string {
	i := slices.IndexFunc(s.Recoveries, func(r application.Recovery) bool { return r.Fault == f.Number })
	switch {
	case i < 0:
		return ""
	case len(s.Recoveries[i].Troubles) > 0:
		return "Not everything recovered."
	case !s.Observed(f.Nodes):
		return "Nothing failed, but the target shows no activity."
	}
	return fmt.Sprintf("Everything recovered %.1f s after the heal.", s.Recoveries[i].Took.Seconds())
}

// End says how a container was at the end of the run.
func (s *servicePart) End(c application.Container) string {
	for _, t := range s.Troubles() {
		if t.Container == c.Name && t.Symptom != application.LoadFails {
			return t.Detail
		}
	}
	return ""
}

// Outage returns the time in which a container did not work.
func (*servicePart) Outage(c application.Container) (total time.Duration) {
	for _, span := range c.Outages {
		total += span.To - span.From
	}
	return total
}

// serviceLane draws the times in which a container worked, and its symptoms.
func (t *timeline) serviceLane(name string, y float64) {
	a := t.run.Application
	i := slices.IndexFunc(a.Containers, func(c application.Container) bool { return c.Name == name })
	if i < 0 {
		return
	}
	var from time.Duration
	for _, span := range append(slices.Clone(a.Containers[i].Outages), application.Span{From: t.run.lastTime()}) {
		if from < span.From {
			t.span("rect", from, span.From, "class", "follower t0", "y", y+4, "height", barHeight-8)
		}
		if span.Symptom != "" {
			t.stretch(name, Stretch{From: span.From, To: span.To, Why: string(span.Symptom)}, y, true)
		}
		from = span.To
	}
}

// lastLook returns when the lab last judged the services of an application.
func (r Run) lastLook() (last time.Duration) {
	if r.Application == nil {
		return 0
	}
	for _, recovery := range r.Application.Recoveries {
		last = max(last, recovery.From+recovery.Took)
	}
	for _, i := range r.Application.Invariants {
		last = max(last, cmp.Or(i.At, i.HeldAt))
	}
	return last
}
