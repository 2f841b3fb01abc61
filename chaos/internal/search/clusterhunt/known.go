package clusterhunt

import (
	"context"
	"slices"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/diagnosis"
	"raftlab/chaos/internal/search/failure"
	"raftlab/chaos/internal/search/hunt"
	"raftlab/chaos/internal/search/known"
	"raftlab/chaos/verdict"
	"raftlab/internal/sets"
)

// setAsideKnown takes the symptoms that the team has accepted out of a run, before it is filed. So a known finding is never examined, and
// no other symptom can count as its consequence. The caller holds the lock.
func (s *searcher) setAsideKnown(o *hunt.Outcome) {
	var names []string
	listed := s.Summary.Scenarios.Known
	for i, f := range listed {
		accepted := failure.Failure(sets.Filter(o.Symptoms, func(symptom failure.Symptom) bool { return f.Covers(symptom, o.Result) }))
		if len(accepted) == 0 || !f.Accepts(s.list.entryOf(o)) {
			continue
		}

		names = append(names, accepted.Names()...)
		if o.Searches() {
			listed[i].Runs++
		}
	}

	o.Accepted = o.Symptoms.Accepted(names)
	isSilent := func(exit diagnosis.Exit) bool { return exit.Kind() == "" } // no kind stands for it, so only the whole check does
	if slices.ContainsFunc(o.Exits, isSilent) && !slices.Contains(names, verdict.HealedCheck) {
		o.Accepted = o.Accepted.Without([]string{verdict.HealedCheck})
	}
	if len(o.Accepted) == 0 {
		return
	}
	o.Symptoms = o.Symptoms.Without(o.Accepted.Names())
	if len(o.Symptoms.Of(verdict.Waiting, verdict.Recovery)) == 0 {
		o.Excuse = ""
	}
	s.knownModels = fault.Union(s.knownModels, []string{s.accepting(o, o.Accepted)})
}

// retryKnown executes storms again without the faults of the known findings that have accepted their symptoms. Storms have these faults
// by chance, so another bug may be behind the symptom.
func (s *searcher) retryKnown(ctx context.Context, first *hunt.Outcome) {
	if len(first.Accepted) == 0 || !isCrowded(first.Run) {
		return
	}

	s.Lock()
	var named known.Faults
	for _, f := range s.Summary.Scenarios.Known {
		if slices.ContainsFunc(first.Accepted, func(symptom failure.Symptom) bool { return f.Covers(symptom, first.Result) }) {
			named = fault.Union(named, f.Faults)
		}
	}
	isAfforded := s.affordsVariant(first.Elapsed, false)
	s.Unlock()

	run := withoutActionsOf(first.Run, named)
	isSmaller := 0 < run.StormActions() && run.StormActions() < first.Run.StormActions()
	if !isSmaller || !isAfforded || run.Validate() != nil {
		return
	}
	o := s.execute(ctx, hunt.Outcome{Run: run, Model: first.Model, Examines: true})

	s.Lock()
	defer s.Unlock()
	s.examined(o, nil)
}

// noteFaults keeps under which faults a run has shown symptoms of the variant, for the known.yml of the hunt.
func (v *Variant) noteFaults(o *hunt.Outcome, symptoms failure.Failure) {
	for _, symptom := range symptoms {
		v.ExactNeeds = true
		v.Needs = v.Needs.With(symptom.Name(), known.Suspected(o.Faults, failure.Failure{symptom}.TimeIn(o.Result)))
	}
}
