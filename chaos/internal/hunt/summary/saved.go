package summary

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt/apptable"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/story/diagnosis"
	"raftlab/harness"
)

// The files of a hunt: for a browser, as text, and for programs.
const (
	IndexFile = "index.html"
	PageFile  = "summary.md"
	DataFile  = "hunt.json"
)

const junitFile = "junit.xml"

// saved is hunt.json.
type saved struct {
	record.Versioned
	*Summary
}

// Write writes the summary into dir: for people, for CI, and for programs.
func (s *Summary) Write(dir string) error {
	var junit bytes.Buffer
	data, err := json.MarshalIndent(saved{record.Current(), s}, "", "  ")
	err = errors.Join(err, s.asRun().JUnit(&junit))

	if s.list() != nil {
		err = errors.Join(err, s.writeKnown(dir), s.writeSaved(dir))
	}

	index, unrendered := s.HTML()
	if unrendered == nil {
		err = errors.Join(err, harness.ReplaceFile(dir, IndexFile, index))
	}
	return errors.Join(err, unrendered, harness.ReplaceFile(dir, PageFile, []byte(s.Page())),
		harness.ReplaceFile(dir, junitFile, junit.Bytes()), harness.ReplaceFile(dir, DataFile, append(data, '\n')))
}

// Read returns the summary of a saved hunt.
func Read(dir string) (Summary, error) {
	file, err := harness.OpenFile(dir, DataFile)
	if err != nil {
		return Summary{}, err
	}
	defer file.Close()

	data, err := io.ReadAll(file)
	if err != nil {
		return Summary{}, err
	}
	return Parse(data)
}

// Parse reads the content of DataFile.
func Parse(data []byte) (s Summary, err error) {
	file := saved{Summary: &s}
	err = json.Unmarshal(data, &file)
	err = cmp.Or(file.Check(), err)

	isBroken := func(f *Finding) bool {
		return f == nil || slices.Contains(f.Variants, nil) || slices.Contains(f.Followers, nil) ||
			f.Alone && len(f.Entries) == 0
	}
	if err == nil && (s.Verdict == "" || slices.ContainsFunc(s.Findings, isBroken)) {
		err = errors.New("the verdict or a finding is missing")
	}
	if err != nil {
		return Summary{}, fmt.Errorf("%s cannot be read: %w", DataFile, err)
	}

	s.System = humanize.System(s.System)
	addFormerFacts(s.Findings, data)
	if s.Table != nil {
		addStatuses(s.Table, s.Findings)
		addReservations(s.Table)
	}
	return s, nil
}

// addFormerFacts keeps the commands and the log lines that the hunts up to 770ae26e store beside the story of a finding.
func addFormerFacts(findings []*Finding, data []byte) {
	var former struct {
		Findings []struct{ Commands, Log []string }
	}
	if json.Unmarshal(data, &former) != nil || len(former.Findings) != len(findings) {
		return
	}

	for i, f := range findings {
		f.Facts = append(f.Facts, former.Findings[i].Commands...)
		if len(f.Diagnosis.Log) > 0 { // it has the same lines
			continue
		}
		for _, line := range former.Findings[i].Log {
			f.Diagnosis.Log = append(f.Diagnosis.Log, diagnosis.Line{Text: line})
		}
	}
}

// addReservations completes the hunts up to de35cb05, which have them only in a sentence.
func addReservations(t *apptable.Table) {
	if t.Reservations == nil && strings.Contains(t.Data, "; ") {
		t.Reservations = strings.Split(t.Data, "; ")[1:]
	}
}

// addStatuses completes the cells of the hunts up to 7b0146f0, which have only counts.
func addStatuses(t *apptable.Table, findings []*Finding) {
	for i, c := range t.Cells {
		if c.Status != "" {
			continue
		}

		tally := ledger.Tally{Recovered: c.Proven, TargetIdle: c.Unobserved, FaultUnverified: c.Unproven, SuspectedChecks: c.Failed}
		if findingOf(c, findings) != nil {
			tally.FailedChecks = c.Failed
		}
		t.Cells[i].Status = tally.Status()
		t.BeforeLedger = true
	}
}

// ReadEarlier returns what earlier hunts of a system knew about each entry. Each hunt passes that on for its own list.
func ReadEarlier(dirs []string, system string) map[string]ledger.EarlierResult {
	earlier := map[string]ledger.EarlierResult{}
	for _, dir := range dirs {
		s, err := Read(dir)
		hasLedger := s.Scenarios != nil || s.Table != nil && !s.Table.BeforeLedger
		if err != nil || !hasLedger || s.System != system { // it would change only the order
			continue
		}

		for _, c := range s.list().Cells {
			if past, listed := earlier[c.Name()]; !listed || c.LastTried.After(past.LastRun) {
				hasFailed := c.FailedBefore || c.Suspect || c.Status == ledger.Known && !c.IsScenario()
				earlier[c.Name()] = ledger.EarlierResult{LastRun: c.LastTried, Failed: hasFailed, FailedChecks: slices.Concat(c.Failed, c.Known)}
			}
		}
	}
	return earlier
}
