package crashes

import (
	"slices"
	"strings"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/check"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
)

// This file has the small checks of processes: assertions, endless loops, the client program, and leftovers.

// Assertions fails if a node has violated an assertion of the Antithesis SDK.
func Assertions(rec *record.Record) check.Report {
	found := rec.Asserted
	if found.Messages == 0 {
		return check.Absent
	}

	c := check.Passing(found.Messages, humanize.Count(found.Messages, "assertion")+" in the nodes")
	c.Attach = func(r *verdict.Result) { r.Violated = found.Violations }
	if found.Violated != "" {
		c = c.Fails(found.Violated)
	}
	if len(found.Unreached) > 0 {
		c.Looked += "; never reached in any run: " + strings.Join(found.Unreached, ", ")
	}
	return c
}

// Loops is UNKNOWN if a busy loop has ended a run in virtual time.
func Loops(rec *record.Record) check.Report {
	if rec.Halt == nil || !rec.Halt.Endless {
		return check.Absent
	}
	const advice = "; virtual time cannot tell an endless loop from a busy-wait for another thread, " +
		"so make the loop block or sleep, or use another backend"
	return check.Report{Looked: "the CPU time of each node between two waits"}.Inconclusive(rec.Halt.Loop + advice)
}

// Client is UNKNOWN if the client program has exited, unless that has stopped the load.
func Client(rec *record.Record) check.Report {
	if rec.ClientEnds == "" || rec.Failed.Load != "" {
		return check.Absent
	}
	reason := "the client exited unexpectedly, so wrong replies may have been recorded as unknown: " + rec.ClientEnds + "; see client.log"
	return check.Report{Looked: "the client processes"}.Inconclusive(reason)
}

// LeftBehind fails if processes or containers remain after the run.
func LeftBehind(rec *record.Record) check.Report {
	e := rec.Closed
	if e == nil {
		return check.Absent
	}
	if e.Unlisted {
		return check.NotCovered("the backend cannot list what it leaves behind (control.Sweeper)")
	}
	c := check.Report{Verdict: verdict.Pass, Looked: "leftover processes and containers of " + humanize.Count(e.Nodes, "node")}
	if e.Nodes == 0 {
		c.Looked = "leftover containers"
	}
	if e.Error != "" {
		c = c.Inconclusive(e.Error)
	} else if len(e.Left) > 0 {
		return c.Fails("left behind: " + strings.Join(e.Left, ", "))
	}
	return c
}

// LacksNodes reports whether a check's result is meaningless because the lab killed the nodes to end the run. A safety violation that was
// already observed still counts.
func LacksNodes(rec *record.Record, c check.Report) bool {
	switch {
	case rec.Halt == nil:
		return false
	case rec.Halt.Endless && c.Verdict == verdict.Unknown && !c.Excused: // the loop is the reason why they are
		return c.Name != checklist.Loops
	case c.Name == checklist.Availability: // its waits end at the halt
		return c.Verdict != verdict.Fail
	case c.Name == checklist.Healed:
		return len(crashes(rec)) == 0
	}
	return !c.Is(verdict.Safety) || slices.Contains([]string{checklist.Copies, checklist.Load}, c.Name)
}
