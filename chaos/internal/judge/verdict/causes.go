package verdict

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// This file says when the general causes in the table of excuses were present.

// whole returns an interval that contains the whole run if the cause was present, and otherwise nothing.
func whole(present bool) []control.Interval {
	if !present {
		return nil
	}
	return []control.Interval{{From: math.MinInt64 / 2, To: math.MaxInt64 / 2}}
}

// diskFailed includes a repair that has taken writes from a node, unless the user has asked for a fault that does so.
func (j *judge) diskFailed() []control.Interval {
	return whole(j.Failed.Disk != "" || slices.ContainsFunc(j.injections(), func(f fault.Record) bool {
		return !f.Fault.Kind.Type().Impact.Forgets && slices.ContainsFunc(f.Refusals, func(r fault.Refusal) bool { return r.Undone })
	}))
}

func (j *judge) platformSlow() []control.Interval { return whole(j.Failed.Slow != "") }
func (j *judge) oneAtATime() []control.Interval {
	return whole(j.Final != nil && j.Final.OneAtATime)
}
func (j *judge) interrupted() []control.Interval { return merged(slices.Clone(j.Interruptions)) }

// notHealed begins with the first heal that has failed, because a stall before it may be the reason why it failed. Of other problems, the
// time is not known.
func (j *judge) notHealed() []control.Interval {
	times := whole(j.healed == Unknown)
	failed := timesOf(j.Faults, func(f fault.Record) bool { return f.Unhealed })
	if len(times) == 0 || len(failed) == 0 {
		return times
	}

	onlyHealsFailed := len(failed) == len(j.Healed.Problems) && checkHealed(record.Healed{Nodes: j.Healed.Nodes}).Verdict == Pass
	if onlyHealsFailed {
		times[0].From = slices.MinFunc(failed, func(a, b control.Interval) int { return cmp.Compare(a.To, b.To) }).To
	}
	return times
}

func (j *judge) slowed() []control.Interval {
	return merged(slices.Concat(withoutMajority(j.statesAtWorst()), j.slowLeaders(), j.starved(), j.saturated()))
}

// saturated returns the times in which the padded values of the clients alone took half of a limited bandwidth. With their encoding, the
// queue of a correct store may then grow until each write times out.
func (j *judge) saturated() []control.Interval {
	return timesOf(j.injections(), func(f fault.Record) bool {
		if f.Fault.Kind != fault.Bandwidth {
			return false
		}

		// Clients that wait in the queue send less, so the load before the fault counts too.
		return 2*max(j.offered(0, f.From), j.offered(f.From, f.To)) > f.Fault.Value("rate")
	})
}

// offered returns how many bytes of padded values the clients sent per second between two times.
func (j *judge) offered(from, to time.Duration) float64 {
	size, _ := strconv.ParseFloat(fmt.Sprint(j.Options["value_size"]), 64) // an int in a run, and a float64 in its file

	values := 0.0
	for _, op := range j.History.Operations {
		switch {
		case op.Call < from || op.Call > to:
		case op.Kind == linearizability.CAS: // the expected value is padded too
			values += 2
		case liveness.IsWrite(&op):
			values++
		}
	}
	return size * values / max(to-from, time.Second).Seconds()
}

// starved returns the times in which a majority had a limit of memory, or the leader of a store that may have no failover. Before the
// kernel kills such a node, it frees the node's page cache again and again, and the node can stall for many seconds.
func (j *judge) starved() (times []control.Interval) {
	for _, f := range j.injections() {
		if f.Fault.Kind != fault.Memory {
			continue
		}

		limited := control.Interval{From: f.From, To: max(f.To, f.HealedAt)}
		switch {
		case 2*len(sets.Except(f.Voters(), f.Nodes)) <= len(f.Voters()):
			times = append(times, limited)
		case !j.HasFailover && (f.Leader == "" || slices.Contains(f.Nodes, f.Leader)):
			for _, e := range j.Observed.Elections {
				if e.At > f.From && !slices.Contains(f.Nodes, e.Node) {
					limited.To = min(limited.To, e.At)
				}
			}
			times = append(times, limited)
		}
	}
	return times
}

// slowLeaders returns the times in which a node led that a fault had made very slow or hard to reach. Raft does not replace a leader that sends
// heartbeats, although each operation may then take longer than a client waits.
func (j *judge) slowLeaders() (times []control.Interval) {
	for _, f := range j.injections() {
		impact := f.Fault.Kind.Type().Impact
		isSlow := impact.SlowNodes != nil && impact.SlowNodes(f.Fault)
		isRemote := impact.Clients || impact.SlowClients != nil && impact.SlowClients(f.Fault)
		if !isSlow && !isRemote {
			continue
		}

		mayLead := f.Leader == "" && !j.leaderKnown()
		if mayLead || slices.Contains(f.Nodes, f.Leader) {
			times = append(times, j.reign(f.From, max(f.To, f.HealedAt), f.Term))
		}
		for _, e := range j.Observed.Elections {
			if e.At >= f.From && slices.Contains(f.Nodes, e.Node) {
				times = append(times, j.reign(e.At, max(f.To, f.HealedAt), e.Term))
			}
		}
	}
	return slices.DeleteFunc(times, func(i control.Interval) bool { return i.To <= i.From })
}

// reign returns the part of a time in which the leader of a term stayed in office.
func (j *judge) reign(from, to time.Duration, term uint64) control.Interval {
	for _, gap := range j.result.Gaps {
		if gap.To > from && !j.result.Observed.Inferred {
			to = min(to, gap.From)
		}
	}
	for _, e := range j.Observed.Elections {
		if e.Term > term {
			to = min(to, e.At)
		}
	}
	return control.Interval{From: from, To: to}
}

// leaderless returns the times in which no store could serve clients: no majority of the nodes could reach each other, or the leader was
// down and the store has no failover.
func (j *judge) leaderless() []control.Interval {
	return merged(slices.Concat(withoutMajority(j.statesWithExits()), j.withoutFailover()))
}
