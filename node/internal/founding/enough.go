package founding

import "fmt"

// NamesError says that --join does not tell which nodes start together.
type NamesError string

func (e NamesError) Error() string { return string(e) }

// enough returns nil if this process has found all nodes that start together. Without this check, each of several nodes behind one name
// could find only itself, and found a cluster of its own, or lead alone on an older copy of its directory.
//
// With --bootstrap-expect, the operator states the number of nodes. Otherwise the names in --join state it. A name is exact if it
// is the address that the answering node advertises: it leads to this node only. Any other name may be shared. If --join has such a name,
// each of at least two names must lead to another node.
func (s *Search) enough() error {
	found := len(s.nodes) + 1
	shared, here, listed := "", s.Listed, len(s.Names)
	if s.Listed {
		listed++
	}
	for _, n := range s.Names {
		if s.names[n].node != n {
			shared = n
		}
		here = here || s.names[n].node == s.Address
	}
	wanted := listed
	if !here {
		wanted++ // --join lists only the other nodes
	}
	expects := s.Expect > 1 // a single node has nothing to wait for, so 1 says nothing about a shared name
	switch {
	case expects && found < s.Expect:
		return namesError("found %d of the %d nodes that --bootstrap-expect requires: start the others, and make sure --join resolves to all of them", found, s.Expect)
	case shared == "" || s.fault == countsNothing:
		return nil
	case !expects && (listed < 2 || found > wanted):
		return namesError("%s may resolve to several nodes (found %d): on every node, list all --advertise addresses in --join, or set --bootstrap-expect to the number of nodes", shared, found)
	case !expects && found < wanted:
		return namesError("--join has %d names, but they resolve to only %d nodes: list each node once, by its --advertise address", listed, found)
	case s.names[shared].answers < s.Repeat:
		return namesError("%s is not the --advertise address of the node that responded there; waiting to see if other nodes respond too", shared)
	}
	return nil
}

func namesError(format string, args ...any) error { return NamesError(fmt.Sprintf(format, args...)) }
