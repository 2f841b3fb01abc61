package verdict

import (
	"cmp"
	"fmt"

	"raftlab/chaos/internal/execute/chain"
	"raftlab/chaos/internal/humanize"
	"raftlab/harness"
)

// This file excuses the stall that a correct store may have if a storm meets a change between two voters and one: see chain.Deadlock.

func (j *judge) deadlocks() (all []chain.Deadlock) {
	for _, f := range j.Faults {
		if f.Chain != nil {
			all = append(all, f.Chain.Deadlocks...)
		}
	}
	return all
}

func (j *judge) deadlocked() (times []harness.Interval) {
	for _, d := range j.deadlocks() {
		times = append(times, harness.Interval{From: d.From, To: cmp.Or(d.To, always.To/2)})
	}
	return times
}

// warningOfDeadlock shows the first one.
func (j *judge) warningOfDeadlock() string {
	all := j.deadlocks()
	if len(all) == 0 {
		return ""
	}
	return fmt.Sprintf("the stall from %v on does not count, because a storm met %s, a change between two voters and one; "+
		"a correct store can then stop for good, so keep three voters", humanize.Duration(all[0].From), all[0].Command)
}
