package diagnosis

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/anomaly"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/linearizability"
	"raftlab/linearizability/loss"
)

// The usual bugs behind a stall.
var (
	hastyCandidate = bug{"election-storm", "A candidate retries without waiting for its election timeout", "paper §5.2",
		"Start an election only after a randomized timeout."}
	noCheckQuorum = bug{"no-check-quorum", "A leader without a quorum keeps its followers from campaigning", "thesis §6.2",
		"Use CheckQuorum: step down if no majority has replied within an election timeout."}
	leaderWithoutDisk = bug{"leader-without-disk", "A leader that cannot write keeps sending heartbeats", "thesis §6.2",
		"Step down or exit if a write has not completed within an election timeout."}
	refusingLeader = bug{"refusing-leader", "The leader is stuck in a state that rejects writes", "thesis §3.10",
		"Put a timeout on every such state; abort a leadership transfer after an election timeout."}
	stuckApply = bug{"stuck-apply", "A follower does not apply entries that it knows to be committed", "paper Figure 2",
		"Wake the apply loop whenever commitIndex exceeds lastApplied, including after a snapshot."}
	stuckSnapshot = bug{"stuck-snapshot", "A follower does not get past the leader's snapshot", "paper §7",
		"Send it if nextIndex is compacted, retry after errors, and accept the entry after it."}
	unheardTerm = bug{"unheard-term", "A node never learns of another node's higher term", "paper §5.1",
		"Reject every request from an older term, even a PreVote, and reply with the current term."}
)

// stallBugs has each bug that stallCauses may return.
var stallBugs = []bug{hastyCandidate, noCheckQuorum, leaderWithoutDisk, refusingLeader, stuckApply, stuckSnapshot, unheardTerm}

// stallCauses returns the bug that the last statuses show, or nothing. That no candidate wins, or that a follower stays behind, shows none.
func (c *incident) stallCauses() []Cause {
	s := c.Stall
	switch {
	case s == nil:
	case c.snapshotsDuringStall() >= snapshotsMin:
		return []Cause{stuckSnapshot.because(fmt.Sprintf("one node received %d snapshot messages", c.snapshotsDuringStall()))}
	case s.Symptom == liveness.EndlessElections:
		return c.causesOfElections()
	case s.Symptom == liveness.NoLeader:
		return c.causesOfNoLeader()
	case s.Follower != "":
		return c.causesOfLag()
	case s.Symptom == liveness.NoCommit:
		return c.causesOfNoCommit()
	}
	return nil
}

// snapshotsMin is the number of messages after which a transfer during a stall looks endless.
const snapshotsMin = 20

// snapshotsDuringStall returns the most requests with a snapshot that have reached one stalled node.
func (c *incident) snapshotsDuringStall() (most int) {
	counts := map[string]int{}
	for _, m := range c.Traffic.Messages {
		during := c.Stall.From < m.Arrived && m.Arrived < c.stalledUntil()
		if during && m.Status == "" && c.isStalled(m.From) && c.isStalled(m.To) && strings.Contains(strings.ToLower(m.Name), "snapshot") {
			counts[m.To]++
			most = max(most, counts[m.To])
		}
	}
	return most
}

// withRole returns those of the nodes whose last role contains a word.
func (c *incident) withRole(word string, nodes []string) []string {
	return slices.DeleteFunc(slices.Clone(nodes), func(node string) bool { return !strings.Contains(c.lastStatus(node).Role, word) })
}

func (c *incident) outsiders() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(c.Samples)), c.isStalled)
}

func (c *incident) causesOfElections() []Cause {
	var terms uint64
	from := c.Stall.From + anomaly.StallEdge
	for _, node := range c.Stall.Connected {
		first, _ := c.LastReport(node, from)
		terms = max(terms, max(c.lastStatus(node).Term, first.Term)-first.Term)
	}

	lasted := c.stalledUntil() - from
	isStorm := lasted > time.Second && liveness.IsStorm(terms, lasted) && !slices.Contains(c.Stall.Beside, liveness.FastClocks)
	if isStorm {
		return []Cause{hastyCandidate.because(fmt.Sprintf("%s terms began in %v", humanize.Thousands(terms), humanize.Duration(lasted)))}
	}
	return nil
}

func (c *incident) causesOfNoLeader() []Cause {
	s := c.Stall
	deposed := c.withRole("leader", c.outsiders())
	mayBeHeard := slices.Contains(s.Beside, liveness.AsymmetricPartitions) || slices.Contains(s.Beside, liveness.PartialPartitions)
	switch {
	case len(s.Connected) == 0 || len(c.withRole("follower", s.Connected)) < len(s.Connected):
	case len(deposed) > 0 && slices.Contains(s.Beside, liveness.BadDisks):
		return []Cause{leaderWithoutDisk.because(deposed[0] + " remained the leader, and the others stayed followers")}
	case len(deposed) > 0 && mayBeHeard:
		return []Cause{noCheckQuorum.because(deposed[0] + " remained the leader, and the others stayed followers")}
	}
	return nil
}

func (c *incident) causesOfLag() []Cause {
	node := c.Stall.Follower
	follower := c.lastStatus(node)
	leaders := c.withRole("leader", c.Stall.Connected)
	if len(leaders) == 0 || follower.Role == "" {
		return nil
	}

	seen := fmt.Sprintf("%s stayed at applied index %d", node, follower.Applied)
	leader, _ := c.LastReport(leaders[0], c.Stall.From+anomaly.StallEdge) // in the end, a leader has compacted past any stuck follower
	switch {
	case follower.Commit > follower.Applied && leader.Commit <= c.lastStatus(leaders[0]).Applied: // else the two count different things
		return []Cause{stuckApply.because(fmt.Sprintf("%s, with commit index %d", seen, follower.Commit))}
	case follower.LastIndex >= c.lastStatus(leaders[0]).Applied: // it may have the entries
		return nil
	case follower.Term > c.lastStatus(leaders[0]).Term && follower.Applied >= leader.Snapshot:
		return []Cause{unheardTerm.because(fmt.Sprintf("%s was in term %d, but its leader stayed in an older one", node, follower.Term))}
	}
	return nil
}

func (c *incident) causesOfNoCommit() []Cause {
	leaders := c.withRole("leader", c.Stall.Connected)
	if len(leaders) != 1 {
		return nil
	}

	writes := map[linearizability.Outcome]int{}
	for _, op := range c.Run.Operations {
		during := c.Stall.From+anomaly.StallEdge < op.Call && end(op) < c.stalledUntil()
		if during && op.Node == leaders[0] && liveness.IsWrite(&op) {
			writes[op.Outcome]++
		}
	}

	wroteBefore := slices.ContainsFunc(c.Run.Operations, func(op operation) bool {
		return loss.Wrote(op) && op.Call > c.LeaderAt(c.stalledUntil()).At && op.Return < c.stalledUntil()
	})
	refusedAll := writes[linearizability.Failed] > 0 && writes[linearizability.Unknown] == 0
	if wroteBefore && refusedAll { // before its first write, the logs of its followers may conflict with its own
		return []Cause{refusingLeader.because(leaders[0] + " was the leader, and rejected every write")}
	}
	return nil
}
