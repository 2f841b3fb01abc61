package failure

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/observe/panics"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/chaos/internal/story/diagnosis"
	"raftlab/internal/sets"
)

// Identity is the same for each run in which one bug shows in the same way. It names a finding, and stands in known.yml:
//
//	linearizable: stale-read                          the class of a violation, without the role of the node
//	everything healed: checksum mismatch in the log   the message of an exit
//	everything healed: exit code 139                  an exit whose last message is not its reason
//	no panic in any log: panic … nil (in main.apply)  a panic or an exception, and its function
//	no endless loop: main.apply                       the function of a loop
//	availability: no-leader (candidate)               a stall, and the state of the stuck node
func (s Symptom) Identity() string {
	switch {
	case s.Diagnosed() != "":
		return ofRegisters + string(s.Diagnosed().Class())
	case s.isWordless():
		return ofExits + codeOf(*s.Exit)
	case s.Stall != nil && s.Stall.State != "":
		return fmt.Sprintf("%s%s (%s)", ofStalls, s.Stall.Kind(), s.Stall.State)
	}
	return s.Name()
}

// These begin identities.
const (
	ofStalls = checklist.Availability + ": "
	ofExits  = checklist.Healed + ": "
	ofPanics = checklist.Panics + ": "
	ofLoops  = checklist.Loops + ": "
)

func codeOf(exit diagnosis.Exit) string { return fmt.Sprintf("exit code %d", exit.Code) }

// isWordless reports whether a node has ended without giving a reason.
func (s Symptom) isWordless() bool {
	return s.Exit != nil && (s.Exit.Kind() == "" || s.Exit.Graceful || s.Exit.Routine)
}

// HasMessage reports whether an identity has a message or a function. Up to 126c3f8e, that of a stall could have a line of the log.
func HasMessage(identity string) bool {
	isReason := strings.HasPrefix(identity, ofExits) && !strings.HasPrefix(identity, ofExits+"exit code ")
	isReport := slices.ContainsFunc([]string{checklist.Panics, checklist.Assertions, checklist.ServerErrors, checklist.Loops}, func(check string) bool {
		return strings.HasPrefix(identity, check+": ")
	})
	return isReason || isReport || errorOfStall(identity) != ""
}

// IsClass reports whether an identity fits many bugs: it has no function and no words of the store, or it fits each loop below a function.
func IsClass(identity string) bool {
	_, function := panics.Unnamed(identity)
	return !HasMessage(identity) || strings.HasPrefix(identity, ofLoops) || function == "" && panics.OfLanguage.MatchString(identity)
}

func errorOfStall(identity string) string {
	stall, isStall := strings.CutPrefix(identity, ofStalls)
	if !isStall {
		return ""
	}
	_, words, _ := strings.Cut(stall, ": ")
	return words
}

// Likeness is the result of Compare.
type Likeness int

const (
	Different Likeness = iota
	Sharper            // the identity says too little, and the symptom is one of the things that it may have been
	Vaguer             // the bug behind the identity can cause the symptom, which shows too little to tell
	Same
)

// Compare says whether a symptom is the failure with an identity. It also takes the names of earlier releases, with their meaning.
func Compare(identity string, s Symptom) Likeness {
	known := Diagnosed(identity)
	switch {
	case identity == s.Identity() || slices.Contains(s.formerNames(), identity) || s.hasMessageOf(identity) || s.loopsIn(identity):
		return Same
	case known.Explains(s.Diagnosed()):
		return Vaguer
	case identity == s.Check.Name, s.Diagnosed().Explains(known), known.Vague() && s.Diagnosed().Vague():
		return Sharper
	}
	return Different
}

// formerNames returns the names under which earlier releases have known the symptom.
func (s Symptom) formerNames() []string {
	withoutFunction, function := panics.Unnamed(s.Name()) // as in 126c3f8e and earlier
	names := []string{s.Name(), withoutFunction}
	if short := s.shortRustName(); short != "" {
		names = append(names, short, panics.Named(short, function))
	}
	if s.Check.Name == checklist.Availability {
		names = append(names, s.Check.Name)
	}
	if s.Kind == liveness.RefusedWrites { // b8737008 and earlier do not tell these apart
		names = append(names, ofStalls+string(liveness.NoCommit))
	}

	switch {
	case s.Exit == nil:
	case s.Exit.Kind() == "":
		names = append(names, s.Check.Name)
	default:
		for _, kind := range append(s.Exit.FormerKinds(), humanize.Printable(s.Exit.Kind())) {
			names = append(names, ofExits+kind)
		}
	}
	return names
}

// shortRustName returns the name that 770ae26e and earlier have given to a panic of Rust, whose path counted among its eight words. It
// is empty if these words tell too little.
func (s Symptom) shortRustName() string {
	const wordsMax = 8

	kind, function := panics.Unnamed(s.Kind)
	words := strings.Fields(kind)
	if s.Check.Name != checklist.Panics || !strings.HasPrefix(kind, "panicked at ") || len(words) <= wordsMax {
		return ""
	}

	hasMessage := slices.Contains(words[:wordsMax-1], "rs")
	if !hasMessage && function == "" {
		return ""
	}
	return ofPanics + strings.Join(words[:wordsMax], " ")
}

// LacksFunction reports whether an identity has only a message that many bugs share, although the symptom shows its function.
func LacksFunction(identity string, s Symptom) bool {
	_, known := panics.Unnamed(identity)
	kind, function := panics.Unnamed(s.Kind)
	if known != "" || function == "" || !HasMessage(identity) || s.Stall != nil {
		return false
	}

	endsWithFunction := strings.HasSuffix(identity, " in "+strings.Join(wordOfName.FindAllString(function, -1), " ")) // as a sanitizer's does
	isCutPath := strings.Contains(identity, "panicked at ") && !strings.Contains(identity, " rs ")
	return panics.OfLanguage.MatchString(kind) && !endsWithFunction || isCutPath
}

var wordOfName = regexp.MustCompile(`[\pL\pN]+`)

// loopsIn accepts each function on the stack, because it is chance whether the lab meets a loop in one of its calls.
func (s Symptom) loopsIn(identity string) bool {
	function, isLoop := strings.CutPrefix(identity, ofLoops)
	return isLoop && slices.Contains(s.Callers, function)
}

// hasMessageOf finds the error of a stall in a stall of any kind, and an assertion whether or not it has ended its node.
func (s Symptom) hasMessageOf(identity string) bool {
	if s.Stall != nil {
		return slices.Contains(s.Stall.Errors, errorOfStall(identity))
	}

	known, knownFunction := panics.Unnamed(identity)
	shown, function := panics.Unnamed(s.Name())
	fitsFunction := knownFunction == "" || knownFunction == function
	return fitsFunction && (isReportOf(known, shown) || isReportOf(shown, known))
}

// isReportOf reports whether a report in a log has the reason of an exit. Its kind begins later in the line, and has no comparisons.
func isReportOf(report, exit string) bool {
	words, isReport := strings.CutPrefix(report, ofPanics)
	reason, isExit := strings.CutPrefix(exit, ofExits)
	if !isReport || !isExit {
		return false
	}

	isComparison := func(word string) bool { return strings.ContainsAny(word, "<>=") }
	reason = strings.Join(slices.DeleteFunc(strings.Fields(reason), isComparison), " ")
	return strings.Contains(" "+reason+" ", " "+words+" ")
}

// Widened returns the identity for a name that may have the role of a node.
func Widened(name string) string {
	if kind := Diagnosed(name); kind != "" {
		return ofRegisters + string(kind.Class())
	}
	return name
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
	likeness := Compare(s.Identity(), other)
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
	if len(kept) > 0 || first.Diagnosed().Class() != diagnosis.StaleRead {
		return kept
	}
	return sets.Filter(smaller, func(s Symptom) bool { return Compare(first.Identity(), s) == Vaguer })
}
