package diagnosis

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/liveness"
	"raftlab/harness"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// The usual bugs behind a stall.
var (
	noElectionTimer = bug{"no-election-timeout", "A follower does not begin an election when its leader is gone", "paper §5.2",
		"Reset the election timer only for a message of the current leader, or for a granted vote."}
	singleCampaign = bug{"single-campaign", "A candidate does not begin a new election after its timeout", "paper §5.2",
		"Keep the election timer running in a candidate, with a new random timeout for each term."}
	refusedVotes = bug{"refused-votes", "The voters refuse each candidate, or always split the election", "paper §5.2, §5.4.1",
		"Check how logs and terms are compared, which members count, and that timeouts are random."}
	hastyCandidate = bug{"election-storm", "A candidate tries again without waiting for its election timeout", "paper §5.2",
		"Begin an election only when a random timeout has passed."}
	disruptiveNode = bug{"disruptive-node", "A node that does not hear the leader in time deposes it again and again", "thesis §4.2.3, §9.6",
		"Use PreVote, refuse votes while a leader is heard, and let nothing delay heartbeats."}
	noCheckQuorum = bug{"no-check-quorum", "A leader without a majority keeps its followers from an election", "thesis §6.2",
		"Use CheckQuorum: step down if no majority has replied within an election timeout."}
	leaderWithoutDisk = bug{"leader-without-disk", "A leader that cannot write goes on sending heartbeats", "thesis §6.2",
		"Step down or exit if a write has not completed within an election timeout."}
	needsAllNodes = bug{"commit-needs-all", "The leader waits for a node that is away", "paper §5.3",
		"Commit what a majority has, and replicate to each follower independently."}
	refusingLeader = bug{"refusing-leader", "The leader stays in a state in which it refuses writes", "thesis §3.10",
		"Give each such state an end; abort a leadership transfer after an election timeout."}
	stuckApply = bug{"stuck-apply", "A follower does not apply entries that it knows to be committed", "paper Figure 2",
		"Wake the apply loop whenever commitIndex is above lastApplied, also after a snapshot."}
	stuckSnapshot = bug{"stuck-snapshot", "A follower does not get past the leader's snapshot", "paper §7",
		"Send it if nextIndex is compacted, retry after errors, and accept the entry after it."}
	stuckReplication = bug{"stuck-replication", "Replication to a follower does not recover from an error or a refusal", "paper §5.3",
		"Retry after each error or refusal: lower nextIndex, and free what counts as in flight."}
	unheardTerm = bug{"unheard-term", "A node does not learn of the later term of another", "paper §5.1",
		"Refuse each request of an older term with a reply that has the own term, also a PreVote."}
	outdatedMembers = bug{"outdated-members", "A node campaigns or votes by an outdated configuration", "thesis §4.1",
		"Update the members after each truncation or snapshot, and vote whatever they are."}
)

// stallCauses returns what the last statuses point to, or nothing.
func (c *incident) stallCauses() []Cause {
	s := c.Stall
	switch {
	case s == nil:
	case c.snapshotsDuringStall() >= snapshotsMin:
		return []Cause{stuckSnapshot.because(fmt.Sprintf("one node got %d messages with a snapshot", c.snapshotsDuringStall()))}
	case s.Symptom == liveness.EndlessElections:
		return c.consideringMembers(c.causesOfElections())
	case s.Symptom == liveness.NoLeader:
		return c.consideringMembers(c.causesOfNoLeader())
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

// consideringMembers drops the causes that look like a stale configuration, with which a node asks the wrong voters, or none.
// No status shows the configuration, so it is blamed only if a stalled node was cut off during a change of the failed round.
func (c *incident) consideringMembers(causes []Cause) []Cause {
	changes := sets.Filter(c.events, func(e event) bool { return e.clues.has(changedMembers) && e.From < c.stalledUntil() })
	if len(changes) == 0 {
		return causes
	}

	alike := []string{refusedVotes.name, singleCampaign.name, noElectionTimer.name}
	others := sets.Filter(causes, func(cause Cause) bool { return !slices.Contains(alike, cause.Name) })
	start, inRound := c.roundStart(c.stalledUntil())
	if !inRound || len(others) == len(causes) {
		return others
	}

	for _, change := range changes {
		for _, node := range c.Stall.Connected {
			if change.From >= start && c.happened(cutOff, node, change.From, change.From) {
				return append(others, outdatedMembers.because(node+" was cut off during a change of members, and then no node won"))
			}
		}
	}
	return others
}

// withRole returns those of the nodes whose last role contains a word.
func (c *incident) withRole(word string, nodes []string) []string {
	return slices.DeleteFunc(slices.Clone(nodes), func(node string) bool { return !strings.Contains(c.lastStatus(node).Role, word) })
}

func (c *incident) outsiders() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(c.Samples)), c.isStalled)
}

func (c *incident) electionsDuringStall() (n int) {
	for _, e := range c.elections {
		if c.Stall.From < e.At && e.At < c.stalledUntil() {
			n++
		}
	}
	return n
}

func (c *incident) causesOfElections() []Cause {
	var terms uint64
	allTookPart := true // a node whose term stands still may be blocked, and refuse nothing
	from := c.Stall.From + stallEdge
	for _, node := range c.Stall.Connected {
		first, _ := c.lastReport(node, from)
		terms = max(terms, max(c.lastStatus(node).Term, first.Term)-first.Term)
		allTookPart = allTookPart && c.lastStatus(node).Term > first.Term
	}

	lasted := c.stalledUntil() - from
	elected := c.electionsDuringStall()
	isStorm := lasted > time.Second && liveness.IsStorm(terms, lasted) && !slices.Contains(c.Stall.Beside, liveness.FastClocks)
	switch {
	case isStorm:
		return []Cause{hastyCandidate.because(fmt.Sprintf("%s terms began in %v", humanize.Thousands(terms), humanize.Duration(lasted)))}
	case elected > 1:
		return []Cause{disruptiveNode.because(fmt.Sprintf("%d elections had a winner, and further ones followed", elected))}
	case elected == 0 && allTookPart && len(c.withRole("leader", c.Stall.Connected)) == 0:
		return []Cause{refusedVotes.because("the terms rose, and no node won")}
	}
	return nil
}

func (c *incident) causesOfNoLeader() []Cause {
	s := c.Stall
	candidates := c.withRole("candidate", s.Connected)
	if len(candidates) > 0 {
		seen := fmt.Sprintf("%s was still a candidate in term %d", candidates[0], c.lastStatus(candidates[0]).Term)
		line, _ := c.mostRepeated()
		asksAgain := len(c.withRole("pre", candidates)) > 0 || strings.Contains(strings.ToLower(line.Text), "vote")
		if asksAgain { // with PreVote, an election that fails leaves the term as it is
			return []Cause{refusedVotes.because(seen + ", and votes were asked for")}
		}
		return []Cause{singleCampaign.because(seen), refusedVotes.because(seen + ", as after a refused PreVote")}
	}

	deposed := c.withRole("leader", c.outsiders())
	mayBeHeard := slices.Contains(s.Beside, liveness.AsymmetricPartitions) || slices.Contains(s.Beside, liveness.PartialPartitions)
	switch {
	case len(s.Connected) == 0 || len(c.withRole("follower", s.Connected)) < len(s.Connected):
	case len(deposed) > 0 && slices.Contains(s.Beside, liveness.BadDisks):
		return []Cause{leaderWithoutDisk.because(deposed[0] + " still led, and the others stayed followers")}
	case len(deposed) > 0 && mayBeHeard:
		return []Cause{noCheckQuorum.because(deposed[0] + " still led, and the others stayed followers")}
	case len(s.Beside) == 0 && !c.campaignedDuringStall():
		return []Cause{noElectionTimer.because("all connected voters stayed followers")}
	}
	return nil
}

// campaignedDuringStall also asks the logs, because a node may report that it follows while it asks for pre-votes.
func (c *incident) campaignedDuringStall() bool {
	line, _ := c.mostRepeated()
	return strings.Contains(strings.ToLower(line.Text), "vote") || slices.ContainsFunc(c.reports, func(s harness.Sample) bool {
		during := c.Stall.From < s.At && s.At < c.stalledUntil()
		return during && c.isStalled(s.Node) && strings.Contains(s.Status.Role, "candidate")
	})
}

func (c *incident) causesOfLag() []Cause {
	node := c.Stall.Follower
	follower := c.lastStatus(node)
	leaders := c.withRole("leader", c.Stall.Connected)
	if len(leaders) == 0 || follower.Role == "" {
		return nil
	}

	seen := fmt.Sprintf("%s stayed at applied index %d", node, follower.Applied)
	leader, _ := c.lastReport(leaders[0], c.Stall.From+stallEdge) // in the end, a leader has compacted past any stuck follower
	switch {
	case follower.Commit > follower.Applied && leader.Commit <= c.lastStatus(leaders[0]).Applied: // else the two count different things
		return []Cause{stuckApply.because(fmt.Sprintf("%s, with commit index %d", seen, follower.Commit))}
	case follower.LastIndex >= c.lastStatus(leaders[0]).Applied: // it may have the entries
		return nil
	case follower.Term > c.lastStatus(leaders[0]).Term && follower.Applied >= leader.Snapshot:
		return []Cause{unheardTerm.because(fmt.Sprintf("%s was in term %d, and its leader stayed in an older one", node, follower.Term))}
	case follower.Applied > 0 && follower.Applied == follower.Snapshot:
		return []Cause{stuckSnapshot.because(seen + ", the end of its snapshot"), stuckReplication.because(seen)}
	case follower.Applied < leader.Snapshot:
		below := fmt.Sprintf("%s, below the leader's snapshot at %d", seen, leader.Snapshot)
		return []Cause{stuckSnapshot.because(below), stuckReplication.because(seen)}
	}
	return []Cause{stuckReplication.because(seen + ", behind its leader")}
}

func (c *incident) causesOfNoCommit() []Cause {
	leaders := c.withRole("leader", c.Stall.Connected)
	if len(leaders) != 1 {
		return nil
	}

	writes := map[linearizability.Outcome]int{}
	for _, op := range c.Run.Operations {
		during := c.Stall.From+stallEdge < op.Call && end(op) < c.stalledUntil()
		if during && op.Node == leaders[0] && liveness.IsWrite(&op) {
			writes[op.Outcome]++
		}
	}

	away := c.outsiders()
	wroteBefore := slices.ContainsFunc(c.Run.Operations, func(op operation) bool {
		return wrote(op) && op.Call > c.leaderAt(c.stalledUntil()).At && op.Return < c.stalledUntil()
	})
	switch {
	case !wroteBefore: // the logs of its followers may conflict with its own
	case writes[linearizability.Failed] > 0 && writes[linearizability.Unknown] == 0:
		return []Cause{refusingLeader.because(leaders[0] + " led, and refused each write")}
	case writes[linearizability.Unknown] > 0 && len(away) > 0 && !c.followerMayLag(leaders[0]):
		return []Cause{needsAllNodes.because(fmt.Sprintf("%s stopped committing without %s", leaders[0], humanize.List(away)))}
	}
	return nil
}

// followerMayLag reports whether a connected follower has had a fault, and its status does not show that it has caught up since.
func (c *incident) followerMayLag(leader string) bool {
	return slices.ContainsFunc(c.Stall.Connected, func(node string) bool {
		applied := c.lastStatus(node).Applied
		isCurrent := node == leader || applied > 0 && applied >= c.lastStatus(leader).Applied
		hits := func(e event) bool { return e.clues != 0 && slices.Contains(e.nodes, node) && e.From < c.stalledUntil() }
		return !isCurrent && slices.ContainsFunc(c.events, hits)
	})
}
