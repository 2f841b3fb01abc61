package report

import (
	"cmp"
	"fmt"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/linearizability"
)

// Figure is a number at the top of the page.
type Figure struct{ Label, Value, Note string }

func (r Run) figures() []Figure {
	counts := linearizability.Count(r.History.Operations)
	if counts.Operations == 0 {
		return nil
	}

	done := r.Summary.Timeline()
	verified := done.Verified()
	faults := len(done.Listed)
	passed, applicable := 0, 0
	for _, c := range r.Checks {
		if c.Verdict == verdict.Pass {
			passed++
		}
		if c.Verdict != verdict.Nothing {
			applicable++
		}
	}

	dropped := ""
	if r.Dropped > 0 {
		dropped = fmt.Sprintf("%s %s dropped", humanize.Thousands(r.Dropped), cmp.Or(r.Unit, "packets"))
	}
	figures := []Figure{
		{"operations", humanize.Thousands(counts.Operations), fmt.Sprintf("%s ok, %s failed, %s unknown",
			humanize.Thousands(counts.OK), humanize.Thousands(counts.Failed), humanize.Thousands(counts.Unknown))},
		{"median latency", Measured(r.Served.Median), "99th percentile " + Measured(r.Served.P99)},
	}
	if r.Served.LongestGap > 0 {
		figures = append(figures, Figure{"longest outage", Short(r.Served.LongestGap), r.outageWords() + " from " + clock(r.Served.GapFrom)})
	}
	if r.LeaderKnown() {
		figures = append(figures, Figure{"elections", humanize.Thousands(r.Elections), "including the initial one"})
	}
	return append(figures,
		Figure{"faults verified", fmt.Sprintf("%d of %d", verified, faults), dropped},
		Figure{"checks passed", fmt.Sprintf("%d of %d", passed, applicable), ""})
}

// outageWords says what an outage is. The load of an application has no reads and writes.
func (r Run) outageWords() string {
	if r.Application != nil {
		return "no request succeeded"
	}
	return "no write succeeded"
}

// LeaderKnown returns false if the lab has not recorded when the cluster had a leader: the system does not report its leader, or
// the lab was killed.
func (r Run) LeaderKnown() bool { return r.Elections > 0 || len(r.Gaps) > 0 }

// Measured returns the duration, or a dash for zero, which means that the lab has not measured the duration.
func Measured(d time.Duration) string {
	if d <= 0 {
		return "–"
	}
	return Short(d)
}
