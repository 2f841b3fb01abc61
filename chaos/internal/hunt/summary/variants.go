package summary

import (
	"cmp"
	"slices"

	"raftlab/chaos/internal/hunt/findings"
	"raftlab/internal/sets"
)

// Absorb adds the runs and the symptoms of another variant.
func (f *Finding) Absorb(other *Finding) {
	f.count(other)
	f.Errors = sets.Union(f.Errors, other.Errors)
	f.ProvesNeeds = f.ProvesNeeds || other.ProvesNeeds && len(f.Needs) == 0
	for symptom, sets := range other.Needs {
		f.ExactNeeds = other.ExactNeeds && !f.hasInexactNeeds()
		f.Needs = f.Needs.With(symptom, sets...)
	}

	for symptom, evidence := range other.SymptomEvidence {
		f.AddEvidence(symptom, evidence)
	}

	further := sets.Except(other.AllSymptoms(), f.AllSymptoms())
	f.Consequences = append(f.Consequences, further...)
	if len(further) > 0 && other.Dir != "" {
		f.Below = slices.Concat(f.Below, []OtherRun{{Reason: other.Reason, Dir: other.Dir}}, other.Below)
	}
}

// count adds the numbers and the checks of another variant.
func (f *Finding) count(other *Finding) {
	f.Runs += other.Runs
	f.Unlisted += other.Unlisted
	f.After = min(f.After, other.After)
	f.CPU = min(f.CPU, other.CPU)
	if other.Confirmed() || !f.Confirmed() {
		f.Checks = sets.Union(f.Checks, other.Checks)
	}
}

// FindingsOf returns a copy of each example, with copies of the other variants below it.
func FindingsOf[V findings.Variant](set *findings.Set[V], stored func(V) Finding) (all []*Finding) {
	for _, group := range set.Findings {
		ranked := group.Ranked()
		example := stored(ranked[0])
		f := new(example)
		f.Number = group.Number

		var runs []OtherRun
		for _, variant := range ranked[1:] {
			v := new(stored(variant))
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

func (f *Finding) asOtherRun() OtherRun {
	return OtherRun{Reason: f.circumstances() + ": " + f.Reason, Dir: f.Dir}
}

// AllVariants takes a finding of a summary apart again. The first variant is its example.
func (f *Finding) AllVariants() []*Finding {
	example := new(*f)
	example.Variants = nil
	example.CPU = cmp.Or(f.ExampleCPU, f.CPU)
	example.ExampleCPU = 0

	for _, v := range f.Variants {
		example.Runs -= v.Runs
		example.Unlisted -= v.Unlisted
		example.Below = sets.Without(example.Below, v.asOtherRun())
	}
	return append([]*Finding{example}, f.Variants...)
}
