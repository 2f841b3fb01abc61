package modelcheck

import (
	"math"

	"raftlab/raft"
)

type kind uint8

const (
	deliver   kind = iota // a message arrives; arg is its number in world.messages
	timeout               // the election timeout of the node expires
	heartbeat             // the leader sends its heartbeats
	stepDown              // the leader steps down, because no majority answers it
	propose               // a client proposes a command
	read                  // a client reads; arg is the number of the read
	change                // the leader gets a request to change the membership; changeOf decodes arg
	transfer              // the leader gets a request to transfer its leadership to node arg
	save                  // the oldest unfinished save becomes durable
	crash                 // the node crashes and restarts
	restore               // the node restarts on a copy of its disk from the start of the cluster
	kinds
)

type action struct {
	kind   kind
	member uint8 // position of the node in state.members
	// If the node crashes during this action, only the first `torn` parts of its unfinished saves become durable. A part is,
	// for example, one log entry; see rafttest.Storage.SavePart. Without a crash, torn is equal to the constant `whole`.
	torn int16 // not int8, because a map hashes a key with padding field by field
	arg  uint32
}

const whole int16 = -1

// bounded reports whether Bounds limits the number of actions of this kind directly. For timeouts, Bounds limits only
// the terms.
func bounded(k kind) bool { return k > timeout && k != save }

func changeArg(what raft.ChangeType, id raft.ID) uint32 { return uint32(what)<<16 | uint32(id) }

func changeOf(arg uint32) raft.Change {
	id := raft.ID(arg & 0xffff)
	return raft.Change{Type: raft.ChangeType(arg >> 16), Member: raft.Member{ID: id, Address: address(id)}}
}

func address(id raft.ID) string { return id.String() + ":8000" }

// actions returns the candidates for the next action. Some of them are impossible; the method next reports this.
func (w *world) actions(s *state, list []action) []action {
	list = list[:0]
	for i := range w.bounds.size() {
		m := w.members.values[s.members[i]]
		if len(m.saves) > 0 {
			list = append(list, action{kind: save, member: uint8(i), torn: whole})
		}
		for _, c := range w.choices {
			if int(s.spent[c.kind]) >= c.most || c.leader && m.raft.Role() != raft.Leader {
				continue
			}
			for _, arg := range c.args {
				if c.kind == read {
					arg = uint32(s.spent[read])
				}
				list = w.withCrashes(s, list, action{kind: c.kind, member: uint8(i), torn: whole, arg: arg})
			}
		}
		if int(s.spent[crash]) < w.bounds.Crashes {
			for torn := range int16(parts(m) + 1) {
				list = append(list, action{kind: crash, member: uint8(i), torn: torn})
			}
		}
		if int(s.spent[restore]) < w.bounds.Restores {
			list = append(list, action{kind: restore, member: uint8(i), torn: whole})
		}
	}
	for _, n := range w.nets.values[s.net] {
		list = w.withCrashes(s, list, action{kind: deliver, member: uint8(w.messages.values[n].To - 1), torn: whole, arg: n})
	}
	return list
}

// withCrashes adds an action to the list. If the action writes to disk, withCrashes also adds a variant for each point
// at which a crash can interrupt the write.
func (w *world) withCrashes(s *state, list []action, a action) []action {
	list = append(list, a)
	if w.bounds.SlowDisk > 0 || int(s.spent[crash]) >= w.bounds.Crashes {
		return list
	}
	n := s.members[a.member]
	for a.torn = 0; ; a.torn++ {
		o := w.effect(n, a)
		if !o.possible && o.broken == nil {
			return list
		}
		if list = append(list, a); o.broken != nil { // the search ends at the first violation
			return list
		}
	}
}

func parts(m *member) int {
	disk, total := m.disk, 0
	for _, s := range m.saves {
		total += disk.SavePart(s, math.MaxInt)
	}
	return total
}
