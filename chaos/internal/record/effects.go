package record

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
	"raftlab/internal/sets"
)

// Effect is a time in which one cause kept some nodes or links from working: a fault, a plan, or the exit of a node.
type Effect struct {
	control.Interval
	Number   int // of its line in the schedule; zero for an exit
	Voters   []string
	Learners []string
	Leader   string // at its start; may be empty

	Lost fault.Effect
	// Lingers means that timers of nodes fired too early or too late, so that a wait can end long after the heal.
	Lingers bool

	// At most one of these is set.
	Fault      *fault.Record // if the nodes of the fault were down at different times, this record has the times of one of them
	Span       *chain.Span   // a plan left the cluster as it was, and demanded progress
	IsDirected bool          // a plan was between two spans, so it may itself have kept the store from serving
}

// EffectOf returns the effect of a fault. It lasts until the heal is complete, because a busy Docker daemon can take seconds to restart a
// killed node. A partition lasts until TCP has noticed the heal.
func EffectOf(f fault.Record) Effect {
	return Effect{
		From: f.From, To: max(f.To, f.HealedAt, f.ResentAt),
		Number: f.Number, Voters: f.Voters(), Learners: f.Learners, Leader: f.Leader,
		Lost: f.Effect, Lingers: f.Evidence.Waits, Fault: &f,
	}
}

// effectsOf gives a fault that lists killed nodes an effect for each, from the kill until the node runs again. A node with a filled disk
// counts as down. A fault without evidence counts too, because it may have taken effect.
func effectsOf(f fault.Record) (all []Effect) {
	isCommand := f.IsPart() && len(f.Members) == 0
	if isCommand || f.Fault.Directs() {
		return nil
	}
	if len(f.Rejoined) > 0 {
		return effectsUntilRejoined(f)
	}

	if f.Fault.Kind.DiskHarm() == fault.NoSpace {
		f.Effect = f.Effect.And(fault.Effect{Down: f.Nodes})
	}
	if !f.Fault.EndsNodesLater() {
		all = append(all, EffectOf(f))
	}

	for _, node := range slices.Sorted(maps.Keys(f.Killed)) {
		killed := atOneNode(f, node, len(f.Killed))
		killed.From = f.Killed[node].From
		killed.To = cmp.Or(f.Killed[node].To, f.HealedAt)
		killed.HealedAt = 0
		killed.HitLeader = node == f.Leader
		all = append(all, EffectOf(killed))
	}
	return all
}

// effectsUntilRejoined returns an effect for each target, which ends when the node is a running voter again. From then on it must advance,
// like a node after a restart, although the heal may wait for it much longer.
func effectsUntilRejoined(f fault.Record) (all []Effect) {
	for _, node := range f.Nodes {
		outside := atOneNode(f, node, len(f.Nodes))
		outside.HealedAt = cmp.Or(f.Rejoined[node], f.HealedAt)
		all = append(all, EffectOf(outside))
	}
	return all
}

// atOneNode returns a fault that has hit so many nodes, with only one of them down.
func atOneNode(f fault.Record, node string, hit int) fault.Record {
	if len(f.Effect.Down) == hit { // otherwise the system has no failover, so all nodes are down
		f.Effect.Down = []string{node}
	}
	return f
}

// effectsOfPlan returns an effect for each span of a plan. Directed effects separate the spans, so that each new majority gets the full
// time limit.
func effectsOfPlan(plan fault.Record) (all []Effect) {
	plan.Effect = fault.Effect{} // only its parts stop nodes or cut links
	directed := EffectOf(plan)
	directed.Fault = nil
	directed.IsDirected = true
	if plan.Chain == nil {
		return []Effect{directed}
	}

	for _, s := range plan.Chain.Spans {
		before := directed
		before.To = s.From + 1

		span := Effect{Number: plan.Number, Voters: sets.Except(s.Voters, s.Learners), Learners: s.Learners, Lingers: directed.Lingers, Span: &s}
		span.Interval = control.Interval{From: before.To, To: s.To}
		span.Lost = fault.Effect{Down: sets.Union(s.Down, s.BadDisks), Cut: s.Cut}

		all = append(all, before, span)
		directed.From = s.To
	}

	directed.To = max(directed.To, directed.From+1)
	return append(all, directed)
}

// Members returns the voters and the learners.
func (e Effect) Members() []string { return sets.Union(e.Voters, e.Learners) }

// AtWorst adds to Lost the nodes that were very slow, or that clients could not reach.
func (e Effect) AtWorst() fault.Effect {
	switch {
	case e.Fault != nil:
		return e.Fault.AtWorst()
	case e.Lingers:
		return e.Lost.And(fault.Effect{Down: e.Members()})
	}
	return e.Lost
}

// Leaderless returns the times in which the majority of a span had no leader. They may overlap. The monitor alone misses some, because a
// leader that is cut off still reports that it leads.
func (e Effect) Leaderless(seen monitoring.Observed) (gaps []control.Interval) {
	span := e.Span
	if span == nil || !e.Lost.Quorum(span.Voters) {
		return nil
	}

	for _, gap := range seen.Leaderless {
		gaps = append(gaps, control.Interval{From: max(gap.From, span.From), To: min(cmp.Or(gap.To, span.To), span.To)})
	}

	leader, untilNext := liveness.LeaderAt(seen.Elections, span.Interval)
	if leader != "" && e.Lost.Loses(leader, span.Voters) {
		gaps = append(gaps, untilNext)
	}
	return slices.DeleteFunc(gaps, func(gap control.Interval) bool { return gap.To <= gap.From })
}

// State is a period in which the same nodes were down and the same links were cut, because no effect began or ended.
type State struct {
	control.Interval
	Effects  []Effect
	Voters   []string
	Learners []string
	Leader   string       // at the start of the latest fault; may be empty
	Lost     fault.Effect // nodes that were down, and links that were cut

	OfPlan     bool // it lies in a span, which knows the members better than a fault beside it
	IsDirected bool // see Effect
}

// States returns the times in which at least one effect was in force, in order.
func States(effects []Effect) (states []State) {
	var edges []time.Duration
	for _, e := range effects {
		edges = append(edges, e.From, e.To)
	}
	slices.Sort(edges)
	edges = slices.Compact(edges)

	for i := 1; i < len(edges); i++ {
		s := stateDuring(control.Interval{From: edges[i-1], To: edges[i]}, effects)
		if s.Voters != nil {
			states = append(states, s)
		}
	}
	return states
}

func stateDuring(during control.Interval, effects []Effect) State {
	s := State{Interval: during, Effects: inForce(during, effects)}
	var latest time.Duration
	for _, e := range s.Effects {
		s.IsDirected = s.IsDirected || e.IsDirected
		s.Lost = s.Lost.And(e.Lost)

		isSpan := e.Span != nil
		if isSpan || !s.OfPlan && (s.Voters == nil || e.From >= latest) {
			s.OfPlan = isSpan
			s.Voters = e.Voters
			s.Learners = e.Learners
			s.Leader = e.Leader
			latest = e.From
		}
	}
	return s
}

// inForce returns the effects that overlap a time. A span takes the place of its plan's faults, because it has what the plan saw of them: a
// node may run on after an error of its disk, for example.
func inForce(during control.Interval, effects []Effect) (found []Effect) {
	var spanned []int
	for i := range effects {
		e := &effects[i]
		if e.From >= during.To || e.To <= during.From {
			continue
		}

		found = append(found, *e)
		if e.Span != nil {
			spanned = append(spanned, e.Number)
		}
	}
	return slices.DeleteFunc(found, func(e Effect) bool { return e.Fault != nil && e.Fault.IsPart() && slices.Contains(spanned, e.Number) })
}

// Quorum reports whether the cluster could have a leader. Before the first fault, and between faults, it can.
func (s State) Quorum() bool {
	// Together, several cuts may leave a majority only to a node that lacks entries, and no leader can send them.
	cuts := sets.Filter(s.Effects, func(e Effect) bool { return len(e.Lost.Cut) > 0 })
	if s.Leader == "" && len(cuts) > 1 || s.OfPlan {
		const nobody = "nobody"
		return s.Lost.And(fault.Effect{Down: []string{nobody}}).Electable(nobody, s.Voters)
	}
	return len(s.Voters) == 0 || s.Lost.Electable(s.Leader, s.Voters)
}

// Members returns the voters and the learners.
func (s State) Members() []string { return slices.Concat(s.Voters, s.Learners) }

// Connected returns the voters that could reach a majority.
func (s State) Connected() []string {
	return slices.DeleteFunc(slices.Clone(s.Voters), func(node string) bool { return s.Lost.Loses(node, s.Voters) })
}
