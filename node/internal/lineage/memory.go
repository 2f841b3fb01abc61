package lineage

import "raftlab/raft"

// ShareMemory makes the node announce its memory for the state, and returns what each member announced when it last connected to this node.
func (s *Store) ShareMemory(stateBytesMax int64) map[raft.ID]int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.memory = stateBytesMax
	s.publish()

	members := map[raft.ID]int64{}
	for id, known := range s.record.Members {
		members[id] = known.StateBytesMax
	}
	return members
}
