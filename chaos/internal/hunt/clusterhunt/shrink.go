package clusterhunt

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/hunt/shrinking"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/schedule"
	"raftlab/internal/harness/mixed"
	"raftlab/internal/sets"
)

// A run in real time is slow, and may fail only sometimes. Shrinking has at least realTriesMin of them, because a variant with all its
// faults stands for few later runs.
const (
	realTriesMin = 3
	realTriesMax = 8
)

var errCovered = errors.New("another variant covers this one")

// reduction lets package shrinking search for a smaller run of a variant. The variant changes only at the end of a stage, so that the
// summary never names the files of a run that a smaller one replaces.
type reduction struct {
	*searcher
	driver   *shrinking.Search
	variant  *Variant
	original schedule.Candidate
	best     *hunt.Outcome   // the run of the smallest candidate
	accepted []*hunt.Outcome // in this stage; each is smaller than the one before
}

// newReduction needs the lock.
func (s *searcher) newReduction(v *Variant) *reduction {
	original := schedule.Candidate{Schedule: v.first.Run, Clients: v.first.Run.Load.Or(schedule.DefaultLoad).Clients}
	r := &reduction{searcher: s, driver: shrinking.New(original, v.first.Result, v.failure), variant: v, original: original, best: v.first}
	_, mayCrash := s.Summary.Faults[string(fault.Crash)]

	r.driver.Execute = r.test
	r.driver.Affords = r.affordsTry
	r.driver.Exact = s.Space.Virtual
	r.driver.Quick = true
	r.driver.FixedClients = s.Space.Load.Clients > 0 || v.first.Result.Options["workload"] == mixed.Name
	r.driver.KeepsPower = !mayCrash
	return r
}

// begin does the cheap tries, and returns the next stage.
func (s *reduction) begin(ctx context.Context, repeats bool) stage {
	err := s.driver.Begin(ctx, repeats)

	s.Lock()
	defer s.Unlock()
	if !repeats && len(s.accepted) == 0 {
		return lastTries
	}

	s.Summary.Shrinks.Begun++
	if err == nil && len(s.driver.Smallest.Schedule.Events) > 0 {
		s.variant.ShrinkingCut = true // unless the next stage gets its time
		s.commit()
		return longShrink
	}
	s.conclude(ctx, err)
	return lastTries
}

// shrink searches for a smaller run if, and as long as, the hunt can afford it. `raftlab shrink` can continue from the result.
func (s *reduction) shrink(ctx context.Context) {
	err := shrinking.ErrSpent
	if s.affordsShrinking(s.variant, s.best) && s.claimLongSearch() {
		err = s.driver.Reduce(ctx)
	}

	s.Lock()
	defer s.Unlock()
	s.conclude(ctx, err)
}

// claimLongSearch gives the variant the one long search of its finding. It returns false if an earlier example has had it.
func (s *reduction) claimLongSearch() bool {
	s.Lock()
	defer s.Unlock()
	v := s.variant
	hasSearched := func(other *Variant) bool { return other.hadLongSearch }
	v.hadLongSearch = !v.merged && !slices.ContainsFunc(s.groupOf(v).Variants, hasSearched)
	return v.hadLongSearch
}

// conclude ends the search, which has stopped with this error. The caller holds the lock.
func (s *reduction) conclude(ctx context.Context, err error) {
	finished := err == nil || errors.Is(err, errCovered)
	outOfTime := !finished && (ctx.Err() != nil || errors.Is(err, shrinking.ErrSpent))

	s.variant.ShrinkingCut = outOfTime
	s.commit()

	switch {
	case finished:
		s.Summary.Shrinks.Finished++
	case !outOfTime:
		s.Tell(fmt.Sprintf("could not shrink %s: %s", s.nameOf(s.variant), humanize.OneLine(err)))
	}
}

// unproven returns the value for Finding.Unproven. The faults count only together: a title with some of them would say that these suffice.
func (s *reduction) unproven() (names []string) {
	run := s.best.Until(s.driver.Symptoms)
	mayBeNeedless := func(ingredient string) bool { return isCrowded(run) || !s.driver.Proves(ingredient) }

	faultsUnproven := slices.ContainsFunc(hunt.FaultsOf(run), mayBeNeedless)
	if faultsUnproven {
		names = hunt.FaultsOf(run)
	}
	if commands := commandsOf(run); faultsUnproven || len(commands) > 1 {
		names = append(names, commands...)
	}
	for _, setting := range shrinking.Settings(run) {
		if mayBeNeedless(setting) {
			names = append(names, setting)
		}
	}
	return names
}

// affordsTry reports whether the hunt has time for a candidate. That of a storm costs by its number of actions.
func (s *reduction) affordsTry(c schedule.Candidate) bool {
	smallest := s.driver.Smallest.Schedule
	needed := costOf(s.best)
	switch {
	case s.exceedsCount(smallest), !s.Space.Virtual && s.driver.Tried() >= realTriesMax:
		return false
	case !s.Space.Virtual:
		return s.driver.Tried() < realTriesMin || s.affordsSmaller(s.variant, needed)
	case isCrowded(smallest):
		return s.affordsSmaller(s.variant, needed.times(float64(c.Schedule.StormActions())/float64(smallest.StormActions())))
	}
	return s.affordsSmaller(s.variant, needed.times(1+measuresMin))
}

// test implements shrinking.Search.Execute.
func (s *reduction) test(ctx context.Context, c schedule.Candidate) (shrinking.Run, error) {
	if !s.pays(s.best) {
		return shrinking.Run{}, shrinking.ErrSpent
	}

	v := s.variant
	o := s.execute(ctx, hunt.Outcome{Run: c.Loaded(), Model: v.first.Model, Examines: true})
	v.cpu += o.CPU

	s.Lock()
	defer s.Unlock()
	run := shrinking.Run{Result: o.Result, Shown: s.shownBy(o)}
	shown := len(run.Shown) > 0
	if shown {
		s.accept(o, run.Shown)
	} else {
		s.examined(o, v)
	}
	if !shown && !v.merged && s.hasSameViolation(o) {
		s.transfer(v, o)
	}
	run.Passed = !shown && o.Tests(v.Checks) && !v.failure.Recurs(o.Symptoms) && !slices.ContainsFunc(o.Symptoms, isVague)

	switch {
	case v.merged || shown && s.isCovered(run.Shown):
		return run, errCovered
	case o.Interrupted:
		return run, ctx.Err()
	}
	return run, nil
}

var isCrowded = shrinking.IsCrowded

// isVague reports whether a symptom may be that of the variant, although the record does not prove it.
func isVague(s failure.Symptom) bool { return s.Diagnosed().Vague() }

// shownBy returns the symptoms of a run that belong to the variant, if the run can be its example.
func (s *reduction) shownBy(o *hunt.Outcome) failure.Failure {
	v := s.variant
	unfiled := s.withoutOtherFindings(o.Symptoms)

	// A sharper symptom gets a finding of its own. A service has one check, whether it has ended for good or is only late.
	first := v.firstFailure[0]
	own := s.driver.Kept(sets.Filter(unfiled, func(symptom failure.Symptom) bool {
		isSharper := first.Resembles(symptom) == failure.Sharper && !slices.Contains(v.AllSymptoms(), symptom.Name())
		return !isSharper && (symptom.Check.Is(verdict.Safety) || !first.Check.Is(verdict.Safety))
	}))

	// An interrupt cannot undo a wrong answer, but it may be the cause of a long wait.
	trusted := v.Safety || !o.Interrupted && o.Excuse == ""
	if len(own) == 0 || !trusted {
		return nil
	}

	for _, name := range v.AllSymptoms() {
		own = append(own, unfiled.Only([]string{name}).Without(own.Names())...)
	}
	if !s.keepsLoss(own) || !s.keepsCause(o, own) {
		return nil
	}
	return own
}

// keepsLoss reports whether a run shows the lost write after which the variant is named, if it is. That need not be its first symptom.
func (s *reduction) keepsLoss(symptoms failure.Failure) bool {
	v := s.variant
	losses := sets.Filter(v.firstFailure.Like(v.Symptom), failure.Symptom.IsLoss)
	return len(losses) == 0 || len(symptoms.Like(v.Symptom)) > 0
}

// keepsCause reports whether a run shows the likely cause of the variant, if that has one. A crowded storm may lose it, because few
// actions tell more.
func (s *reduction) keepsCause(o *hunt.Outcome, symptoms failure.Failure) bool {
	causes := s.variant.Traits().Causes
	if len(causes) == 0 || isCrowded(s.variant.shown.Run) {
		return true
	}

	smaller := summary.Finding{Symptom: s.variant.Symptom, Dir: o.Dir}
	hunt.Narrate(&smaller, symptoms)
	return slices.Contains(smaller.Traits().Causes, causes[0])
}

// hasSameViolation reports whether a run was the same as the smallest one up to the violation, whatever has followed.
func (s *reduction) hasSameViolation(o *hunt.Outcome) bool {
	return slices.ContainsFunc(o.Symptoms, s.driver.Symptoms[0].Coincides)
}

// withoutOtherFindings leaves out the symptoms of a run that have got a finding of their own. The caller holds the lock.
func (s *reduction) withoutOtherFindings(symptoms failure.Failure) failure.Failure {
	for _, part := range s.found.Split(symptoms) {
		if part.Symptom != s.variant.Symptom && s.found.Find(part.Symptom) != nil {
			symptoms = symptoms.Without(part.Symptoms.Names())
		}
	}
	return symptoms
}

func (s *reduction) accept(o *hunt.Outcome, symptoms failure.Failure) {
	s.accepted = append(s.accepted, o)
	s.best = o

	if v := s.variant; v.Repeated == 0 {
		v.Tries++
		v.Repeated = 1
		v.Exact = v.failure[0].Coincides(symptoms[0])
	}
}

// isCovered reports whether another variant would stand for this one if it showed the smallest run.
func (s *reduction) isCovered(symptoms failure.Failure) bool {
	smaller := *s.variant
	s.show(&smaller, s.best, symptoms)

	_, found := s.groupOf(s.variant).Covering(s.variant, smaller.Traits())
	return found
}

// commit lets the variant show the smallest run, and files the runs that have led to it. The caller holds the lock.
func (s *reduction) commit() {
	v := s.variant
	if len(s.accepted) > 0 && !v.merged {
		s.showSmallest()
	}
	v.Unproven = s.unproven()
	v.ProvenFaults = s.refutedBy(v.shown, v.failure[0])
	v.NeedsValues = s.driver.NeedsValues

	for _, o := range slices.Backward(s.accepted) {
		s.examined(o, v)
	}
	s.accepted = nil
}

// showSmallest also files the earlier example again. What the smaller run lacks is then a consequence, or belongs to another finding.
func (s *reduction) showSmallest() {
	v := s.variant
	earlier := v.shown
	earlierSymptoms := v.failure
	checks := v.Checks

	s.best.Kept = true
	s.show(v, s.best, s.driver.Symptoms)
	v.Consequences = sets.Except(v.Consequences, v.Symptoms)
	v.Checks = sets.Union(v.Checks, sets.Except(checks, earlierSymptoms.Checks()))
	hunt.Narrate(&v.Finding, v.failure)

	if s.original.String() != s.driver.Smallest.String() { // otherwise only its limit or its settings have changed
		v.Shrunk = fmt.Sprintf("from %s to %s", s.original, s.driver.Smallest)
		s.Tell("shrank " + s.nameOf(v) + " " + v.Shrunk)
	}

	if len(hunt.KindsOf(s.best.Run)) == 0 {
		s.narrow()
		earlier = v.first
		earlierSymptoms = v.firstFailure
	}
	s.Tell(s.file(earlier, earlierSymptoms, v)...)
}

// narrow takes from a variant that needs no fault the consequences that it has shown only under faults.
func (s *reduction) narrow() {
	v := s.variant
	group := s.found.Narrow(s.groupOf(v), v, v.failure)
	v.Symptom = group.Symptom
	v.Number = group.Number

	v.Consequences = sets.Except(v.Consequences, v.firstFailure.Names())
	v.Checks = sets.Union(v.failure.Checks(), sets.Except(v.Checks, v.firstFailure.Checks()))
	v.Below = slices.DeleteFunc(slices.Clone(v.Below), func(run summary.OtherRun) bool { return run.Dir == v.FirstDir })
}
