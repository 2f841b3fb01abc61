package summary

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/search/known"
	"raftlab/chaos/internal/search/ledger"
	"raftlab/harness"
	"raftlab/internal/sets"
)

// This file says what became of the known findings, and writes the files that a team commits.

// KnownFinding is a finding that the team has accepted.
type KnownFinding struct {
	known.Finding
	Expired bool `json:"expired,omitempty"` // it accepts nothing any more
}

// fate counts the entries of a known finding: all that the list has, those under which it has failed, and those that have passed.
func (t *Table) fate(f KnownFinding) (listed, failed, passed int) {
	for _, c := range slices.Concat(t.Cells, t.Elsewhere) {
		if !f.Lists(c.Name()) || !c.Listed && c.Status == ledger.Untried {
			continue
		}

		listed++
		if slices.Contains(c.Known, f.Check) {
			failed++
		} else if c.Status == ledger.Passed {
			passed++
		}
	}
	return listed, failed, passed
}

func (t *Table) isGone(f KnownFinding) bool {
	listed, _, passed := t.fate(f)
	return listed > 0 && passed == listed
}

// knownChecks returns those that have failed as known.
func (t *Table) knownChecks() (checks []string) {
	for _, c := range t.Cells {
		checks = fault.Union(checks, c.Known)
	}
	return checks
}

// KnownLines returns a sentence for each known finding.
func (t *Table) KnownLines() (lines []string) {
	for _, f := range t.Known {
		listed, failed, passed := t.fate(f)

		var text string
		switch {
		case t.isGone(f):
			text = "no longer occurs: its " + humanize.Count(passed, "entry") + " in this list passed, so you can remove it"
		case f.Expired:
			text = "has passed its last day, " + f.Until + ", and is no longer accepted"
		case failed > 0:
			text = "still fails under " + humanize.Count(failed, "entry")
		case listed == 0:
			text = "names no entry of this list"
		case passed == 0:
			text = "was not judged in this hunt"
		default:
			text = fmt.Sprintf("has not occurred, but only %d of its %s passed", passed, humanize.Count(listed, "entry"))
		}
		if f.Reason != "" {
			text += " (" + strings.Join(strings.Fields(f.Reason), " ") + ")"
		}
		lines = append(lines, fmt.Sprintf("%q %s", f.Check, text))
	}
	return lines
}

// isAcceptable is false for a failure without faults, after which no entry could be judged, and for one that has only suspects.
func (f *Finding) isAcceptable() bool { return f.Standing == Confirmed && len(f.Entries) > 0 }

// writeKnown writes the known findings as the team has written them, and the new ones. A hunt with other flags may still meet one that this
// hunt has not, so it drops none.
func (s *Summary) writeKnown(dir string) error {
	var all []known.Finding
	for _, f := range s.Table.Known {
		all = append(all, f.Finding)
	}

	for _, f := range sets.Filter(s.Findings, (*Finding).isAcceptable) {
		added := known.Finding{Check: f.Symptom}
		for _, entry := range slices.Sorted(slices.Values(f.Entries)) {
			lists := func(other known.Finding) bool { return other.Check == f.Symptom && other.Lists(entry) }
			if !slices.ContainsFunc(all, lists) { // otherwise its last day is over, which only the team may change
				added.Entries = append(added.Entries, known.Pattern(entry))
			}
		}
		if len(added.Entries) > 0 {
			all = append(all, added)
		}
	}
	slices.SortStableFunc(all[len(s.Table.Known):], func(a, b known.Finding) int { return strings.Compare(a.Check, b.Check) })

	text, err := known.Text(all)
	if err != nil {
		return err
	}
	return harness.ReplaceFile(dir, known.FileName, text)
}

// savedDir is the folder of a hunt that has a schedule for each finding.
const savedDir = "findings"

var notInFileName = regexp.MustCompile(`[^\pL\pN]+`)

// writeSaved writes the schedules that a team keeps as regression tests.
func (s *Summary) writeSaved(dir string) (err error) {
	const nameMax = 50
	dir = filepath.Join(dir, savedDir)
	taken := map[string]bool{}

	for _, f := range sets.Filter(s.Findings, (*Finding).isAcceptable) {
		name := strings.Trim(notInFileName.ReplaceAllString(strings.ToLower(humanize.Shorten(f.Symptom, nameMax)), "-"), "-")
		if name == "" || taken[name] {
			name += fmt.Sprint(f.Number)
		}
		taken[name] = true

		text := "# " + humanize.Printable(f.Subject()) + "\n" + f.Schedule
		err = errors.Join(err, os.MkdirAll(dir, 0o755), harness.ReplaceFile(dir, name+".txt", []byte(text)))
	}
	return err
}
