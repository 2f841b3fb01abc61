package modelcheck

import (
	"raftlab/raft"
	"raftlab/raft/rafttest"
)

// renaming is a permutation of the initial voters, which differ only in their IDs. If a renaming turns one state into
// another, the search explores only one of them (symmetry reduction; Ip and Dill 1996).
type renaming []raft.ID // maps each old ID to its new ID

func (p renaming) as(id raft.ID) raft.ID {
	if int(id) < len(p) {
		return p[id]
	}
	return id
}

// renamings returns all permutations of the ids 1 to n, beginning with the identity.
func renamings(n int) []renaming {
	all := []renaming{{0}}
	for id := 1; id <= n; id++ {
		var longer []renaming
		for _, p := range all {
			for at := len(p); at >= 1; at-- {
				q := append(append(append(renaming{}, p[:at]...), raft.ID(id)), p[at:]...)
				longer = append(longer, q)
			}
		}
		all = longer
	}
	return all
}

// table numbers the distinct values of one type, such as the states of a node. A state of the cluster refers to these
// values by number.
type table[T any] struct {
	renamings []renaming
	hash      func(value T, renaming int) uint64
	values    []T               // by number
	sums      []uint64          // the hashes of each value under all renamings
	known     map[uint64]uint32 // number of each value, by its hash without a renaming
}

func newTable[T any](r []renaming) *table[T] {
	return &table[T]{renamings: r, known: map[uint64]uint32{}, hash: func(v T, p int) uint64 { return rafttest.Hash(v, r[p].as) }}
}

// add returns the number of a value. A value with a new hash gets a new number.
func (t *table[T]) add(v T) uint32 {
	sum := t.hash(v, 0)
	if n, ok := t.known[sum]; ok {
		return n
	}
	n := uint32(len(t.values))
	t.values = append(t.values, v)
	t.known[sum] = n
	t.sums = append(t.sums, sum)
	for p := 1; p < len(t.renamings); p++ {
		t.sums = append(t.sums, t.hash(v, p))
	}
	return n
}

func (t *table[T]) sum(n uint32, renaming int) uint64 {
	return t.sums[int(n)*len(t.renamings)+renaming]
}
