package invariants

import (
	"fmt"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/check"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/internal/history/models"
)

// Copies compares the own copies of the replicas. It is absent if hashes, or the checkers of a weaker model, have compared them instead.
func Copies(rec *record.Record) check.Report {
	copies := rec.Copies
	if copies == nil {
		if rec.Final == nil || len(rec.Nodes) < 2 || rec.Observed.Hashes > 0 || models.IsEventual(rec.Model) {
			return check.Absent
		}
		return check.NotCovered("comparing replicas requires a hash in the status, or a peek operation and final reads with get")
	}

	c := check.Passing(copies.Keys, humanize.Count(copies.Keys, "key")+" in the copies of "+humanize.Count(len(rec.Nodes), "node"))
	c.Class = verdict.Recovery // a replica that differs may only be far behind
	c.During = copies.Interval
	switch {
	case copies.Differ != "":
		if agreed := rec.Converged; agreed != nil && agreed.Unreported+agreed.Error == "" && !agreed.Interrupted { // none is behind
			c.Class = verdict.Safety
		}
		return c.Fails(humanize.Printable(fmt.Sprintf("the replicas still differed %v after the final reads: %s", copies.Bound, copies.Differ)))
	case copies.Unread != "":
		return c.Inconclusive(humanize.Printable(copies.Unread))
	case copies.Empty:
		return c.Uncovered("replicas were not compared, because peek returned no value for any key")
	}
	return c
}
