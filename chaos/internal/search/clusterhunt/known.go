package clusterhunt

import (
	"slices"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/diagnosis"
	"raftlab/chaos/internal/search/failure"
	"raftlab/chaos/internal/search/hunt"
	"raftlab/chaos/verdict"
	"raftlab/internal/sets"
)

// setAsideKnown takes the symptoms that the team has accepted out of a run, before it is filed. So a known finding is never examined, and
// no other symptom can count as its consequence. The caller holds the lock.
func (s *searcher) setAsideKnown(o *hunt.Outcome) {
	var names []string
	known := s.Summary.Scenarios.Known
	for i, f := range known {
		accepted := sets.Filter(o.Symptoms.Names(), func(name string) bool { return failure.Accepts(f.Check, name) })
		if len(accepted) == 0 || f.OnlyHit() || !f.Accepts(s.list.entryOf(o)) {
			continue
		}

		names = append(names, accepted...)
		if o.Searches() {
			known[i].Runs++
		}
	}

	o.Accepted = acceptedOf(o.Symptoms, names)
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

// acceptedOf returns the symptoms with these names. If the run tells the kinds of a check's violations, these decide about the whole check.
func acceptedOf(symptoms failure.Failure, names []string) failure.Failure {
	return sets.Filter(symptoms, func(symptom failure.Symptom) bool {
		isKind := func(other failure.Symptom) bool { return other.Check.Name == symptom.Check.Name && other.Kind != "" }
		kinds := failure.Failure(sets.Filter(symptoms, isKind))
		if symptom.Kind == "" && len(kinds) > 0 {
			return len(kinds.Without(names)) == 0
		}
		return slices.Contains(names, symptom.Name())
	})
}
