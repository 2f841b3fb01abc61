package progress

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/check"
	"raftlab/chaos/internal/judge/duty"
	"raftlab/chaos/internal/observe/pending"
	"raftlab/chaos/internal/observe/roster"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/intervals"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
)

// This file has what the table of package expected asks about a wait: which times explain it, and how to warn of it.

// The causes in the table that the check "availability" treats specially.
const (
	Unpromised    = "the store does not guarantee availability during this fault"
	UnprovenFlood = "the nodes flooded each other, but clients sent too few requests to prove a stall"
)

// IsOnlySilent reports whether a node returned no status, while no client hung there.
func (ws *Waits) IsOnlySilent(w Wait) bool { return w.lag.Lack == pending.Status && !ws.IsProven(w) }

// IsUnprovenFlood reports whether a wait has used up its limit in messages, and the history does not prove it.
func (ws *Waits) IsUnprovenFlood(w Wait) bool { return !ws.IsProven(w) && ws.floodOf(w) != nil }

// StartTimes returns the times in which a start explains a wait.
func (ws *Waits) StartTimes(w Wait) []control.Interval {
	if w.Lack != liveness.StuckFollower {
		return ws.model.Times(duty.Restarting)
	}

	// A declared recovery is a part of the bound of a lag already.
	silence := w.lag
	startsNode := func(f fault.Record) bool {
		_, isNew := f.Joined[silence.Node]
		isRestarted := f.Fault.MayRestart() && slices.Contains(f.Nodes, silence.Node)
		return (isNew || isRestarted) && f.From <= silence.From && silence.From <= max(f.To, f.HealedAt)+duty.NoticedWithin
	}
	if silence.Lack != pending.Status || !slices.ContainsFunc(ws.rec.Injections(), startsNode) {
		return nil
	}
	return intervals.Merged([]control.Interval{{From: silence.From, To: silence.From + ws.rec.SlowStart}})
}

// OtherFaults returns the times of the faults beside that of a command.
func (ws *Waits) OtherFaults(w Wait) []control.Interval {
	return intervals.Merged(record.TimesOf(ws.rec.Faults, func(f fault.Record) bool { return f.Number != w.fault && record.Disrupts(f) }))
}

// A leader that doubles its pause after each failed connection may ignore a node for as long as this node was away. gRPC pauses for at
// most 120 s, with a jitter of a fifth (doc/connection-backoff.md).
const reconnectMax = 144 * time.Second

// Absence returns the time for which faults had kept a node from its leader just before a lag, up to reconnectMax.
func (ws *Waits) Absence(w Wait) []control.Interval {
	lag := w.lag
	var apart []control.Interval
	for _, s := range ws.model.States {
		mayBeApart := s.IsDirected || !liveness.Connects(s.Lost, lag.Leader, lag.Node)
		if s.From <= lag.From && mayBeApart {
			apart = append(apart, s.Interval)
		}
	}
	longAgo := func(i control.Interval) bool { return i.To < lag.From-pending.UnseenMax }
	away := min(intervals.Total(slices.DeleteFunc(intervals.Merged(apart), longAgo)), reconnectMax)
	return []control.Interval{{From: lag.From - away, To: lag.From}}
}

// OutsideOfCluster returns the times in which the store has said that a node need not get the log, or could not say.
func (ws *Waits) OutsideOfCluster(w Wait) []control.Interval {
	times := ws.model.Times(duty.UnknownVoters)
	var previous time.Duration
	for _, s := range ws.rec.Samples[w.lag.Node] {
		if s.At > w.From && previous < w.To && ws.rec.Members.MayBeOutside(w.lag.Node, s.At) {
			times = append(times, control.Interval{From: previous, To: s.At})
		}
		previous = s.At
	}
	return intervals.Merged(times)
}

// Unpromised returns the times in which an outage is only a warning. For new terms, only their own fault counts.
func (ws *Waits) Unpromised(v check.Violation) []control.Interval {
	if _, isWait := v.Evidence.(Wait); isWait {
		return ws.model.Times(duty.Unpromised)
	}
	_, isTolerated := duty.FirstTolerated(ws.rec, duty.Needs(ws.rec, ws.model.StateAt(intervals.Middle(v.Interval))))
	return intervals.Whole(isTolerated)
}

// WarnOfUnpromised warns of the first outage in each situation that the store need not survive.
func (ws *Waits) WarnOfUnpromised(v check.Violation) check.Warning {
	what := v.Quote
	if w, isWait := v.Evidence.(Wait); isWait {
		if !ws.IsProven(w) {
			return check.Warning{}
		}
		what = fmt.Sprintf("%s for %v", ws.stallOf(w).Symptom.Words(), humanize.Duration(w.To-w.From))
	}

	needed := duty.Needs(ws.rec, ws.model.StateAt(intervals.Middle(v.Interval)))
	for _, during := range ws.model.States {
		if intervals.Overlap(during.Interval, v.Interval) {
			needed = append(needed, duty.Needs(ws.rec, during)...)
		}
	}

	promise, found := duty.FirstTolerated(ws.rec, needed)
	if !found {
		return check.Warning{}
	}
	text := fmt.Sprintf("%s %s; %s; --promised %s makes this a FAIL", what, promise.Situation(), promise.Remedy(), promise)
	return check.Warning{Text: text, Kind: string(promise)}
}

// WarnOfStorm warns of a wait of all clients that has exceeded its bound within a storm, while the faults left a majority.
func (ws *Waits) WarnOfStorm(whole Wait) check.Warning {
	ofAllClients := []liveness.Symptom{liveness.NoLeader, liveness.NoCommit, liveness.NoRead}
	if !slices.Contains(ofAllClients, whole.Lack) {
		return check.Warning{}
	}

	for _, storm := range ws.model.Storms() {
		w := whole
		w.Interval = control.Interval{From: max(w.From, storm.From), To: min(w.To, storm.To)}
		if w.Lasted() > w.Bound {
			return check.Warning{Text: "during random faults, " + w.String() + "; to require progress there, add serve:all after a fault"}
		}
	}
	return check.Warning{}
}

// WarnOfDeadlock names the change of the members that explains a stall.
func (ws *Waits) WarnOfDeadlock(v check.Violation) check.Warning {
	for _, d := range ws.model.Timeline.Deadlocks {
		if intervals.Overlap(duty.TimeOfDeadlock(d), v.Interval) {
			return check.Warning{Text: fmt.Sprintf("the stall after %v is expected: random faults hit during %s, a change between two voters and one, "+
				"which can deadlock a correct store; keep at least three voters", humanize.Duration(d.From), d.Command)}
		}
	}
	return check.Warning{}
}

// WarnOfMembers warns of a stall that would count if the store had said nothing about its members.
func (ws *Waits) WarnOfMembers(w Wait) check.Warning {
	if !ws.IsProven(w) {
		return check.Warning{}
	}

	s := ws.stallOf(w)
	text := fmt.Sprintf("%s for %v; tolerated because %s",
		s.Symptom.Words(), humanize.Duration(s.To-s.From), strings.Join(statementsOn(ws.rec, s), ", and "))
	return check.Warning{Text: text, Kind: string(s.Symptom)}
}

// statementsOn returns what the store has said against the nodes of a stall.
func statementsOn(rec *record.Record, s liveness.Stall) (statements []string) {
	nodes := s.Connected
	if s.Symptom == liveness.StuckFollower {
		nodes = []string{s.Follower}
	}

	before := rec.Members.Known(s.From)
	for _, c := range rec.Members.Possible(s.To) {
		isCurrent := c.At > s.From || c == before.Last(c.Node)
		weakens := c.Standing != roster.Voter && slices.Contains(nodes, c.Node)
		outnumbers := c.Standing == roster.Voter && !slices.Contains(s.Connected, c.Node) && s.Symptom != liveness.StuckFollower
		if isCurrent && (weakens || outnumbers) {
			statements = append(statements, c.String())
		}
	}

	for _, node := range sets.Intersect(nodes, duty.Unready(rec).During(s.Interval)) {
		statements = append(statements, node+" reported that it was not ready")
	}

	if len(statements) == 0 && rec.Autopilot {
		statements = append(statements, "autopilot is declared, and no leader could confirm that "+humanize.List(s.Connected)+" were a majority of the voters")
	}
	return statements
}
