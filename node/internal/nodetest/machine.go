// Package nodetest has the state machine for the tests of the packages node and driver.
package nodetest

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"

	"raftlab/raft"
)

// Machine is a state machine that stores the commands.
type Machine struct {
	Last   raft.Index // the last applied entry
	Values []string
}

func (m *Machine) Apply(e raft.Entry) any {
	m.Last = e.Index
	if e.Type == raft.EntryCommand {
		m.Values = append(m.Values, string(e.Data))
	}
	return "result of " + string(e.Data)
}

func (m *Machine) Applied() raft.Index { return m.Last }
func (m *Machine) Hash() uint64        { return uint64(len(m.Values)) }

func (m *Machine) Freeze() func(io.Writer) error {
	applied, values := m.Last, slices.Clone(m.Values)
	return func(w io.Writer) error { return json.NewEncoder(w).Encode(frozen{applied, values}) }
}

func (m *Machine) Restore(r io.Reader) error {
	var f frozen
	if err := json.NewDecoder(r).Decode(&f); err != nil {
		return err
	}
	m.Last, m.Values = f.Applied, f.Values
	return nil
}

func (m *Machine) Check(state io.Reader, index raft.Index) error {
	var scratch Machine
	if err := scratch.Restore(state); err != nil {
		return err
	}
	if scratch.Last != index {
		return fmt.Errorf("the last applied entry in the snapshot is %d", scratch.Last)
	}
	return nil
}

type frozen struct {
	Applied raft.Index
	Values  []string
}
