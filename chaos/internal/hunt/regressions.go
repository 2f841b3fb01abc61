package hunt

import (
	"slices"
	"time"

	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/hunt/known"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/schedule"
	"raftlab/internal/sets"
)

// AcceptsRegression reports whether the known findings accept the result of a saved schedule that has not passed. A team may keep the
// schedule of a bug that it has not fixed yet.
func (h Hunt) AcceptsRegression(saved schedule.Schedule, run verdict.Result) bool {
	current := sets.Filter(h.Known, func(f known.Finding) bool { return !f.Expired(time.Now()) })
	isOfApplication := saved.Check != ""
	isKnownCheck := func(check string) bool {
		return slices.ContainsFunc(current, func(f known.Finding) bool {
			return f.Check == check && !f.OnlyHit() && slices.ContainsFunc(saved.Entries, f.Lists)
		})
	}
	if run.Verdict != verdict.Fail { // one run may be too little evidence for the check that the schedule tests
		return run.Verdict == verdict.Unknown && isOfApplication && isKnownCheck(saved.Check)
	}

	isKnown := func(symptom failure.Symptom) bool {
		if isOfApplication {
			return isKnownCheck(symptom.Name())
		}
		return slices.ContainsFunc(current, func(f known.Finding) bool { // a saved schedule is no scenario
			return f.Lists(known.Random) && f.Covers(symptom, run) && f.Fits(known.EvidenceIn(symptom, run))
		})
	}
	symptoms := failure.Of(run)
	accepted := symptoms.Accepted(isKnown)
	return len(accepted) > 0 && len(symptoms.Besides(accepted)) == 0
}
