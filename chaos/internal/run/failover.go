package run

import (
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/chaos/internal/run/live"
	"raftlab/chaos/internal/run/pace"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
)

// This file measures how long a store needs for an election, unless it declares this. It changes only the pace. The bounds follow that
// time, so no wait that they limit may set it: the lab measures the first plain failover, and keeps it for the whole run. The first
// election is a part of the start.
//
// In a plain failover, the leader is suddenly dead, paused or cut off from all nodes, and a majority is undisturbed. Each store elects a
// new leader then, as fast as its timers allow. A leader that stops or leaves gracefully may hand over, which shows nothing about those
// timers. So that failover counts only if it is slow.

// campaignsMax is the most terms that an election may need to count as slow. With more it is a livelock.
const campaignsMax = 25

// measureFirstElection takes the time from the start of the monitor to the first leader.
func measureFirstElection(o *live.Observer) {
	seen := o.Observed()
	if len(seen.Elections) == 0 {
		return
	}

	gap := seen.Leaderless[0]
	if liveness.Campaigns(seen, gap) <= campaignsMax {
		o.Pace.FirstElection = min(gap.To-gap.From, pace.MeasureMax)
	}
}

// keepFailover stores the duration of a plain failover in the pace, if it is the first one measured. It ignores a slow one that may have
// waited for a node to start.
func (c *takeover) keepFailover(f fault.Record, took time.Duration) {
	if took > pace.UsualElection && c.mayAwaitSlowStart(f) {
		return
	}

	isFirst := c.pace.NoteFailover(took)
	if isFirst && took > pace.UsualElection {
		c.observer.Console.Say("the election took %v, so the faults and timeouts are extended", humanize.Duration(took))
	}
}

// mayAwaitSlowStart reports whether the majority may have lacked a node during a fault, because that node was still starting.
func (c *takeover) mayAwaitSlowStart(f fault.Record) bool {
	lately := append(c.faults.Since(f.From-c.pace.FirstStart, f.Number), f)
	hasRestarted := func(other fault.Record) bool { return other.Fault.MayRestart() && other.HealedAt > 0 }
	return c.pace.FirstStart > pace.UsualElection && slices.ContainsFunc(record.TimelineOf(lately...).Injections, hasRestarted)
}

// losesLeaderPlainly reports whether a fault at the leader gives it no chance to hold up its successor.
func losesLeaderPlainly(f fault.Record) bool {
	impact := f.Fault.Kind.Type().Impact
	isGone := slices.Contains([]fault.State{fault.Ended, fault.Paused, fault.Isolated, fault.Removed}, impact.Nodes)
	hinders := func(needed liveness.Promise) bool { return needed != liveness.RemovedNodes }
	return f.Quorum && isGone && !slices.ContainsFunc(record.NeededDuring(f), hinders)
}

// mayHandOver reports whether a fault lets the leader transfer its leadership first.
func mayHandOver(f fault.Record) bool {
	return f.Fault.Params["signal"] == "TERM" || f.Fault.Kind.Type().Impact.Nodes == fault.Removed || f.Fault.Kind == fault.Replace
}

// measureFailover measures the election that has followed a fault at the leader, and keeps it if it was a plain failover.
func (c *takeover) measureFailover(f fault.Record, elected time.Duration) {
	seen := c.observer.Observed()
	gap := control.Interval{From: f.From, To: elected}
	isPlain := losesLeaderPlainly(f) && liveness.Campaigns(seen, gap) <= campaignsMax
	if mayHandOver(f) {
		gap.From = max(f.From, leaderlessSince(seen, elected))
		isPlain = isPlain && gap.To-gap.From > pace.UsualElection
	}

	// The change of another fault may have ended a stall. So only the time since then counts, and only if it shows a slow store.
	if c.faults.Disturbed(f.Number) {
		gap = c.faults.SinceLastChange(gap)
		isUndisturbed := c.faults.AtWorst().Quorum(f.Voters()) && len(record.NeededDuring(c.faults.InForce()...)) == 0
		isPlain = isPlain && isUndisturbed && gap.To-gap.From > pace.UsualElection
	}

	if isPlain {
		c.keepFailover(f, gap.To-gap.From)
	}
}

// leaderlessSince returns the start of the time without a leader that an election has ended.
func leaderlessSince(seen monitoring.Observed, elected time.Duration) time.Duration {
	for _, gap := range seen.Leaderless {
		if gap.From < elected && elected <= gap.To {
			return gap.From
		}
	}
	return elected
}

// measureChain keeps the failover time that a fault with a plan (package chain) has measured, unless the nodes may have spent that time in
// a livelock.
func (c *takeover) measureChain(f fault.Record) {
	if f.Chain == nil || f.Chain.Election == 0 {
		return
	}

	isSlow := f.Chain.Election > pace.UsualElection
	if isSlow && hasLivelock(c.observer.Observed(), f.From, f.Chain.Election) {
		return
	}
	c.keepFailover(f, f.Chain.Election)
}

// hasLivelock reports whether any time of this length, from a moment on, has too many terms for one election.
func hasLivelock(seen monitoring.Observed, from, length time.Duration) bool {
	for _, term := range seen.Terms {
		if term.At >= from && liveness.Campaigns(seen, control.Interval{From: term.At, To: term.At + length}) >= campaignsMax {
			return true
		}
	}
	return false
}
