package judge

import (
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/record"
	"raftlab/internal/harness/control"
)

func TestAnOutageHasOneValueWithOrWithoutAMajority(t *testing.T) {
	for _, text := range []string{"bridge n2", "crash all"} {
		r, _ := healthy(t).inject(text).refuseWrites().judged()
		console := strings.Join(r.Lines(), "\n")
		if r.WithoutWrite != r.Served.LongestGap || !strings.Contains(console, "longest outage "+humanize.Duration(r.WithoutWrite).String()) {
			t.Errorf("%s: got %v, %v and\n%s", text, r.WithoutWrite, r.Served.LongestGap, console)
		}
		if r.WithoutWrite < 39*time.Second {
			t.Errorf("%s: got %v, but writes failed for 39 s", text, r.WithoutWrite)
		}
	}
}

func TestAnElectionInWhichNoClientTriedIsAnOutage(t *testing.T) {
	elects := func(r *record.Record) {
		r.Observed.Leaderless = []control.Interval{{From: troubled.From, To: troubled.From + 3*time.Second}}
	}

	r, _ := healthy(t).chain(chain.Span{}).spare(five...).with(elects).judged()
	if r.WithoutWrite != 3*time.Second {
		t.Errorf("got %v, want 3s", r.WithoutWrite)
	}
}
