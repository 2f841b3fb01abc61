package progress

import (
	"fmt"
	"strings"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/check"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/record"
	"raftlab/internal/sets"
)

// This file checks the cluster after the last heal: its nodes must agree, and answer the final reads.

// Converged fails unless the healed nodes reach the same state in time.
func Converged(rec *record.Record) check.Report {
	c := rec.Converged
	if c == nil {
		return check.Absent
	}
	if c.Unreported != "" {
		return check.NotCovered(c.Unreported)
	}

	k := check.Passing(c.Nodes, "applied index of "+humanize.Count(c.Nodes, "node"))
	k.During = c.Interval
	if c.Hashes {
		k.Looked = "applied index and state hash of " + humanize.Count(c.Nodes, "node")
	}
	switch {
	case c.Interrupted:
		k = k.Inconclusive("interrupted")
	case c.Error != "":
		return k.Fails(fmt.Sprintf("the nodes did not converge within %v of the last heal: %s", c.Bound, c.Error))
	}
	return k
}

// IsOnlyUnreadable reports whether the only cause of a failed check "converged" is a status that the lab could not read from nodes that work.
func (ws *Waits) IsOnlyUnreadable(v check.Violation) bool {
	if v.Check != checklist.Converged || ws.rec.Converged == nil || ws.rec.Converged.Unreadable == "" || ws.rec.Final == nil {
		return false
	}

	_, isStall := ws.finalWait()
	return !isStall && len(sets.Except(strings.Fields(ws.rec.Converged.Unreadable), ws.rec.Final.Complete)) == 0
}

// SayUnreadable rewords such a failure.
func (ws *Waits) SayUnreadable(_ check.Violation, c check.Report) check.Report {
	c.Reason = fmt.Sprintf("the lab could not read the status of %s, although the final reads succeeded there: %s",
		humanize.List(strings.Fields(ws.rec.Converged.Unreadable)), ws.rec.Converged.Error)
	return c
}

// FinalReads fails unless each node answers the final reads in time.
func FinalReads(rec *record.Record) check.Report {
	f := rec.Final
	if f == nil {
		return check.Absent
	}

	c := check.Passing(f.OK, fmt.Sprintf("%s ok on %s", humanize.Thousands(f.OK), humanize.Count(len(f.Nodes), "node")))
	c.During = f.Interval
	unread := sets.Except(f.Nodes, f.Complete)
	switch {
	case f.Enough && len(unread) > 0:
		c.Looked = fmt.Sprintf("%s ok on %s; not covered on %s, because only some nodes of this system serve them",
			humanize.Thousands(f.OK), humanize.List(f.Complete), humanize.List(unread))
	case f.Late:
		c = c.Fails(fmt.Sprintf("a final operation did not succeed within %v of the last heal: %s", f.Bound, f.Error))
	case f.Error != "":
		return c.Inconclusive(f.Error)
	}
	return c
}
