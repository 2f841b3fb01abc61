package summary

import (
	"fmt"
	"slices"
	"strings"

	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/hunt/known"
	"raftlab/chaos/internal/page/document"
	"raftlab/internal/sets"
)

// This file says how the known.yml of a team must change to accept the new findings of a cluster.

// loggedErrors returns those of all variants.
func (f *Finding) loggedErrors() (errors []string) {
	for _, v := range f.AllVariants() {
		errors = sets.Union(errors, v.Errors)
	}
	slices.Sort(errors)
	return errors
}

// withErrors returns what a file lacks to accept a symptom with these errors: nothing, a longer form of a line that it has for the
// symptom, or else the new line.
func withErrors(line known.Finding, present []known.Finding, errors []string) []known.Finding {
	listsAll := func(k known.Finding) bool { return len(k.Unlisted(errors)) == 0 }
	if slices.ContainsFunc(present, listsAll) {
		return nil
	}

	if len(present) > 0 {
		line = present[len(present)-1]
	}
	line.Errors = slices.Concat(line.Errors, line.Unlisted(errors))
	return []known.Finding{line}
}

// knownChangeBlocks has the lines that the file of the team lacks. A team without a file takes the whole one.
func (s *Summary) knownChangeBlocks() (blocks []document.Block) {
	if s.Scenarios == nil || len(s.Scenarios.Known) == 0 {
		return nil
	}

	listed := s.knownFindings()
	var needed []known.Finding
	for _, f := range sets.Filter(s.Findings, (*Finding).isAcceptable) {
		needed = append(needed, f.accepting(slices.Concat(listed, needed))...)
	}

	for _, line := range known.Merged(needed) {
		blocks = append(blocks, document.Say("accept", adviceFor(line, listed)), document.Code{known.Line(line)})
	}
	return append(blocks, s.narrowingBlocks()...)
}

// narrowingBlocks has a replacement for each line of the team that accepts more than hunts have seen.
func (s *Summary) narrowingBlocks() (blocks []document.Block) {
	for _, f := range s.Scenarios.Known {
		if f.Expired || isNameOfDoubt(f.Check) {
			continue
		}

		// A failure without faults may already be a second bug, and only the team knows which one it has accepted.
		isInDoubt := f.Evidence.WithoutFaults && f.NeedsFault == nil
		narrowed := f.Narrowed(known.Evidence{Causes: f.Evidence.Causes})
		if isInDoubt {
			narrowed = f.Narrowed(known.Evidence{})
		}

		var advice string
		switch {
		case narrowed.IsLike(f.Finding):
			continue
		case isInDoubt:
			advice = "has accepted a failure without any fault. If that is your bug, add needs-fault: false. If your bug needs a fault"
		case narrowed.NeedsFault != f.NeedsFault:
			advice = "also accepts this failure without any fault. If your bug needs one"
		default:
			advice = "accepts this failure with any cause. To accept only what this hunt has proven"
		}
		blocks = append(blocks, document.Say("narrow", fmt.Sprintf("%q %s, replace it with:", f.Check, advice)), document.Code{known.Line(narrowed)})
	}
	return blocks
}

// adviceFor says how a needed line differs from the listed one that it resembles.
func adviceFor(line known.Finding, listed []known.Finding) string {
	needed := failure.Parse(line.Check)

	for _, old := range listed {
		if old.IsLike(line) && len(old.Unlisted(line.Errors)) > 0 {
			return fmt.Sprintf("%q does not list the error %q. If that error is harmless or belongs to the bug you accepted, "+
				"replace it with:", old.Check, old.Unlisted(line.Errors)[0])
		}
	}

	for _, old := range listed {
		was := failure.Parse(old.Check)
		isRenamed := needed.Function != "" && was != needed && was.Check == needed.Check && strings.HasPrefix(needed.Kind, was.Kind)
		if isRenamed {
			return fmt.Sprintf("%q does not name the function that failed. If this is the bug you accepted, "+
				"replace it with:", old.Check)
		}
	}

	for _, old := range sets.Filter(listed, func(old known.Finding) bool { return old.Check == line.Check }) {
		switch {
		case line.NeedsFault != nil && !old.Fits(known.Evidence{WithoutFaults: !*line.NeedsFault}):
			return fmt.Sprintf("%q needs a fault, but this failure came without one. To accept it too, add:", old.Check)
		case !old.Fits(known.Evidence{Causes: line.Causes}):
			return fmt.Sprintf("%q has another cause than this failure. To accept it too, add:", old.Check)
		}
	}

	return "or add this to the findings in your file:"
}
