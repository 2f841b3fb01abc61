package schedule

import (
	"maps"
	"slices"
	"strconv"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/chain"
)

// This file makes a chain of leaders smaller.

// simplerChains returns candidates in which one chain has a single round, or a smaller plan.
func simplerChains(c Candidate) (smaller []Candidate) {
	for i, e := range c.Schedule.Events {
		if e.Fault.Kind != fault.Chain {
			continue
		}
		add := func(name, value string) {
			next := c
			next.Schedule.Events = slices.Clone(c.Schedule.Events)
			next.Schedule.Events[i].Fault = withParam(e.Fault, name, value)
			smaller = append(smaller, next)
		}

		if e.Fault.Value("rounds") > 1 {
			add("rounds", "1")
		}
		plan, _ := chain.Parse(e.Fault.Word("plan")) // ParseFault has checked it
		for _, simpler := range plan.Smaller() {
			add("plan", simpler.String())
		}
	}
	return smaller
}

// withRoundsUntil returns a chain without the rounds that began after a moment.
func withRoundsUntil(f fault.Fault, executed *chain.Record, at time.Duration) fault.Fault {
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
