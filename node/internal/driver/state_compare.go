package driver

import (
	"time"

	"raftlab/raft"
)

// Difference reports that this node and a peer have different states after the same entry.
type Difference struct {
	Index raft.Index
	Peer  raft.Member
	// Replace is the node that an operator must replace, because its state differs from the state of a majority of the voters.
	// Replace is zero if no majority has the same state.
	Replace raft.ID
}

// comparison finds members that have different states after the same entry. The members exchange the hashes of their states in
// unused fields of appends and append replies:
//
//  1. The leader's appends contain the index of the entry to compare.
//  2. The followers reply with the hash of their state after this entry.
//  3. The leader finds the hash of a majority of the voters and sends it with the next appends.
type comparison struct {
	machine StateComparer // nil: no comparison
	ticks   int           // number of ticks until the next comparison starts
	applied raft.Index    // applied index when the last comparison started
	same    raft.Index    // the last entry after which this node had the same state as a majority

	differences []Difference

	// The following fields are used only on the leader.
	index   raft.Index         // the entry after which the members compare their states; zero before the first comparison
	hashes  map[raft.ID]uint64 // the known state hashes of the members after this entry, including this node
	verdict verdict
	hash    uint64 // state hash of the majority, or of this node if no majority has the same hash

	// The following fields are used only on a follower.
	asked   raft.Index // the entry in the leader's last request for a state hash
	leader  raft.ID    // the leader that sent this request
	answer  uint64     // hash of this node's state after the requested entry; zero if it is not known yet
	settled raft.Index // the last entry for which this node has compared its hash with the hash from the leader
}

// verdict is the result of a state comparison, which the leader sends in Message.Context.
type verdict uint64

const (
	undecided  verdict = iota // replies are missing
	byMajority                // a majority of the voters has this hash
	noMajority                // no majority has the same hash; the leader sends its own hash
)

const (
	compareEvery = time.Second
	// The state machine keeps the hash after each of the last compareExact entries. It also keeps older hashes, but only for the
	// indexes that are multiples of compareStep.
	compareExact, compareStep = 64, 256
)

// tick starts a comparison about once a second. Each comparison uses an older entry, which all members have probably applied.
func (c *comparison) tick(d *Driver) {
	if c.machine == nil || d.raft.Role() != raft.Leader {
		if c.index > 0 { // this node has just lost leadership
			c.ticks, c.index, c.hashes, c.verdict, c.differences = 0, 0, nil, undecided, nil
		}
		return
	}
	if c.ticks--; c.ticks > 0 {
		return
	}
	// After ten heartbeats the followers have received the verdict, so the next comparison may start.
	c.ticks = max(int(compareEvery/max(d.config.TickEvery, time.Millisecond)), 10*d.config.Raft.HeartbeatTicks)
	if c.index > 0 && c.verdict == undecided {
		if c.findMajority(d, true); c.verdict != undecided {
			return
		}
	}
	now := d.raft.Applied()
	index := c.applied
	if now-min(now, index) > compareExact {
		index -= index % compareStep
	}
	c.applied = now
	if hash, ok := c.machine.HashAfter(index); ok && index > 0 {
		c.index, c.hashes, c.verdict, c.hash = index, map[raft.ID]uint64{d.raft.ID(): hash}, undecided, 0
		c.findMajority(d, false)
	}
}

// findMajority looks for a state hash that a majority of the voters has. If `timedOut` is true, findMajority does not wait for
// missing replies.
func (c *comparison) findMajority(d *Driver, timedOut bool) {
	votes, best, voters := map[uint64]int{}, uint64(0), 0
	for _, m := range d.members.Members {
		hash, ok := c.hashes[m.ID]
		if !ok || m.Learner {
			continue
		}
		voters++
		if votes[hash]++; votes[hash] >= d.members.Quorum() {
			best = hash
		}
	}
	own := c.hashes[d.raft.ID()]
	switch {
	case best != 0:
		c.verdict, c.hash = byMajority, best
	case len(votes) > 1 && (timedOut || voters == d.members.Voters()):
		c.verdict, c.hash = noMajority, own
	default:
		return
	}
	c.differences = nil
	if c.verdict == byMajority && c.hash == own {
		c.same = c.index
	}
	for _, m := range d.members.Members {
		hash, ok := c.hashes[m.ID]
		if !ok || hash == own || m.ID == d.raft.ID() {
			continue
		}
		difference := Difference{Index: c.index, Peer: m}
		if c.verdict == byMajority && hash != c.hash {
			difference.Replace = m.ID
		} else if c.verdict == byMajority {
			difference.Replace = d.raft.ID()
		}
		c.differences = append(c.differences, difference)
	}
}

// addHashes adds the comparison data to outgoing appends and append replies.
func (c *comparison) addHashes(messages []raft.Message) {
	if c.machine == nil {
		return
	}
	for i := range messages {
		m := &messages[i]
		switch {
		case m.Type == raft.MsgAppend && c.index > 0:
			m.Hint, m.HintTerm, m.Context = c.index, raft.Term(c.hash), uint64(c.verdict)
		case m.Type == raft.MsgAppendReply && !m.Reject && c.asked > 0 && m.To == c.leader:
			if c.answer == 0 {
				c.answer, _ = c.machine.HashAfter(c.asked)
			}
			if c.answer != 0 {
				m.Hint, m.HintTerm = c.asked, raft.Term(c.answer)
			}
		}
	}
}

// readHashes processes the comparison data in a message that Raft has accepted.
func (c *comparison) readHashes(d *Driver, m *raft.Message) {
	switch {
	case c.machine == nil || m.Hint == 0:
	case m.Type == raft.MsgAppend && m.From == d.raft.Leader():
		if m.Hint != c.asked || m.From != c.leader {
			c.asked, c.leader, c.answer = m.Hint, m.From, 0
		}
		if verdict(m.Context) != undecided && c.settled != c.asked {
			c.compareWithLeader(d, m)
		}
	case m.Type == raft.MsgAppendReply && !m.Reject && m.Hint == c.index && d.raft.Role() == raft.Leader:
		if _, known := c.hashes[m.From]; !known {
			c.hashes[m.From] = uint64(m.HintTerm)
			c.findMajority(d, false)
		}
	}
}

func (c *comparison) compareWithLeader(d *Driver, m *raft.Message) {
	own, ok := c.machine.HashAfter(m.Hint)
	if !ok {
		return
	}
	c.settled, c.differences = m.Hint, nil
	if own == uint64(m.HintTerm) {
		c.same = m.Hint
		return
	}
	leader, _ := d.members.Find(m.From)
	difference := Difference{Index: m.Hint, Peer: leader}
	if verdict(m.Context) == byMajority {
		difference.Replace = d.raft.ID()
	}
	c.differences = []Difference{difference}
}

func (d *Driver) Differences() []Difference { return d.comparison.differences }
