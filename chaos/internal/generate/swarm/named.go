package swarm

import "raftlab/chaos/internal/fault"

// Named returns the faults that the user has asked for in Subject.Only.
func (s *Space) Named() (named []fault.Fault) {
	for _, item := range s.Only {
		f, err := fault.ParseFault(item)
		if err != nil { // a type alone, which lacks a parameter; New has refused other errors
			f = fault.Fault{Kind: fault.Kind(item)}
		}
		named = append(named, f)
	}
	return named
}
