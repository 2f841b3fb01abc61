//go:build linux && amd64

package kernel

import (
	"slices"
	"testing"
)

// flawOf says what an entry of the table lacks, or nothing.
func flawOf(c systemCall) string {
	switch {
	case c.name == "":
		return "has no name"
	case c.mark != isWhole && c.mark != isPartial:
		return "is neither whole nor partial"
	case c.mark == isWhole && len(c.gaps) > 0:
		return "is whole, but has a gap"
	case c.mark == isPartial && len(c.gaps) == 0, slices.ContainsFunc(c.gaps, func(g gap) bool { return g.reason == "" }):
		return "is partial without a reason"
	}
	return ""
}

func TestEachCallIsWholeOrSaysWhyNot(t *testing.T) {
	numbers := map[string]int{}
	for number, c := range table {
		isEmpty := c.name == "" && c.handle == nil && c.mark == 0 && c.gaps == nil
		if isEmpty {
			continue
		}

		if flaw := flawOf(c); flaw != "" {
			t.Errorf("%s %s", describeCall(uint64(number)), flaw)
		}
		if other, taken := numbers[c.name]; taken {
			t.Errorf("the calls %d and %d are both named %s", other, number, c.name)
		}
		numbers[c.name] = number
	}

	if len(numbers) == 0 {
		t.Error("the table is empty")
	}
}

func TestEntryWithoutMarkOrReasonHasFlaw(t *testing.T) {
	for i, c := range []systemCall{
		{name: "read", handle: read},
		whole("", read),
		partial("read", read),
		partial("read", read, named("")),
		{name: "read", mark: isWhole, gaps: []gap{missingInProc}},
	} {
		if flawOf(c) == "" {
			t.Errorf("entry %d has passed: %+v", i, c)
		}
	}
}

func TestEachConditionOfFilterLeadsToHandler(t *testing.T) {
	for number := range stopsOnlyIf {
		if table[number].handle == nil {
			t.Errorf("%s has no handler", describeCall(uint64(number)))
		}
	}
}
