package main

import (
	"encoding/gob"
	"encoding/json"
	"hash/crc32"
	"io"
	"sync"

	"github.com/lni/dragonboat/v4/statemachine"

	"stores/kv"
)

// state is the content of a snapshot.
type state struct {
	Values kv.Values
	Index  uint64 // of the last command
	Hash   uint32 // of all commands up to Index
}

// machine is the replicated state machine. Only the status needs its lock, because Dragonboat runs no other method beside Update or
// RecoverFromSnapshot (statemachine/rsm.go).
type machine struct {
	mu    sync.Mutex
	state state
}

func (m *machine) applied() (index uint64, hash uint32) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.state.Index, m.state.Hash
}

func (m *machine) Update(entry statemachine.Entry) (statemachine.Result, error) {
	var c kv.Command
	if err := json.Unmarshal(entry.Cmd, &c); err != nil {
		return statemachine.Result{}, err
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	m.state.Index = entry.Index
	m.state.Hash = crc32.Update(m.state.Hash, crc32.IEEETable, entry.Cmd)
	return statemachine.Result{Value: uint64(m.state.Values.Apply(c).Status)}, nil
}

func (m *machine) Lookup(c any) (any, error) { return m.state.Values.Apply(c.(kv.Command)), nil }

func (m *machine) SaveSnapshot(to io.Writer, _ statemachine.ISnapshotFileCollection, _ <-chan struct{}) error {
	return gob.NewEncoder(to).Encode(m.state)
}

func (m *machine) RecoverFromSnapshot(from io.Reader, _ []statemachine.SnapshotFile, _ <-chan struct{}) error {
	restored := state{Values: kv.Values{}}
	if err := gob.NewDecoder(from).Decode(&restored); err != nil {
		return err
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	m.state = restored
	return nil
}

func (*machine) Close() error { return nil }
