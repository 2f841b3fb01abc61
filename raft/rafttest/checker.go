// Package rafttest serves the lab's tests of Raft. Users begin at package raft.
//
// It helps to test package raft. Checker checks the safety properties of Figure 3, Storage simulates a disk,
// and Network simulates a network.
package rafttest

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"

	"raftlab/raft"
)

// An error of Observe wraps the property that is violated. Any other error means that a committed entry is lost or replaced.
var (
	ErrElectionSafety   = errors.New("election safety")
	ErrLeaderAppendOnly = errors.New("leader append-only")
	ErrLogMatching      = errors.New("log matching")
)

// Checker checks the five properties of Figure 3 over all nodes of a cluster. Call Observe after each event of a node.
//
// Observe checks Log Matching by induction: two entries with the same index and term must be equal, and the entries
// before them must have the same term. Observe therefore reads only new entries. Once in wholeEvery calls for a node,
// Observe reads the whole log, because an old entry may have changed.
type Checker struct {
	leaders   map[raft.Term]leadership
	entries   map[position]*fact
	committed []commit // by log index; element 0 is unused
	nodes     map[raft.ID]*nodeState
	leading   []*nodeState // current leaders, in the order of their elections
}

// leadership is the leader of a term.
type leadership struct {
	id   raft.ID
	over bool // the leader has stepped down, and must not win an election in this term again
}

type position struct {
	index raft.Index
	term  raft.Term
}

// fact is the entry that was first observed with an index and a term. `prev` is the term of the entry before it.
type fact struct {
	entry raft.Entry
	prev  raft.Term
}

type commit struct {
	term raft.Term // term of the entry; zero if Observe has not seen its commit
	when raft.Term // lowest term in which a node has committed the entry
}

// nodeState is the last observed state of a node.
type nodeState struct {
	id        raft.ID
	r         *raft.Raft
	term      raft.Term
	role      raft.Role
	base      raft.Index  // index of the entry before the log
	terms     []raft.Term // terms[i] is the term of entry base+i
	committed raft.Index
	snapshot  raft.Index
	observed  int // number of calls of Observe
}

// wholeEvery is the number of observations of a node between two checks of its whole log.
const wholeEvery = 256

func New() *Checker {
	return &Checker{leaders: map[raft.Term]leadership{}, entries: map[position]*fact{}, nodes: map[raft.ID]*nodeState{}, committed: make([]commit, 1)}
}

// Clone returns a Checker with the same leaders and committed entries, but without the observed nodes and their logs.
func (c *Checker) Clone() *Checker {
	clone := New()
	clone.leaders, clone.committed = maps.Clone(c.leaders), slices.Clone(c.committed)
	return clone
}

// Observe checks the current state of a node.
func (c *Checker) Observe(r *raft.Raft) error {
	s := c.nodes[r.ID()]
	if s == nil {
		s = &nodeState{id: r.ID(), base: r.FirstIndex() - 1}
		term, _ := r.TermAt(s.base)
		s.terms = append(s.terms, term)
		c.nodes[r.ID()] = s
	}
	s.r = r
	was := *s
	mismatch, err := c.followLog(s)
	if err != nil {
		return err
	}
	s.term, s.role = r.Term(), r.Role()
	if was.role == raft.Leader && (s.role != raft.Leader || s.term != was.term) {
		c.leaders[was.term] = leadership{s.id, true}
		c.stopLeading(s)
	}
	if s.role == raft.Leader && (was.role != raft.Leader || s.term != was.term) {
		if err := c.checkElection(s); err != nil {
			return err
		}
	}
	if err := c.followCommits(s); err != nil {
		return err
	}
	return mismatch // report Log Matching last, because the other violations are closer to the cause
}

// Down records that a node has stopped. Afterwards, the node may start from an older copy of its data.
func (c *Checker) Down(id raft.ID) {
	if s := c.nodes[id]; s != nil {
		c.stopLeading(s)
		delete(c.nodes, id)
	}
}

func (c *Checker) stopLeading(s *nodeState) {
	c.leading = slices.DeleteFunc(c.leading, func(l *nodeState) bool { return l == s })
}

func (s *nodeState) last() raft.Index { return s.base + raft.Index(len(s.terms)) - 1 }

// followLog updates the known terms of a log and checks its new entries.
func (c *Checker) followLog(s *nodeState) (mismatch, err error) {
	r := s.r
	base, last := r.FirstIndex()-1, r.LastIndex()
	s.observed++
	if base != s.base {
		term, _ := r.TermAt(base)
		if base > s.last() || base < s.base || s.terms[base-s.base] != term { // a snapshot replaced the log
			s.base, s.terms = base, append(s.terms[:0], term)
		} else {
			s.terms = append(s.terms[:0], s.terms[base-s.base:]...)
			s.base = base
		}
	}
	agreed := min(last, s.last())
	for agreed > base {
		if term, _ := r.TermAt(agreed); term == s.terms[agreed-base] {
			break
		}
		agreed--
	}
	// Leader Append-Only: "a leader never overwrites or deletes entries in its log".
	if agreed < s.last() && s.role == raft.Leader && r.Role() == raft.Leader && r.Term() == s.term {
		return nil, fmt.Errorf("%w: %v, leader of term %d, no longer has entry %d of term %d", ErrLeaderAppendOnly, s.id, s.term, agreed+1, s.terms[agreed+1-base])
	}
	s.terms = s.terms[:agreed-base+1]
	from := agreed
	if s.observed%wholeEvery == 0 {
		from = base
	}
	for i := from + 1; i <= last; i++ {
		e, _ := r.EntryAt(i)
		if i > agreed {
			s.terms = append(s.terms, e.Term)
		}
		if err := c.logMatching(s, e, s.terms[i-1-base]); err != nil && mismatch == nil {
			mismatch = err
		}
	}
	return mismatch, nil
}

// logMatching checks Log Matching: "if two logs contain an entry with the same index and term, then the logs
// are identical in all entries up through the given index".
func (c *Checker) logMatching(s *nodeState, e raft.Entry, prev raft.Term) error {
	at := position{e.Index, e.Term}
	f := c.entries[at]
	if f == nil {
		c.entries[at] = &fact{e, prev}
		return nil
	}
	same := f.entry.Index == e.Index && f.entry.Type == e.Type && len(f.entry.Data) == len(e.Data) &&
		(len(e.Data) == 0 || &f.entry.Data[0] == &e.Data[0] || bytes.Equal(f.entry.Data, e.Data))
	if !same || f.prev != prev {
		return fmt.Errorf("%w: entry %d of term %d, or the entry before it, differs between %v and another log", ErrLogMatching, e.Index, e.Term, s.id)
	}
	return nil
}

// checkElection checks Election Safety ("at most one leader can be elected in a given term") and Leader Completeness:
// "if a log entry is committed in a given term, then that entry will be present in the logs of the leaders for all
// higher-numbered terms".
func (c *Checker) checkElection(s *nodeState) error {
	if other, ok := c.leaders[s.term]; ok && other.id != s.id {
		return fmt.Errorf("%w: %v and %v both led term %d", ErrElectionSafety, other.id, s.id, s.term)
	} else if other.over {
		return fmt.Errorf("%w: %v was elected twice in term %d", ErrElectionSafety, s.id, s.term)
	}
	c.leaders[s.term] = leadership{id: s.id}
	c.leading = append(c.leading, s)
	for i := s.base + 1; i < raft.Index(len(c.committed)); i++ {
		if err := c.checkComplete(s, i); err != nil {
			return err
		}
	}
	return nil
}

// checkComplete checks that a leader has the entry that was committed at an index in an earlier term.
func (c *Checker) checkComplete(s *nodeState, i raft.Index) error {
	e := c.committed[i]
	if e.term == 0 || e.when >= s.term || i <= s.base {
		return nil
	}
	if i > s.last() || s.terms[i-s.base] != e.term {
		return fmt.Errorf("leader completeness: %v leads term %d without entry %d of term %d, committed in term %d", s.id, s.term, i, e.term, e.when)
	}
	return nil
}

// followCommits checks State Machine Safety: the committed entry at an index is the same on every node and never
// changes.
func (c *Checker) followCommits(s *nodeState) error {
	r := s.r
	for i := max(s.committed, s.base) + 1; i <= r.Committed(); i++ {
		if err := c.commit(s, i, s.terms[i-s.base]); err != nil {
			return err
		}
	}
	s.committed = r.Committed()
	if snapshot := r.Snapshot(); snapshot.Index > s.snapshot {
		s.snapshot = snapshot.Index
		if i := snapshot.Index; i < raft.Index(len(c.committed)) && c.committed[i].term != 0 && c.committed[i].term != snapshot.Term {
			return fmt.Errorf("state machine safety: the snapshot of %v ends with entry %d of term %d, but another node committed this entry with term %d", s.id, i, snapshot.Term, c.committed[i].term)
		}
	}
	return nil
}

func (c *Checker) commit(s *nodeState, i raft.Index, term raft.Term) error {
	for raft.Index(len(c.committed)) <= i {
		c.committed = append(c.committed, commit{})
	}
	e := &c.committed[i]
	switch {
	case e.term == 0:
		*e = commit{term, s.term}
	case e.term != term:
		return fmt.Errorf("state machine safety: %v has committed entry %d of term %d, but another node committed this entry with term %d", s.id, i, term, e.term)
	case e.when <= s.term:
		return nil
	default:
		e.when = s.term
	}
	for _, l := range c.leading {
		if err := c.checkComplete(l, i); err != nil {
			return err
		}
	}
	return nil
}

// Committed returns the index of the last entry that any node has committed.
func (c *Checker) Committed() raft.Index { return raft.Index(len(c.committed)) - 1 }
