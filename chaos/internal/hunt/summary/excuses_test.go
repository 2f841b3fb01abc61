package summary

import (
	"strings"
	"testing"

	"raftlab/chaos/internal/page/document"
	"raftlab/chaos/internal/record"
)

func TestAHuntCountsEachRunOnceForEachExcuseWithoutAWarning(t *testing.T) {
	silent := record.Excuse{Cause: "no node could lead", Quote: "no leader for 22s"}
	var s Summary
	s.AddExcuses("kill-all", []record.Excuse{silent, silent, {Cause: "a storm", Warning: "a stall"}})
	s.AddExcuses("halves", []record.Excuse{silent})

	console := document.Console(s.whatWasNotCovered()...)
	const want = "in 2 runs, because no node could lead; first in kill-all: no leader for 22s"
	if !strings.Contains(console, "\nnote    expected: 1 kind of ") || !strings.Contains(s.Page(), want) {
		t.Errorf("got %q, and the page %q", console, s.Page())
	}
}
