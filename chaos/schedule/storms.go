package schedule

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"raftlab/chaos/internal/fault/chain"
)

// This file makes a run with storms smaller. It has hundreds of actions, of which a handful matter. Any deletion changes the timing of all
// that follows, so a candidate that has the handful often passes all the same. The search therefore makes several passes, and gives a
// candidate that comes up again another seed.

const (
	stormSeeds = 3 // for each candidate
	// A quick search gives up when the runs that have passed in a row had so many times the actions of the smallest failed one.
	stormMissesMax = 20
	// A pass divides the actions into at most so many rows, each of which it leaves out once.
	rowsMax = 24
	gapMin  = 200 * time.Millisecond
)

// stormSteps begins with the candidates that make all later runs cheap. Another seed for a large deletion gains more than a small one.
func (s *Shrinker) stormSteps() []reduction {
	steps := []reduction{
		{smaller: s.oneStormAlone, single: true},
		{smaller: withoutFaults},
		{smaller: withoutWords, resumes: true},
		{smaller: withoutWords, resumes: true},
		{smaller: withoutRows(3), resumes: true},
		{smaller: s.oneStormAlone, single: true},
		{smaller: withoutWords, resumes: true},
		{smaller: withoutRows(8), resumes: true},
		{smaller: withoutRows(rowsMax), resumes: true},
		{smaller: shorterStorms},
		{smaller: withoutSettings},
	}
	if !s.Quick {
		steps = append(steps, reduction{smaller: withoutNodesOrClients})
	}
	return steps
}

// StormActions returns the size of all plans with a storm. It is zero if the schedule has none.
func (s Schedule) StormActions() (count int) {
	for _, e := range s.Events {
		count += len(e.storms())
	}
	return count
}

// storms returns the plan of an event, unless it has no storm.
func (e Event) storms() chain.Plan {
	if plan := e.Fault.Plan(); plan.HasStorm() {
		return plan
	}
	return nil
}

// withPlans returns the candidate with other plans, by the position of their events. An event with an empty plan is left out.
func (c Candidate) withPlans(plans map[int]chain.Plan) Candidate {
	c.Schedule.Events = slices.Clone(c.Schedule.Events)
	for i, plan := range plans {
		c.Schedule.Events[i].Fault = withParam(c.Schedule.Events[i].Fault, "plan", plan.String())
	}

	return c.without(func(i int, _ Event) bool {
		plan, isChanged := plans[i]
		return isChanged && len(plan) == 0
	})
}

// withoutActions counts the positions through all plans with a storm.
func (c Candidate) withoutActions(drops func(position int, s chain.Step) bool) Candidate {
	plans := map[int]chain.Plan{}
	before := 0
	for i, e := range c.Schedule.Events {
		if plan := e.storms(); plan != nil {
			plans[i] = plan.Without(func(n int, s chain.Step) bool { return drops(before+n, s) })
			before += len(plan)
		}
	}
	return c.withPlans(plans)
}

// oneStormAlone returns candidates with a part of one round, the latest first. Those of the last round come once for each seed. The earlier
// rounds follow as a whole, because their damage may show only at the end.
func (s *Shrinker) oneStormAlone(c Candidate) (smaller []Candidate) {
	isLast := true
	for i, e := range slices.Backward(c.Schedule.Events) {
		plan := e.storms()
		if plan == nil {
			continue
		}

		plans := []chain.Plan{plan}
		if isLast {
			plans = slices.Repeat(append(partsOf(plan, s.openings(i)), plan), stormSeeds)
		}
		isLast = false

		isOtherRound := func(n int, other Event) bool { return n != i && other.storms() != nil }
		for _, alone := range plans {
			if len(alone) < c.Schedule.StormActions() {
				smaller = append(smaller, c.withPlans(map[int]chain.Plan{i: alone}).without(isOtherRound))
			}
		}
	}
	return smaller
}

// partsOf returns the end of the last storm, and then each storm, the latest first.
func partsOf(plan chain.Plan, openings []chain.Opening) (parts []chain.Plan) {
	storms := plan.Apart(openings)
	slices.Reverse(storms)

	if ending := storms[0].Ending(chain.FewActions); ending != nil {
		parts = ending.UnderEachLeader()
	}
	return append(parts, storms...)
}

// openings returns those of an event in the run that has failed last.
func (s *Shrinker) openings(event int) []chain.Opening {
	for _, f := range s.executed {
		if f.Number == event+1 && f.Chain != nil && len(f.Chain.Rounds) > 0 {
			return f.Chain.Rounds[0].Openings
		}
	}
	return nil
}

// reveals reports whether an action shows damage. It goes last, because a run without it may still fail, but then only by luck.
func reveals(s chain.Step) bool { return s.Does == chain.Load || !s.Timed }

// withoutWords returns candidates that lack all actions with one word, the most frequent first.
func withoutWords(c Candidate) (smaller []Candidate) {
	counts := map[chain.Word]int{}
	for _, e := range c.Schedule.Events {
		for _, item := range e.storms() {
			step, _ := item.Step()
			if !reveals(step) {
				counts[step.Does]++
			}
		}
	}

	byCount := func(a, b chain.Word) int { return cmp.Or(counts[b]-counts[a], cmp.Compare(a, b)) }
	for _, word := range slices.SortedFunc(maps.Keys(counts), byCount) {
		if counts[word] > max(1, c.Schedule.StormActions()/rowsMax) {
			smaller = append(smaller, c.withoutActions(func(_ int, s chain.Step) bool { return s.Does == word }))
		}
	}
	return smaller
}

// withoutRows returns candidates that each lack one of so many rows of actions.
func withoutRows(rows int) func(Candidate) []Candidate {
	return func(c Candidate) (smaller []Candidate) {
		all := c.Schedule.StormActions()
		if rows < rowsMax && all <= chain.FewActions {
			return nil
		}

		size := (all + rows - 1) / rows
		for from := 0; from < all; from += size {
			smaller = append(smaller, c.withoutActions(func(n int, s chain.Step) bool {
				return from <= n && n < from+size && (!reveals(s) || rows == rowsMax)
			}))
		}
		return smaller
	}
}

// shorterStorms returns candidates with less time between few actions. While there are many, the spare time helps a failure to recur.
func shorterStorms(c Candidate) (smaller []Candidate) {
	if c.Schedule.StormActions() > chain.FewActions {
		return nil
	}

	for i, e := range c.Schedule.Events {
		if plan := e.storms().Squeezed(gapMin); plan != nil {
			smaller = append(smaller, c.withPlans(map[int]chain.Plan{i: plan}))
		}
	}
	return smaller
}
