package run

import (
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
)

// This file measures how long a store needs for an election, unless it declares this. The bounds follow that time, so no wait that they
// judge may set it: the lab measures the first plain failover, and keeps it for the whole run. The first election is a part of the start.
//
// In a plain failover, the leader is suddenly dead, paused or cut off from all nodes, and a majority is undisturbed. Each store elects a
// new leader then, as fast as its timers allow. A leader that stops or leaves gracefully may hand over, which shows nothing about those
// timers. So that failover counts only if it is slow.

// campaignsMax is the most terms that an election may need to count as slow. With more it is a livelock.
const campaignsMax = 25

// measureFirstElection takes the time from the start of the monitor to the first leader.
func (p *run) measureFirstElection() {
	if p.monitor == nil {
		return
	}

	seen := p.monitor.Observed()
	gap := seen.Leaderless[0]
	if len(seen.Elections) > 0 && liveness.Campaigns(seen, gap) <= campaignsMax {
		p.pace.firstElection = min(gap.To-gap.From, measureMax)
	}
}

// keepFailover keeps the length of a plain failover during a fault, if it is the first.
func (p *run) keepFailover(f fault.Record, took time.Duration) {
	if took > usualElection && p.mayAwaitSlowStart(f) {
		return
	}

	isFirst := p.pace.measured(took)
	if isFirst && took > usualElection {
		p.say("the election took %v, so the faults and timeouts are extended", humanize.Duration(took))
	}
}

// mayAwaitSlowStart reports whether the majority may have lacked a node during a fault, because that node was still starting.
func (p *run) mayAwaitSlowStart(f fault.Record) bool {
	lately := append(p.active.since(f.From-p.pace.firstStart, f.Number), f)
	hasRestarted := func(other fault.Record) bool { return other.Fault.MayRestart() && other.HealedAt > 0 }
	return p.pace.firstStart > usualElection && slices.ContainsFunc(record.TimelineOf(lately...).Injections, hasRestarted)
}

// losesLeaderPlainly reports whether a fault at the leader gives it no chance to hold up its successor.
func losesLeaderPlainly(f fault.Record) bool {
	impact := f.Fault.Kind.Type().Impact
	isGone := slices.Contains([]fault.State{fault.Ended, fault.Paused, fault.Isolated, fault.Removed}, impact.Nodes)
	hinders := func(needed liveness.Promise) bool { return needed != liveness.RemovedNodes }
	return f.Quorum && isGone && !slices.ContainsFunc(record.NeededDuring(f), hinders)
}

func mayHandOver(f fault.Record) bool {
	return f.Fault.Params["signal"] == "TERM" || f.Fault.Kind.Type().Impact.Nodes == fault.Removed || f.Fault.Kind == fault.Replace
}

// measureFailover follows a fault at the leader, after which a node was elected at a time.
func (p *run) measureFailover(f fault.Record, elected time.Duration) {
	gap := control.Interval{From: f.From, To: elected}
	isPlain := losesLeaderPlainly(f) && liveness.Campaigns(p.monitor.Observed(), gap) <= campaignsMax
	if mayHandOver(f) {
		gap.From = max(f.From, leaderlessSince(p.monitor.Observed(), elected))
		isPlain = isPlain && gap.To-gap.From > usualElection
	}

	// The change of another fault may have ended a stall. So only the time since then counts, and only if it shows a slow store.
	if p.active.disturbed(f.Number) {
		gap = p.sinceLastChange(gap)
		isUndisturbed := p.active.atWorst().Quorum(f.Voters()) && len(record.NeededDuring(p.active.now()...)) == 0
		isPlain = isPlain && isUndisturbed && gap.To-gap.From > usualElection
	}

	if isPlain {
		p.keepFailover(f, gap.To-gap.From)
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

// measureChain takes the plain failover that a chain has measured for its own waits, unless the nodes may have spent it in a livelock.
func (p *run) measureChain(f fault.Record) {
	if f.Chain == nil || f.Chain.Election == 0 {
		return
	}

	isSlow := f.Chain.Election > usualElection
	if isSlow && p.monitor != nil && hasLivelock(p.monitor.Observed(), f.From, f.Chain.Election) {
		return
	}
	p.keepFailover(f, f.Chain.Election)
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
