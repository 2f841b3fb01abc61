package main

import (
	"hash/crc32"
	"maps"
)

// commitTo applies the entries up to an index, answers their clients, and takes a snapshot if one is due.
func (n *Node) commitTo(index int) {
	n.commit = max(n.commit, index)
	for n.applied < n.commit {
		n.applied++
		result := n.apply(n.entry(n.applied))
		n.acknowledge(n.applied, result)
	}

	if n.applied-n.snapshot.Index >= *snapshotEvery {
		n.takeSnapshot()
	}
}

func (n *Node) apply(e Entry) error {
	if e.Op == "noop" || e.Op == "members" {
		return nil
	}

	old, exists := n.data[e.Key]
	matches := exists && old == e.Expect
	if e.Op == "cas" && !matches {
		return errNoMatch
	}

	if exists {
		n.hash -= hashOf(e.Key, old)
		delete(n.data, e.Key)
	}
	if e.Op != "delete" {
		n.hash += hashOf(e.Key, e.Value)
		n.data[e.Key] = e.Value
	}
	return nil
}

// hashOf returns the share of one key in the hash of the data. That hash is a sum, so a write updates it without reading other keys.
func hashOf(key, value string) uint32 { return crc32.ChecksumIEEE([]byte(key + "=" + value)) }

func (n *Node) takeSnapshot() {
	members, _ := n.membersAt(n.applied)
	s := Snapshot{Index: n.applied, Term: n.termAt(n.applied), Members: members, Data: maps.Clone(n.data)}
	n.replaceLog(s, n.entries(n.applied+1, n.lastIndex()))
}

func (n *Node) restoreSnapshot() {
	n.commit, n.applied = n.snapshot.Index, n.snapshot.Index
	n.data, n.hash = map[string]string{}, 0
	for key, value := range n.snapshot.Data {
		n.apply(Entry{Op: "put", Key: key, Value: value})
	}
	n.findMembers()
}
