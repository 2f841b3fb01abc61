package verdict

import (
	"strings"
	"testing"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/chain"
	"raftlab/harness"
)

func TestAnElectionInWhichNoClientTriedLeavesTheTimeWithoutAWriteUnmeasured(t *testing.T) {
	elects := func(r *Record) {
		from := r.Faults[0].From
		r.Observed.Leaderless = []harness.Interval{{From: from, To: from + 3*time.Second}}
	}

	calm, _ := healthy(t).chain(chain.Span{}).judged()
	elected, _ := healthy(t).chain(chain.Span{}).with(elects).judged()
	if calm.WithoutWrite == 0 || elected.WithoutWrite != 0 {
		t.Errorf("got %v without an election and %v with one; want a time, and none", calm.WithoutWrite, elected.WithoutWrite)
	}
}

func TestTheConsoleHasTheFiguresOfTheSummary(t *testing.T) {
	var r Result
	r.Faults = make([]fault.Record, 1)
	r.Gaps = []harness.Interval{{To: time.Second}, {From: 5 * time.Second, To: 7 * time.Second}}
	r.WithoutWrite = 3 * time.Second

	got := strings.Join(r.Lines(), "\n")
	if !strings.Contains(got, "longest no leader for 2s, from 5.0s; no write for 3s") {
		t.Errorf("got\n%s", got)
	}
}
