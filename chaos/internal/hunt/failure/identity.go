package failure

import (
	"slices"
	"strings"

	"raftlab/chaos/internal/judge/anomaly"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/internal/sets"
)

// Identity is the same for each run in which one bug shows in the same way. It names a finding, and stands in known.yml: see Name.
func (s Symptom) Identity() string { return s.identity().String() }

func (s Symptom) name() Name { return Name{Check: s.Check.Name, Kind: s.Kind, Function: s.Function} }

func (s Symptom) identity() Name {
	switch {
	case s.Exit != nil && s.Exit.IsWordless():
		return Name{Check: checklist.Healed, Kind: s.Exit.CodeKind()}
	case s.Stall != nil && s.Stall.State != "":
		return Name{Check: checklist.Availability, Kind: s.Stall.Kind(), State: s.Stall.State}
	}
	return s.name().Widened()
}

// Likeness is the result of Compare.
type Likeness int

const (
	Different Likeness = iota
	Sharper            // the identity says too little, and the symptom is one of the things that it may have been
	Vaguer             // the bug behind the identity can cause the symptom, which shows too little to tell
	Same
)

// Compare says whether a symptom is the failure with a stored identity. It also takes the names of earlier releases, with their meaning.
func Compare(identity string, s Symptom) Likeness { return Parse(identity).compare(s) }

// Resembles says whether another symptom is the same failure.
func (s Symptom) Resembles(other Symptom) Likeness { return s.identity().compare(other) }

func (n Name) compare(s Symptom) Likeness {
	isNamed := func(other Name) bool { return other.String() == n.String() } // the message of an assertion may look like several parts
	known := n.Diagnosed()

	switch {
	case isNamed(s.identity()) || slices.ContainsFunc(s.formerNames(), isNamed) || s.hasMessageOf(n):
		return Same
	case known.Explains(s.Diagnosed()):
		return Vaguer
	case isNamed(Name{Check: s.Check.Name}), s.Diagnosed().Explains(known), known.Vague() && s.Diagnosed().Vague():
		return Sharper
	}
	return Different
}

// hasMessageOf finds the error of a stall in a stall of any kind, and an assertion whether or not it has ended its node.
func (s Symptom) hasMessageOf(known Name) bool {
	if s.Stall != nil {
		return slices.Contains(s.Stall.Errors, known.Error)
	}

	fitsFunction := known.Function == "" || known.Function == s.Function
	return fitsFunction && (isReportOf(known, s.name()) || isReportOf(s.name(), known))
}

// isReportOf reports whether a report in a log has the reason of an exit. Its kind begins later in the line, and has no comparisons.
func isReportOf(report, exit Name) bool {
	if report.Check != checklist.Panics || exit.Check != checklist.Healed || report.Kind == "" {
		return false
	}

	isComparison := func(word string) bool { return strings.ContainsAny(word, "<>=") }
	reason := strings.Join(slices.DeleteFunc(strings.Fields(exit.Kind), isComparison), " ")
	return strings.Contains(" "+reason+" ", " "+report.Kind+" ")
}

// AnyOf returns a test for whether a symptom is, or may be, the failure with one of the identities.
func AnyOf(identities []string) func(Symptom) bool {
	return func(s Symptom) bool {
		return slices.ContainsFunc(identities, func(identity string) bool { return Compare(identity, s) >= Vaguer })
	}
}

// Like returns the symptoms that are the same as an identity.
func (f Failure) Like(identity string) Failure {
	return sets.Filter(f, func(s Symptom) bool { return Compare(identity, s) == Same })
}

// Recurs reports whether another run has failed in the same way: it has the gravest symptom of f. The lesser symptoms of one bug differ
// from run to run, because a replica that has lost a write may or may not be read.
func (f Failure) Recurs(other Failure) bool {
	return len(f) > 0 && slices.ContainsFunc(other, f[0].recursAs)
}

func (s Symptom) recursAs(other Symptom) bool {
	likeness := s.Resembles(other)
	return likeness == Same || likeness == Sharper
}

// Kept returns the symptoms with which a smaller run keeps the failure, or nothing. A panic must keep its message. A stale read may become
// a missed write, whose value clients have only replaced too soon to tell; a lost write may not.
func (f Failure) Kept(smaller Failure) Failure {
	if len(f) == 0 {
		return nil
	}

	first := f[0]
	messages := f.kindsOf(first)
	if first.Name() == checklist.Panics && len(messages) > 0 && !messages.Recurs(smaller) {
		return nil
	}

	kept := sets.Filter(smaller, first.recursAs)
	if len(kept) > 0 || first.Diagnosed().Class() != anomaly.StaleRead {
		return kept
	}
	return sets.Filter(smaller, func(s Symptom) bool { return first.Resembles(s) == Vaguer })
}
