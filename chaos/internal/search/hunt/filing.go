package hunt

import (
	"cmp"
	"fmt"
	"slices"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/search/failure"
	"raftlab/chaos/internal/search/findings"
	"raftlab/chaos/verdict"
)

// This file hands the failed runs to package findings, keeps the files of those that it wants, and makes the findings of the summary from
// its variants. The caller of each method of state holds s.mu.

type (
	findingSet   = findings.Set[*Variant]
	variantGroup = findings.Finding[*Variant]
)

// file adds these symptoms of a run to the findings, and returns lines for the user. `examined` is the variant whose repetition or
// shrinking the run belongs to, or nil.
func (s *state) file(o *outcome, symptoms failure.Failure, examined *Variant) (lines []string) {
	batches := []failure.Failure{symptoms}
	if o.excuse != "" { // a wrong answer must not confirm the excused waits of its run
		batches = []failure.Failure{symptoms.Of(verdict.Safety), symptoms.Of(verdict.Waiting, verdict.Recovery)}
	}

	for _, batch := range batches {
		for _, part := range s.found.Split(s.ordered(batch)) {
			if examined != nil && s.belongsTo(examined, o, part) {
				examined.addConsequences(o, part.Symptoms)
			} else {
				lines = append(lines, s.filePart(o, part, examined)...)
			}
		}
	}

	s.publish()
	return lines
}

// ordered puts first the symptom that a smaller run must keep. In virtual time this is the earliest, at which a run can be cut. In real
// time it is the gravest, because it is chance which one shows first.
func (s *state) ordered(symptoms failure.Failure) failure.Failure {
	if s.space.Virtual {
		return symptoms.ByTime()
	}
	return symptoms
}

// belongsTo reports whether a part of a run that examines a variant is only that variant again. Such a run is shorter than the first, so
// it may end before it has shown the damage that explains its wrong answers. It may also show damage that later writes had repaired in the
// first run.
func (s *state) belongsTo(v *Variant, o *outcome, part findings.Part) bool {
	// A run that shows the variant under fewer faults, but was not accepted as its example, is a variant of its own.
	showsVariant := o.shows(v) && len(fault.Except(kindsOf(v.shown.run), kindsOf(o.run))) == 0

	switch {
	case v.merged:
		return false
	case part.Symptom == v.Symptom:
		return showsVariant
	case s.found.Find(part.Symptom) != nil:
		return false
	case v.Symptom == findings.ReplicasDiffer && part.OnlyWrongAnswers():
		return true
	}

	nothingNew := len(part.Symptoms.Without(v.allSymptoms())) == 0
	sameFaults := o == v.shown || slices.Equal(faultsOf(o.begun()), v.Faults)
	laterDamage := v.Safety && o.excuse == "" && part.OnlyComparesReplicas() && sameFaults && o != v.first
	return showsVariant && (nothingNew || laterDamage)
}

func (s *state) filePart(o *outcome, part findings.Part, examined *Variant) (lines []string) {
	run := s.newVariant(o, part)
	reason := humanize.Shorten(run.Reason, lineMax)

	v, placement := s.found.Add(part, run)
	if v == run {
		s.keepVariant(v)
		return []string{s.nameOf(v) + ": " + reason}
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
func (s *state) keepVariant(v *Variant) {
	v.first.kept = true
	v.Number = s.groupOf(v).Number
	v.narrate()
	if s.Replay != nil && !v.OnlyOrdinary {
		v.Ordinary = &Ordinary{}
	}
	s.save()
}

func (s *state) groupOf(v *Variant) *variantGroup { return s.found.Find(v.Symptom) }

func (s *state) isExample(v *Variant) bool { return !v.merged && s.groupOf(v).Example() == v }

// nameOf names a variant in the progress.
func (s *state) nameOf(v *Variant) string {
	if s.isExample(v) {
		return fmt.Sprintf("violation %d", v.Number)
	}
	return fmt.Sprintf("a variant of violation %d", v.Number)
}

// addConsequences takes note of the symptoms of a run that counts for the variant. It keeps the run if one of them is new.
func (v *Variant) addConsequences(o *outcome, symptoms failure.Failure) {
	further := symptoms.Without(v.allSymptoms())
	v.Checks = fault.Union(v.Checks, symptoms.Checks())
	v.Consequences = fault.Union(v.Consequences, further.Names())

	if len(further) == 0 {
		return
	}

	v.Below = append(v.Below, OtherRun{Reason: reasonOf(o, further), Dir: o.Dir})
	o.kept = true
}

// merge removes the variants for which others stand.
func (s *state) merge() {
	mergeVariants(&s.found)
	s.publish()
}

func mergeVariants(set *findingSet) {
	for _, m := range set.Merge() {
		m.Into.takeOver(m.Removed)
	}
}

// transfer lets a variant count for another finding, if a filed run with the same violation shows that it belongs there.
func (s *state) transfer(v *Variant, o *outcome) {
	name := s.nameOf(v)
	heir, placement, transferred := s.found.Transfer(s.groupOf(v), v, v.firstFailure, o.failure)
	if !transferred {
		return
	}

	if placement == findings.Surplus {
		v.Unlisted = v.Runs
	}
	heir.takeOver(v)
	s.publish()
	s.tell(fmt.Sprintf("%s now counts for violation %d: a shorter run was the same up to the violation, and has shown that one", name, heir.Number))
}

// takeOver lets the runs of another variant count for this one.
func (v *Variant) takeOver(other *Variant) {
	other.merged = true
	v.count(other)

	further := fault.Except(other.allSymptoms(), v.allSymptoms())
	v.Consequences = append(v.Consequences, further...)
	if len(further) > 0 && other.Dir != "" {
		v.Below = slices.Concat(v.Below, []OtherRun{{Reason: other.Reason, Dir: other.Dir}}, other.Below)
	}
}

// count adds the numbers and the checks of another variant.
func (f *Finding) count(other *Variant) {
	f.Runs += other.Runs
	f.Unlisted += other.Unlisted
	f.After = min(f.After, other.After)
	f.CPU = min(f.CPU, other.CPU)
	if other.Confirmed() || !f.Confirmed() {
		f.Checks = fault.Union(f.Checks, other.Checks)
	}
}

// publish brings the findings of the summary up to date.
func (s *state) publish() { s.summary.Findings = findingsOf(&s.found) }

// findingsOf returns a copy of each example, with copies of the other variants below it.
func findingsOf(set *findingSet) (all []*Finding) {
	for _, group := range set.Findings {
		ranked := group.Ranked()
		example := ranked[0]
		f := new(*example)
		f.Number = group.Number

		var runs []OtherRun
		for _, v := range ranked[1:] {
			v = new(*v)
			v.Number = group.Number
			f.count(v)
			f.Variants = append(f.Variants, v)
			runs = append(runs, v.asOtherRun())
		}

		f.Below = append(runs, example.Below...)
		if f.CPU != example.CPU {
			f.ExampleCPU = example.CPU
		}
		all = append(all, f)
	}
	return all
}

func (v *Variant) asOtherRun() OtherRun {
	return OtherRun{Reason: v.circumstances() + ": " + v.Reason, Dir: v.Dir}
}

// allVariants takes a finding of a summary apart again. The first variant is its example.
func (f *Finding) allVariants() []*Variant {
	example := new(*f)
	example.Variants = nil
	example.CPU = cmp.Or(f.ExampleCPU, f.CPU)
	example.ExampleCPU = 0

	for _, v := range f.Variants {
		example.Runs -= v.Runs
		example.Unlisted -= v.Unlisted
		example.Below = slices.DeleteFunc(slices.Clone(example.Below), func(run OtherRun) bool { return run == v.asOtherRun() })
	}
	return append([]*Variant{example}, f.Variants...)
}
