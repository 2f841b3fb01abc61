package kv

import "raftlab/raft"

// Usage is the size of a state, for the assertions of raftd-lab.
type Usage struct {
	Keys, Sessions, Steps int64 // Steps are those of the remembered results
	Data                  int64 // bytes of the keys and their values
	Results               int64 // bytes of the values in remembered results
	Estimate              int64 // Store.StateBytes, which is the only field that does not come from a count
}

// Measure counts a copy of the state, so it does not delay Apply.
func Measure(s *Store) Usage {
	s.mu.Lock()
	state := s.state.copy()
	s.mu.Unlock()

	u := Usage{Estimate: state.itemsBytes + state.sessions.resultsBytes}
	state.items.Scan(func(key string, item *Item) bool {
		u.Keys++
		u.Data += int64(len(key) + len(item.Value))
		return true
	})
	state.sessions.byIndex.Scan(func(_ raft.Index, known *session) bool {
		u.Sessions++
		if known.first.Txn != nil {
			for _, step := range known.first.Txn.Steps {
				u.Steps++
				u.Results += int64(len(step.Value))
			}
		}
		return true
	})
	return u
}
