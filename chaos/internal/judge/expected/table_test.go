package expected

import (
	"testing"

	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/duty"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
)

func TestTheTimesThatCountForNoWaitAreThoseOfTheRuleOfProgress(t *testing.T) {
	var causes duty.Cause
	for _, r := range For(&record.Record{}, nil, nil).Rules {
		if r.lacks == nil && r.verdicts[checklist.Waits] == verdict.Pass {
			causes |= r.during
		}
	}
	if causes != duty.Progress {
		t.Errorf("the table and duty.Progress differ in the causes %b", causes^duty.Progress)
	}
}
