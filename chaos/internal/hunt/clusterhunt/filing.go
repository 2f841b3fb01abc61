package clusterhunt

import (
	"fmt"
	"slices"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/hunt/findings"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/sets"
)

// This file hands the failed runs to package findings, keeps the files of those that it wants, and makes the findings of the summary from
// its variants. The caller of each method of searcher holds the lock.

type (
	findingSet   = findings.Set[*Variant]
	variantGroup = findings.Finding[*Variant]
)

// file adds these symptoms of a run to the findings, and returns lines for the user. `examined` is the variant whose repetition or
// shrinking the run belongs to, or nil.
func (s *searcher) file(o *hunt.Outcome, symptoms failure.Failure, examined *Variant) (lines []string) {
	batches := []failure.Failure{symptoms}
	if o.Excuse != "" { // a wrong answer must not confirm the excused waits of its run, unless they follow from it
		wrong := symptoms.Accepted(func(symptom failure.Symptom) bool { return symptom.Check.Is(verdict.Safety) })
		batches = []failure.Failure{wrong, symptoms.Without(wrong.Names())}
	}

	for _, batch := range batches {
		for _, part := range s.found.Split(s.ordered(batch)) {
			if examined != nil && s.belongsTo(examined, o, part) {
				examined.addConsequences(o, part.Symptoms)
			} else if !s.isFiledStorm(o, part) {
				lines = append(lines, s.filePart(o, part, examined)...)
			}
		}
	}

	s.publish()
	return lines
}

// isFiledStorm reports whether a run only repeats the storms of a variant. Until it is shrunk, such a variant stands for no run, not even
// for its own.
func (s *searcher) isFiledStorm(o *hunt.Outcome, part findings.Part) bool {
	return isCrowded(o.Run) && slices.ContainsFunc(s.variants(), func(v *Variant) bool {
		nothingNew := len(part.Symptoms.Without(v.AllSymptoms())) == 0
		return v.Symptom == part.Symptom && nothingNew && v.showsIn(o) && o.Repeats(v.first)
	})
}

// ordered puts first the symptom that a smaller run must keep. In virtual time this is the earliest, at which a run can be cut. In real
// time it is the gravest, because it is chance which one shows first.
func (s *searcher) ordered(symptoms failure.Failure) failure.Failure {
	if s.Space.Virtual {
		return symptoms.ByTime()
	}
	return symptoms
}

// belongsTo reports whether a part of a run that examines a variant is only that variant again. Such a run is shorter than the first, so
// it may end before it has shown the damage that explains its wrong answers. It may also show damage that later writes had repaired in the
// first run.
func (s *searcher) belongsTo(v *Variant, o *hunt.Outcome, part findings.Part) bool {
	// A run that shows the variant under fewer faults, but was not accepted as its example, is a variant of its own.
	// Shrinking may also have replaced a fault with a simpler one, so the faults of the first run count too.
	hasFaultsOf := func(other *hunt.Outcome) bool {
		return len(sets.Except(hunt.KindsOf(other.Run), hunt.KindsOf(o.Run))) == 0
	}
	showsVariant := v.showsIn(o) && (hasFaultsOf(v.shown) || hasFaultsOf(v.first))

	switch {
	case v.merged:
		return false
	case part.Symptom == v.Symptom:
		return showsVariant
	case s.found.Find(part.Symptom) != nil:
		return false
	case v.Symptom == findings.ReplicasDiffer && v.Confirmed() && part.OnlyWrongAnswers():
		return true
	case o != v.first && o.Run.StormActions() > 0 && findings.MayBreakLog(v.failure) && findings.MayBreakLog(part.Symptoms):
		return true // a storm is tried in dozens of forms, in which one broken log fails one check after the other
	}

	nothingNew := len(part.Symptoms.Without(v.AllSymptoms())) == 0
	sameFaults := o == v.shown || slices.Equal(hunt.FaultsOf(o.Begun()), v.Faults)
	laterDamage := v.Safety && o.Excuse == "" && part.OnlyComparesReplicas() && sameFaults && o != v.first
	return showsVariant && (nothingNew || laterDamage)
}

func (s *searcher) filePart(o *hunt.Outcome, part findings.Part, examined *Variant) (lines []string) {
	run := s.newVariant(o, part)
	if examined != nil {
		run.descendFrom(examined)
	}
	reason := humanize.Shorten(run.Reason, summary.LineMax)

	// The likely cause decides where a run belongs if its faults say nothing, or if no finding has its symptom.
	if run.StormActions > 0 || run.Safety && s.found.Find(part.Symptom) == nil {
		hunt.Narrate(&run.Finding, run.failure)
	}

	v, placement := s.found.Add(part, run)
	if v == run {
		s.keepVariant(v)
		lines = []string{s.nameOf(v) + ": " + reason}
		if len(s.groupOf(v).Variants) == 1 {
			lines = append(lines, v.FirstLines()...)
		}
		return lines
	}

	v.addConsequences(o, part.Symptoms)
	if v != examined {
		v.Runs++
	}
	if v != examined && placement == findings.Surplus {
		v.Unlisted++
	}
	if examined != nil { // each of the runs that shrink one finding may show a frequent one too
		return nil
	}
	return []string{fmt.Sprintf("like violation %d: %s", v.Number, reason)}
}

// keepVariant completes a new variant, which a worker will examine.
func (s *searcher) keepVariant(v *Variant) {
	v.first.Kept = true
	v.Number = s.groupOf(v).Number
	if v.Told == "" {
		hunt.Narrate(&v.Finding, v.failure)
	}
	if s.Replay != nil && !v.OnlyOrdinary {
		v.Ordinary = &summary.Ordinary{}
	}
	s.saveRates(v)
	s.save()
}

func (s *searcher) groupOf(v *Variant) *variantGroup { return s.found.Find(v.Symptom) }

func (s *searcher) isExample(v *Variant) bool { return !v.merged && s.groupOf(v).Example() == v }

// nameOf names a variant in the progress.
func (s *searcher) nameOf(v *Variant) string {
	if s.isExample(v) {
		return fmt.Sprintf("violation %d", v.Number)
	}
	return fmt.Sprintf("a variant of violation %d", v.Number)
}

// addConsequences takes note of the symptoms of a run that counts for the variant. It keeps the run if one of them is new.
func (v *Variant) addConsequences(o *hunt.Outcome, symptoms failure.Failure) {
	v.noteFaults(o, symptoms)
	further := symptoms.Without(v.AllSymptoms())
	v.Checks = sets.Union(v.Checks, symptoms.Checks())
	v.Consequences = sets.Union(v.Consequences, further.Names())

	if len(further) == 0 {
		return
	}

	v.Below = append(v.Below, summary.OtherRun{Reason: reasonOf(o, further), Dir: o.Dir})
	o.Kept = true
}

// merge removes the variants for which others stand.
func (s *searcher) merge() {
	for _, m := range s.found.Merge() {
		m.Into.takeOver(m.Removed)
	}
	s.publish()
}

// transfer lets a variant count for another finding, if a filed run with the same violation shows that it belongs there.
func (s *searcher) transfer(v *Variant, o *hunt.Outcome) {
	name := s.nameOf(v)
	former := s.groupOf(v)
	heir, placement, transferred := s.found.Transfer(former, v, v.firstFailure, o.Symptoms)
	if !transferred {
		return
	}

	if placement == findings.Surplus {
		v.Unlisted = v.Runs
	}
	heir.takeOver(v)
	s.Tell(fmt.Sprintf("%s is merged into violation %d, which a shorter but otherwise identical run showed", name, heir.Number))

	// Otherwise the only finding of a hunt could be its second.
	if len(former.Variants) == 0 && former.Number < heir.Number {
		s.Tell(fmt.Sprintf("violation %d is renumbered to %d", heir.Number, former.Number))
		group := s.groupOf(heir)
		group.Number = former.Number
		for _, variant := range group.Variants {
			variant.Number = group.Number
		}
	}
	s.publish()
}

// takeOver lets the runs of another variant count for this one.
func (v *Variant) takeOver(other *Variant) {
	other.merged = true
	v.hadLongSearch = v.hadLongSearch || other.hadLongSearch && other.Symptom == v.Symptom
	v.Absorb(&other.Finding)
}

// publish brings the findings of the summary up to date.
func (s *searcher) publish() {
	s.Summary.Findings = summary.FindingsOf(&s.found, func(v *Variant) summary.Finding { return v.Finding })
}
