package summary

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/hunt/huntlist"
	"raftlab/chaos/internal/hunt/known"
	"raftlab/chaos/internal/hunt/retest"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/page/document"
	"raftlab/chaos/schedule"
	"raftlab/harness"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// This file says what became of the known findings, and writes the files that a team commits.

// limitOf says what the acceptance of a cluster's finding may have hidden.
func limitOf(f huntlist.KnownFinding) string {
	text := "; a second bug with this symptom would also count as known"
	if failure.Parse(f.Check).HasMessage() {
		text = "; a second bug with this message would also count as known"
	}
	if len(f.Causes) > 0 {
		text += ", unless a run proves another cause than " + humanize.List(f.Causes)
	}
	if failure.Parse(f.Check).IsStall() {
		text += ", and so would another stall near this one, or a later one of this kind in the same run"
	}
	if len(f.Consequences) > 0 {
		text += "; accepted because it followed: " + listSymptoms(f.Consequences)
	}
	if len(f.Vaguer) > 0 {
		text += "; accepted because it may be this bug: " + listSymptoms(f.Vaguer)
	}
	if f.Weaker != "" {
		text += "; later runs were checked against the weaker model " + f.Weaker
	}
	return text
}

// knownClause ends the reason of a PASS with the limits of the known findings that have occurred.
func (l *Scenarios) knownClause() string {
	var weaker, classes []string
	for _, f := range l.Known {
		if f.Runs > 0 && acceptsClass(f) && len(f.Causes) == 0 {
			classes = sets.With(classes, strconv.Quote(f.Check))
		}
		weaker = sets.Union(weaker, strings.FieldsFunc(f.Weaker, func(r rune) bool { return r == ',' }))
	}

	text := "; the hunt cannot tell a known finding from a second bug with the same symptom"
	if len(weaker) > 0 {
		text += ", and checked only the weaker model " + humanize.List(weaker)
	}
	if len(classes) > 0 {
		text += "; accepted as a whole class: " + listSymptoms(classes)
	}
	return text
}

// acceptsClass reports whether the finding of a cluster would accept many other bugs, under the usual faults.
func acceptsClass(f huntlist.KnownFinding) bool {
	return failure.Parse(f.Check).IsClass() && len(f.Faults.Special()) == 0 && !f.Expired
}

// classWarning says which other bugs such a finding would accept.
func classWarning(f huntlist.KnownFinding) string {
	switch {
	case len(f.Causes) > 0:
		return "this also accepts a failure without a proven cause, even from a new bug that logs no other error"
	case !f.Fits(known.Evidence{WithoutFaults: true}):
		return "under faults, this accepts the whole class of failures, even from a new bug that logs no other error"
	case failure.Parse(f.Check).Kind == string(linearizability.LostWrite):
		return "this accepts every lost write, even from a new bug; narrow it, for example with faults: [power-cut]"
	}
	return "this accepts the whole class of failures, even from a new bug that logs no other error"
}

// KnownLines returns a sentence for each known finding.
func (s *Summary) KnownLines() (lines []string) {
	l := s.list()
	if l == nil {
		return nil
	}

	var load []application.Command
	if s.Table != nil {
		load = s.Table.Load
	}

	for _, f := range l.Known {
		listed, failed, passed := l.Fate(f, load)
		ofCluster := s.Table == nil // whose runs differ with each seed, so that no hunt shows a bug to be gone
		failsElsewhere := func(found *Finding) bool { return found.Confirmed() && slices.Contains(found.Checks, f.Check) }

		var text string
		switch {
		case listed > 0 && passed == listed && !ofCluster && !s.acceptsDoubt(f):
			text = "no longer occurs: its " + humanize.Count(passed, "entry") + " in this list passed, so you can remove it"
		case f.Expired:
			text = "expired after " + f.Until + " and is no longer accepted"
		case s.acceptsDoubt(f):
			text = "still applies"
		case f.Runs > 0:
			text = "still fails, in " + humanize.Count(f.Runs, "run")
		case ofCluster:
			text = "did not occur in this hunt"
		case failed > 0:
			text = "still fails under " + humanize.Count(failed, "entry")
		case f.OnlyHit() && slices.ContainsFunc(s.Findings, failsElsewhere):
			text = "does not cover the new finding"
		case slices.ContainsFunc(s.Findings, failsElsewhere):
			text = "does not list the entries of the new finding"
		case listed == 0:
			text = "matches no entry in this list"
		case passed == 0:
			text = "was not checked in this hunt"
		default:
			text = fmt.Sprintf("did not occur, but only %d of its %s passed", passed, humanize.Count(listed, "entry"))
		}
		if f.Reason != "" {
			text += " (" + strings.Join(strings.Fields(f.Reason), " ") + ")"
		}
		if f.OnlyHit() {
			text = "for the requests that a fault hits " + text
		}
		if len(f.Faults) > 0 {
			text = "under " + humanize.List(humanize.Strings(f.Faults)) + " " + text
		}
		if ofCluster && f.Runs > 0 {
			text += limitOf(f)
		}
		if ofCluster && acceptsClass(f) {
			text += "; warning: " + classWarning(f)
		}
		lines = append(lines, fmt.Sprintf("%q %s", f.Check, text))
	}
	return lines
}

// isAcceptable is false for an application that fails without faults, after which no entry could be judged, or that has only suspects.
func (f *Finding) isAcceptable() bool {
	if !f.ofLedger() {
		return f.Confirmed()
	}
	return f.Standing == Confirmed && len(f.Entries) > 0
}

// accepting returns the known findings that would accept it, beside the listed ones. If one of these has it already, its last day is over,
// which only the team may change.
func (f *Finding) accepting(listed []known.Finding) (added []known.Finding) {
	if !f.ofLedger() {
		return f.acceptingInCluster(listed)
	}

	isListed := func(check, entry string) bool {
		return slices.ContainsFunc(listed, func(other known.Finding) bool {
			return other.Check == check && other.Lists(entry) && (!other.OnlyHit() || slices.Contains(f.Losing, entry))
		})
	}

	losses := known.Finding{Check: f.Symptom, Reason: lossReason, Requests: known.Hit}
	others := known.Finding{Check: f.Symptom}
	for _, entry := range slices.Sorted(slices.Values(f.Entries)) {
		switch {
		case isListed(f.Symptom, entry):
		case slices.Contains(f.Losing, entry):
			losses.Entries = append(losses.Entries, known.Pattern(entry))
		default:
			others.Entries = append(others.Entries, known.Pattern(entry))
		}
	}

	// Which faults lose a request is a matter of timing, so the next hunt would find others. But the team may have chosen its entries.
	isNarrowed := slices.ContainsFunc(listed, func(other known.Finding) bool { return other.Check == f.Symptom && other.OnlyHit() })
	if len(losses.Entries) > 0 && !isNarrowed {
		losses.Entries = []string{known.All}
	}
	return sets.Filter([]known.Finding{losses, others}, func(k known.Finding) bool { return len(k.Entries) > 0 })
}

const lossReason = "a fault may lose the requests that it hits"

// acceptingInCluster lists no scenarios, because any run with the same faults may show the bug.
func (f *Finding) acceptingInCluster(listed []known.Finding) (added []known.Finding) {
	exact := !slices.ContainsFunc(f.AllVariants(), (*Finding).hasInexactNeeds)
	for _, symptom := range f.confirmedSymptoms() {
		evidence, hasEvidence := f.evidenceFor(listed, symptom)
		for _, faults := range f.faultsFor(symptom) {
			k := known.Finding{Check: nameBeside(listed, symptom), Faults: faults, Entries: []string{known.All}}
			k.Exact = exact && len(faults) > 0
			k.Complete = f.ProvesNeeds
			k.Strict = f.ProvesNeeds
			if hasEvidence {
				k = k.Narrowed(evidence)
			}

			hasIt := func(other known.Finding) bool {
				hasFaults := other.Faults.Within(faults) && len(other.Unnamed(faults.Special())) == 0
				return other.Check == k.Check && other.Lists(known.Random) && !other.OnlyHit() && hasFaults && other.Fits(evidence)
			}
			added = append(added, withErrors(k, sets.Filter(slices.Concat(listed, added), hasIt), f.loggedErrors())...)
		}
	}
	return added
}

// evidenceFor returns the evidence of all symptoms that the line for one of them stands for: those of its class, and the vaguer ones.
func (f *Finding) evidenceFor(listed []known.Finding, symptom string) (all known.Evidence, found bool) {
	for _, v := range f.countingVariants() {
		for name, evidence := range v.SymptomEvidence {
			isExplained := failure.Parse(symptom).Diagnosed().Explains(failure.Parse(name).Diagnosed()) && !slices.Contains(f.confirmedSymptoms(), name)
			if isExplained || nameBeside(listed, name) == nameBeside(listed, symptom) {
				all = all.Join(evidence)
				found = true
			}
		}
	}
	return all, found
}

// HasAccepted reports whether the known findings of a cluster stand for all that a finding has shown.
func (l *Scenarios) HasAccepted(f *Finding) bool {
	var valid []known.Finding
	for _, k := range l.Known {
		if !k.Expired {
			valid = append(valid, k.Finding)
		}
	}
	return len(f.acceptingInCluster(valid)) == 0
}

// nameBeside returns the identity of a symptom. The role of its node stays if the team has accepted its class only in another role, or if
// the file is too old to know that all lost writes are one class.
func nameBeside(listed []known.Finding, symptom string) string {
	class := failure.Parse(symptom).Widened().String()
	narrows := func(other known.Finding) bool {
		return other.Check != class && failure.Parse(other.Check).Widened().String() == class || !other.Complete && failure.Parse(symptom).Diagnosed().Loses()
	}
	if slices.ContainsFunc(listed, narrows) {
		return symptom
	}
	return class
}

func (f *Finding) hasInexactNeeds() bool { return len(f.Needs) > 0 && !f.ExactNeeds }

// faultsFor returns the smallest sets of special faults under which runs have shown a symptom. The oldest hunts have no sets.
func (f *Finding) faultsFor(symptom string) []known.Faults {
	variants := f.countingVariants()
	var needs known.Needs
	for _, v := range variants {
		needs = needs.With(symptom, v.Needs[symptom]...)
	}
	all := needs[symptom]
	if len(all) == 0 {
		return []known.Faults{nil}
	}

	for _, v := range variants { // a variant may be a second bug, which needs more than the first
		for _, faults := range v.Needs[symptom] {
			if len(v.ProvenFaults) > 0 && v.ProvenFaults.Within(faults) {
				all = append(all, faults)
			}
		}
	}
	return all
}

// countingVariants returns those that keep the hunt from passing until the team accepts them.
func (f *Finding) countingVariants() []*Finding {
	return sets.Filter(f.AllVariants(), func(v *Finding) bool { return v.Confirmed() || v.isUnexplained() })
}

// confirmedSymptoms returns what a team must accept. A vague symptom needs no line beside one that accepts it.
func (f *Finding) confirmedSymptoms() (names []string) {
	for _, v := range f.countingVariants() {
		if v.ProvesNeeds {
			names = sets.Union(names, slices.Sorted(maps.Keys(v.Needs)))
		} else {
			names = sets.Union(names, v.AllSymptoms())
		}
	}

	all := slices.Clone(names)
	return slices.DeleteFunc(names, func(name string) bool {
		isWholeCheck := !f.ProvesNeeds && name != f.Symptom && name == failure.Parse(f.Symptom).Check
		explains := func(other string) bool {
			vague := failure.Parse(name).Diagnosed()
			return failure.Parse(other).Diagnosed().Explains(vague) && !known.MayHideLoss(other, vague)
		}
		return isWholeCheck || slices.ContainsFunc(all, explains)
	})
}

// acceptBlocks says how to accept the doubts and the new findings.
func (s *Summary) acceptBlocks(dir string) []document.Block {
	hasLines := slices.ContainsFunc(s.doubts(), func(d doubt) bool { return len(d.known) > 0 })
	if s.list() == nil || !hasLines && !slices.ContainsFunc(s.Findings, (*Finding).isAcceptable) {
		return nil
	}

	advice := fmt.Sprintf("to accept the findings for now, commit %s and pass it with --known", filepath.Join(dir, known.FileName))
	blocks := []document.Block{
		document.OnConsole{document.Command{Label: "accept", Text: advice}}, // its path may have spaces
		document.OnPages{document.Say("accept", advice)},
	}

	listsEntries := func(f *Finding) bool { return f.isAcceptable() && len(f.Losing) < len(f.Entries) }
	isOpen := func(c huntlist.Cell) bool { return !huntlist.IsDone(c.Status) }
	if s.Table != nil && slices.ContainsFunc(s.Findings, listsEntries) && slices.ContainsFunc(s.Table.Listed(), isOpen) {
		blocks = append(blocks, document.Say("", "It lists only the entries that have failed so far; hunt with --until list to complete it."))
	}
	return blocks
}

// writeKnown writes the known findings as the team has written them, and the new ones. A hunt with other flags may still meet one that this
// hunt has not, so it drops none.
func (s *Summary) writeKnown(dir string) error {
	all := s.knownFindings()
	for _, f := range sets.Filter(withFollowers(s.Findings), (*Finding).isAcceptable) {
		all = append(all, f.accepting(all)...)
	}
	for _, d := range s.doubts() {
		all = append(all, d.known...)
	}
	if s.Table != nil {
		all = append(all, s.Table.AcceptingShadowed(all)...)
	}
	slices.SortStableFunc(all[len(s.list().Known):], func(a, b known.Finding) int { return strings.Compare(a.Check, b.Check) })

	text, err := known.Text(all)
	if err != nil {
		return err
	}
	return harness.ReplaceFile(dir, known.FileName, text)
}

// SavedDir is the folder of a hunt that has a schedule for each finding. A project keeps those of its fixed bugs under the same name.
const SavedDir = "findings"

var notInFileName = regexp.MustCompile(`[^\pL\pN]+`)

// writeSaved writes the schedules that a team keeps as regression tests.
func (s *Summary) writeSaved(dir string) (err error) {
	const nameMax = 50
	dir = filepath.Join(dir, SavedDir)
	taken := map[string]bool{}

	for _, f := range sets.Filter(s.Findings, (*Finding).isAcceptable) {
		name := strings.Trim(notInFileName.ReplaceAllString(strings.ToLower(humanize.Shorten(f.Symptom, nameMax)), "-"), "-")
		if name == "" || taken[name] {
			name += fmt.Sprint(f.Number)
		}
		taken[name] = true

		text := "# " + humanize.Printable(f.Subject()) + "\n" + f.Regression()
		err = errors.Join(err, os.MkdirAll(dir, 0o755), harness.ReplaceFile(dir, name+".txt", []byte(text)))
	}
	return err
}

// Regression returns the schedule of a finding as a regression test. That of an application names its check and its entries.
func (f *Finding) Regression() string {
	saved, err := schedule.ParseSchedule(strings.NewReader(f.Schedule))
	if err != nil {
		return f.Schedule
	}
	if !f.ofLedger() {
		failed, _ := verdict.ReadResult(f.Dir) // the run of a shard may be on another machine; each fault then needs its evidence
		saved.Model = f.JudgedBy
		return retest.Guard(saved, failed, f.Symptom).String()
	}

	saved.Check = f.Symptom
	saved.Entries = f.Entries
	if f.Alone {
		saved.Entries = f.Entries[:1]
	}
	return saved.String()
}
