package chain

import (
	"cmp"
	"slices"
	"time"
)

// This file derives simpler storms, which a hunt tries when it shrinks a failure. The remaining actions keep their order, and no method
// changes its receiver.

// FewActions is the size up to which a failed storm tells which faults matter. A larger one has most of them by chance.
const FewActions = 12

// aftermath is how long the faults and the load of a storm go on after the moment at which Until truncates it.
const aftermath = time.Second

// StormStarts returns the position of the first action of each storm.
func (p Plan) StormStarts() (starts []int) {
	for n := range p {
		if p.action(n).Timed && (n == 0 || !p.action(n-1).Timed) {
			starts = append(starts, n)
		}
	}
	return starts
}

// Without returns the plan without some items. Two storms with nothing left between them become one, which has the second after the first.
func (p Plan) Without(drops func(position int, s Step) bool) (rest Plan) {
	var offset, end time.Duration
	for n, item := range p {
		step := p.action(n)
		dropped := drops(n, step)

		switch {
		case dropped && step.Timed:
		case dropped:
			offset = end
		case step.Timed:
			step.Begins += offset
			end = max(end, step.Begins+step.Lasts)
			rest = append(rest, step.Item())
		default:
			offset, end = 0, 0
			rest = append(rest, item)
		}
	}
	return rest
}

// Until returns what a round has executed of the plan until a time. In virtual time, a run of that part is the same until then.
func (p Plan) Until(r Round, at time.Duration) (executed Plan) {
	for n := range min(len(p), len(r.Began), len(r.Met)) {
		step := p.action(n)
		leavesTrace := step.AtDisk() || Item{Write, Read, Compact}.Has(step.Does) // it draws random numbers, even in vain

		switch {
		case r.Began[n] > at:
		case !step.Timed:
			executed = append(executed, p[n])
		case r.Met[n] || leavesTrace:
			step.Lasts = min(step.Lasts, (at-r.Began[n]).Truncate(10*time.Millisecond)+aftermath)
			executed = append(executed, step.Item())
		}
	}
	return executed
}

// Pinned returns the plan in which each fault and command names the node that it has hit in a round, in place of its role. In a part of
// a storm, another node may have that role. Clients still go to the leader.
func (p Plan) Pinned(r Round) Plan {
	pinned := slices.Clone(p)
	for n := range p {
		step := p.action(n)
		if letter := r.Hit[n]; letter != "" && !(Item{Load, Write, Read}).Has(step.Does) && step.At != letter {
			step.Node = letter
			pinned[n] = step.Item()
		}
	}
	return pinned
}

// Ending returns the last `count` actions of the last storm, with the earlier ones that are still in force then, and with the items after
// the storm. It is nil unless the storm has at least twice as many actions.
func (p Plan) Ending(count int) (ending Plan) {
	start := slices.Max(p.StormStarts())
	storm := p[start:].leadingStorm()
	first := len(storm) - count
	if first < count {
		return nil
	}

	from := storm[first].Begins
	for n, step := range storm {
		end := step.Begins + step.Lasts
		stays := step.Lasts == 0 && (!timedAtOnce.Has(step.Does) || step.Does == Start)
		if n < first && end <= from && !stays {
			continue
		}

		step.Lasts = min(step.Lasts, max(0, end-from))
		step.Begins = max(0, step.Begins-from)
		ending = append(ending, step.Item())
	}
	return append(ending, p[start+len(storm):]...)
}

// Squeezed shortens the pauses between the starts and ends of actions: it halves the longest, and limits all others to the result.
// It is nil if that limit would be less than `least`.
func (p Plan) Squeezed(least time.Duration) Plan {
	var most time.Duration
	for _, start := range p.StormStarts() {
		times := p.timesFrom(start)
		for i := range times[1:] {
			most = max(most, ((times[i+1] - times[i]) / 2).Truncate(10*time.Millisecond))
		}
	}
	if most < least {
		return nil
	}

	squeezed := slices.Clone(p)
	for _, start := range p.StormStarts() {
		times := p.timesFrom(start)
		earlier := func(t time.Duration) (sum time.Duration) {
			for i := range slices.Index(times, t) {
				sum += min(times[i+1]-times[i], most)
			}
			return sum
		}

		for n, step := range p[start:].leadingStorm() {
			step.Lasts = earlier(step.Begins+step.Lasts) - earlier(step.Begins)
			step.Begins = earlier(step.Begins)
			squeezed[start+n] = step.Item()
		}
	}
	return squeezed
}

// timesFrom returns zero, and the starts and ends of the actions of one storm, in order.
func (p Plan) timesFrom(start int) []time.Duration {
	times := []time.Duration{0}
	for _, step := range p[start:].leadingStorm() {
		times = append(times, step.Begins, step.Begins+step.Lasts)
	}
	slices.Sort(times)
	return times
}

// Apart splits the plan into one plan per storm, each with the untimed actions that follow that storm. Each begins with the leader and the
// isolated nodes that its storm began with, as far as `openings` records them.
func (p Plan) Apart(openings []Opening) (plans []Plan) {
	starts := append(p.StormStarts(), len(p))
	for n, end := range starts[1:] {
		var opening Opening
		if n < len(openings) {
			opening = openings[n]
		}

		var alone Plan
		for _, node := range opening.CutOff {
			alone = append(alone, Step{Does: Cut, Node: node, Timed: true}.Item())
		}
		alone = append(alone, p[starts[n]:end]...)
		plans = append(plans, alone.under(cmp.Or(opening.Leader, letters[0])))
	}
	return plans
}

// UnderEachLeader returns the plan, and for each follower that it names a copy in which this node is the first leader. If the plan was taken
// from the middle of a storm, any of them may have been the leader there.
func (p Plan) UnderEachLeader() []Plan {
	plans := []Plan{p}
	for _, follower := range letters[1:] {
		namesIt := func(s Step) bool { return s.Node == follower || s.At == follower }
		if slices.ContainsFunc(p.Actions(), namesIt) {
			plans = append(plans, p.under(follower))
		}
	}
	return plans
}

// under swaps a letter with that of the first leader.
func (p Plan) under(leader Word) Plan {
	swapped := func(node Word) Word {
		switch node {
		case letters[0]:
			return leader
		case leader:
			return letters[0]
		}
		return node
	}

	other := slices.Clone(p)
	for n, item := range p {
		if step, isStep := item.Step(); isStep {
			step.Node = swapped(step.Node)
			step.At = swapped(step.At)
			other[n] = step.Item()
		}
	}
	return other
}
