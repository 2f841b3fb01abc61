package hunt

import (
	"maps"
	"slices"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/swarm"
	"raftlab/chaos/verdict"
)

// safety is the value of verdict.Summary.Failure for a wrong answer, a wrong state or a crash. Otherwise clients only waited too long.
const safety = "safety"

// violation is what has failed in a run.
type violation struct {
	Checks []string `json:"checks"` // their names; those of safety, if there are any
	Safety bool     `json:"safety"`
	// Symptoms are the names of the checks again, but a check that tells patterns apart has a symptom for each of them.
	Symptoms []string `json:"symptoms,omitempty"`

	of     map[string]symptom
	reason string
}

type symptom struct{ check, reason string }

// resembles reports whether two runs have failed in the same way. One bug fails different checks in different runs: a replica that has
// lost a write may or may not be read.
func (v violation) resembles(other violation) bool {
	return v.Safety == other.Safety && (!v.Safety || len(fault.Except(v.Symptoms, other.Symptoms)) < len(v.Symptoms))
}

// violation returns nil if the run has not broken a promise of the system.
func (s *state) violation(o outcome) *violation {
	if o.err != nil || o.Verdict != verdict.Fail || o.busy || o.Interrupted && o.Failure != safety {
		return nil
	}
	v := violation{Safety: o.Failure == safety, of: map[string]symptom{}, reason: o.Reason}
	if !v.Safety && slices.Contains(s.space.NotPromised, swarm.Availability) {
		return nil
	}
	for _, c := range o.Checks {
		if c.Verdict != verdict.Fail || swarm.OfWaiting(c) == v.Safety {
			continue
		}
		v.Checks = append(v.Checks, c.Name)
		if len(v.Checks) > 1 || len(o.Evidence.Sentences) == 0 { // the checker of the history comes first
			v.of[c.Name] = symptom{c.Name, c.Name + ": " + c.Reason}
			continue
		}
		for pattern, sentence := range o.Evidence.Sentences {
			v.of[c.Name+": "+string(pattern)] = symptom{c.Name, sentence}
		}
	}
	v.Symptoms = slices.Sorted(maps.Keys(v.of))
	return &v
}

// only returns the part of the violation that has one of these symptoms.
func (v violation) only(symptoms []string) violation {
	kept := fault.Except(v.Symptoms, fault.Except(v.Symptoms, symptoms))
	if len(kept) == len(v.Symptoms) || len(kept) == 0 {
		return v
	}
	part := violation{Safety: v.Safety, Symptoms: kept, of: v.of, reason: v.of[kept[0]].reason}
	for _, name := range kept {
		part.Checks = fault.Union(part.Checks, []string{v.of[name].check})
	}
	return part
}
