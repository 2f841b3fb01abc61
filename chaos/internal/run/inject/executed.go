package inject

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/schedule"
	"raftlab/internal/sets"
)

// ExecutedFile is the file in the run directory that contains the result of Executed. `raftlab replay` runs this schedule.
const ExecutedFile = "executed.txt"

// Executed returns a schedule that repeats the load and the faults of a run, without the skipped faults. Random targets become the names of
// the nodes that were hit, if all of them are in `initial`, the nodes at the start of the run. A replay does not know the names of
// nodes that joined later. Targets that depend on a known leader, such as `follower`, do not change, because another node may lead
// in a replay. A comment on each line contains the original target, or the nodes that were hit.
func Executed(planned schedule.Schedule, initial []string, faults []fault.Record, began, ended time.Duration) string {
	s := schedule.Schedule{
		Seed: planned.Seed, Load: planned.Load, Workload: planned.Workload, Nodes: planned.Nodes, Settings: planned.Settings,
		Tolerated: planned.Tolerated,
	}
	var comments []string
	var earlier []fault.Record // for each event

	faults = slices.Clone(faults)
	slices.SortStableFunc(faults, func(a, b fault.Record) int { return int(a.From - b.From) })
	for _, f := range faults {
		if f.To <= f.InForce {
			continue
		}

		e := schedule.Event{When: schedule.At(rounded(f.From - began)), For: rounded(f.To - f.InForce), Fault: f.Fault}
		wasPlanned := f.Number > 0 && f.Number <= len(planned.Events)
		if f.Brief && wasPlanned {
			e.For = planned.Events[f.Number-1].For // a longer time could make the replay wait for an election
		}
		e.When.Time = timeAmong(s.Events, earlier, f, e.When.Time)
		if f.Leader != "" && wasPlanned && planned.Events[f.Number-1].Fault.Kind == f.Fault.Kind {
			e.Fault.Params = planned.Events[f.Number-1].Fault.Params // keeps from=leader
		}

		comment := strings.Join(f.Nodes, " ")
		named := f.Fault // both ends of a link get names, because in a replay the target could be the leader
		named.Target = fault.Named(f.Nodes)
		known := len(sets.Except(f.Nodes, sets.Union(initial, f.Services))) == 0
		followsLeader := f.Leader != "" && f.Fault.Target.NeedsLeader()
		if !followsLeader && f.Fault.Target != fault.All && known && named.Validate() == nil {
			comment = string(f.Fault.Target)
			e.Fault = named
		}
		if f.Leader != "" {
			comment += fmt.Sprintf("; %s was the leader in term %d", f.Leader, f.Term)
		}

		s.Events = append(s.Events, e)
		comments = append(comments, comment)
		earlier = append(earlier, f)
		s.End = max(s.End, e.When.Time+e.For)
	}

	s.End = max(s.End, rounded(ended-began))
	return s.Commented(comments)
}

// timeAmong corrects the time `at` of fault f, so that a replay overlaps it with the same earlier faults, whose lines are `events`.
func timeAmong(events []schedule.Event, earlier []fault.Record, f fault.Record, at time.Duration) time.Duration {
	for i, outer := range events {
		offset := f.From - effectOf(earlier[i]) // a replay counts from there too
		if offset > 0 && f.From < earlier[i].To {
			at = min(at, outer.When.Time+min(rounded(offset), outer.For-time.Millisecond))
		}
	}

	for i, before := range events {
		if earlier[i].To <= f.From { // rounding must not make the two overlap
			at = max(at, before.When.Time+before.For)
		}
	}
	return at
}

func rounded(d time.Duration) time.Duration { return max(d.Round(time.Millisecond), time.Millisecond) }
