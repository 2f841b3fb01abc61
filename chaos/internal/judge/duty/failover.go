package duty

import (
	"slices"
	"strings"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/inferred"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
	"raftlab/linearizability"
)

// This file decides whether a store must replace a lost leader, and under which faults it guarantees availability.

// holdsElections reports whether the system declares that it replaces its leader, or its nodes show this. A role and a term alone do
// not, because any database with a primary reports them. A store with other services may leave its elections to them.
func holdsElections(rec *record.Record) bool {
	if rec.HasFailover || rec.NoFailover || len(rec.Services) > 0 {
		return rec.HasFailover
	}

	seen := rec.Observed
	isSuccessor := func(e monitoring.Election) bool { return e.Node != seen.Elections[0].Node }
	if seen.Votes > 0 || seen.Commit > 0 || slices.ContainsFunc(seen.Elections, isSuccessor) {
		return true
	}

	campaigns := func(s monitoring.Sample) bool { return s.Status != nil && strings.Contains(s.Status.Role, "candidate") }
	for _, samples := range rec.Samples {
		if slices.ContainsFunc(samples, campaigns) {
			return true
		}
	}
	return slices.ContainsFunc(rec.NodeLogs, func(log record.NodeLog) bool { return inferred.ShowsElections(log.Text) }) || hasFailedOver(rec)
}

// hasFailedOver reports whether the run has shown what `raftlab init` takes as the proof of a failover without a status.
func hasFailedOver(rec *record.Record) bool {
	seen := rec.WithInferred().Observed
	return seen.Inferred && slices.ContainsFunc(rec.WithInferred().Faults, func(f fault.Record) bool {
		_, err := inferred.FailoverDuring(f, seen.Elections, rec.History.Operations)
		return err == nil
	})
}

// withoutFailover returns the long times in which the leader was stopped or isolated, and no node began an election, in a store that may
// have no failover. The check "coverage" reports the missing election.
func (m *Model) withoutFailover() (times []control.Interval) {
	if m.HoldsElections {
		return nil
	}

	for _, e := range m.Timeline.Effects {
		for _, gap := range e.Leaderless(m.rec.Observed) {
			if liveness.Campaigns(m.rec.Observed, gap) == 0 {
				times = append(times, gap)
			}
		}

		f := e.Fault
		if f == nil || f.To-f.Began() < m.rec.Bounds.Leader {
			continue
		}

		idle := f.HitLeader && m.rec.TermsDuring(*f) == 0
		if m.rec.NoMonitor != "" { // the system reports no elections, but a successful operation shows that another node took over
			idle = !slices.ContainsFunc(m.rec.History.Operations, func(op operation) bool {
				return op.Outcome == linearizability.OK && !Listened(op) && op.Call >= f.Began() && op.Return <= f.To
			})
		}
		if idle {
			times = append(times, control.Interval{From: f.From, To: max(f.To, f.HealedAt)})
		}
	}
	return times
}

// Needs returns the optional guarantees, such as availability during a partial partition, that a store must make for service to be
// required in a state. The guarantee about removed nodes is needed only if there were repeated elections, because a removed node can't
// disturb the others in any other way.
func Needs(rec *record.Record, s record.State) []liveness.Promise {
	return slices.DeleteFunc(record.Needed(s.Effects), func(p liveness.Promise) bool {
		return p == liveness.RemovedNodes && rec.KnowsLeader() && liveness.Campaigns(rec.Observed, s.Interval) < 2
	})
}

// FirstTolerated returns the first of the needed guarantees that the store doesn't make.
func FirstTolerated(rec *record.Record, needed []liveness.Promise) (p liveness.Promise, found bool) {
	i := slices.IndexFunc(needed, func(p liveness.Promise) bool { return slices.Contains(rec.Tolerated, string(p)) })
	if i < 0 {
		return p, false
	}
	return needed[i], true
}

// unpromised returns the times in which an outage is only a warning.
func unpromised(rec *record.Record, states []record.State) (times []control.Interval) {
	for _, s := range states {
		if _, isTolerated := FirstTolerated(rec, Needs(rec, s)); isTolerated {
			times = append(times, s.Interval)
		}
	}
	return times
}
