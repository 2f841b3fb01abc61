package swarm

import (
	"slices"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/operator"
	"raftlab/internal/sets"
)

// This file divides the random search between storms and timed runs, and aims both at the types of faults without proof.

// stormAimsMax leaves a storm room for the faults that it draws itself.
const stormAimsMax = 4

// DrawsStorms reports whether Draw returns storms.
func (s *Space) DrawsStorms() bool { return !s.NoElections && s.HasStorms() }

// Draw returns the random run of a seed: storms if the subject can have them, and else a timed run.
func (s *Space) Draw(seed uint64) Run {
	if !s.DrawsStorms() {
		return s.DrawTimed(seed)
	}

	aims := where(s.unprovenIn(s.clusters[0], seed), s.stormsInject)
	aims = aims[:min(len(aims), stormAimsMax)]

	run := s.drawStorms(seed, aims)
	run.Aims = aims
	return run
}

func (s *Space) stormsInject(kind fault.Kind) bool {
	return inStorms(kind) && !s.speltOut(kind) && !s.NotPromised.ExcludesFromPlans(fault.Fault{Kind: kind})
}

// unprovenIn returns the types without proof that a cluster has, in the order of their turns.
func (s *Space) unprovenIn(c cluster, seed uint64) []fault.Kind {
	isUnproven := func(kind fault.Kind) bool { return slices.Contains(s.Unproven, kind) }
	return sets.Union(nil, where(inTurn(c.strikes, seed, strikeStream), isUnproven))
}

// nextState returns that of a timed run. Beside storms, these have only the states that storms do not reach.
func (s *Space) nextState(seed uint64) State {
	c := s.clusters[0]
	if !s.DrawsStorms() {
		return inTurn(c.states, seed, stateStream)[0]
	}

	if len(slices.DeleteFunc(s.unprovenIn(c, seed), s.stormsInject)) > 0 {
		return Plain
	}

	states := []State{Plain, Plain, Plain, Plain, Damaged, Damaged}
	if s.hasOwnCommands() {
		states = append(states, slices.Repeat([]State{InCommand}, 6)...)
	}

	// The store may keep more entries than a storm writes. But a flood costs as much as ten other runs.
	isWorthFlood := s.Age > 0 || slices.Contains(s.Workloads, "watch")
	if !s.ShowsSnapshots && isWorthFlood {
		states = append(states, Receiving)
	}

	isReachable := func(state State) bool { return slices.Contains(c.states, state) }
	return inTurn(where(states, isReachable), seed, stateStream)[0]
}

// hasOwnCommands reports whether runs have a command whose work no round interrupts.
func (s *Space) hasOwnCommands() bool {
	return s.clusters[0].has(fault.Command) && len(sets.Without(s.Commands, string(operator.Snapshot))) > 0
}

// nextAim returns the type of faults that a timed run must have. Beside storms, this is one that they lack, or a dangerous one.
func (d *draft) nextAim() fault.Kind {
	all := inTurn(d.strikes, d.plan.Seed, strikeStream)
	unproven := d.unprovenIn(d.cluster, d.plan.Seed)
	stormsLack := func(kind fault.Kind) bool { return !d.stormsInject(kind) }
	isDangerous := func(kind fault.Kind) bool { return slices.Contains(d.rule.dangerous, kind) }

	switch {
	case !d.besideStorms:
		return slices.Concat(unproven, all)[0]
	case d.rule.state == Plain && (len(unproven) > 0 || oneIn(d.r, 2)):
		return slices.Concat(where(unproven, stormsLack), unproven, where(all, stormsLack), all)[0]
	}
	return slices.Concat(where(all, isDangerous), all)[0]
}

// narrowTemplates leaves to storms the faults that they bring about as well.
func (d *draft) narrowTemplates() {
	prefer := func(chosen *[]fault.Fault, wanted func(fault.Fault) bool) {
		var all []fault.Fault
		for _, kind := range sets.Union(nil, d.strikes) {
			all = append(all, where(d.templates[kind], wanted)...)
		}
		if len(all) > 0 {
			*chosen = all
		}
	}

	switch d.rule.state {
	case InCommand: // a command makes its work count by a rename, while most fsyncs are those of the log
		prefer(&d.setup, func(f fault.Fault) bool { return f.Kind == fault.Command && f.Target == fault.One })
		prefer(&d.dangerous, func(f fault.Fault) bool { return f.Params["before"] == "rename" || f.Params["after"] == "rename" })
	case Receiving: // the node keeps its clients and its memory, which must then agree with the snapshot
		prefer(&d.setup, func(f fault.Fault) bool { return f.Kind == fault.Partition && keepsAway(f) })
	}
}
