package verdict

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/declare"
	"raftlab/chaos/internal/record/inferred"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
	"raftlab/linearizability"
)

// holdsElections reports whether the system declares that it replaces its leader, or its nodes show this. A role and a term alone do
// not, because any database with a primary reports them. A store with other services may leave its elections to them.
func (j *judge) holdsElections() bool {
	if j.HasFailover || j.NoFailover || len(j.Services) > 0 {
		return j.HasFailover
	}

	seen := j.Observed
	isSuccessor := func(e monitoring.Election) bool { return e.Node != seen.Elections[0].Node }
	if seen.Votes > 0 || seen.Commit > 0 || slices.ContainsFunc(seen.Elections, isSuccessor) {
		return true
	}

	campaigns := func(s monitoring.Sample) bool { return s.Status != nil && strings.Contains(s.Status.Role, "candidate") }
	for _, samples := range j.Samples {
		if slices.ContainsFunc(samples, campaigns) {
			return true
		}
	}
	return slices.ContainsFunc(j.NodeLogs, func(log record.NodeLog) bool { return inferred.ShowsElections(log.Text) }) || j.hasFailedOver()
}

// hasFailedOver reports whether the run has shown what `raftlab init` takes as the proof of a failover without a status.
func (j *judge) hasFailedOver() bool {
	seen := j.result.Observed
	return seen.Inferred && slices.ContainsFunc(j.result.Faults, func(f fault.Record) bool {
		_, err := inferred.FailoverDuring(f, seen.Elections, j.History.Operations)
		return err == nil
	})
}

// withoutFailover returns the long times in which the leader was stopped or isolated, and no node began an election, in a store that may
// have no failover. The check "coverage" reports the missing election.
func (j *judge) withoutFailover() (times []control.Interval) {
	if j.holdsElections() {
		return nil
	}

	for _, e := range j.timeline().Effects {
		for _, gap := range e.Leaderless(j.Observed) {
			if liveness.Campaigns(j.Observed, gap) == 0 {
				times = append(times, gap)
			}
		}

		f := e.Fault
		if f == nil || f.To-f.Began() < j.Bounds.Leader {
			continue
		}

		idle := f.HitLeader && j.termsDuring(*f) == 0
		if j.NoMonitor != "" { // the system reports no elections, but a successful operation shows that another node took over
			idle = !slices.ContainsFunc(j.History.Operations, func(op operation) bool {
				return op.Outcome == linearizability.OK && !listened(op) && op.Call >= f.Began() && op.Return <= f.To
			})
		}
		if idle {
			times = append(times, control.Interval{From: f.From, To: max(f.To, f.HealedAt)})
		}
	}
	return times
}

// noTakeover returns Summary.NoTakeover: an outage that the rule of progress would report if the store were known to hold elections.
func (p *progress) noTakeover() bool {
	if p.NoFailover || p.holdsElections() {
		return false
	}

	explained := slices.Concat(p.slowed(), p.bursts(), p.tolerated, p.provenStalls())
	return p.withoutWrite(explained...) > p.Bounds.Client
}

// electionMax is the longest election that the lab waits for, unless the system declares more.
const electionMax = 30 * time.Second

// slowElection returns how long a wait was without a leader, if that time began when a majority returned, and one election ended it.
// It is zero otherwise. After a failover of that length, the bound would have allowed the wait.
func (j *judge) slowElection(w wait) time.Duration {
	for _, gap := range j.Observed.Leaderless {
		returned := slices.IndexFunc(j.measured.down, func(d control.Interval) bool {
			return gap.From <= d.To+noticedWithin && (w.From-d.To).Abs() <= noticedWithin
		})
		endsWait := w.From < gap.To && w.To <= gap.To+2*noticedWithin
		if returned < 0 || !endsWait {
			continue
		}

		gap.From = j.measured.down[returned].To
		isElected := slices.ContainsFunc(j.Observed.Elections, func(e monitoring.Election) bool { return e.At == gap.To })
		isHelped := slices.ContainsFunc(j.measured.states, func(s record.State) bool {
			return gap.From < s.To && s.To < gap.To || gap.From < s.From && s.From < gap.To
		})
		if isElected && !isHelped && gap.To-gap.From <= electionMax && liveness.Campaigns(j.Observed, gap) <= j.Bounds.Terms {
			return gap.To - gap.From
		}
	}
	return 0
}

// suspectedElection returns the length of an election that would explain a wait, if the store has declared none and no failover has
// measured one. The first election does not prove that a failover is as slow, so it can only turn a FAIL into a question.
func (j *judge) suspectedElection(w wait) time.Duration {
	if !j.Unmeasured {
		return 0
	}

	allowance := record.Bounds{}.Or(0, harness.Pace{Election: j.FirstElection}).Leader - j.Bounds.Leader
	endsWithElection := slices.ContainsFunc(j.Observed.Elections, func(e monitoring.Election) bool {
		return (w.To - e.At).Abs() <= 2*noticedWithin
	})
	if allowance > 0 && endsWithElection && w.lasted() <= w.bound+allowance {
		return w.lasted()
	}
	return j.slowElection(w)
}

// slowFailover returns a text if the first failover took longer than the default bound. The lab measures that failover to set the bound,
// so only a declaration can tell a slow store from a stall.
func (j *judge) slowFailover() string {
	usual := record.Bounds{}.Or(0, harness.Pace{}).Leader
	if !j.hasMeasuredBound() || j.Election <= usual {
		return ""
	}

	why := fmt.Sprintf("the first failover took %v; the default limit is %v", humanize.Duration(j.Election), usual)
	return j.ask(declare.Missing{Why: why, Field: "election", Value: j.Election.Round(time.Second).String()})
}

// hasMeasuredBound reports whether Bounds.Leader follows the first failover, because the user has declared neither.
func (j *judge) hasMeasuredBound() bool {
	return !j.HasFailover && j.Bounds.Leader == record.Bounds{}.Or(0, harness.Pace{Election: j.Election}).Leader
}

func (j *judge) awaitsSlowElection(s sighting) bool { return j.suspectedElection(*s.wait) > 0 }

func (j *judge) saySlowElection(s sighting, c Check) Check {
	missing := declare.Missing{Why: c.Reason, Field: "election", Value: j.suspectedElection(*s.wait).Round(time.Second).String()}
	j.lack(missing)
	return c.with(c.Verdict, c.Reason+toAccept("its elections take this long", missing.Line()))
}
