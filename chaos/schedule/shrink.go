package schedule

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/humanize"
)

// Candidate is the input of a run: a schedule, and how many nodes and clients take part.
type Candidate struct {
	Schedule Schedule
	Nodes    int // 0 if the number is known only when the run starts, for example because a compose file determines it
	Clients  int
}

func (c Candidate) String() string {
	nodes := ""
	if c.Nodes > 0 {
		nodes = humanize.Count(c.Nodes, "node") + ", "
	}
	return fmt.Sprintf("%s, %s%s, %v", humanize.Count(len(c.Schedule.Events), "fault"), nodes, humanize.Count(c.Clients, "client"), c.Schedule.End)
}

// Loaded returns the schedule with the clients of the candidate. The same share of them queries only the leader.
func (c Candidate) Loaded() Schedule {
	c.Schedule.Load.AtLeader = c.Schedule.Load.AtLeaderOf(c.Clients)
	c.Schedule.Load.Clients = c.Clients
	return c.Schedule
}

// Equal reports whether both candidates have the same schedule and the same numbers of nodes and clients.
func (c Candidate) Equal(other Candidate) bool {
	return c.Nodes == other.Nodes && c.Clients == other.Clients && c.Schedule.String() == other.Schedule.String()
}

// Shrinker searches for the smallest schedule and cluster with which a run still fails. Because failures depend on timing, a
// Shrinker runs each candidate several times, and accepts a candidate that fails often enough.
type Shrinker struct {
	// Try runs a candidate once, and reports whether the same check failed as in the original run. If Try returns an error, the
	// search ends.
	Try func(context.Context, Candidate) (failed bool, err error)
	// Tries is the maximum number of runs of a candidate. The Shrinker accepts the candidate if at least Rate * Tries runs fail.
	Tries int
	Rate  float64
	// Runs is the maximum number of runs of all candidates together; 0 means no limit.
	Runs int
	Say  func(line string) // may be nil

	ran int
}

// ErrNotReproduced means that the original run does not fail often enough.
var ErrNotReproduced = errors.New("chaos: shrink: the run does not fail often enough")

var errRuns = errors.New("chaos: shrink: the limit of runs is reached")

// Shrink returns the smallest candidate that still fails. Shrink removes types of faults, then faults (ddmin, Zeller and Hildebrandt 2002), then nodes,
// clients and time, and repeats these steps until nothing more can be removed. After an error, Shrink returns the smallest
// candidate that it has found.
func (s *Shrinker) Shrink(ctx context.Context, c Candidate) (Candidate, error) {
	holds, err := s.fails(ctx, c)
	if err != nil {
		return c, err
	}
	if !holds {
		return c, fmt.Errorf("%w: less than %.0f%% of %s failed", ErrNotReproduced, 100*s.Rate, humanize.Count(s.Tries, "try"))
	}
	for {
		before := c
		for _, smaller := range []func(Candidate) []Candidate{withoutTypes, withoutFaults, withoutNodesOrClients, withoutTime} {
			if c, err = s.descend(ctx, c, smaller); err != nil {
				if errors.Is(err, errRuns) {
					err = nil
				}
				return c, err
			}
		}
		if c.Equal(before) {
			return c, nil
		}
	}
}

// descend replaces c by the first smaller candidate that still fails, again and again, until no smaller candidate fails.
func (s *Shrinker) descend(ctx context.Context, c Candidate, smaller func(Candidate) []Candidate) (Candidate, error) {
	for {
		found := false
		for _, next := range smaller(c) {
			if !next.possible() {
				continue
			}
			holds, err := s.fails(ctx, next)
			if err != nil {
				return c, err
			}
			s.say("%s: %s", next, map[bool]string{true: "still fails", false: "does not fail"}[holds])
			if holds {
				c, found = next, true
				break
			}
		}
		if !found {
			return c, nil
		}
	}
}

// possible reports whether a run accepts the schedule. If the number of nodes is not known, only the run can check the targets.
func (c Candidate) possible() bool {
	var members []string
	for i := range c.Nodes {
		members = append(members, fmt.Sprintf("n%d", i+1))
	}
	return len(c.Schedule.Events) > 0 && c.Schedule.Validate() == nil && (c.Nodes == 0 || c.Schedule.Fits(members) == nil)
}

// fails runs a candidate up to s.Tries times, and reports whether the share of failed runs is at least s.Rate.
func (s *Shrinker) fails(ctx context.Context, c Candidate) (bool, error) {
	need := max(int(math.Ceil(s.Rate*float64(s.Tries))), 1)
	failed := 0
	for tried := range s.Tries {
		if failed >= need || failed+s.Tries-tried < need {
			break
		}
		if s.Runs > 0 && s.ran >= s.Runs {
			return false, errRuns
		}
		s.ran++
		f, err := s.Try(ctx, c)
		if err != nil {
			return false, err
		}
		if f {
			failed++
		}
	}
	return failed >= need, nil
}

func (s *Shrinker) say(format string, args ...any) {
	if s.Say != nil {
		s.Say(fmt.Sprintf(format, args...))
	}
}

// withoutTypes returns candidates that lack all faults of one type, if the schedule has few types and many faults. Few runs then show what matters.
func withoutTypes(c Candidate) (smaller []Candidate) {
	var kinds []fault.Kind
	for _, e := range c.Schedule.Events {
		kinds = fault.Union(kinds, []fault.Kind{e.Fault.Kind})
	}
	if len(c.Schedule.Events) < 2*len(kinds) {
		return nil
	}
	for _, kind := range kinds {
		smaller = append(smaller, c.withEvents(slices.DeleteFunc(slices.Clone(c.Schedule.Events), func(e Event) bool { return e.Fault.Kind == kind })))
	}
	return smaller
}

// withoutFaults returns candidates that lack one half of the faults, then candidates that lack a quarter of them, and so on.
func withoutFaults(c Candidate) (smaller []Candidate) {
	all := c.Schedule.Events
	for size := (len(all) + 1) / 2; size > 0 && size < len(all); size /= 2 {
		for from := 0; from < len(all); from += size {
			smaller = append(smaller, c.withEvents(slices.Concat(all[:from], all[min(from+size, len(all)):])))
		}
	}
	return smaller
}

// withEvents returns a copy of the candidate with the given events. The time between the last fault and the end stays the same.
func (c Candidate) withEvents(events []Event) Candidate {
	quiet := c.Schedule.Quiet()
	c.Schedule.Events = slices.Clone(events)
	c.Schedule.End = plannedEnd(events) + quiet
	return c
}

func lastEnd(events []Event) (last time.Duration) {
	for _, e := range events {
		if e.When.On == AtTime {
			last = max(last, e.When.Time+e.For)
		}
	}
	return last
}

func withoutNodesOrClients(c Candidate) (smaller []Candidate) {
	for n := 3; n < c.Nodes; n++ {
		fewer := Candidate{c.Schedule, n, c.Clients}
		fewer.Schedule.Nodes = min(fewer.Schedule.Nodes, n)
		smaller = append(smaller, fewer)
	}
	for _, n := range []int{c.Clients / 4, c.Clients / 2, c.Clients * 3 / 4} {
		if n > 0 && n < c.Clients {
			smaller = append(smaller, Candidate{c.Schedule, c.Nodes, n})
		}
	}
	return smaller
}

const (
	forMin   = 500 * time.Millisecond // shortest duration of a fault
	quietMin = 500 * time.Millisecond // shortest time between faults
)

// withoutTime returns candidates with less time between the faults, and then candidates with shorter faults.
func withoutTime(c Candidate) (smaller []Candidate) {
	at := quietMin
	next := c.withEvents(c.Schedule.Events)
	for i, e := range next.Schedule.Events {
		if e.When.On != AtTime {
			continue
		}
		if i > 0 && c.Schedule.Events[i].overlaps(c.Schedule.Events[i-1]) {
			at = next.Schedule.Events[i-1].When.Time + e.When.Time - c.Schedule.Events[i-1].When.Time // keeps the overlap
		}
		next.Schedule.Events[i].When = At(min(at, e.When.Time))
		at = next.Schedule.Events[i].When.Time + e.For + quietMin
	}
	next.Schedule.End = max(lastEnd(next.Schedule.Events), next.Schedule.End-c.Schedule.End) + quietMin
	if next.Schedule.End < c.Schedule.End {
		smaller = append(smaller, next)
	}
	for i, e := range c.Schedule.Events {
		if e.For/2 < forMin {
			continue
		}
		shorter := c.withEvents(c.Schedule.Events)
		shorter.Schedule.Events[i].For = (e.For / 2).Round(durationsRound)
		shorter.Schedule.End = c.Schedule.End - (lastEnd(c.Schedule.Events) - lastEnd(shorter.Schedule.Events))
		smaller = append(smaller, shorter)
	}
	return smaller
}
