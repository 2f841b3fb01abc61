package diagnosis

import (
	"fmt"
	"regexp"
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/anomaly"
	"raftlab/chaos/internal/record/logs"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
	"raftlab/linearizability"
	"raftlab/linearizability/loss"
)

// lookBack is the length of a story whose beginning the record does not show.
const lookBack = 5 * time.Second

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

	guilty      []operation   // that the story follows; empty if it is about a node, a log or a missed write
	attempts    []weighedLine // of the operations among the proofs
	isDisturbed bool          // the lab has done something to one of these attempts
	duplicate   *operation    // nil unless a write has taken effect twice

	followerServed bool // the stale read was sent to a follower, and the run rules out that the leader has served it

	missed *loss.Miss            // nil unless a reply has missed a write
	states *[2]monitoring.Sample // nil unless replicas differ; the earlier sample comes first
	rival  monitoring.Election   // the second leader of a term, if the story is about one
	votes  anomaly.Clue          // what the votes of that term show
}

func newIncident(t *trace, v Violation) *incident {
	c := &incident{trace: t, Violation: v, places: map[Line]string{}}
	c.followerServed = v.Symptom == anomaly.FollowerRead && t.OnlyFollowersAreStale()
	m, isMiss := t.MissOf(v.Violation)
	refused, isRefusal := t.RefusalOf(v.Violation)
	repeated, indexes, isDuplicate := t.DuplicateOf(v.Violation)
	if isMiss && len(t.Reports) == 0 && v.Symptom == "" {
		c.Symptom = t.inferSymptom(m)
	}

	switch {
	case isDuplicate:
		c.describeDuplicate(repeated, indexes)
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
	if v.Pattern == "applied-twice" || v.Pattern == "reapplied-retry" { // the last operation is the guilty one
		c.duplicate = new(c.ByID[v.Operations[len(v.Operations)-1]])
	}
	if v.Stall == nil && v.IsWait {
		c.quoteRepeatedError()
	}
	if slices.Contains(election, v.Symptom) && !isDuplicate {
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

	if len(c.Violation.Operations) > 0 {
		c.describeOperations()
		return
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
	if len(c.proofs)+len(c.guilty) == 0 {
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

	c.proveOperation(m.Write, atIndex(m.Write))

	// The write of the returned value matters if a retry may have written it again, or if only a read shows that the value was gone.
	if returned := c.WriteOf(m.Wrong); returned.ID != m.Wrong.ID && (returned.Trail.Len() > 1 || isRead(m.Write)) {
		c.proveOperation(returned, atIndex(returned))
	}
	if m.Proof.ID != m.Write.ID {
		c.proveOperation(m.Proof, atIndex(m.Proof))
	}
	c.proveOperation(m.Wrong, atIndex(m.Wrong)+": wrong reply")

	c.quoteExchange("the wrong reply", m.Wrong)
	if !isRead(m.Write) {
		c.quoteExchange("the missed write", m.Write)
	}

	if back, cameBack := c.Comeback(m); cameBack && c.Symptom.Independent() {
		violated := c.window.To
		c.proveOperation(back, atIndex(back))
		c.window.To = violated // a fault in between has no part in it
	}
	if isDeposed := c.Symptom == anomaly.DeposedRead || c.Symptom == anomaly.DeposedWrite; isDeposed && len(c.Reports) > 0 {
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
		return "The leader served a stale read"
	case anomaly.FollowerRead:
		if c.followerServed {
			return "A follower served a stale read"
		}
		return "A read returned stale data"
	case anomaly.StaleRead:
		return "A read returned stale data"
	case anomaly.NewLeaderRead:
		if c.StatusAfter(m.Wrong).Role == leaderRole {
			return "A new leader served a stale read"
		}
		return "A read returned stale data right after an election"
	case anomaly.LostWrite:
		return c.titleOfLoss(m)
	}

	laterLeader := c.StatusAfter(m.Wrong).Role == leaderRole && c.StatusAfter(m.Wrong).Term > c.StatusBefore(m.Proof).Term
	switch {
	case c.Symptom != anomaly.MissedWrite || !loss.Wrote(m.Write) || c.RefusalExplains(m):
		return ""
	case laterLeader:
		return "A later leader missed an acknowledged " + writeOrDelete(m.Write)
	case !isRead(m.Wrong): // the headline of the pattern says what the compare-and-set did
		return ""
	}
	return "An acknowledged " + writeOrDelete(m.Write) + " was not visible to a later read"
}

func (c *incident) titleOfLoss(m loss.Miss) string {
	if !loss.Wrote(m.Write) {
		return "A write that a client had already read was lost"
	}

	// If one leader has served every read since the write, its cache would hide the write just as well.
	title := "An acknowledged " + writeOrDelete(m.Write) + " was lost"
	if c.isUndisturbed(m.Write.Call, anomaly.Never) {
		title += " or stayed invisible"
	}
	return title
}

func writeOrDelete(write operation) string {
	if write.Kind == linearizability.Delete {
		return "delete"
	}
	return "write"
}
