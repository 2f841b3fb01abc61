package findings

import (
	"slices"

	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/judge/anomaly"
	"raftlab/internal/sets"
)

// VariantsMax limits the variants of a confirmed finding, because each keeps the files of a run. Storms that are not shrunk have this limit
// for themselves, so that those of a frequent bug keep no other bug out.
const VariantsMax = 8

// Set has the findings of a hunt, in the order in which they began. The zero value is empty.
type Set[V Variant] struct {
	Findings []*Finding[V]
	numbered int // number of the latest finding
}

// Finding has the runs with one symptom.
type Finding[V Variant] struct {
	Number   int
	Symptom  string
	Variants []V // never empty

	consequences []string // the other symptoms of its first run
}

// Example returns the variant that the user sees first. Of equally good ones, it is the earliest.
func (f *Finding[V]) Example() V { return f.Ranked()[0] }

// Ranked returns the variants, the best example first.
func (f *Finding[V]) Ranked() []V {
	return slices.SortedStableFunc(slices.Values(f.Variants), func(a, b V) int { return compare(a.Traits(), b.Traits()) })
}

// Covering returns another variant that stands for this one, or would if it had these traits.
func (f *Finding[V]) Covering(variant V, traits Traits) (covering V, found bool) {
	return sets.Find(f.Ranked(), func(other V) bool { return other != variant && other.Traits().standsFor(traits) })
}

// hasRoomFor reports whether a run may become a variant. No limit keeps out a run that may change the verdict, become the example, or
// take the place of a variant.
func (f *Finding[V]) hasRoomFor(run Traits) bool {
	example := f.Example().Traits()
	mayBeBetter := compare(run, example) < 0
	replacesOne := slices.ContainsFunc(f.Variants, func(v V) bool { return run.standsFor(v.Traits()) })
	alike := sets.Filter(f.Variants, func(v V) bool { return v.Traits().Crowded == run.Crowded })
	return len(alike) < VariantsMax || example.Status < Repeated || mayBeBetter || replacesOne
}

// Find returns the finding of a symptom, or nil.
func (s *Set[V]) Find(symptom string) *Finding[V] {
	for _, f := range s.Findings {
		if f.Symptom == symptom {
			return f
		}
	}
	return nil
}

// explaining returns the finding for which the runs with a vague symptom count, or nil. Replicas that may only be behind explain nothing,
// because the hunt would not fail for them.
func (s *Set[V]) explaining(symptom string) *Finding[V] {
	if !failure.Parse(symptom).Diagnosed().Vague() {
		return nil
	}

	for _, f := range s.Findings {
		damaged := f.Symptom == ReplicasDiffer && f.Example().Traits().Status >= Repeated
		if damaged || failure.Parse(f.Symptom).Diagnosed().Explains(failure.Parse(symptom).Diagnosed()) {
			return f
		}
	}
	return nil
}

// withSameCause returns a variant of another finding that has the same bug as a run with this symptom. A finding whose name says little
// takes no other symptom in.
func (s *Set[V]) withSameCause(symptom string, run Traits) (variant V, found bool) {
	for _, f := range s.Findings {
		saysLittle := f.Symptom == ReplicasDiffer || failure.Parse(f.Symptom).Diagnosed().Vague()
		if f.Symptom == symptom || saysLittle {
			continue
		}

		for _, other := range f.Ranked() {
			if other.Traits().hasSameBug(run) {
				return other, true
			}
		}
	}
	return variant, false
}

// Placement says what has become of a run.
type Placement int

const (
	NewFinding Placement = iota
	NewVariant
	Covered // an earlier variant stands for it
	Surplus // it would be a new variant, but the finding has enough, so it counts for the example
)

// Add adds a part of a run, and returns the variant for which it counts. This is the run itself if it is a new finding or a new variant.
func (s *Set[V]) Add(part Part, run V) (V, Placement) {
	if precise := s.explaining(part.Symptom); precise != nil {
		return precise.Example(), Covered
	}

	f := s.Find(part.Symptom)
	if f == nil {
		if same, found := s.withSameCause(part.Symptom, run.Traits()); found {
			return same, Covered
		}
		s.begin(part, run)
		return run, NewFinding
	}

	if covering, found := f.Covering(run, run.Traits()); found {
		return covering, Covered
	}
	if !f.hasRoomFor(run.Traits()) {
		return f.Example(), Surplus
	}

	f.Variants = append(f.Variants, run)
	return run, NewVariant
}

func (s *Set[V]) begin(part Part, run V) *Finding[V] {
	s.numbered++
	f := &Finding[V]{Number: s.numbered, Symptom: part.Symptom, Variants: []V{run}, consequences: part.consequences}
	s.Findings = append(s.Findings, f)
	return f
}

// Merged is a variant that was removed, and the one that stands for it.
type Merged[V Variant] struct{ Removed, Into V }

// Merge removes each variant for which another one stands. Of two that stand for each other, the better example stays, or that of
// the earlier finding.
func (s *Set[V]) Merge() (merged []Merged[V]) {
	for _, f := range slices.Backward(slices.Clone(s.Findings)) {
		for _, variant := range slices.Backward(f.Ranked()) {
			if heir, found := s.heirOf(f, variant); found {
				s.remove(f, variant)
				merged = append(merged, Merged[V]{Removed: variant, Into: heir})
			}
		}
	}
	return merged
}

// heirOf returns the variant that stands for one of f, in any finding.
func (s *Set[V]) heirOf(f *Finding[V], variant V) (heir V, found bool) {
	if precise := s.explaining(f.Symptom); precise != nil {
		return precise.Example(), true
	}

	for _, loss := range s.Findings {
		if f.Symptom != ReplicasDiffer || failure.Parse(loss.Symptom).Diagnosed() != anomaly.LostWrite {
			continue
		}
		for _, other := range loss.Ranked() {
			if other.Traits().hasSameDamage(variant.Traits()) {
				return other, true
			}
		}
	}

	if covering, found := f.Covering(variant, variant.Traits()); found {
		return covering, true
	}
	return s.withSameCause(f.Symptom, variant.Traits())
}

func (f *Finding[V]) remove(variant V) {
	f.Variants = slices.DeleteFunc(f.Variants, func(other V) bool { return other == variant })
}

// remove removes a variant, and with the last one also its finding.
func (s *Set[V]) remove(f *Finding[V], variant V) {
	f.remove(variant)
	s.Findings = slices.DeleteFunc(s.Findings, func(f *Finding[V]) bool { return len(f.Variants) == 0 })
}

// Transfer compares the symptoms of a variant of f with those of another run that has the same violation, and that has been added. If that
// run shows damage that explains the variant, Transfer removes the variant, and returns the one for which its runs count now.
//
// For example, a later fault may bring lost writes back, so that only the replicas differ. Without that fault, the run shows the loss.
func (s *Set[V]) Transfer(f *Finding[V], variant V, own, again failure.Failure) (heir V, placement Placement, transferred bool) {
	both := slices.Concat(again, own.Without(again.Names()))
	cause := s.Find(damageOf(both).name)
	stays := slices.ContainsFunc(s.Split(both), func(part Part) bool { return part.Symptom == f.Symptom })
	if cause == nil || stays {
		return heir, placement, false
	}

	s.remove(f, variant)
	if covering, found := cause.Covering(variant, variant.Traits()); found {
		return covering, Covered, true
	}
	return cause.Example(), Surplus, true
}

// Narrow takes note that a variant of f shows these symptoms without any fault. The finding loses its other consequences, so the caller
// must add the earlier run of the variant again. Narrow returns the finding that has the variant from now on.
//
// This is another finding if the variant was shrunk by a wrong answer, and its replicas do not differ any more. That answer then comes from
// a frequent bug, which has only met the damage.
func (s *Set[V]) Narrow(f *Finding[V], variant V, symptoms failure.Failure) *Finding[V] {
	f.consequences = sets.Filter(f.consequences, func(name string) bool { return len(symptoms.Like(name)) > 0 })
	if f.Symptom != ReplicasDiffer || len(symptoms.Only(replicaChecks)) > 0 {
		return f
	}

	s.remove(f, variant)

	part := s.Split(symptoms)[0]
	if other := s.Find(part.Symptom); other != nil {
		other.Variants = append(other.Variants, variant)
		return other
	}
	return s.begin(part, variant)
}
