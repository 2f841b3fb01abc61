package diagnosis

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/anomaly"
	"raftlab/chaos/internal/record/logs"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
	"raftlab/linearizability"
	"raftlab/linearizability/loss"
)

const (
	lookBack      = 5 * time.Second // the length of a story whose beginning the record does not show
	operationsMax = 3
	valueMax      = 16
	exchangeMax   = 160
)

// incident is a violation with what the record shows around it.
type incident struct {
	*trace
	Violation

	title  string
	window control.Interval
	nodes  []string // that the violation names
	proofs []Line   // the lines of the story that show the violation

	details  []string // evidence that has no time
	suspects []string // the nodes at which something was wrong earlier

	places map[Line]string // the node of a proof

	missed *loss.Miss            // nil unless a reply has missed a write
	states *[2]monitoring.Sample // nil unless replicas differ; the earlier sample comes first
	rival  monitoring.Election   // the second leader of a term, if the story is about one
	votes  anomaly.Clue          // what the votes of that term show
}

func newIncident(t *trace, v Violation) *incident {
	if v.Symptom == "" { // without a status, Separate has not looked at it
		v.Violation = t.BlameStaleRead(v.Violation)
	}

	c := &incident{trace: t, Violation: v, places: map[Line]string{}}
	m, isMiss := t.MissOf(v.Violation)
	refused, isRefusal := t.RefusalOf(v.Violation)

	switch {
	case isMiss:
		c.describeMiss(m)
	case isRefusal:
		c.describeRefusal(refused)
	case v.Symptom == anomaly.TwoLeaders:
		c.describeRivals()
	case v.Symptom == anomaly.TwoVotes:
		c.proveDoubleVote(c.grantsUntil(v.At))
	case v.Symptom == anomaly.Diverged:
		c.describeStates()
	case v.Exit != nil:
		c.describeExit()
	case v.Symptom == anomaly.Stalled:
		c.describeStall()
	}

	if v.Logged != "" && v.Exit == nil {
		c.title = titleOfReport(v.Logged)
	}
	if len(c.proofs) == 0 || v.Symptom == anomaly.TwoVotes {
		c.describeOther()
	}
	if slices.Contains(election, v.Symptom) {
		c.includeFirstLeader()
	}
	return c
}

// swallowed matches what net/http logs before the value of a panic that it has recovered from.
var swallowed = regexp.MustCompile(`^.*\bpanic serving \S+: `)

func titleOfReport(line string) string {
	if swallowed.MatchString(line) {
		return "A request handler panicked, and its node kept running: " + logs.Gist(swallowed.ReplaceAllString(line, ""))
	}
	return "A node reported a bug in its log: " + logs.Gist(line)
}

// describeOther tells a violation by its operations, or else by its sentence. Without a time, any fault of the run may have led to it.
func (c *incident) describeOther() {
	if c.At == 0 {
		c.window.To = c.lastHeal()
		return
	}

	for i, id := range c.Violation.Operations[:min(len(c.Violation.Operations), operationsMax)] {
		op := c.ByID[id]
		if i == 0 {
			c.quoteExchange("the wrong reply", op)
		}

		switch {
		case succeeded(op) && op.Index > 0:
			c.proveOperation(op, fmt.Sprintf(", at index %d", op.Index))
		case i > 0: // the sentence tells the first one
			c.proveOperation(op, "")
		}
	}
	c.prove(c.At, "", "%s", humanize.Shorten(c.Sentence, fault.QuotedMax))
	c.beginWithRound(c.At, c.At-lookBack)
}

func (t *trace) lastHeal() (at time.Duration) {
	for _, f := range t.Scheduled {
		at = max(at, f.From, f.To, f.HealedAt)
	}
	return at
}

// includeFirstLeader begins the story earlier if the majority of its first leader is in doubt: its term had another leader, or it has changed
// the members.
func (c *incident) includeFirstLeader() {
	leader := c.LeaderAt(c.window.From)
	if leader.Term == 0 {
		return
	}

	if first := c.LeaderOf(leader.Term); first != leader {
		c.beginAt(first.At)
	}
	for _, e := range c.events {
		if e.Clues.Has(anomaly.ChangedMembers) && e.From >= leader.At {
			c.beginAt(e.From)
		}
	}
}

// prove adds a line that the story must have.
func (c *incident) prove(at time.Duration, node, format string, args ...any) {
	if len(c.proofs) == 0 {
		c.window.From = at
	}
	c.beginAt(at)
	c.window.To = max(c.window.To, at)

	line := Line{At: at, Text: fmt.Sprintf(format, args...)}
	c.proofs = append(c.proofs, line)
	c.places[line] = node
	if node != "" {
		c.nodes = append(c.nodes, node)
	}
}

func (c *incident) beginAt(at time.Duration) { c.window.From = max(0, min(c.window.From, at)) }

func (c *incident) describeMiss(m loss.Miss) {
	c.missed = &m
	c.title = c.titleOfMiss(m)

	c.proveOperation(m.Write, "")
	if m.Proof.ID != m.Write.ID {
		c.proveOperation(m.Proof, "")
	}
	c.proveOperation(m.Wrong, ": wrong reply")
	c.quoteExchange("the wrong reply", m.Wrong)
	c.quoteExchange("the missed write", m.Write)

	if back, cameBack := c.Comeback(m); cameBack && c.Symptom.Independent() {
		violated := c.window.To
		c.proveOperation(back, "")
		c.window.To = violated // a fault in between has no part in it
	}
	if c.Symptom == anomaly.DeposedRead || c.Symptom == anomaly.DeposedWrite {
		c.beginAt(c.LeaderAt(c.At).At - 1) // while the deposed leader was the latest
		c.includeFirstLeader()
	}
}

func (c *incident) titleOfMiss(m loss.Miss) string {
	switch c.Symptom {
	case anomaly.DeposedRead:
		return "A deposed leader served a stale read"
	case anomaly.DeposedWrite:
		return "A deposed leader acknowledged a write that never took effect"
	case anomaly.LeaderRead:
		return "The leader acknowledged a write before its own reads showed it"
	case anomaly.FollowerRead:
		return "A follower served a stale read"
	case anomaly.StaleRead:
		return "A read returned stale data"
	case anomaly.NewLeaderRead:
		if c.StatusAfter(m.Wrong).Role == leaderRole {
			return "A new leader served a stale read"
		}
		return "A read returned stale data right after an election"
	case anomaly.LostWrite:
		if loss.Wrote(m.Write) {
			return "An acknowledged write was lost"
		}
		return "A write that a client had already read was lost"
	}

	laterLeader := c.StatusAfter(m.Wrong).Role == leaderRole && c.StatusAfter(m.Wrong).Term > c.StatusBefore(m.Proof).Term
	switch {
	case c.Symptom != anomaly.MissedWrite || !loss.Wrote(m.Write) || c.RefusalExplains(m):
		return ""
	case laterLeader:
		return "A later leader missed an acknowledged write"
	}
	return "An acknowledged write was not visible to a later operation"
}

// proveOperation gives the call a line of its own if it has no reply, or if the term of its server changed before the reply.
func (c *incident) proveOperation(op operation, remark string) {
	node := c.Server(op)
	before, after := c.StatusBefore(op), c.StatusAfter(op)
	_, sampled := c.LastReport(node, end(op))

	switch {
	case op.Outcome == linearizability.Failed:
		c.prove(op.Call, node, "%s receives %s, which fails", withRole(node, before), request(op))
	case !succeeded(op):
		c.prove(op.Call, node, "%s receives %s, whose outcome is unknown", withRole(node, before), request(op))
	case before.Term == after.Term && before.Role == after.Role || c.CalledLeader(op) && isRead(op):
		c.prove(op.Return, node, "%s %s%s", withRole(node, before), answer(op), remark)
	case sampled > op.Call+sampleLag || c.CalledLeader(op):
		c.prove(op.Call, node, "%s receives %s", withRole(node, before), request(op))
		fallthrough
	default: // the samples do not show the role at the reply
		c.prove(op.Return, node, "%s %s%s", node, answer(op), remark)
	}
	c.beginAt(op.Call)
}

// quoteExchange adds the raw request and reply of an operation, if the record has them, and the line that gave the reply its meaning.
func (c *incident) quoteExchange(what string, op operation) {
	e := op.Exchange
	if e == nil {
		return
	}

	c.details = append(c.details, fmt.Sprintf("%s: %s → %s", what, humanize.Shorten(e.Request, exchangeMax), humanize.Shorten(e.Reply, exchangeMax)))
	if e.Line != "" {
		c.details = append(c.details, "  classified by the line  "+humanize.Shorten(e.Line, exchangeMax))
	}
}

func withRole(node string, status harness.Status) string {
	switch {
	case status.Role == "":
		return node
	case status.Term == 0:
		return fmt.Sprintf("%s (%s)", node, status.Role)
	}
	return fmt.Sprintf("%s (%s, term %d)", node, status.Role, status.Term)
}

func request(op operation) string {
	value := humanize.Shorten(op.Value, valueMax)
	switch op.Kind {
	case linearizability.Put:
		return fmt.Sprintf("put %s = %s", op.Key, value)
	case linearizability.CAS:
		return fmt.Sprintf("cas %s from %s to %s", op.Key, humanize.Shorten(op.Expect, valueMax), value)
	}
	return strings.TrimSpace(fmt.Sprintf("%s %s %s", op.Kind, op.Key, value))
}

func answer(op operation) string {
	switch {
	case isRead(op) && op.Got == nil:
		return "returns no value for " + request(op)
	case op.Got != nil:
		return "returns " + humanize.Shorten(*op.Got, valueMax) + " for " + request(op)
	case op.Kind == linearizability.CAS && !op.Swapped:
		return "rejects " + request(op)
	}
	return "acknowledges " + request(op)
}

func (c *incident) describeRefusal(write operation) {
	node := c.Server(write)
	c.title = "A rejected write took effect"
	c.prove(write.Call, node, "%s receives %s", withRole(node, c.StatusBefore(write)), request(write))
	c.prove(end(write), node, "the reply counts as a rejection, so the write must have no effect")
	c.proveOperation(c.ByID[c.Violation.Operations[0]], ": wrong reply")
	c.quoteExchange("the rejection", write)
	c.quoteExchange("the wrong reply", c.ByID[c.Violation.Operations[0]])
}
