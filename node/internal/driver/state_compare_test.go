package driver

import (
	"fmt"
	"testing"

	"raftlab/node/internal/nodetest"
	"raftlab/raft"
)

// comparedMachine stores the hash after each entry. If *wrong is true, these hashes differ from the hashes of other nodes.
type comparedMachine struct {
	*nodetest.Machine
	hashes map[raft.Index]uint64
	wrong  *bool
}

func (m comparedMachine) Apply(e raft.Entry) any {
	result := m.Machine.Apply(e)
	m.hashes[e.Index] = 1000 + m.Hash()
	if *m.wrong {
		m.hashes[e.Index] = 7
	}
	return result
}

func (m comparedMachine) HashAfter(i raft.Index) (uint64, bool) {
	hash, ok := m.hashes[i]
	return hash, ok
}

// compared returns a function that configures a node to compare its state with other nodes. To give a node a different state, the
// test sets *wrong[id] to true.
func compared(wrong map[raft.ID]*bool) func(*Config) {
	return func(c *Config) {
		wrong[c.Raft.ID] = new(bool)
		c.Machine = comparedMachine{&nodetest.Machine{}, map[raft.Index]uint64{}, wrong[c.Raft.ID]}
	}
}

// compareRounds runs n comparisons while n1 leads.
func (cl *cluster) compareRounds(n int) {
	for range n * 110 {
		cl.drivers[1].Tick()
		cl.settle()
	}
}

func (cl *cluster) differences() string {
	text := ""
	for _, id := range cl.ids() {
		for _, d := range cl.drivers[id].Differences() {
			text += fmt.Sprintf("%v differs from %v, replace %v; ", id, d.Peer.ID, d.Replace)
		}
	}
	return text
}

func TestNodesReportWhichNodeDiffersFromTheMajority(t *testing.T) {
	for name, c := range map[string]struct {
		voters int
		wrong  []raft.ID
		want   string
	}{
		"no node differs":          {3, nil, ""},
		"a follower differs":       {3, []raft.ID{3}, "n1 differs from n3, replace n3; n3 differs from n1, replace n3; "},
		"the leader differs":       {3, []raft.ID{1}, "n1 differs from n2, replace n1; n1 differs from n3, replace n1; "},
		"one of two nodes differs": {2, []raft.ID{2}, "n1 differs from n2, replace none; n2 differs from n1, replace none; "},
		"a single node":            {1, []raft.ID{1}, ""},
	} {
		wrong := map[raft.ID]*bool{}
		cl := newCluster(t, c.voters, compared(wrong))
		cl.elect(1)
		for _, id := range c.wrong {
			*wrong[id] = true
		}
		cl.propose(1, "x")
		cl.compareRounds(4)
		if got := cl.differences(); got != c.want {
			t.Errorf("%s: the nodes report the differences %q, want %q", name, got, c.want)
		}
		if same := cl.drivers[1].Status().Compared; len(c.wrong) == 0 && same != cl.drivers[1].raft.Applied() {
			t.Errorf("%s: the nodes compared their states up to entry %d, want %d", name, same, cl.drivers[1].raft.Applied())
		}
	}
}

func TestADifferenceIsNoLongerReportedWhenTheStatesAreEqualAgain(t *testing.T) {
	wrong := map[raft.ID]*bool{}
	cl := newCluster(t, 3, compared(wrong))
	cl.elect(1)
	*wrong[3] = true
	cl.propose(1, "x")
	cl.compareRounds(4)
	if cl.differences() == "" {
		t.Fatal("the nodes report no difference, although n3 has a different state")
	}
	*wrong[3] = false
	cl.propose(1, "y")
	cl.compareRounds(4)
	if got := cl.differences(); got != "" {
		t.Errorf("the nodes have equal states again, but still report: %s", got)
	}
}
