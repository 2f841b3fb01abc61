package findings

import (
	"slices"

	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/sets"
)

// Part has those symptoms of a run that belong to one finding.
type Part struct {
	Symptom  string          // names the finding
	Symptoms failure.Failure // begins with the one that a smaller run must keep, and ends with the consequences

	consequences []string // for a new finding: the names that the other symptoms would have as findings
}

func (p Part) isSafety() bool { return len(p.Symptoms.Of(verdict.Safety)) > 0 }

func (p Part) isPanic() bool { return isPanic(p.Symptoms[0]) }

// standsAlone reports whether the part counts for a symptom that names its bug so well that it shares no finding with another violation.
// A stall that follows from another symptom has no part of its own.
func (s *Set[V]) standsAlone(p Part) bool {
	first := p.Symptoms[0]
	if precise := s.explaining(p.Symptom); precise != nil {
		return failure.Parse(precise.Symptom).Diagnosed().Independent()
	}
	return first.Diagnosed().Independent() || isExit(first) || first.Stall != nil
}

// Split divides the symptoms of a run among the findings. The parts for new findings come last. Of equally grave new symptoms, the first
// one names such a finding.
func (s *Set[V]) Split(symptoms failure.Failure) []Part {
	damage := damageOf(symptoms)

	var known, unknown []Part
	for _, part := range s.byName(symptoms, damage) {
		if s.Find(part.Symptom) != nil {
			known = append(known, part)
		} else {
			unknown = append(unknown, part)
		}
	}

	var alone, unexplained []Part
	for _, part := range unknown {
		cause := slices.IndexFunc(known, func(cause Part) bool { return s.causes(cause, part) })
		if cause >= 0 {
			known[cause].Symptoms = append(known[cause].Symptoms, part.Symptoms...)
		} else if s.standsAlone(part) {
			alone = append(alone, part)
		} else {
			unexplained = append(unexplained, part)
		}
	}

	return slices.Concat(known, alone, newFindings(unexplained, damage))
}

// newFindings joins the parts that no finding explains. A panic names its place in the code, so no other violation may take its title.
func newFindings(parts []Part, damage damage) []Part {
	panics := sets.Filter(parts, Part.isPanic)
	others := slices.DeleteFunc(slices.Clone(parts), Part.isPanic)

	switch {
	case len(parts) == 0:
		return nil
	case len(panics) > 0 && slices.ContainsFunc(others, Part.isSafety):
		return []Part{together(others, damage), together(panics, damage)}
	}
	return []Part{together(parts, damage)}
}

// causes reports whether the first run of a finding had the other part too. A long wait, which may be dismissed, explains no wrong answer.
func (s *Set[V]) causes(cause, other Part) bool {
	seenTogether := slices.Contains(s.Find(cause.Symptom).consequences, other.Symptom)
	return seenTogether && (cause.isSafety() || !other.isSafety())
}

// together joins parts under the name of the gravest: damaged data comes before other violations of safety, and long waits come last.
func together(parts []Part, damage damage) Part {
	gravity := func(p Part) int {
		switch {
		case !p.isSafety():
			return 0
		case p.Symptom != damage.name:
			return 1
		}
		return 2
	}
	slices.SortStableFunc(parts, func(a, b Part) int { return gravity(b) - gravity(a) })

	joined := parts[0]
	for _, part := range parts[1:] {
		joined.Symptoms = append(joined.Symptoms, part.Symptoms...)
		joined.consequences = append(joined.consequences, part.Symptom)
	}
	return joined
}

// byName returns a part for each name that the symptoms have as findings.
func (s *Set[V]) byName(symptoms failure.Failure, damage damage) (parts []Part) {
	for _, symptom := range symptoms {
		name, named := s.nameOf(symptom, symptoms, damage)
		if !named {
			continue
		}

		i := slices.IndexFunc(parts, func(p Part) bool { return p.Symptom == name })
		if i < 0 {
			i = len(parts)
			parts = append(parts, Part{Symptom: name})
		}
		parts[i].Symptoms = append(parts[i].Symptoms, symptom)
	}

	for i, part := range parts {
		parts[i].Symptoms = part.causeFirst()
	}
	return parts
}

// causeFirst moves the check of the symptom that names the part to the front. The name ReplicasDiffer is of no check, and moves nothing.
func (p Part) causeFirst() failure.Failure {
	checks := p.Symptoms.Like(p.Symptom).Checks()
	cause := slices.DeleteFunc(slices.Clone(p.Symptoms), func(s failure.Symptom) bool { return !slices.Contains(checks, s.Check.Name) })
	return append(cause, p.Symptoms.Without(cause.Names())...)
}

// nameOf returns the name of the finding for one symptom of a run. A check as a whole goes with its kinds, and has no name if they belong
// to several findings.
func (s *Set[V]) nameOf(symptom failure.Symptom, all failure.Failure, damage damage) (name string, named bool) {
	var ofKinds []string
	for _, other := range all {
		isKindOfWhole := symptom.Kind == "" && symptom.Exit == nil && other.Kind != "" && other.Check.Name == symptom.Check.Name
		if isKindOfWhole {
			name, _ := s.nameOf(other, all, damage)
			ofKinds = sets.With(ofKinds, name)
		}
	}
	exists := func(name string) bool { return s.Find(name) != nil }
	if swallowed, found := all.SwallowedCause(symptom); found && !exists(symptom.Identity()) {
		return s.nameOf(swallowed, all, damage)
	}

	switch {
	case len(ofKinds) > 1 && slices.ContainsFunc(ofKinds, exists): // each kind goes its own way
		return "", false
	case len(ofKinds) > 0: // the check goes with its gravest kind
		return ofKinds[0], true
	case slices.Contains(damage.signs, symptom.Name()): // it shows the damage itself
		return damage.name, true
	}

	cause, follows := all.CauseOf(symptom)
	if follows && symptom.IsWait() {
		return s.nameOf(cause, all, damage)
	}

	// An earlier run has shown it without the damage.
	for _, f := range s.Findings {
		if failure.Compare(f.Symptom, symptom) == failure.Same || swallowedAlike(f.Symptom, symptom) {
			return f.Symptom, true
		}
	}
	if damage.name != "" && symptom.IsWrongAnswer() {
		return damage.name, true
	}
	return symptom.Identity(), true
}

// swallowedAlike reports whether net/http has swallowed both panics in one function. Their messages often quote different errors of one
// failed disk.
func swallowedAlike(identity string, s failure.Symptom) bool {
	known := failure.Parse(identity)
	return known.IsSwallowed() && failure.Parse(s.Name()).IsSwallowed() && known.Function != "" && known.Function == s.Function
}
