package progress

import (
	"fmt"
	"slices"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/check"
	"raftlab/chaos/internal/judge/duty"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/declare"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
)

// This file deals with a store whose elections may be slower than the default limit. It asks the user instead of failing the run.

// electionMax is the longest election that the lab waits for, unless the system declares more.
const electionMax = 30 * time.Second

// slowElection returns how long a wait was without a leader, if that time began when a majority returned, and one election ended it.
// It is zero otherwise. After a failover of that length, the bound would have allowed the wait.
func slowElection(rec *record.Record, model *duty.Model, w Wait) time.Duration {
	down := model.Times(duty.Leaderless | duty.Directed)
	for _, gap := range rec.Observed.Leaderless {
		returned := slices.IndexFunc(down, func(d control.Interval) bool {
			return gap.From <= d.To+duty.NoticedWithin && (w.From-d.To).Abs() <= duty.NoticedWithin
		})
		endsWait := w.From < gap.To && w.To <= gap.To+2*duty.NoticedWithin
		if returned < 0 || !endsWait {
			continue
		}

		gap.From = down[returned].To
		isElected := slices.ContainsFunc(rec.Observed.Elections, func(e monitoring.Election) bool { return e.At == gap.To })
		isHelped := slices.ContainsFunc(model.States, func(s record.State) bool {
			return gap.From < s.To && s.To < gap.To || gap.From < s.From && s.From < gap.To
		})
		if isElected && !isHelped && gap.To-gap.From <= electionMax && liveness.Campaigns(rec.Observed, gap) <= rec.Bounds.Terms {
			return gap.To - gap.From
		}
	}
	return 0
}

// suspectedElection returns the length of an election that would explain a wait, if the store has declared none and no failover has
// measured one. The first election does not prove that a failover is as slow, so it can only turn a FAIL into a question.
func (ws *Waits) suspectedElection(w Wait) time.Duration {
	if !ws.rec.Unmeasured {
		return 0
	}

	allowance := record.Bounds{}.Or(0, harness.Pace{Election: ws.rec.FirstElection}).Leader - ws.rec.Bounds.Leader
	endsWithElection := slices.ContainsFunc(ws.rec.Observed.Elections, func(e monitoring.Election) bool {
		return (w.To - e.At).Abs() <= 2*duty.NoticedWithin
	})
	if allowance > 0 && endsWithElection && w.Lasted() <= w.Bound+allowance {
		return w.Lasted()
	}
	return slowElection(ws.rec, ws.model, w)
}

// slowFailover returns a text if the first failover took longer than the default bound. The lab measures that failover to set the bound,
// so only a declaration can tell a slow store from a stall.
func slowFailover(rec *record.Record, c *check.Report) string {
	usual := record.Bounds{}.Or(0, harness.Pace{}).Leader
	if !hasMeasuredLimit(rec) || rec.Election <= usual {
		return ""
	}

	why := fmt.Sprintf("the first failover took %v; the default limit is %v", humanize.Duration(rec.Election), usual)
	return c.Ask(rec, declare.Missing{Why: why, Field: "election", Value: rec.Election.Round(time.Second).String()})
}

// hasMeasuredLimit reports whether Bounds.Leader follows the first failover, because the user has declared neither.
func hasMeasuredLimit(rec *record.Record) bool {
	return !rec.HasFailover && rec.Bounds.Leader == record.Bounds{}.Or(0, harness.Pace{Election: rec.Election}).Leader
}

// raisedLimit warns if the store has raised its own bound with an election that the default still allows.
func raisedLimit(rec *record.Record) string {
	usual := record.Bounds{}.Or(0, harness.Pace{}).Leader
	if !hasMeasuredLimit(rec) || rec.Bounds.Leader < usual+time.Second || rec.Election > usual {
		return ""
	}
	return fmt.Sprintf("an election took %v, so the limit without a leader is %v instead of %v; set --leader-within or --election to pin it",
		humanize.Duration(rec.Election), humanize.Duration(rec.Bounds.Leader), usual)
}

// AwaitsSlowElection reports whether an election of unknown length explains a wait.
func (ws *Waits) AwaitsSlowElection(w Wait) bool { return ws.suspectedElection(w) > 0 }

// SaySlowElection adds the line that declares such an election to the reason of a failure.
func (ws *Waits) SaySlowElection(v check.Violation, c check.Report) check.Report {
	missing := declare.Missing{Why: c.Reason, Field: "election", Value: ws.suspectedElection(v.Evidence.(Wait)).Round(time.Second).String()}
	c.Lacks(missing)
	c.Reason += check.ToAccept("its elections take this long", missing.Line())
	return c
}
