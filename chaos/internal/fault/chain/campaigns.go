package chain

import "raftlab/internal/sets"

// campaigns infers from statuses which nodes have begun which term. Not every store reports the role "candidate", but a node that reaches a
// term of which no message has told it must have begun that term itself.
type campaigns struct {
	before uint64   // the term of the previous leader
	seen   statuses // the latest

	// By node: the latest term that it has reported, that a message may have brought to it, and that it has begun itself.
	reported, told, begun map[string]uint64
}

func newCampaigns(before uint64) *campaigns {
	return &campaigns{before, nil, map[string]uint64{}, map[string]uint64{}, map[string]uint64{}}
}

// see reads new statuses.
func (c *campaigns) see(now statuses) {
	c.seen = now
	for node, status := range now {
		isOwn := status.Role == "candidate" || c.told[node] < status.Term
		begins := status.Term > c.reported[node] && isOwn
		if status.Inferred { // the lab has given the node the term of the latest leader, which proves nothing
			begins = status.Role == "candidate"
		}
		if begins {
			c.begun[node] = status.Term
		}
		c.reported[node] = status.Term
	}
}

// tell notes the terms that messages may bring to their receivers. Call it before they are delivered.
func (c *campaigns) tell(messages []message) {
	for _, m := range messages {
		c.told[m.To] = max(c.told[m.To], c.seen[m.From].Term)
	}
}

// candidates returns those of the nodes that have begun the highest term, if it is a new one.
func (c *campaigns) candidates(nodes group) group {
	term := c.seen.term()
	return sets.Filter(nodes, func(node string) bool { return term > c.before && c.begun[node] == term })
}
