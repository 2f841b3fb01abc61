package summary

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt/failure"
	"raftlab/internal/host/ownname"
	"raftlab/internal/sets"
)

// withMax is the number of commands and settings that a title names. More remain mostly by chance, because a run without one of them has
// other timing, and can miss a race.
const withMax = 2

// Heading is the whole title, with its number.
func (f *Finding) Heading() string {
	word := "Finding"
	if f.ofVirtualTime() {
		word = "Virtual-time artifact"
	} else if !f.Confirmed() {
		word = "Unconfirmed failure"
	}
	return fmt.Sprintf("%s %d: %s", word, f.Number, f.Subject())
}

// faultsProven reports whether shrinking has shown that the finding needs each of its faults.
func (f *Finding) faultsProven() bool { return len(sets.Intersect(f.Faults, f.Unproven)) == 0 }

// Subject is the title without its number. It names only what shrinking has shown to be needed.
func (f *Finding) Subject() string {
	what := cmp.Or(strings.TrimSuffix(f.Title, "."), "FAIL of "+humanize.List(f.Checks))
	if f.ofLedger() {
		return what + f.cause()
	}
	if f.Step != nil {
		return what + " if " + f.Step.Condition
	}

	parts := []string{what}
	// Shrinking may have kept a fault for a later symptom, or because the symptom has another name without it.
	eventsLackFaults := f.Diagnosis.BeforeFaults && len(f.Faults) > 0
	if !eventsLackFaults && (f.faultsProven() || f.isCrowded() || slices.Contains(f.Faults, string(fault.AtStep))) {
		parts = append(parts, f.faultsText())
	}

	switch with := sets.Except(f.With, f.Unproven); {
	case len(with) > withMax:
		parts = append(parts, fmt.Sprintf("with %d settings or commands", len(with)))
	case len(with) > 0:
		parts = append(parts, "with "+humanize.List(with))
	}
	if f.NeedsValues {
		parts = append(parts, "with "+f.values())
	}
	return strings.Join(parts, ", ")
}

func (f *Finding) values() string { return "values of " + humanize.Size(uint64(f.ValueSize)) }

func (f *Finding) faultsText() string {
	switch {
	case f.Step != nil:
		return "if " + f.Step.Condition
	case slices.Contains(f.Faults, string(fault.AtStep)):
		return "after several step faults, none of which has triggered it alone yet"
	case len(f.Entries) == 1:
		return "after " + f.Entries[0]
	case f.isCrowded():
		return "after random faults"
	case len(f.RoundFaults) > 0:
		return "in a run with " + faultsInWords(f.RoundFaults)
	case slices.Equal(f.Faults, []string{string(fault.Chain)}):
		return "under forced leader changes"
	case len(f.Faults) > 0:
		return "under " + faultsInWords(f.Faults)
	case f.Background:
		return "with only latency or idle clients"
	}
	return "even without faults"
}

// faultsInWords lists some of Finding.Faults.
func faultsInWords(names []string) string {
	words := slices.Clone(names)
	if i := slices.Index(words, string(fault.Chain)); i >= 0 {
		words[i] = "faults in a fixed order"
	}
	return humanize.Faults(words)
}

// circumstances says what tells a variant from the others.
func (f *Finding) circumstances() string {
	text := "A variant " + f.faultsText()
	if len(f.Settings) > withMax {
		text += ", with " + humanize.Count(len(f.Settings), "setting")
	} else if len(f.Settings) > 0 {
		text += ", with " + humanize.List(f.Settings)
	}
	if f.Workload != "" {
		text += ", in the " + f.Workload + " workload"
	}

	switch {
	case !f.Confirmed():
		text += " (not confirmed)"
	case !f.faultsProven() && f.Step == nil:
		text += " (not shrunk)"
	}
	return text
}

// Evidence says how often the finding has appeared, what that proves, and what the user can do about it.
func (f *Finding) Evidence() string {
	if f.ofLedger() {
		return f.listedEvidence()
	}

	seen := fmt.Sprintf("First seen after %v; seen in %s.", f.After.Round(time.Second), humanize.Count(f.Runs, "run"))
	sentences := slices.Concat([]string{seen, "It " + f.Repetitions() + ".", f.standing()}, f.otherRuns(), f.tries(), f.advice())
	return strings.Join(sets.Without(sentences, ""), " ")
}

// standing says why a finding counts or does not count. It is empty if the repetitions say it all.
func (f *Finding) standing() string {
	switch {
	case f.ofVirtualTime():
		return "It occurs without faults, but not in containers, so it is not a finding. The run's \"not covered\" notes may explain it."
	case f.AwaitsContainers():
		return "It occurs without faults and was not rerun in containers, so virtual time may be to blame. It is not a finding yet, but it prevents a PASS."
	case f.Repeated > 0:
		return ""
	case f.Safety && f.Tries == 0:
		return "The recorded run proves the violation."
	case f.Safety:
		return "The recorded run proves the violation, which is timing-dependent."
	case f.VirtualWait:
		return "It still counts, because a busy machine cannot cause a stall in virtual time."
	case f.isPersistent():
		return "It is not a finding, but it prevents a PASS: " + Excuses[cmp.Or(f.Excuse, Overloaded)] + "."
	case f.IsDismissed():
		return "A busy machine can stall clients, so this is not a finding."
	case f.isUnexplained():
		return "It may be a rare race, so it prevents a PASS."
	}
	return "A stall counts as a finding only once it reproduces. Until then, it prevents a PASS."
}

// otherRuns returns the sentences about further symptoms and variants.
func (f *Finding) otherRuns() (sentences []string) {
	if f.OnlyOrdinary {
		sentences = append(sentences, "It was found by a rerun in real time.")
	}
	if also := sets.Except(f.Also, f.Consequences); len(also) > 0 {
		sentences = append(sentences, "Its run also failed "+listSymptoms(also)+", which is a separate finding but may have the same cause.")
	}

	further := f.Consequences
	for _, v := range f.Variants {
		further = sets.Union(further, v.AllSymptoms())
	}
	if further = sets.Except(further, f.Symptoms); len(further) > 0 {
		sentences = append(sentences, "Its other runs also failed "+listSymptoms(further)+", which may be a consequence.")
	}

	if len(f.Variants) > 0 {
		sentences = append(sentences, "It has "+humanize.Count(len(f.Variants), "more variant")+", possibly with other causes.")
	}
	if f.Unlisted > 0 {
		sentences = append(sentences, "The variants of "+humanize.Count(f.Unlisted, "run")+" are not listed.")
	}
	return sentences
}

// symptomsMax limits a list of symptoms in a sentence. Damaged data can fail a dozen kinds of checks.
const symptomsMax = 6

func listSymptoms(names []string) string {
	if len(names) <= symptomsMax {
		return humanize.List(names)
	}
	return fmt.Sprintf("%s and %d more", humanize.List(names[:symptomsMax-1]), len(names)-symptomsMax+1)
}

// tries returns the sentences about shrinking and about real time.
func (f *Finding) tries() (sentences []string) {
	if f.Shrunk != "" {
		sentences = append(sentences, "Shrunk "+f.Shrunk+".")
	}
	if f.isCrowded() {
		sentences = append(sentences, fmt.Sprintf("Its random faults consist of %d actions, and shrinking did not determine which are needed.", f.StormActions))
	} else if len(f.Unproven) > 0 && f.Step == nil {
		sentences = append(sentences, "Its run has "+faultsInWords(f.Unproven)+", but shrinking did not determine what is needed.")
	}
	if f.ShrinkingCut {
		sentences = append(sentences, "Shrinking ran out of time; continue with "+ownname.Command()+" shrink.")
	}
	if f.Ordinary != nil && f.Confirmed() {
		sentences = append(sentences, "It "+strings.TrimSuffix(f.Ordinary.String(), ".")+".")
	}
	return sentences
}

// advice returns the sentences for a user whose system promises less than the hunt has asked.
func (f *Finding) advice() (sentences []string) {
	if f.ValueSize > 0 && !f.NeedsValues {
		sentences = append(sentences, "Its run has "+f.values()+", and shrinking did not determine whether they are needed.")
	}
	if f.PosixDisk {
		sentences = append(sentences, "Its power cuts hit a disk that loses directory entries unless the directory is fsynced (names=posix).")
	}
	if f.Model != "" {
		sentences = append(sentences, "If the system guarantees less, set model: "+f.Model+".",
			"Unless you set a model, the hunt continues with this one.")
	}

	mayBeNeedless := len(f.Faults) > 1 && !f.faultsProven() || len(f.RoundFaults) > 1 || f.isCrowded()
	switch {
	case !f.needsPromise() || !f.Confirmed():
	case f.Promise == "durability":
		sentences = append(sentences, "A kill may trigger it as well as a power cut; hunt with --not-promised durability to find out.")
	case mayBeNeedless:
		sentences = append(sentences, fmt.Sprintf(
			"One fault assumes the %s guarantee; hunt with --not-promised %[1]s to see whether the others are enough.", f.Promise))
	default:
		sentences = append(sentences, "If the system does not guarantee this, set not-promised: "+f.Promise+".")
	}
	return sentences
}

// needsPromise reports whether each variant has a fault that needs the promise of the example. Lost data explains no symptom that has a bug
// of its own, such as a read at a new leader: the fault has only caused an election.
func (f *Finding) needsPromise() bool {
	showsWithout := func(v *Finding) bool { return v.Confirmed() && v.Promise != f.Promise }
	isIndependent := func(name string) bool {
		return failure.Parse(name).Widened().String() == f.Symptom && failure.Parse(name).Diagnosed().Independent()
	}
	onlyElection := (failure.Parse(f.Symptom).Diagnosed().Independent() || slices.ContainsFunc(f.Symptoms, isIndependent)) && f.Promise != "clocks"

	return f.Promise != "" && !onlyElection && !slices.ContainsFunc(f.Variants, showsWithout)
}
