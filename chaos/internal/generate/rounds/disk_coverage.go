package rounds

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"raftlab/chaos/internal/humanize"
	"raftlab/internal/sets"
)

// DiskCoverage is how far the sweep of a hunt has come. Its counts include the earlier hunts that it continues.
type DiskCoverage struct {
	Trials int `json:"rounds"` // of this hunt alone
	// Calls counts the distinct calls that the store has made. One is tried if a fault has met it in any phase.
	Calls      int `json:"calls"`
	CallsTried int `json:"calls_tried"`
	// Faults counts each fault at each call in each phase.
	Faults      int `json:"faults"`
	FaultsTried int `json:"faults_tried"`

	Missing []string   `json:"missing_phases,omitempty"` // in which no trial has seen a call
	List    []DiskCall `json:"list,omitempty"`           // empty if the summary of a shard had no room for it
}

// DiskCall is one call in one phase, with the words of its faults.
type DiskCall struct {
	Phase   string   `json:"phase"`
	Call    string   `json:"call"`
	Tried   []string `json:"tried,omitempty"`
	Earlier []string `json:"earlier,omitempty"` // that only earlier hunts have tried
	Untried []string `json:"untried,omitempty"`
}

// nameOf returns the name by which shards divide the targets.
func nameOf(phase, call, fault string) string {
	return fmt.Sprintf("%s at %s in %s", fault, call, phase)
}

// Coverage returns what the sweep has learned and tried.
func (s *Sweep) Coverage() *DiskCoverage {
	c := &DiskCoverage{Trials: s.trials}
	seen := map[*phase]bool{}
	for t := range s.known {
		seen[t.phase] = true
		entry := DiskCall{Phase: t.phase.name, Call: t.call.String(), Untried: []string{string(t.fault)}}
		if s.tried[t] {
			entry.Tried = entry.Untried
		}
		c.List = append(c.List, entry)
	}
	for _, p := range phases {
		if !seen[p] {
			c.Missing = append(c.Missing, p.name)
		}
	}

	// A call that no hunt has tried is not passed on, because the store may have changed.
	for _, old := range s.earlier.list() {
		if done := slices.Concat(old.Tried, old.Earlier); len(done) > 0 {
			c.List = append(c.List, DiskCall{Phase: old.Phase, Call: old.Call, Earlier: done})
		}
	}
	return c.counted()
}

func (c *DiskCoverage) list() []DiskCall {
	if c == nil {
		return nil
	}
	return c.List
}

// done returns the names of the targets at which the next hunt need not aim. The coverage may be nil.
func (c *DiskCoverage) done() map[string]bool {
	names := map[string]bool{}
	for _, entry := range c.list() {
		for _, word := range slices.Concat(entry.Tried, entry.Earlier) {
			names[nameOf(entry.Phase, entry.Call, word)] = true
		}
	}
	return names
}

// counted merges the entries for the same call and phase, and raises the counts to those of the list.
func (c *DiskCoverage) counted() *DiskCoverage {
	merged := map[[2]string]DiskCall{}
	for _, entry := range c.List {
		key := [2]string{entry.Phase, entry.Call}
		entry.Tried = sortedUnion(entry.Tried, merged[key].Tried)
		entry.Earlier = sets.Except(sortedUnion(entry.Earlier, merged[key].Earlier), entry.Tried)
		entry.Untried = sets.Except(sortedUnion(entry.Untried, merged[key].Untried), slices.Concat(entry.Tried, entry.Earlier))
		merged[key] = entry
	}
	c.List = slices.SortedFunc(maps.Values(merged), func(a, b DiskCall) int {
		return cmp.Or(cmp.Compare(a.Phase, b.Phase), cmp.Compare(a.Call, b.Call))
	})

	calls := map[string]bool{}
	callsTried := map[string]bool{}
	var tried, untried int
	for _, entry := range c.List {
		done := len(entry.Tried) + len(entry.Earlier)
		tried += done
		untried += len(entry.Untried)
		calls[entry.Call] = true
		if done > 0 {
			callsTried[entry.Call] = true
		}
	}

	c.Calls = max(c.Calls, len(calls))
	c.CallsTried = max(c.CallsTried, len(callsTried))
	c.Faults = max(c.Faults, tried+untried)
	c.FaultsTried = max(c.FaultsTried, tried)
	return c
}

func sortedUnion(a, b []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}

// Join returns the coverage of two shards. Either may be nil. If one lacks its list, the counts are those of the better one.
func (c *DiskCoverage) Join(other *DiskCoverage) *DiskCoverage {
	if c == nil || other == nil {
		return cmp.Or(c, other)
	}

	sum := &DiskCoverage{
		Trials: c.Trials + other.Trials, Missing: sets.Intersect(c.Missing, other.Missing), List: slices.Concat(c.List, other.List),
		Calls: max(c.Calls, other.Calls), CallsTried: max(c.CallsTried, other.CallsTried),
		Faults: max(c.Faults, other.Faults), FaultsTried: max(c.FaultsTried, other.FaultsTried),
	}
	return sum.counted()
}

// WithoutNames returns a coverage that needs little room.
func (c *DiskCoverage) WithoutNames() *DiskCoverage {
	short := *c
	short.List = nil
	return &short
}

func (c *DiskCoverage) String() string {
	if c.Calls == 0 {
		return humanize.Count(c.Trials, "attempt") + " saw no disk call that modifies a file"
	}
	return fmt.Sprintf("%s of %s tried; %s of %s of fault, call and phase", humanize.Thousands(c.CallsTried),
		humanize.Count(c.Calls, "call"), humanize.Thousands(c.FaultsTried), humanize.Count(c.Faults, "combination"))
}
