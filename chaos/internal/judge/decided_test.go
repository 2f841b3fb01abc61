package judge

import (
	"slices"
	"testing"

	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
)

func TestARunThatEndedEarlyWithoutAFailureIsUnknown(t *testing.T) {
	begun := func(r *record.Record) { r.Faults[0].Chain.Rounds = []chain.Round{{Met: []bool{true}}} }
	broken := func(r *record.Record) { r.Faults[0].Chain.Broken = true }
	decided := func(r *record.Record) { r.Decided = &record.Decision{At: troubled.To, Check: checklist.Healed} }

	for name, c := range map[string]struct {
		run  *cluster
		want bool
	}{
		"a decision that does not hold": {healthy(t).with(decided), true},
		"no recovery after a round":     {healthy(t).chain().with(begun).with(broken), true},
		"a proven stall":                {healthy(t).chain(chain.Span{}).with(begun).with(broken).freeze("n2"), false},
		"no round could begin":          {healthy(t).chain(chain.Span{}).with(broken), false},
	} {
		r, _ := c.run.judged()
		got := slices.ContainsFunc(r.Checks, func(c verdict.Check) bool { return c.Name == checklist.WholeSchedule && c.Verdict == verdict.Unknown })
		if got != c.want {
			t.Errorf("%s: got %+v", name, r.Checks)
		}
	}
}
