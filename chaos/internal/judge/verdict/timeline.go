package verdict

import (
	"cmp"
	"math"
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/record/flat"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
)

// span is a time in which the state of the nodes did not change.
type span struct {
	control.Interval
	faults   []fault.Record // in force
	members  []string       // the voters
	learners []string
	leader   string       // at the start of the latest fault; may be empty
	lost     fault.Effect // nodes that were down, and links that were cut
	cuts     int          // number of faults that cut links
	ofChain  bool         // the span of a chain, which knows the members better than a fault beside it

	isDirected bool // a chain was between two of its spans
}

// quorum reports whether the cluster could have a leader. Before the first fault, and between faults, it can.
func (s span) quorum() bool {
	// Together, several cuts may leave a majority only to a node that lacks entries, and no leader can send them.
	if s.leader == "" && s.cuts > 1 || s.ofChain {
		const nobody = "nobody"
		return s.lost.And(fault.Effect{Down: []string{nobody}}).Electable(nobody, s.members)
	}
	return len(s.members) == 0 || s.lost.Electable(s.leader, s.members)
}

func (s span) nodes() []string { return slices.Concat(s.members, s.learners) }

// connected returns the voters that could reach a majority.
func (s span) connected() []string {
	return slices.DeleteFunc(slices.Clone(s.members), func(node string) bool { return s.lost.Loses(node, s.members) })
}

// replicates reports whether nothing kept a leader from bringing a node up to date. Over a bad link, a snapshot can take any time.
func (s span) replicates(leader, node string) bool {
	hinders := func(f fault.Record) bool {
		impact := f.Fault.Kind.Type().Impact
		throttles := impact.Limits || impact.Nodes == fault.Restarting || f.Fault.Kind == fault.Bandwidth || f.Fault.Kind == fault.Loss
		hitsOne := slices.Contains(f.Nodes, leader) || slices.Contains(f.Nodes, node)
		return throttles && hitsOne || !liveness.Connects(f.AtWorst(), leader, node)
	}

	isMember := slices.Contains(s.members, node) || slices.Contains(s.learners, node)
	return isMember && !s.isDirected && !s.lost.Loses(leader, s.members) && !slices.ContainsFunc(s.faults, hinders)
}

// phase selects the part of each fault that counts in a timeline.
type phase int

const (
	injected phase = iota // from the start of the injection to the start of the heal
	inForce               // like injected, but without the time that the injection took
	// unreached is like injected. In addition, nodes that clients could not reach count as down, and with the leader all nodes do, because
	// the followers of many stores only redirect clients.
	unreached
	backingOff // like injected, but a cut lasts until TCP has noticed the heal
	// possible lasts until the heal is complete, because a busy container engine can take seconds to start a killed node. A cut lasts
	// until TCP has noticed the heal. Faults without evidence count too, because they may have taken effect.
	possible
	// atWorst is like possible. In addition, nodes that were very slow or that clients could not reach count as down. If a fault made timers
	// of nodes fire too early or too late, a wait can end long after the heal. This fault then lasts until the end of the run.
	atWorst
)

// timeline says which nodes were down or cut off, and when. It contains the times in which at least one fault was in the given phase.
func timeline(faults []fault.Record, p phase) (spans []span) {
	faults = lasting(faults, p)
	var edges []time.Duration
	for _, f := range faults {
		edges = append(edges, f.From, f.To)
	}
	slices.Sort(edges)

	for i, to := range edges {
		if i == 0 || to == edges[i-1] {
			continue
		}

		s := span{Interval: control.Interval{From: edges[i-1], To: to}}
		var latest time.Duration
		for _, f := range inForceDuring(faults, s.Interval) {
			s.isDirected = s.isDirected || liveness.IsDirected(f)
			s.lost = s.lost.And(f.Effect)
			if len(f.Effect.Cut) > 0 {
				s.cuts++
			}
			s.faults = append(s.faults, f)

			_, isSpan := liveness.SpanOf(f)
			if isSpan || !s.ofChain && (s.members == nil || f.From >= latest) {
				s.ofChain = isSpan
				s.members = f.Voters()
				s.learners = f.Learners
				s.leader = f.Leader
				latest = f.From
			}
		}
		if s.members != nil {
			spans = append(spans, s)
		}
	}
	return spans
}

// inForceDuring returns the records that overlap a time. The span of a chain takes the place of the chain's faults, because it has what
// the chain saw of them: a node may run on after an error of its disk, for example.
func inForceDuring(faults []fault.Record, during control.Interval) (found []fault.Record) {
	var spanned []int
	for i := range faults {
		f := &faults[i]
		if f.From >= during.To || f.To <= during.From {
			continue
		}

		found = append(found, *f)
		_, isSpan := liveness.SpanOf(*f)
		if isSpan {
			spanned = append(spanned, f.Number)
		}
	}
	return slices.DeleteFunc(found, func(f fault.Record) bool { return f.IsPart() && slices.Contains(spanned, f.Number) })
}

// lasting returns copies of the faults. Their fields From, To and Effect describe the given phase.
func lasting(faults []fault.Record, p phase) (all []fault.Record) {
	if p == possible || p == atWorst {
		faults = effects(faults)
	}

	for _, f := range faults {
		switch p {
		case injected, inForce, unreached, backingOff:
			if f.Evidence.Outcome == fault.Skipped {
				continue
			}
			if p == inForce {
				f.From = max(f.From, f.InForce)
			}
			if p == backingOff {
				f.To = max(f.To, f.ResentAt)
			}
			if p == unreached && (f.Fault.HitsClients() || f.Fault.Kind == fault.Command) {
				f.Effect = f.AtWorst()
			}
		case atWorst:
			f.Effect = f.AtWorst()
			if f.Evidence.Waits {
				f.HealedAt = math.MaxInt64
			}
			fallthrough
		case possible:
			f.To = max(f.To, f.HealedAt, f.ResentAt)
		}
		all = append(all, f)
	}
	return all
}

// effects returns a record for each time in which a fault kept nodes or links from working, and the Parts of each chain. A fault that
// lists killed nodes gets one record for each of them, from the kill until the node runs again. A node with a filled disk counts as down.
func effects(faults []fault.Record) (all []fault.Record) {
	for _, f := range faults {
		if f.Fault.Directs() {
			all = append(all, liveness.Parts(f)...)
		}
	}

	for _, f := range flat.Faults(faults) {
		isCommand := f.IsPart() && len(f.Members) == 0
		if isCommand || f.Fault.Directs() {
			continue
		}

		if f.Fault.Kind.DiskHarm() == fault.NoSpace {
			f.Effect = f.Effect.And(fault.Effect{Down: f.Nodes})
		}
		if !f.Fault.Kind.Type().Impact.Later {
			all = append(all, f)
		}
		for node, down := range f.Killed {
			killed := f
			killed.From = down.From
			killed.To = cmp.Or(down.To, f.HealedAt)
			killed.HealedAt = 0
			killed.HitLeader = node == f.Leader
			if len(f.Effect.Down) == len(f.Killed) { // otherwise the system has no failover, so all nodes are down
				killed.Effect.Down = []string{node}
			}
			all = append(all, killed)
		}
	}
	return all
}

// withoutMajority returns the intervals, in order, in which no node could lead.
func withoutMajority(faults []fault.Record, p phase) (without []control.Interval) {
	for _, s := range timeline(faults, p) {
		if !s.quorum() {
			without = append(without, s.Interval)
		}
	}
	return merged(without)
}

// The coverage check expects successful operations only if a majority was available for serviceMin without interruption. On a
// busy machine, an election takes 1.5 s, and clients need some time to find the new leader.
const serviceMin = 3 * time.Second

// couldServe reports whether the cluster had a majority for at least serviceMin without interruption while fault f was in force. The
// spans are the timeline of the phase `injected`.
func couldServe(f fault.Record, spans []span) bool { return lasted(f, spans, serviceMin, span.quorum) }

// The coverage check expects an election only if the leader had no majority for electionMin without interruption. This time is
// short enough for every scenario that isolates, kills or pauses only the leader.
const electionMin = 2500 * time.Millisecond

// expectsElection reports whether fault f must have caused an election: the leader had no majority for at least electionMin.
// The spans are the timeline of the phase `inForce`.
func expectsElection(f fault.Record, spans []span) bool {
	hit := f.HitLeader && f.Term > 0 // without terms, the lab cannot recognize an election
	f.From = max(f.From, f.InForce)
	return hit && lasted(f, spans, electionMin, func(s span) bool { return s.lost.Loses(f.Leader, s.members) })
}

// lasted reports whether a condition was true for the time `least` without interruption while fault f was in force. If f was
// shorter than `least`, the condition must have been true during the whole fault.
func lasted(f fault.Record, spans []span, least time.Duration, holds func(span) bool) bool {
	var lasts, longest time.Duration
	for _, s := range spans {
		if s.From >= f.To || s.To <= f.From {
			continue
		}
		lasts += min(s.To, f.To) - max(s.From, f.From)
		if !holds(s) {
			lasts = 0
		}
		longest = max(longest, lasts)
	}
	return longest >= min(least, f.To-f.From)
}

// overlapped reports whether another fault was in force at the same time as f.
func overlapped(f fault.Record, all []fault.Record) bool {
	return slices.ContainsFunc(all, func(o fault.Record) bool {
		return o.Number != f.Number && o.Evidence.Outcome != fault.Skipped && o.From < f.To && f.From < o.To
	})
}

// timesWithoutLeader returns the intervals, in order, in which no leader had a majority. The monitor does not notice the loss of
// an isolated leader, which still reports that it leads. timesWithoutLeader therefore adds an interval for each fault that must
// cause an election. The interval begins when the fault is completely in force. It ends with the next election, or with the heal if
// the old leader leads until then. A fault that ends nodes later adds no interval, because the monitor notices when the leader ends.
func timesWithoutLeader(faults []fault.Record, seen monitoring.Observed) []control.Interval {
	gaps := slices.Concat(seen.Leaderless, leaderCutOff(faults, seen.Elections))
	spans := timeline(faults, inForce)
	for _, f := range faults {
		gaps = append(gaps, f.Chain.Leaderless()...)
		for _, part := range liveness.Parts(f) {
			gaps = append(gaps, liveness.Leaderless(part, seen)...)
		}
		if f.Fault.Directs() || f.Fault.Kind.Type().Impact.Later || !expectsElection(f, spans) || f.Evidence.Outcome != fault.Verified {
			continue
		}

		gap := control.Interval{From: max(f.From, f.InForce), To: max(f.To, f.HealedAt)}
		if i := slices.IndexFunc(seen.Elections, func(e monitoring.Election) bool { return e.Term > f.Term && e.At >= f.From }); i >= 0 {
			gap.To = min(gap.To, seen.Elections[i].At)
		}
		gaps = append(gaps, gap)
	}
	return merged(gaps)
}

// timesOf returns the times in which some of the faults may have had an effect.
func timesOf(faults []fault.Record, wanted func(fault.Record) bool) (times []control.Interval) {
	for _, f := range faults {
		if wanted(f) {
			times = append(times, control.Interval{From: f.From, To: max(f.To, f.HealedAt, f.ResentAt)})
		}
	}
	return times
}

func overlap(a, b control.Interval) bool { return a.From < b.To && b.From < a.To }

func middle(i control.Interval) time.Duration { return i.From + (i.To-i.From)/2 }

// merged sorts intervals, and joins intervals that overlap or touch.
func merged(gaps []control.Interval) (apart []control.Interval) {
	slices.SortFunc(gaps, func(a, b control.Interval) int { return cmp.Compare(a.From, b.From) })
	for _, gap := range gaps {
		last := len(apart) - 1
		switch {
		case gap.To <= gap.From:
		case last >= 0 && gap.From <= apart[last].To:
			apart[last].To = max(apart[last].To, gap.To)
		default:
			apart = append(apart, gap)
		}
	}
	return apart
}

func total(gaps []control.Interval) (sum time.Duration) {
	for _, gap := range gaps {
		sum += gap.To - gap.From
	}
	return sum
}

// outside returns the parts of gap that are outside all exempt intervals, which must be in order and apart.
func outside(gap control.Interval, exempt []control.Interval) (parts []control.Interval) {
	at := gap.From
	for _, e := range exempt {
		if e.To <= at || e.From >= gap.To {
			continue
		}
		if at < e.From {
			parts = append(parts, control.Interval{From: at, To: e.From})
		}
		at = e.To
	}
	if at < gap.To {
		parts = append(parts, control.Interval{From: at, To: gap.To})
	}
	return parts
}

// longestOutside returns the length of the longest part of gap that is outside all exempt intervals.
func longestOutside(gap control.Interval, exempt []control.Interval) (longest time.Duration) {
	for _, part := range outside(gap, exempt) {
		longest = max(longest, part.To-part.From)
	}
	return longest
}
