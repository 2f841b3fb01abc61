package duty

import (
	"fmt"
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

// This file finds the periods in which a fault made nodes so slow that a correct store may time out.

// saturated returns the times in which the padded values of the clients alone took half of a limited bandwidth. With their encoding, the
// queue of a correct store may then grow until each write times out.
func saturated(rec *record.Record) []control.Interval {
	return record.TimesOf(rec.Injections(), func(f fault.Record) bool {
		if f.Fault.Kind != fault.Bandwidth {
			return false
		}

		// Clients that wait in the queue send less, so the load before the fault counts too.
		return 2*max(offered(rec, 0, f.From), offered(rec, f.From, f.To)) > f.Fault.Value("rate")
	})
}

// offered returns how many bytes of padded values the clients sent per second between two times.
func offered(rec *record.Record, from, to time.Duration) float64 {
	size, _ := strconv.ParseFloat(fmt.Sprint(rec.Options["value_size"]), 64) // an int in a run, and a float64 in its file

	values := 0.0
	for _, op := range rec.History.Operations {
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
func starved(rec *record.Record) (times []control.Interval) {
	for _, f := range rec.Injections() {
		if f.Fault.Kind != fault.Memory {
			continue
		}

		limited := control.Interval{From: f.From, To: max(f.To, f.HealedAt)}
		switch {
		case 2*len(sets.Except(f.Voters(), f.Nodes)) <= len(f.Voters()):
			times = append(times, limited)
		case !rec.HasFailover && (f.Leader == "" || slices.Contains(f.Nodes, f.Leader)):
			for _, e := range rec.Observed.Elections {
				if e.At > f.From && !slices.Contains(f.Nodes, e.Node) {
					limited.To = min(limited.To, e.At)
				}
			}
			times = append(times, limited)
		}
	}
	return times
}

// slowLeaders returns the times in which a fault made the leader very slow or hard to reach. Raft doesn't replace a leader that still
// sends heartbeats, even if every operation times out.
func slowLeaders(rec *record.Record) (times []control.Interval) {
	for _, f := range rec.Injections() {
		impact := f.Fault.Kind.Type().Impact
		isSlow := impact.SlowNodes != nil && impact.SlowNodes(f.Fault)
		isRemote := impact.Clients || impact.SlowClients != nil && impact.SlowClients(f.Fault)
		if !isSlow && !isRemote {
			continue
		}

		mayBeLeader := f.Leader == "" && !rec.KnowsLeader()
		if mayBeLeader || slices.Contains(f.Nodes, f.Leader) {
			times = append(times, leadershipDuring(rec, f.From, max(f.To, f.HealedAt), f.Term))
		}
		for _, e := range rec.Observed.Elections {
			if e.At >= f.From && slices.Contains(f.Nodes, e.Node) {
				times = append(times, leadershipDuring(rec, e.At, max(f.To, f.HealedAt), e.Term))
			}
		}
	}
	return slices.DeleteFunc(times, func(i control.Interval) bool { return i.To <= i.From })
}

// leadershipDuring returns the part of a time in which the leader of a term stayed in office.
func leadershipDuring(rec *record.Record, from, to time.Duration, term uint64) control.Interval {
	for _, gap := range rec.Gaps {
		if gap.To > from && !rec.WithInferred().Observed.Inferred {
			to = min(to, gap.From)
		}
	}
	for _, e := range rec.Observed.Elections {
		if e.Term > term {
			to = min(to, e.At)
		}
	}
	return control.Interval{From: from, To: to}
}
