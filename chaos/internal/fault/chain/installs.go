package chain

import (
	"slices"

	"raftlab/harness"
	"raftlab/internal/sets"
)

// installs confirms that a follower has really installed a leader's snapshot. The lab reads no messages, so it takes a large one for a
// snapshot, but many leaders keep old entries and send these instead. The proof is a status with a snapshot index that a leader has shown.
type installs struct {
	expected map[string]uint64 // by follower: the index of the snapshot that it has yet to install in this round
	offered  []uint64          // the snapshot indexes that leaders have shown
}

// reset begins a round.
func (i *installs) reset() { i.expected = map[string]uint64{} }

func (i *installs) expect(follower string, snapshot uint64) { i.expected[follower] = snapshot }

// note reads a status of any node.
func (i *installs) note(node string, status harness.Status) {
	if status.Role == "leader" && i.expected[node] == 0 {
		i.offered = sets.With(i.offered, status.Snapshot)
	}
	if status.Snapshot >= i.expected[node] && slices.Contains(i.offered, status.Snapshot) {
		delete(i.expected, node)
	}
}

// missing returns those of the nodes that have not installed their snapshot.
func (i *installs) missing(nodes group) group {
	return sets.Filter(nodes, func(node string) bool { return i.expected[node] > 0 })
}
