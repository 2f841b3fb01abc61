package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"sync"

	"github.com/hashicorp/raft"
)

// command is an entry of the log.
type command struct {
	Delete     bool `json:",omitempty"`
	Key, Value string
	Expect     *string `json:",omitempty"` // if set, the command applies only if the key has this value
}

// state is the content of a snapshot.
type state struct {
	Values map[string]string
	Index  uint64 // of the last command
	Hash   uint64 // of all commands up to Index
}

// store is the raft.FSM.
type store struct {
	mu    sync.RWMutex
	state state
}

// Apply returns false if the key does not have the expected value.
func (s *store) Apply(entry *raft.Log) any {
	var c command
	if err := json.Unmarshal(entry.Data, &c); err != nil {
		panic(fmt.Sprintf("entry %d is damaged: %v", entry.Index, err)) // to skip it would change this replica alone
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	hash := fnv.New64a()
	fmt.Fprintf(hash, "%d %s", s.state.Hash, entry.Data)
	s.state.Index, s.state.Hash = entry.Index, hash.Sum64()
	switch old, exists := s.state.Values[c.Key]; {
	case c.Expect != nil && (!exists || old != *c.Expect):
		return false
	case c.Delete:
		delete(s.state.Values, c.Key)
	default:
		s.state.Values[c.Key] = c.Value
	}
	return true
}

func (s *store) get(key string) (value string, exists bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	value, exists = s.state.Values[key]
	return value, exists
}

func (s *store) applied() (index, hash uint64) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.state.Index, s.state.Hash
}

func (s *store) Snapshot() (raft.FSMSnapshot, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	text, err := json.Marshal(s.state)
	return snapshot(text), err
}

func (s *store) Restore(from io.ReadCloser) error {
	var restored state
	if err := json.NewDecoder(from).Decode(&restored); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.state = restored
	return nil
}

type snapshot []byte

func (s snapshot) Persist(to raft.SnapshotSink) error {
	if _, err := to.Write(s); err != nil {
		return errors.Join(err, to.Cancel())
	}
	return to.Close()
}

func (snapshot) Release() {}
