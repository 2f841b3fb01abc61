package diagnosis

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/anomaly"
	"raftlab/chaos/internal/observe/exits"
	"raftlab/chaos/internal/record/logs"
	"raftlab/harness"
	"raftlab/internal/harness/monitoring"
)

// This file tells what the nodes did: their exits, restarts and snapshots, each with the status before and after it.

// index is a field of a status.
type index struct {
	name string
	of   func(harness.Status) uint64
}

var (
	termIndex     = index{"term", func(s harness.Status) uint64 { return s.Term }}
	lastIndex     = index{"last index", func(s harness.Status) uint64 { return s.LastIndex }}
	commitIndex   = index{"commit", func(s harness.Status) uint64 { return s.Commit }}
	appliedIndex  = index{"applied", func(s harness.Status) uint64 { return s.Applied }}
	snapshotIndex = index{"snapshot", func(s harness.Status) uint64 { return s.Snapshot }}
)

// changesOf returns a text such as "term 3, commit 20 → 18". It leaves out what the node does not report.
func changesOf(before, after harness.Status, indexes ...index) string {
	var parts []string
	for _, i := range indexes {
		from := i.of(before)
		to := i.of(after)
		switch {
		case from != to:
			parts = append(parts, fmt.Sprintf("%s %d → %d", i.name, from, to))
		case to > 0:
			parts = append(parts, fmt.Sprintf("%s %d", i.name, to))
		}
	}
	return strings.Join(parts, ", ")
}

// reportsAround returns the last status of a node until one time, and its first one after another. Each may be nil.
func (t *trace) reportsAround(node string, from, to time.Duration) (before, after *monitoring.Sample) {
	for i, s := range t.Reports {
		switch {
		case s.Node != node:
		case s.At <= from:
			before = &t.Reports[i]
		case s.At > to:
			return before, &t.Reports[i]
		}
	}
	return before, nil
}

// restart is the end of a node's process, with the statuses of this process and of the next one that has answered.
type restart struct {
	node          string
	endedAt, at   time.Duration
	before, after harness.Status
}

// restarts returns those with a status on both sides, by time. Of several between the same two statuses, it returns the last.
func (t *trace) restarts() (all []restart) {
	seen := map[*monitoring.Sample]int{}
	add := func(node string, ended, started time.Duration) {
		before, after := t.reportsAround(node, ended, max(ended, started))
		if before == nil || after == nil {
			return
		}

		r := restart{node: node, endedAt: ended, at: cmp.Or(started, after.At), before: *before.Status, after: *after.Status}
		i, isKnown := seen[after]
		switch {
		case !isKnown:
			seen[after] = len(all)
			all = append(all, r)
		case started > 0:
			all[i].at = r.at
		}
	}

	for _, e := range t.events {
		for _, node := range e.Nodes {
			if e.restarts && e.To != anomaly.Never {
				add(node, max(e.From, e.downAt), e.To)
			}
		}
	}
	for _, e := range t.Exits {
		add(e.Node, e.At, 0)
	}

	slices.SortStableFunc(all, func(a, b restart) int { return cmp.Compare(a.at, b.at) })
	return all
}

func (r restart) changesVote() bool {
	hasVoted := r.before.Vote != nil && r.after.Vote != nil && *r.before.Vote != ""
	return hasVoted && r.before.Term == r.after.Term && *r.before.Vote != *r.after.Vote
}

// forgets reports whether the node has come back without its term, its vote, or entries that it had committed.
func (r restart) forgets() bool {
	end := max(r.after.LastIndex, r.after.Snapshot)
	lacksEntries := r.after.LastIndex > 0 && end < min(r.before.Commit, r.before.LastIndex)
	return r.after.Term < r.before.Term && !r.after.TermMayFall || r.changesVote() || lacksEntries
}

func (r restart) String() string {
	changes := changesOf(r.before, r.after, termIndex, lastIndex, commitIndex, appliedIndex, snapshotIndex)
	if r.changesVote() {
		changes += fmt.Sprintf(", vote %s → %s", *r.before.Vote, cmp.Or(*r.after.Vote, "none"))
	}
	return strings.TrimSuffix(r.node+" restarts: "+changes, ": ")
}

// lifeLines returns the exits, restarts and snapshots until the end of the story. The latest of each kind at a victim may have done the
// damage, however long ago it was.
func (c *incident) lifeLines(victims []string) []weighedLine {
	lines := slices.Concat(c.stopLines(), c.exitLines(), c.restartLines(), c.snapshotLines())
	lines = slices.DeleteFunc(lines, func(l weighedLine) bool { return l.At > c.window.To })

	var told []weighedLine
	hasLater := map[string]bool{}
	for _, line := range slices.Backward(lines) {
		isOfVictim := slices.Contains(victims, line.node)
		isInStory := line.At >= c.window.From
		isLatest := !hasLater[line.series]
		hasLater[line.series] = true

		switch {
		case isOfVictim && (isLatest || isInStory && line.weight == decisive):
			line.weight = decisive
		case isInStory && (isOfVictim || line.weight == decisive):
			line.weight = turning
		default:
			continue
		}
		told = append(told, line)
	}
	slices.Reverse(told)
	return told
}

// stopLines returns the exits after SIGTERM. A fault that restarts one node after another gets a line for each signal too.
func (c *incident) stopLines() (lines []weighedLine) {
	for _, e := range c.events {
		isGraceful := e.downAt > e.toldAt() && len(e.Nodes) > 0
		if isGraceful {
			line := Line{e.downAt, "shutdown completes on " + humanize.List(e.Nodes)}
			if len(e.Nodes) == 1 {
				line.Text = e.Nodes[0] + " has exited"
			}
			lines = append(lines, weighedLine{Line: line, weight: decisive, node: e.Nodes[0], series: "stop " + e.Nodes[0]})
		}
	}

	for _, exit := range c.Exits {
		goesOneByOne := func(e event) bool {
			kind := fault.Kind(e.Name)
			return (kind == fault.Rolling || kind == fault.Upgrade) && e.Overlaps(exit.Cause.From, exit.Cause.From)
		}
		if exit.Cause.Kind != exits.Stop || !slices.ContainsFunc(c.events, goesOneByOne) {
			continue
		}

		signal := Line{exit.Cause.From, "the lab sends SIGTERM to " + exit.Node}
		lines = append(lines, weighedLine{Line: signal, weight: decisive, node: exit.Node, series: "signal " + exit.Node})
		if exit.Verdict == exits.Injected {
			line := Line{exit.At, exit.Node + " has exited"}
			lines = append(lines, weighedLine{Line: line, weight: decisive, node: exit.Node, series: "stop " + exit.Node})
		}
	}
	return lines
}

// exitLines returns the unexpected exits, but not the one that is the violation itself.
func (c *incident) exitLines() (lines []weighedLine) {
	for _, e := range c.Exits {
		isViolation := c.Exit != nil && c.Exit.Node == e.Node && c.Exit.At == e.At
		if e.Verdict == exits.Injected || isViolation {
			continue
		}

		text := fmt.Sprintf("%s exits with code %d", e.Node, e.Code)
		if e.Line != "" {
			text += ": " + logs.Gist(e.Line)
		}
		lines = append(lines, weighedLine{Line: Line{e.At, text}, weight: decisive, node: e.Node, series: "exit " + e.Node})
	}
	return lines
}

func (c *incident) restartLines() (lines []weighedLine) {
	for _, r := range c.restarts() {
		lines = append(lines, weighedLine{Line: Line{r.at, r.String()}, weight: decisive, node: r.node, series: "restart " + r.node, isUnique: true})
	}
	return lines
}

// snapshotLines returns the snapshots that can bear on a failure: one with which a node has caught up, and the last one before its
// process ended. A node that keeps up takes snapshots all the time.
func (c *incident) snapshotLines() (lines []weighedLine) {
	previous := map[string]harness.Status{}
	advancedAt := map[string]time.Duration{}
	routine := map[string]weighedLine{} // the latest of each node

	for _, s := range c.Reports {
		before, known := previous[s.Node]
		wasBehind := s.Status.Snapshot > max(before.LastIndex, before.Applied) && s.At-advancedAt[s.Node] > 2*sampleLag
		previous[s.Node] = *s.Status
		if s.Status.Applied > before.Applied {
			advancedAt[s.Node] = s.At
		}
		if !known || s.Status.Snapshot == before.Snapshot || s.Status.Snapshot == 0 {
			continue
		}

		text := s.Node + " has a new snapshot: " + changesOf(before, *s.Status, snapshotIndex, lastIndex, appliedIndex)
		line := weighedLine{Line: Line{s.At, text}, weight: turning, node: s.Node, series: "snapshot " + s.Node}
		wentBack := s.Status.Snapshot < before.Snapshot || s.Status.Applied < before.Applied
		if wasBehind || wentBack {
			lines = append(lines, line)
		} else if c.endsBetween(s.Node, s.At, c.window.To) {
			routine[s.Node] = line
		}
	}

	lines = slices.AppendSeq(lines, maps.Values(routine))
	slices.SortFunc(lines, func(a, b weighedLine) int { return cmp.Or(cmp.Compare(a.At, b.At), cmp.Compare(a.node, b.node)) })
	return lines
}

// endsBetween reports whether the process of a node was stopped, or exited, between two times.
func (t *trace) endsBetween(node string, from, to time.Duration) bool {
	return slices.ContainsFunc(t.Exits, func(e exits.Judged) bool { return e.Node == node && from <= e.At && e.At <= to }) ||
		from <= to && t.Happened(anomaly.Restarted, node, from, to)
}

// logBefore returns the end of a sentence about a new leader, or nothing.
func (t *trace) logBefore(node string, elected time.Duration) string {
	before, _ := t.reportsAround(node, elected-1, elected)
	if before == nil || before.Status.LastIndex == 0 {
		return ""
	}
	return fmt.Sprintf(" (its log ended at %d)", before.Status.LastIndex)
}
