package summary

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/record"
	"raftlab/harness"
)

// saved is hunt.json.
type saved struct {
	record.Versioned
	*Summary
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
		err = errors.New("it lacks the verdict or a finding")
	}
	if err != nil {
		return Summary{}, fmt.Errorf("%s cannot be read: %w", DataFile, err)
	}

	if s.Table != nil {
		s.Table.addStatuses(s.Findings)
		s.Table.addReservations()
	}
	return s, nil
}

// addReservations completes the hunts up to de35cb05, which have them only in a sentence.
func (t *Table) addReservations() {
	if t.Reservations == nil && strings.Contains(t.Data, "; ") {
		t.Reservations = strings.Split(t.Data, "; ")[1:]
	}
}

// addStatuses completes the cells of the hunts up to 7b0146f0, which have only counts.
func (t *Table) addStatuses(findings []*Finding) {
	for i, c := range t.Cells {
		if c.Status != "" {
			continue
		}

		tally := ledger.Tally{Recovered: c.Proven, Unobserved: c.Unobserved, Missed: c.Unproven, Suspected: c.Failed}
		if c.finding(findings) != nil {
			tally.Failed = c.Failed
		}
		t.Cells[i].Status = tally.Status()
		t.beforeLedger = true
	}
}

// ReadEarlier returns what earlier hunts of a system knew about each entry. Each hunt passes that on for its own list.
func ReadEarlier(dirs []string, system string) map[string]ledger.Past {
	earlier := map[string]ledger.Past{}
	for _, dir := range dirs {
		s, err := Read(dir)
		hasLedger := s.Scenarios != nil || s.Table != nil && !s.Table.beforeLedger
		if err != nil || !hasLedger || s.System != system { // it would change only the order
			continue
		}

		for _, c := range s.list().Cells {
			if past, listed := earlier[c.Name()]; !listed || c.LastTried.After(past.Tried) {
				hasFailed := c.FailedBefore || c.Suspect || c.Status == ledger.Known && !c.isScenario()
				earlier[c.Name()] = ledger.Past{Tried: c.LastTried, Failed: hasFailed, Checks: slices.Concat(c.Failed, c.Known)}
			}
		}
	}
	return earlier
}
