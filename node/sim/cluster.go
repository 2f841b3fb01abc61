package sim

import (
	"fmt"

	"raftlab/internal/node/faultfs"
	"raftlab/node/internal/driver"
	"raftlab/node/internal/format"
	"raftlab/node/internal/lineage"
	"raftlab/raft"
)

// clusterID is the id of the simulated cluster.
const clusterID raft.ClusterID = 7

// cluster is the list of nodes. It creates the nodes and their disks, and finds them by slot, id or role.
type cluster struct {
	blank     node              // each new node begins as a copy of it
	committed func() raft.Index // returns the highest commit index that any node has had

	nodes []*node           // by slot
	byID  map[raft.ID]*node // contains each node under its current id and all earlier ids
	ids   uint64            // the last id that a node got
	core  []*node           // the nodes that must make progress in the second phase; liveness chooses them
}

func newCluster(blank node, committed func() raft.Index) *cluster {
	blank.drift, blank.level, blank.starts = 100, format.Latest, new(lineage.Start)
	return &cluster{blank: blank, committed: committed, byID: map[raft.ID]*node{}}
}

// bootstrap creates and starts the first voters. The last `old` of them have the oldest release.
func (c *cluster) bootstrap(voters, old int) {
	var founders []raft.Member
	for range voters {
		m := c.add()
		if m.slot >= voters-old {
			m.level = format.First
		}
		founders = append(founders, raft.Member{ID: m.id, Address: m.address})
	}

	for _, m := range c.nodes {
		m.founders = founders
		m.start()
	}
}

// add creates a node with an empty disk, and does not start it.
func (c *cluster) add() *node {
	m := new(c.blank)
	m.slot = len(c.nodes)
	m.address = fmt.Sprintf("a%d", m.slot+1)
	c.nodes = append(c.nodes, m)
	c.newDisk(m)
	return m
}

// newDisk gives a node an empty disk and, as raftd does, a new id.
func (c *cluster) newDisk(m *node) {
	id := driver.NewIdentity(m.address, func() uint64 { c.ids++; return c.ids }).ID
	c.byID[id] = m

	empty := &disk{Mem: faultfs.NewMem(), mark: m.mark, chance: m.rng.Rand}
	m.volume = volume{id: id, fs: empty, audit: diskAudit{recorder: m.recorder, id: id}, lastBeforeRestore: m.life}
	m.config = configured{term: m.config.term}
}

func (c *cluster) random(rng dice) *node { return pick(rng, c.nodes...) }

// at returns the node in a slot. A slot beyond the last one counts on from the first.
func (c *cluster) at(slot int) *node { return c.nodes[slot%len(c.nodes)] }

// current returns the node that has the id now, or nil.
func (c *cluster) current(id raft.ID) *node {
	if m := c.byID[id]; m != nil && m.id == id {
		return m
	}
	return nil
}

// hasItsData reports whether a node still has its own disk, which is undamaged and was not replaced by an older copy.
func (c *cluster) hasItsData(id raft.ID) bool {
	m := c.byID[id]
	return m.id == id && !m.lost && !m.forgot
}

func (c *cluster) leader() *node { return leaderOf(c.nodes) }

// leaderOf returns the leader of the highest term among some nodes, or nil.
func leaderOf(nodes []*node) (leader *node) {
	for _, m := range nodes {
		if m.up && m.role == raft.Leader && (leader == nil || m.term > leader.term) {
			leader = m
		}
	}
	return leader
}
