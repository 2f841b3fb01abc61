package diagnosis

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/anomaly"
	"raftlab/chaos/internal/observe/panics"
	"raftlab/chaos/internal/observe/pending"
	"raftlab/chaos/internal/observe/roster"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/chaos/internal/record/logs"
	"raftlab/chaos/internal/record/records"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
	"raftlab/internal/sets"
)

// stallTitles have no node and no time, so that they are the same in each run.
var stallTitles = map[liveness.Symptom]string{
	liveness.NoLeader:         "A connected majority had no leader",
	liveness.EndlessElections: "A connected majority held endless elections",
	liveness.NoCommit:         "A leader with a quorum committed no writes",
	liveness.NoRead:           "The cluster accepted writes, but served no reads",
	liveness.UnservedClient:   "No node served a client",
	liveness.RefusedCommand:   "A command never succeeded",
	liveness.StuckFollower:    "A connected follower was stuck",
}

// describeStall tells when a stall began, what the nodes kept logging, and the last status of each.
func (c *incident) describeStall() {
	if s := c.Stall; s != nil {
		c.title = stallTitles[s.Symptom]
		if s.Symptom == liveness.NoCommit && len(c.Reports) == 0 {
			c.title = "A connected majority acknowledged no writes"
		}
		if s.Refused {
			c.title = "A leader with a quorum rejected writes"
		}
		if name := s.CommandName(); name != "" {
			c.title = fmt.Sprintf("The %s command never succeeded", name)
		}

		c.prove(s.From, s.Follower, "the stall begins: %s for %v", s.Symptom.Words(), humanize.Duration(s.To-s.From))
		c.beginWithRound(c.stalledUntil(), s.From-lookBack/2)
		if line, count := c.mostRepeatedInStall(); count > 0 {
			c.prove(max(line.At, s.From), line.node, "%s logs %s times: %s", line.node, humanize.Thousands(count), logs.Gist(line.Text))
		}
		c.proveError()
		if s.Symptom == liveness.NoCommit {
			c.proveRefusal()
		}
		c.proveLastStatuses()
	}

	if e, stuck := c.stuckAt(); stuck {
		c.prove(c.window.To, e.Node, "%s logs %s", e.Node, logs.Gist(e.Line))
	}
}

// proveError tells the first error around the stall, unless the story has it as the most repeated line.
func (c *incident) proveError() {
	if c.Stall.Error == "" {
		return
	}
	if repeated, _ := c.mostRepeatedInStall(); logs.WordsOf(repeated.node, repeated.Text) == c.Stall.Error {
		return
	}

	var last rareLine
	for _, node := range slices.Sorted(maps.Keys(c.Logs)) {
		for _, line := range c.Logs[node] {
			if last.At < line.At && line.At <= c.Stall.To && c.isStalled(node) && logs.ErrorIn(node, line) == c.Stall.Error {
				last = rareLine{Line: Line(line), node: node}
			}
		}
	}
	if last.At > 0 {
		c.prove(last.At, last.node, "%s logs: %s", last.node, logs.Gist(last.Text))
	}
}

// proveRefusal tells how the leader has answered most writes.
func (c *incident) proveRefusal() {
	var commonest string
	byError := map[string][]operation{}
	for _, op := range c.Run.Operations {
		during := c.Stall.From <= op.Call && op.Call < c.stalledUntil()
		atLeader := c.isStalled(c.Server(op)) && c.StatusBefore(op).Role == leaderRole
		words := logs.Shape(op.Error)
		if !during || !atLeader || !liveness.IsWrite(&op) || words == "" {
			continue
		}

		byError[words] = append(byError[words], op)
		if len(byError[words]) > len(byError[commonest]) {
			commonest = words
		}
	}

	if writes := byError[commonest]; len(writes) > 0 {
		node := c.Server(writes[0])
		c.prove(writes[0].Call, node, "the leader fails %s with: %s", humanize.Count(len(writes), "write"), logs.Gist(writes[0].Error))
	}
}

// stuckAt returns an exception that may have stalled the cluster.
func (c *incident) stuckAt() (logs.Exception, bool) {
	for _, e := range c.Exceptions {
		if e.MayStall() && !c.followsStall(e) {
			return e, true
		}
	}
	return logs.Exception{}, false
}

// followsStall reports whether a node has logged an exception only after the stall.
func (c *incident) followsStall(e logs.Exception) bool {
	first := slices.IndexFunc(c.Logs[e.Node], func(line records.LogLine) bool { return logs.Quote(line.Text) == e.Line })
	return c.Stall != nil && first >= 0 && c.Logs[e.Node][first].At > c.stalledUntil()
}

// stalledUntil returns the last time at which a status surely belongs to the stall.
func (c *incident) stalledUntil() time.Duration {
	return max(c.Stall.To-anomaly.StallEdge, (c.Stall.From+c.Stall.To)/2)
}

// lastStatus returns a status without a role if the node did not answer at the end of the stall.
func (c *incident) lastStatus(node string) harness.Status {
	status, at := c.LastReport(node, c.stalledUntil())
	if at < c.stalledUntil()-pending.UnseenMax {
		return harness.Status{}
	}
	return status
}

// proveLastStatuses gives nodes with the same status one line, so that the story of a large cluster keeps its faults.
func (c *incident) proveLastStatuses() {
	var texts []string
	nodes := map[string][]string{}
	for _, node := range slices.Sorted(maps.Keys(c.Samples)) {
		text := statusText(c.lastStatus(node))
		switch {
		case c.Roster.Known(c.stalledUntil()).Last(node).Standing != roster.Voter:
			text += "; not a voter"
		case !c.isStalled(node):
			text += "; outside the majority"
		case c.Stall.Symptom == liveness.NoLeader || c.Stall.Symptom == liveness.EndlessElections:
			text += c.campaignsOf(node)
		}
		if nodes[text] == nil {
			texts = append(texts, text)
		}
		nodes[text] = append(nodes[text], node)
	}

	for _, text := range texts {
		c.prove(c.stalledUntil(), nodes[text][0], "%s: %s", strings.Join(nodes[text], ", "), text)
	}
}

// campaignsOf returns the end of a node's last status in a stall without a leader, or nothing.
func (c *incident) campaignsOf(node string) string {
	during := sets.Filter(c.Reports, func(s monitoring.Sample) bool {
		return s.Node == node && c.Stall.From <= s.At && s.At <= c.stalledUntil()
	})
	if len(during) == 0 {
		return ""
	}

	text := fmt.Sprintf("; began the stall in term %d", during[0].Status.Term)
	if !slices.ContainsFunc(during, func(s monitoring.Sample) bool { return s.Status.Role != "follower" }) {
		text += ", and was a follower throughout"
	}
	return text
}

func (c *incident) isStalled(node string) bool {
	return slices.Contains(c.Stall.Connected, node) || node == c.Stall.Follower
}

func statusText(s harness.Status) string {
	if s.Role == "" {
		return anomaly.NoStatus
	}

	indexes := changesOf(s, s, lastIndex, commitIndex, appliedIndex, snapshotIndex)
	return strings.TrimSuffix(fmt.Sprintf("%s in term %d, %s", s.Role, s.Term, indexes), ", ")
}

// mostRepeatedInStall is mostRepeated for the connected nodes.
func (c *incident) mostRepeatedInStall() (most rareLine, count int) {
	connected := sets.Filter(slices.Sorted(maps.Keys(c.Logs)), c.isStalled)
	return c.mostRepeated(connected, c.stalledNodes(), control.Interval{From: c.Stall.From, To: c.stalledUntil()})
}

// proveLag begins the story where the node of a failed request last advanced, if it has been behind its leader since.
func (c *incident) proveLag(op operation) {
	leader := c.LeaderAt(op.Call).Node
	own, _ := c.LastReport(op.Node, op.Call)
	leading, _ := c.LastReport(leader, op.Call)

	isStuckAt := func(s monitoring.Sample) bool { return s.Node == op.Node && s.Status.Applied == own.Applied }
	i := slices.IndexFunc(c.Reports, isStuckAt)
	if i < 0 || own.Applied >= leading.Applied || op.Call-c.Reports[i].At < leadIn {
		return
	}

	since := c.Reports[i].At
	c.prove(op.Call, op.Node, "%s has applied nothing new since %.3f s: %s", op.Node, since.Seconds(), statusText(own))
	c.prove(op.Call, leader, "%s: %s", leader, statusText(leading))
	c.beginAt(since)
}

// quoteRepeatedError adds the error that a node kept logging during a wait without a record of its own, such as a failed request, or
// nodes that did not converge after the last heal.
func (c *incident) quoteRepeatedError() {
	during := c.window
	if c.At == 0 {
		during = control.Interval{From: c.lastHeal(), To: anomaly.Never}
	}

	line, count := c.mostRepeated(slices.Sorted(maps.Keys(c.Logs)), c.victims(), during)
	if count > 0 && isComplaint(line.Text) {
		c.details = append(c.details, fmt.Sprintf("%s logs %s times: %s", line.node, humanize.Thousands(count), logs.Gist(line.Text)))
	}
}

// complaintWords match a warning, or a line that tells of a failure without a level.
var complaintWords = regexp.MustCompile(`(?i)\b(warn(ing)?|failed|cannot|unable to|err(or)?=)`)

func isComplaint(line string) bool { return logs.IsError(line) || complaintWords.MatchString(line) }

// mostRepeated returns the first line of a shape that one of the nodes has logged again and again, or the count 0. Errors come first, and
// among them those of the stuck nodes. Errors of the network come last, because a correct node logs them about each node that is down.
func (c *incident) mostRepeated(nodes, stuck []string, during control.Interval) (most rareLine, count int) {
	var firsts []rareLine
	counts := map[[2]string]int{}
	countOf := func(l rareLine) int { return counts[[2]string{l.node, l.shape}] }

	for _, node := range nodes {
		for _, line := range c.Logs[node] {
			outside := line.At != 0 && (line.At < during.From || line.At > during.To)
			if outside || line.Text == "" {
				continue
			}

			l := rareLine{Line(line), node, logs.Shape(line.Text)}
			if countOf(l) == 0 {
				firsts = append(firsts, l)
			}
			counts[[2]string{node, l.shape}]++
		}
	}

	firsts = slices.DeleteFunc(firsts, func(l rareLine) bool { return countOf(l) < anomaly.RepeatedMin })
	if len(firsts) == 0 {
		return most, 0
	}

	isOfStuckNode := func(l rareLine) bool { return isComplaint(l.Text) && slices.Contains(stuck, l.node) }
	most = slices.MinFunc(firsts, func(a, b rareLine) int {
		return cmp.Or(
			logs.FalseFirst(panics.OfNetwork(a.Text), panics.OfNetwork(b.Text)),
			logs.FalseFirst(!isOfStuckNode(a), !isOfStuckNode(b)),
			logs.FalseFirst(!isComplaint(a.Text), !isComplaint(b.Text)),
			countOf(b)-countOf(a))
	})
	return most, countOf(most)
}
