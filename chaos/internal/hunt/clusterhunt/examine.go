package clusterhunt

import (
	"context"
	"slices"

	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/judge/verdict"
)

// stage is the next step in the examination of a variant. A worker does one stage, and then looks for the most urgent work again.
type stage int

const (
	repetition stage = iota // the only stage for a variant that is not the example of its finding
	cheapTries              // a cut at the violation, and a run without faults
	longShrink
	lastTries // a repetition in virtual time, and other seeds
	ordinaryTries
	complete
)

// generationsMax ends a chain of variants, each of which the examination of the one before has found. Each stage has a limited number of
// runs, so the examination of a failed run ends whatever the store does.
const generationsMax = 3

// descendFrom takes note that the examination of another variant has found this one. The last generation is reported as it is.
func (v *Variant) descendFrom(parent *Variant) {
	v.generation = parent.generation + 1
	if v.generation >= generationsMax {
		v.stage = complete
	}
}

// variants returns those of all findings.
func (s *searcher) variants() (all []*Variant) {
	for _, group := range s.found.Findings {
		all = append(all, group.Variants...)
	}
	return all
}

// nextToExamine returns the most urgent variant, or nil. While the search goes on, the stages up to the cheap tries get at most half of
// the workers, and so do the later ones. The caller holds the lock.
func (s *searcher) nextToExamine(searchEnded bool) *Variant {
	idle := slices.DeleteFunc(s.variants(), func(v *Variant) bool { return slices.Contains(s.examining, v) })
	trying := slices.DeleteFunc(slices.Clone(s.examining), func(v *Variant) bool { return v.stage > cheapTries })
	hasRoom := func(busy []*Variant) bool { return searchEnded || len(busy) < max(1, s.Workers/2) }

	if i := slices.IndexFunc(idle, s.isUrgent); i >= 0 {
		if !hasRoom(trying) {
			return nil
		}
		return idle[i]
	}
	if !hasRoom(s.examining) || s.listComesFirst(searchEnded) {
		return nil
	}

	slices.SortStableFunc(idle, longestFirst)
	unfinishedExample := func(v *Variant) bool { return v.stage < complete && s.isExample(v) && !s.awaitsSearch(v, searchEnded) }
	unconfirmedVariant := func(v *Variant) bool {
		return v.stage == repetition && !v.Confirmed() && s.affordsVariant(costOf(v.shown), searchEnded)
	}
	for _, wanted := range []func(*Variant) bool{unconfirmedVariant, unfinishedExample} { // a confirmed variant may be a better example
		if i := slices.IndexFunc(idle, wanted); i >= 0 {
			return idle[i]
		}
	}
	return nil
}

// listComesFirst reports whether all but the urgent stages wait, because a scenario has not had its turn. The caller holds the lock.
func (s *searcher) listComesFirst(searchEnded bool) bool {
	return !searchEnded && !s.UntilFail && s.list != nil && s.list.hasWaiting()
}

// longestFirst gives the time for shrinking to the schedules that explain least as they are.
func longestFirst(a, b *Variant) int {
	size := func(v *Variant) int { return len(v.shown.Run.Events) + v.shown.Run.StormActions() }
	return size(b) - size(a)
}

// isUrgent reports whether a variant gets its next stage whatever that costs.
func (s *searcher) isUrgent(v *Variant) bool {
	return v.stage == repetition && s.mayDecide(v) || v.stage == cheapTries && s.isExample(v)
}

// mayDecide reports whether the verdict or the title of a finding can depend on this variant.
func (s *searcher) mayDecide(v *Variant) bool {
	return !v.merged && (s.isExample(v) || !s.groupOf(v).Example().Confirmed())
}

// examine does the next stage of a variant.
func (s *searcher) examine(ctx context.Context, v *Variant) {
	s.Lock()
	runsBefore := s.Summary.Examining
	s.Unlock()

	var next stage
	switch v.stage {
	case repetition:
		s.confirm(ctx, v)
		next = cheapTries
	case cheapTries:
		next = s.tryCheaply(ctx, v)
	case longShrink:
		v.search.shrink(ctx)
		next = lastTries
	case lastTries:
		s.tryLast(ctx, v)
		next = ordinaryTries
	default:
		s.tryOrdinary(ctx, v)
		next = complete
	}
	if next > cheapTries { // these tries may still replace its run
		s.addWaits(ctx, v)
	}

	s.Lock()
	defer s.Unlock()
	v.stage = next
	s.examining = slices.DeleteFunc(s.examining, func(other *Variant) bool { return other == v })
	s.merge()
	s.saveRates(v)
	if s.Summary.Examining > runsBefore {
		s.save()
	}

	if next == complete && s.UntilFail && v.Confirmed() {
		s.End()
	}
}

// confirm finds out whether a variant repeats, unless its record proves that.
func (s *searcher) confirm(ctx context.Context, v *Variant) {
	s.Lock()
	decides := s.mayDecide(v)
	if s.isExample(v) {
		s.Tell("reproducing and shrinking " + s.nameOf(v) + "; it stays in the summary if you press Ctrl-C")
	}
	s.Unlock()

	stopsOthers := v.needsQuietMachine() && !s.Space.Virtual
	if !s.provesRepeat(v) && (decides || !stopsOthers && s.affords(costOf(v.first))) {
		s.repeat(ctx, v)
	}
}

// tryCheaply finds out whether a variant needs its faults at all. It returns the next stage.
func (s *searcher) tryCheaply(ctx context.Context, v *Variant) stage {
	s.Lock()
	v.search = s.newReduction(v)
	repeats := s.provesRepeat(v) || v.Repeated > 0
	canShrink := len(v.first.Run.Events) > 0 || len(v.first.Run.Settings) > 0 || v.first.Run.Load.ValueSize > 0
	shrinks := v.Confirmed() && canShrink && !v.OnlyOrdinary && !v.merged
	s.Unlock()
	if !shrinks {
		return lastTries
	}
	return v.search.begin(ctx, repeats)
}

// provesRepeat reports whether a variant needs no repetition before shrinking. The record of a run proves a wrong answer or a livelock,
// and in virtual time the first smaller run proves that it repeats.
func (s *searcher) provesRepeat(v *Variant) bool {
	return s.Space.Virtual && (v.Safety || v.Livelock) && !v.OnlyOrdinary
}

func (s *searcher) tryLast(ctx context.Context, v *Variant) {
	if s.provesRepeat(v) && s.affords(costOf(v.first)) {
		s.repeat(ctx, v)
	}

	s.Lock()
	s.Tell(s.nameOf(v) + " " + v.Repetitions())
	s.Unlock()

	s.measure(ctx, v)
}

// examined files a run that has examined the variant, which may be nil. The caller holds the lock.
func (s *searcher) examined(o *hunt.Outcome, v *Variant) {
	if v != nil && isCrowded(o.Run) {
		s.crowdedRuns++
	}
	if v != nil && len(failure.Excused(o.Result).Of(verdict.Safety)) > 0 {
		s.Summary.Examining++
		s.Summary.Excused++
		s.AddUndecided(string(verdict.Unknown), o)
	} else {
		s.AddExamining(o)
	}

	s.Tell(s.file(o, o.Symptoms, v)...)
	s.Release(o)
}
