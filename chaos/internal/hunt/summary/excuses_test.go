package summary

import (
	"strings"
	"testing"

	"raftlab/chaos/internal/judge/verdict"
)

func TestAHuntCountsEachRunOnceForEachExcuseWithoutAWarning(t *testing.T) {
	silent := verdict.Excuse{Cause: "no node could lead", Quote: "no leader for 22s"}
	var s Summary
	s.AddExcuses("kill-all", []verdict.Excuse{silent, silent, {Cause: "a storm", Warning: "a stall"}})
	s.AddExcuses("halves", []verdict.Excuse{silent})

	var console strings.Builder
	s.printUncovered(&console)
	const want = "in 2 runs, because no node could lead; first in kill-all: no leader for 22s"
	if !strings.HasPrefix(console.String(), "excused 1 kind of ") || !strings.Contains(s.head(), want) {
		t.Errorf("got %q, and the page %q", console.String(), s.head())
	}
}
