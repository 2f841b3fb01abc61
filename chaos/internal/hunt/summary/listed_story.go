package summary

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt/apptable"
	"raftlab/internal/sets"
)

// This file has the words for the findings of an application.

func (f *Finding) ofLedger() bool { return f.Standing != "" }

// namesStep reports whether the title has the step of the diagram. It has not if a more ordinary fault shows the finding too.
func (f *Finding) namesStep() bool {
	return f.Step != nil && slices.Contains(f.Faults, string(fault.AtStep))
}

// ownStep returns the story of the run that the title and the reason describe, or nil. The step of another run may be another bug.
func (f *Finding) ownStep() *apptable.StepStory {
	if !f.ofLedger() || f.namesStep() || slices.Contains(f.Faults, string(fault.SecondCopy)) {
		return f.Step
	}
	return nil
}

// hint returns the usual fix with the place that explains it, or an empty string.
func (f *Finding) hint() string {
	if f.Fix.Name == "" {
		return ""
	}
	return f.Fix.Advice + " See " + f.Fix.Link()
}

// followersText names what has failed behind the finding. It is empty if nothing has.
func (f *Finding) followersText() string {
	var sentences []string
	if len(f.Consequences) > 0 {
		var quoted []string
		for _, check := range f.Consequences {
			quoted = append(quoted, `"`+check+`"`)
		}
		sentences = append(sentences, "These checks fail only as a consequence: "+humanize.List(quoted)+".")
	}
	for _, follower := range f.Followers {
		sentences = append(sentences, "Probably for the same reason, "+follower.Title+".")
	}
	return strings.Join(sentences, " ")
}

// cause continues the title.
func (f *Finding) cause() string {
	switch {
	case f.namesStep():
		return " if " + f.Step.Condition
	case f.Alone:
		return " after " + f.Entries[0]
	}
	return " " + AfterEntries(f.Entries)
}

// entriesShown limits the further entries in a sentence. The table and known.yml have all.
const entriesShown = 4

func (f *Finding) listedEvidence() string {
	var sentences []string
	switch {
	case f.ofVirtualTime() || f.AwaitsContainers():
		sentences = append(sentences, f.standing())
	case f.Faultless && f.Confirmed():
		sentences = append(sentences, "Every copy would fail the same way, so the hunt stopped.")
	case f.Alone:
		sentences = append(sentences, "This fault alone reproduces it in a fresh copy; a copy without faults passes this check.")
	case f.Confirmed():
		sentences = append(sentences, "No single fault reproduced it in a fresh copy, so it may depend on timing or on earlier faults in its run.")
	case f.IsDismissed():
		sentences = append(sentences, "It did not reproduce in "+humanize.Count(f.Tries, "fresh copy")+", so it is not a finding.")
	case f.isUnexplained():
		sentences = append(sentences, "It did not reproduce in "+humanize.Count(f.Tries, "fresh copy")+". It may be a rare race, so it prevents a PASS.")
	default:
		why := cmp.Or(Excuses[f.Excuse], "no fresh copy has confirmed it or ruled it out")
		sentences = append(sentences, "It is not a finding yet, but it prevents a PASS: "+why+".")
	}

	if f.Alone && len(f.Entries) > 1 {
		others := f.Entries[1:]
		text := strings.Join(others[:min(len(others), entriesShown)], "; ")
		if len(others) > entriesShown {
			text += fmt.Sprintf("; and %d more", len(others)-entriesShown)
		}
		sentences = append(sentences, "It also fails after "+text+".")
	}
	if f.ownStep() != nil && !f.namesStep() {
		sentences = append(sentences, "In the diagram, "+f.Step.Condition+".")
	} else if f.Step != nil && !f.namesStep() {
		sentences = append(sentences, "Another run fails if "+f.Step.Condition+", which may be a different bug.")
	}

	sentences = slices.Concat(sentences, []string{f.followersText()}, f.advice())
	return strings.Join(sets.Without(sentences, ""), " ")
}

// AfterEntries ends a sentence about a failure.
func AfterEntries(blamed []string) string {
	switch len(blamed) {
	case 0:
		return "without any fault"
	case 1:
		return "after " + blamed[0]
	}
	return fmt.Sprintf("after one of %d entries", len(blamed))
}
