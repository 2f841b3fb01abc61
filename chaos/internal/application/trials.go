package application

import (
	"errors"
	"fmt"
	"slices"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/wire/steps"
	"raftlab/chaos/schedule"
	"raftlab/internal/sets"
	"raftlab/internal/text/suggest"
)

// StrikeOf returns the strike of a fault, if that is one at a step.
func StrikeOf(f fault.Fault) (steps.Strike, bool) {
	if f.Kind != fault.AtStep {
		return steps.Strike{}, false
	}
	strike, err := steps.ParseStrike(f.Params)
	return strike, err == nil
}

// FaultOf is the opposite of StrikeOf.
func FaultOf(strike steps.Strike) fault.Fault {
	return fault.Fault{Kind: fault.AtStep, Target: fault.All, Params: strike.Params()}
}

// FitsStep returns an error if a fault at a step names a service or a request that the project lacks.
func (s *System) FitsStep(f fault.Fault, services []string) error {
	strike, atStep := StrikeOf(f)
	if !atStep {
		return nil
	}

	ends := append(slices.Clone(services), steps.Load)
	for _, name := range []string{strike.Sender, strike.Receiver} {
		if name != "" && !slices.Contains(ends, name) {
			return fmt.Errorf("%q is not a service of the project; %s", name, suggest.Hint(name, ends, ""))
		}
	}

	var requests []string
	for _, command := range s.Load {
		requests = append(requests, command.Request)
	}
	switch {
	case strike.AtStart():
	case strike.Request != "" && !slices.Contains(requests, strike.Request):
		return fmt.Errorf("the load has no request %q; %s", strike.Request, suggest.Hint(strike.Request, requests, "x-raftlab names them"))
	case len(s.Load) == 0 && !strike.Sweeps() && !strike.InBackground():
		return errors.New("the project has no load, so its steps are those of the background; add nth=0")
	}
	return nil
}

// StruckBy returns the trials of a fault that have reached their steps.
func (r *Record) StruckBy(number int) []steps.Trial {
	return sets.Filter(r.Trials, func(t steps.Trial) bool { return t.Number == number && t.Struck != 0 })
}

// AtAllSteps returns the events with each fault at a step turned into that fault at all steps of its request, or of the background.
func AtAllSteps(events []schedule.Event) []schedule.Event {
	events = slices.Clone(events)
	for i, e := range events {
		if strike, atStep := StrikeOf(e.Fault); atStep {
			strike.Kind = steps.Kind{}
			strike.Nth = min(strike.Nth, 1)
			events[i].Fault = FaultOf(strike)
		}
	}
	return events
}

// withoutMisses leaves out the faults at steps that have done nothing.
func (r *Record) withoutMisses(faults []fault.Record) []fault.Record {
	return slices.DeleteFunc(faults, func(f fault.Record) bool {
		hasActed := func(t steps.Trial) bool { return t.Number == f.Number && t.HasActed() }
		return f.Fault.Kind == fault.AtStep && !slices.ContainsFunc(r.Trials, hasActed)
	})
}

// namedIn returns the faults that have struck a request whose id is in the output of an invariant.
func (r *Record) namedIn(output string, faults []fault.Record) []fault.Record {
	isNamed := func(t steps.Trial) bool { return t.NamedIn(output) }
	return sets.Filter(faults, func(f fault.Record) bool { return slices.ContainsFunc(r.StruckBy(f.Number), isNamed) })
}

// Culprit returns the trial after which a check has failed, if the run leaves no other fault to suspect.
func (r *Record) Culprit(check string, faults []fault.Record) (steps.Trial, bool) {
	blamed := r.Blamed(faults)[check]
	if _, atStop := r.FailedStop(check); atStop || len(blamed) != 1 {
		return steps.Trial{}, false
	}

	trials := r.StruckBy(blamed[0].Number)
	for _, i := range r.Invariants {
		if i.Name == check && len(trials) > 1 {
			trials = slices.DeleteFunc(trials, func(t steps.Trial) bool { return !t.NamedIn(i.Output) })
		}
	}
	for _, trouble := range r.Troubles() {
		if trouble.OfWork() && trouble.Check() == check && len(trials) > 1 {
			trials = slices.DeleteFunc(trials, func(t steps.Trial) bool { return !t.NamedIn(trouble.Detail) })
		}
	}
	if len(trials) != 1 {
		return steps.Trial{}, false
	}
	return trials[0], true
}
