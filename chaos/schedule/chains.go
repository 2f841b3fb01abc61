package schedule

import (
	"maps"
	"slices"
	"strconv"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
)

// This file makes a chain of leaders smaller.

// simplerChains returns candidates in which one chain has a single round, or a smaller plan.
func simplerChains(c Candidate) (smaller []Candidate) {
	for i, e := range c.Schedule.Events {
		add := func(name, value string) {
			next := c
			next.Schedule.Events = slices.Clone(c.Schedule.Events)
			next.Schedule.Events[i].Fault = withParam(e.Fault, name, value)
			smaller = append(smaller, next)
		}

		plan := e.Fault.Plan()
		for _, simpler := range plan.Smaller() {
			add("plan", simpler.String())
		}
		if len(plan) > 0 && e.Fault.Value("rounds") > 1 { // last, because each round is another chance for a smaller plan
			add("rounds", "1")
		}
	}
	return smaller
}

// lastRoundAlone returns a candidate with only the last of several generated rounds. Without the others it has another timing, so it is
// executed several times.
func lastRoundAlone(c Candidate) []Candidate {
	last := len(c.Schedule.Events) - 1
	if last < 1 || !c.Schedule.Events[last].Fault.Plan().HasSteps() {
		return nil
	}

	f := c.Schedule.Events[last].Fault
	alone := c.without(func(i int, _ Event) bool { return i < last })
	alone.Schedule.Events[0].Fault = withParam(f, "rounds", "5")
	return []Candidate{alone}
}

// withRoundsUntil returns a chain without the rounds that began after a moment. A single round with storms ends at that moment.
func withRoundsUntil(f fault.Fault, executed *chain.Record, at time.Duration) fault.Fault {
	if plan := f.Plan(); plan.HasStorm() && len(executed.Rounds) == 1 {
		if part := plan.Until(executed.Rounds[0], at); len(part) > 0 {
			return withParam(f, "plan", part.String())
		}
	}

	later := slices.IndexFunc(executed.Rounds, func(r chain.Round) bool { return r.From > at })
	if later < 0 {
		return f
	}
	return withParam(f, "rounds", strconv.Itoa(max(1, later)))
}

func withParam(f fault.Fault, name, value string) fault.Fault {
	params := map[string]string{}
	maps.Copy(params, f.Params)
	params[name] = value
	f.Params = params
	return f
}
