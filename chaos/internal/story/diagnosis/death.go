package diagnosis

import (
	"cmp"
	"slices"
	"time"

	"raftlab/chaos/internal/judge/anomaly"
	"raftlab/chaos/internal/record/logs"
	"raftlab/chaos/internal/record/records"
)

// This file dates the exit of a node, and tells its story.

// startMax is the time after a restart in which a process that ends has not started.
const startMax = time.Second

// lastSample returns when the lab has last seen a node run before a time, or zero.
func (r Run) lastSample(node string, before time.Duration) time.Duration {
	for _, s := range slices.Backward(slices.Concat(r.Samples[node], r.Inferred[node])) {
		if s.Status != nil && s.At <= before {
			return s.At
		}
	}
	return 0
}

// reasonInLog returns the line in which the dead node has given its reason, at a time or later. If it has ended again after each restart,
// that is the first one.
func (c *incident) reasonInLog(since time.Duration) records.LogLine {
	log := c.Logs[c.Exit.Node]
	for _, line := range log {
		if line.At >= since && since > 0 && logs.QuoteReason(line.Text) == c.Exit.Line {
			return line
		}
	}

	if len(log) == 0 || log[len(log)-1].At < since {
		return records.LogLine{}
	}
	return log[len(log)-1]
}

// failedRestart returns the restart after which the dead node has not come up. Without a status, the lab sees only that its process runs.
func (c *incident) failedRestart(seen time.Duration) (event, bool) {
	_, unanswered := c.SamplesAround(c.Exit.Node, seen)
	from := seen
	if len(c.Reports) == 0 {
		from -= startMax
	}

	for _, e := range c.events {
		ranUntilThen := e.Overlaps(from, seen+time.Second) && (len(unanswered) == 0 || unanswered[0].At+sampleLag >= e.From)
		wasStoppedBefore := max(e.From, e.downAt) <= cmp.Or(c.Exit.At, anomaly.Never)
		if e.Clues.Has(anomaly.Restarted) && slices.Contains(e.Nodes, c.Exit.Node) && ranUntilThen && e.To != anomaly.Never && wasStoppedBefore {
			return e, true
		}
	}
	return event{}, false
}

// describeExit does not ask the history, because a follower may have no operation at all.
func (c *incident) describeExit() {
	node := c.Exit.Node
	sampled := c.lastSample(node, cmp.Or(c.Exit.At, anomaly.Never))
	reason := c.reasonInLog(sampled)
	restart, failed := c.failedRestart(cmp.Or(sampled, c.Exit.At, reason.At, anomaly.Never))

	c.title = node + " exited unexpectedly"
	switch {
	case failed:
		c.title = node + " fails to restart"
		c.prove(max(restart.To, cmp.Or(c.Exit.At, reason.At)), node, "%s exits unexpectedly", node)
	case c.Exit.At > 0:
		c.prove(c.Exit.At, node, "%s exits unexpectedly", node)
	case sampled > 0 && reason.At > 0:
		c.prove(reason.At, node, "%s exits unexpectedly", node)
	case sampled > 0:
		c.prove(sampled, node, "%s is last seen running", node)
		c.window.To += time.Second // for what has ended it
	case reason.At > 0:
		c.prove(reason.At, node, "%s logs its last line", node)
		c.window.To = max(reason.At, c.lastHeal()) // it may have ended much later, without a word
	default:
		c.nodes = []string{node}
		c.window.To = c.lastHeal()
	}
	c.beginWithRound(c.window.From, c.window.From-lookBack)

	switch {
	case c.Exit.Line == "":
	case logs.QuoteReason(reason.Text) == c.Exit.Line: // which may lack its end
		c.title += ": " + logs.Gist(reason.Text)
	default:
		c.title += ": " + logs.Gist(c.Exit.Line)
	}
}
