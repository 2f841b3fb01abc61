package clusterhunt

import (
	"context"
	"fmt"
	"slices"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/hunt/known"
	"raftlab/chaos/internal/hunt/shrinking"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/schedule"
	"raftlab/internal/sets"
)

// acceptors returns the positions of the known findings that stand for a symptom of a run. The caller holds the lock.
func (s *searcher) acceptors(o *hunt.Outcome, symptom failure.Symptom) (positions []int) {
	for i, f := range s.Summary.Scenarios.Known {
		if !f.Accepts(s.list.entryOf(o)) || !f.Covers(symptom, o.Result) || !f.Fits(o.EvidenceOf(symptom)) {
			continue
		}

		suspected := known.SuspectedOf(symptom, o.Result)
		if !slices.ContainsFunc(s.refuted[i], func(faults known.Faults) bool { return faults.Within(suspected) }) {
			positions = append(positions, i)
		}
	}
	return positions
}

// setAsideKnown takes the symptoms that the team has accepted out of a run before it is filed, with those that follow from them. So a known
// finding is never examined. The caller holds the lock.
func (s *searcher) setAsideKnown(o *hunt.Outcome) {
	isKnown := func(symptom failure.Symptom) bool { return len(s.acceptors(o, symptom)) > 0 }
	o.Accepted = o.Symptoms.Accepted(isKnown)
	if len(o.Accepted) == 0 {
		return
	}

	var positions []int
	for _, symptom := range o.Accepted {
		for _, i := range s.acceptors(o, symptom) {
			positions = sets.Union(positions, []int{i})
			f := &s.Summary.Scenarios.Known[i]
			f.Evidence = f.Evidence.Join(o.EvidenceOf(symptom))
			if failure.Compare(f.Check, symptom) == failure.Vaguer {
				f.Vaguer = sets.Union(f.Vaguer, []string{symptom.Identity()})
			}
		}
	}
	consequences := slices.DeleteFunc(slices.Clone(o.Accepted), isKnown)
	weaker := s.weakerForKnown(o)

	for _, i := range positions {
		f := &s.Summary.Scenarios.Known[i]
		if o.Searches() {
			f.Runs++
		}
		s.faultless[i] = s.faultless[i] || len(o.Faults) == 0
		f.Consequences = sets.Union(f.Consequences, sets.Except(consequences.Names(), []string{verdict.HealedCheck, verdict.PanicsCheck}))
		if weaker != "" {
			f.Weaker = weaker
		}
	}

	o.Symptoms = o.Symptoms.Besides(o.Accepted)
	if len(o.Symptoms.Of(verdict.Waiting, verdict.Recovery)) == 0 {
		o.Excuse = ""
	}
}

// doubtKnown looks for a second bug behind an accepted symptom. If the run has special faults that its known findings do not name, and it
// needs them, then these findings accept no run with such faults any more.
func (s *searcher) doubtKnown(ctx context.Context, first *hunt.Outcome) {
	if !s.Space.Virtual || isCrowded(first.Run) {
		return
	}

	for _, symptom := range first.Symptoms.Primary() {
		s.Lock()
		positions := s.acceptors(first, symptom)
		unnamed := known.SuspectedOf(symptom, first.Result).Special()
		for _, i := range positions {
			unnamed = s.Summary.Scenarios.Known[i].Unnamed(unnamed)
		}
		comesAnyway := slices.ContainsFunc(positions, func(i int) bool { return s.faultless[i] })
		isScenario := s.list.entryOf(first) != known.Random
		s.Unlock()
		if len(positions) == 0 || len(unnamed) == 0 || comesAnyway {
			continue
		}

		if (isScenario || s.affords(costOf(first))) && s.needs(ctx, first, symptom, unnamed) {
			s.Lock()
			for _, i := range positions {
				s.refuted[i] = append(s.refuted[i], unnamed)
			}
			s.Tell("a run needs " + humanize.List(humanize.Strings(unnamed)) + " to show " + symptom.Identity() + ", so it is not the known finding")
			s.Unlock()
		}
		return // the further symptoms of a run seldom have a third bug
	}
}

// refutedBy returns the faults of a run that doubtKnown has proven its symptom to need. The caller holds the lock.
func (s *searcher) refutedBy(o *hunt.Outcome, symptom failure.Symptom) (proven known.Faults) {
	for i, all := range s.refuted {
		for _, faults := range all {
			if s.Summary.Scenarios.Known[i].Covers(symptom, o.Result) && faults.Within(known.SuspectedOf(symptom, o.Result)) {
				proven = sets.Union(proven, faults)
			}
		}
	}
	slices.Sort(proven)
	return proven
}

// needs reports whether a symptom of a run needs some of these faults.
func (s *searcher) needs(ctx context.Context, first *hunt.Outcome, symptom failure.Symptom, faults known.Faults) bool {
	failed := first.Run
	milder := shrinking.WithoutKinds(failed, faults)
	if milder.String() == failed.String() || milder.Validate() != nil {
		return false
	}

	needed, _ := shrinking.Needs(failed, milder, func(run schedule.Schedule) (bool, error) { // after an interrupt, the finding stays known
		s.Lock()
		if r := s.list.rowOf[failed.Seed]; r != nil {
			s.list.rowOf[run.Seed] = r
		}
		s.Unlock()
		o := s.execute(ctx, hunt.Outcome{Run: run, Model: first.Model, Examines: true})

		s.Lock()
		defer s.Unlock()
		s.examined(o, nil)
		return slices.ContainsFunc(slices.Concat(o.Symptoms, o.Accepted), func(other failure.Symptom) bool {
			return symptom.Resembles(other) != failure.Different
		}), ctx.Err()
	})
	return needed
}

// retryKnown executes storms again without the faults of the known findings that have accepted their symptoms. Storms have these faults
// by chance, so another bug may be behind the symptom.
func (s *searcher) retryKnown(ctx context.Context, first *hunt.Outcome) {
	if len(first.Accepted) == 0 || !isCrowded(first.Run) {
		return
	}

	s.Lock()
	var named known.Faults
	for _, symptom := range first.Accepted {
		for _, i := range s.acceptors(first, symptom) {
			named = sets.Union(named, s.Summary.Scenarios.Known[i].Faults)
		}
	}
	isAfforded := s.affordsVariant(costOf(first), false)
	s.Unlock()

	run := shrinking.WithoutActionsOf(first.Run, named)
	isSmaller := 0 < run.StormActions() && run.StormActions() < first.Run.StormActions()
	if !isSmaller || !isAfforded || run.Validate() != nil {
		return
	}
	o := s.execute(ctx, hunt.Outcome{Run: run, Model: first.Model, Examines: true})

	s.Lock()
	defer s.Unlock()
	s.examined(o, nil)
}

// retryWithoutFaults executes a run again without its faults, if a finding that needs one has accepted it. The first run of the hunt has
// done that for the usual workload and settings, but a second bug may need only others.
func (s *searcher) retryWithoutFaults(ctx context.Context, first *hunt.Outcome) {
	run := first.Run
	run.Events = nil
	run.End = min(run.End, shrinking.FaultlessMax)
	workload := unusual(run, s.Space.Workloads)
	hasLargeValues := run.Load.ValueSize > 0
	if len(first.Accepted) == 0 || workload == "" && len(run.Settings) == 0 && !hasLargeValues || run.Validate() != nil {
		return
	}

	s.Lock()
	needsFault := func(i int) bool { return !s.Summary.Scenarios.Known[i].Fits(known.Evidence{WithoutFaults: true}) }
	isInDoubt := slices.ContainsFunc(first.Accepted, func(symptom failure.Symptom) bool {
		return slices.ContainsFunc(s.acceptors(first, symptom), needsFault)
	})
	conditions := fmt.Sprint(workload, run.Settings, hasLargeValues)
	isDue := isInDoubt && !slices.Contains(s.triedWithoutFaults, conditions) && s.affordsVariant(costOf(first), false)
	if isDue {
		s.triedWithoutFaults = append(s.triedWithoutFaults, conditions)
	}
	s.Unlock()
	if !isDue {
		return
	}
	o := s.execute(ctx, hunt.Outcome{Run: run, Model: first.Model, Examines: true})

	s.Lock()
	defer s.Unlock()
	s.examined(o, nil)
}

// noteFaults keeps what a team must accept of the variant, and under which special faults a run has shown it. A wrong answer keeps the
// role of its node, because a team may have accepted only some roles.
func (v *Variant) noteFaults(o *hunt.Outcome, symptoms failure.Failure) {
	for _, symptom := range symptoms.Primary() {
		name := symptom.Identity()
		switch {
		case symptom.Diagnosed() != "":
			name = symptom.Name()
		case failure.Compare(v.Symptom, symptom) == failure.Same:
			name = v.Symptom
		}

		v.ExactNeeds = true
		v.ProvesNeeds = true
		v.Needs = v.Needs.With(name, known.Accepting(symptom, o.Result))
		v.AddEvidence(name, o.EvidenceOf(symptom))
		v.Errors = sets.Union(v.Errors, symptom.ErrorsIn(o.Result))
	}
}
