package application

import (
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/wire/steps"
	"raftlab/chaos/schedule"
)

// Long is the length of a fault that outlasts the usual timeouts of 30 and 60 s.
const Long = steps.Long

// Together is the gap below which a run does not wait for a recovery between two faults.
const Together = 500 * time.Millisecond

// Begun returns the schedule without the faults that have not begun. It repeats the run of an application better than the measured times
// do, because the lab waits for a recovery unless two faults are planned less than Together apart.
func Begun(planned schedule.Schedule, faults []fault.Record) schedule.Schedule {
	last := 0
	for _, f := range faults {
		last = max(last, f.Number)
	}
	if last > 0 && last < len(planned.Events) {
		quiet := planned.Quiet()
		planned.Events, planned.End = planned.Events[:last], 0
		for _, e := range planned.Events {
			planned.End = max(planned.End, e.When.Time+e.For+quiet)
		}
	}
	return planned
}
