package diagnosis

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/anomaly"
	"raftlab/chaos/internal/observe/roster"
	"raftlab/internal/harness/monitoring"
	"raftlab/internal/sets"
	"raftlab/linearizability/loss"
)

// This file finds the victims of a violation, and the first moment at which the record shows something wrong.

// victims returns the nodes whose story is told. These are all nodes if the violation names none, or if any voter can be to blame.
func (c *incident) victims() []string {
	all := slices.Sorted(maps.Keys(c.Samples))
	named := c.nodes

	switch {
	case c.rival.Term > 0:
		return all
	case c.Stall != nil:
		named = c.stalledNodes()
	case len(named) == 0: // the sentence of a rule, or of a log line, names its node
		words := strings.FieldsFunc(c.Sentence, func(r rune) bool { return strings.ContainsRune(" ,;:", r) })
		named = sets.Intersect(all, words)
	}

	if len(named) == 0 {
		return all
	}
	return sets.Union(named, c.suspects)
}

// stalledNodes returns the follower that is stuck, or else the connected nodes that are silent or lead, or else all connected nodes.
func (c *incident) stalledNodes() []string {
	if c.Stall.Follower != "" {
		return []string{c.Stall.Follower}
	}

	for _, role := range []string{"", leaderRole} {
		nodes := sets.Filter(c.Stall.Connected, func(node string) bool { return c.lastStatus(node).Role == role })
		if len(nodes) > 0 {
			return nodes
		}
	}
	return c.Stall.Connected
}

// beginAtFirstWrong begins the story earlier if a rule was broken before the violation, or if a node has come back from a restart with
// less than it had.
func (c *incident) beginAtFirstWrong() {
	until := cmp.Or(c.At, c.window.To)

	for _, f := range c.Findings {
		isProof := slices.ContainsFunc(c.proofs, func(l Line) bool { return l.Text == f.Text })
		isTold := f.Rule == monitoring.EqualStateHash || f.Rule == monitoring.OneLeaderPerTerm && c.rival.Term > 0 || f.Text == c.Sentence || isProof
		if f.At < until && !isTold {
			c.proofs = append(c.proofs, Line{At: f.At, Text: f.Text})
			c.suspect(f.Node, f.At)
			until = f.At
			break
		}
	}

	for _, r := range c.restarts() {
		if r.at < until && r.forgets() {
			c.suspect(r.node, r.endedAt)
			break
		}
	}
}

func (c *incident) suspect(node string, since time.Duration) {
	c.beginAt(since)
	if node != "" {
		c.suspects = append(c.suspects, node)
	}
}

// voterLines names the members at the end of the story, if they have changed.
func (c *incident) voterLines() []weighedLine {
	changes := c.Roster.Known(c.window.To)
	if len(changes) == 0 || len(c.Scheduled) == 0 {
		return nil
	}

	voters := changes.Apply(c.Scheduled[0].Voters())
	text := "the voters are now " + cmp.Or(humanize.List(slices.Sorted(slices.Values(voters))), "unknown")
	if learners := changes.With(slices.Sorted(maps.Keys(c.Samples)), roster.Learner); len(learners) > 0 {
		text += "; non-voters: " + humanize.List(learners)
	}
	return []weighedLine{{Line: Line{changes[len(changes)-1].At, text}, weight: proving}}
}

// positionLines tells where a missed write was in the log, as far as the reply or the statuses show it.
func (c *incident) positionLines() []weighedLine {
	if c.missed == nil || !loss.Wrote(c.missed.Write) || c.Symptom.Class() == anomaly.StaleRead {
		return nil
	}
	write := c.missed.Write

	text := c.commitAround(write)
	if write.Index > 0 {
		text = fmt.Sprintf("this write has index %d", write.Index)
		commits := func(s monitoring.Sample) bool { return s.At >= write.Call && s.Status.Commit >= write.Index }
		if i := slices.IndexFunc(c.Reports, commits); i >= 0 {
			text += fmt.Sprintf(", which %s is the first to report as committed", withRole(c.Reports[i].Node, *c.Reports[i].Status))
		}
	}

	if text == "" {
		return nil
	}
	return []weighedLine{{Line: Line{write.Return + 1, text}, weight: proving}}
}

// commitAround returns how the indexes of the leader have moved between the statuses around a write, or nothing.
func (c *incident) commitAround(write operation) string {
	leader := c.Server(write)
	if !c.CalledLeader(write) {
		leader = cmp.Or(c.LeaderAt(write.Return).Node, leader)
	}

	before, after := c.reportsAround(leader, write.Call, write.Return)
	if before == nil || after == nil || after.At > write.Return+time.Second {
		return ""
	}
	moved := changesOf(*before.Status, *after.Status, lastIndex, commitIndex, appliedIndex)
	if moved == "" {
		return ""
	}
	if moved == changesOf(*before.Status, *before.Status, lastIndex, commitIndex, appliedIndex) {
		return fmt.Sprintf("after this write, the status of %s is unchanged: %s", withRole(leader, *after.Status), moved)
	}
	return fmt.Sprintf("during this write, the status of %s changes: %s", withRole(leader, *after.Status), moved)
}
