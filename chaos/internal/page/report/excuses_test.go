package report

import (
	"strings"
	"testing"

	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
)

func TestTheStoryTellsEachExcuseOnce(t *testing.T) {
	var r Run
	r.Verdict = verdict.Pass
	r.Warnings = []string{"a stall in a storm"}
	r.Excuses = []record.Excuse{
		{Cause: "no node could lead", Quote: "no leader for 22s", Verdict: verdict.Pass},
		{Cause: "random faults followed each other without a pause", Quote: "no write for 20s", Verdict: verdict.Pass, Warning: r.Warnings[0]},
	}

	facts := r.Story().Facts
	if len(facts) != 2 || facts[1].Label != "expected" || !strings.Contains(facts[1].Text, "(no node could lead)") {
		t.Errorf("got %+v", facts)
	}
}
