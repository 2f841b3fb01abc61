package driver

import (
	"errors"
	"slices"

	"raftlab/raft"
)

// Only the leader looks at the memory, and only before a command enters the log. Every node applies every committed command, so the
// states of the nodes stay equal, whatever their budgets are.

// ErrMemoryFull means that the command did not enter the log, because the state could outgrow MemoryBudget.State.
var ErrMemoryFull = errors.New("node: data has reached its memory limit: only commands that add no data are accepted")

// MemoryBudget limits the memory of a node, in bytes. A field that is zero sets no limit, except for CatchUp.
type MemoryBudget struct {
	// State limits the size of a SizedMachine. A leader with this limit refuses a command with ErrMemoryFull if it could exceed the State of
	// any voter. With this limit, a node also unloads its state before it loads a snapshot of the leader.
	State int64
	// DuringSnapshot limits the commands that the leader accepts while it writes a snapshot. Until the snapshot is complete, the log
	// cannot shrink, and replaced values stay in memory. Further commands of the same total size wait, and the rest get ErrOverloaded.
	DuringSnapshot int64
	// CatchUp is the size of the entries that the leader keeps at least for a member that gets a snapshot; see Driver.catchUpBytes.
	// Zero keeps none.
	CatchUp int64
}

// SizedMachine is a StateMachine that knows its memory. MemoryBudget.State needs one.
type SizedMachine interface {
	// StateBytes returns the memory of the state, and the last applied entry. It must be fast.
	StateBytes() (bytes int64, applied raft.Index)
	// GrowthMax returns an upper bound of what the command adds to StateBytes in any state. It must be fast.
	GrowthMax(command []byte) int64
	// Grows reports whether the command needs more memory than the data that it replaces in the current state.
	Grows(command []byte) bool
	// Unload frees the memory of the state. The next call of a method of StateMachine is Restore.
	Unload()
}

// forgetfulMachine is a SizedMachine whose leader frees remembered results by itself. A command that adds only such a result may exceed
// MemoryBudget.State for this moment, by a sixteenth or resultsSlackMin. Beyond that it is refused, because the leader does not keep up.
type forgetfulMachine interface {
	// GrowsData is like Grows, but leaves out the result of the command.
	GrowsData(command []byte) bool
}

const resultsSlackMin = 3 << 20

// sizedMachine returns nil if the state has no limit.
func (b MemoryBudget) sizedMachine(machine any) SizedMachine {
	if sized, ok := machine.(SizedMachine); ok && b.State > 0 {
		return sized
	}
	return nil
}

// SetMemberMemory records the MemoryBudget.State of another member.
func (d *Driver) SetMemberMemory(id raft.ID, stateBytesMax int64) {
	if d.config.MemberMemory == nil {
		d.config.MemberMemory = map[raft.ID]int64{}
	}
	d.config.MemberMemory[id] = stateBytesMax
}

// smallestMemory returns the limit of the state, and the address of the member that has no more. Voters that are down count too, because
// they will need the whole state. Learners do not: the cluster does not depend on them, and hasRoomForState keeps a small one a learner.
func (d *Driver) smallestMemory() (stateBytesMax int64, address string) {
	stateBytesMax = d.config.Memory.State
	address = d.config.Address
	for _, m := range d.members.Members {
		told := d.config.MemberMemory[m.ID]
		if !m.Learner && told > 0 && told < stateBytesMax {
			stateBytesMax = told
			address = m.Address
		}
	}
	return stateBytesMax, address
}

// hasRoomForState reports whether a learner can become a voter without leaving the cluster unable to add data.
func (d *Driver) hasRoomForState(id raft.ID) bool {
	if d.sized == nil {
		return true
	}
	used, _ := d.sized.StateBytes()
	limit, _ := d.smallestMemory()
	return !IsTooSmall(d.config.MemberMemory[id], used, limit)
}

// IsTooSmall reports whether a node with this MemoryBudget.State must not become a voter of a cluster with the given state and limit. The
// state can exceed the limit a little, and a node that is as large as the smallest voter must still be able to replace it.
func IsTooSmall(stateBytesMax, used, limit int64) bool {
	return stateBytesMax > 0 && stateBytesMax < used && (limit == 0 || stateBytesMax < limit)
}

// holdForSnapshot reports whether the held commands must wait until the leader has written its snapshot.
func (d *Driver) holdForSnapshot() bool {
	most := d.config.Memory.DuringSnapshot
	if most == 0 || !d.snapshots.writing || int64(d.submittedBytes-d.snapshots.nextCoveredBytes) <= most || d.raft.Role() != raft.Leader {
		return false
	}
	n := fitting(d.held, int(most))
	refuseAll(d.held[n:], ErrOverloaded)
	d.held = slices.Delete(d.held, n, len(d.held))
	return true
}

// refuseBeyondMemory refuses the proposals for which the budget has no room, and returns the remaining proposals.
func (d *Driver) refuseBeyondMemory(proposals []Proposal) []Proposal {
	if d.sized == nil || d.raft.Role() != raft.Leader {
		return proposals
	}
	limit, _ := d.smallestMemory()
	used, applied := d.sized.StateBytes()
	if applied+1 < d.raft.FirstIndex() { // the state machine is loading a snapshot, so its size is unknown
		return refuseAll(proposals, ErrNotReady)
	}
	grows := d.sized.Grows
	if f, ok := d.sized.(forgetfulMachine); ok && used < limit+max(limit/16, resultsSlackMin) {
		grows = f.GrowsData
	}
	// The entries that are not applied yet will need memory too, also those of earlier leaders.
	for i := applied + 1; i <= d.raft.LastIndex(); i++ {
		if e, _ := d.raft.EntryAt(i); e.Type == raft.EntryCommand {
			used += d.sized.GrowthMax(e.Data)
		}
	}
	kept := proposals[:0]
	for _, p := range proposals {
		growth := d.sized.GrowthMax(p.Command)
		if used+growth > limit && grows(p.Command) {
			p.Answer(Applied{}, ErrMemoryFull)
			continue
		}
		used += growth
		kept = append(kept, p)
	}
	return kept
}

func refuseAll(proposals []Proposal, err error) []Proposal {
	for _, p := range proposals {
		p.Answer(Applied{}, err)
	}
	return nil
}

// catchUpBytes returns how much of its log the leader keeps for members that get a snapshot. If a link can carry the writes, it carries
// the snapshot before the writes reach the size of the snapshot. The leader keeps twice this size, as far as the state leaves room for
// it in the budget.
func (d *Driver) catchUpBytes() int64 {
	budget := &d.config.Memory
	if budget.CatchUp == 0 {
		return 0
	}
	more := 2 * d.snapshots.stateBytes
	if d.sized != nil {
		used, _ := d.sized.StateBytes()
		more = min(more, max(0, budget.State-used))
	}
	return budget.CatchUp + more
}

// UnloadFirst makes the Applier free the old state before it loads a snapshot, if the budget limits the state. Two states may not fit
// into the memory. A snapshot was checked when it arrived, and the node stops if it cannot load it, so the old state is of no use.
func (a *Applier) UnloadFirst(b MemoryBudget) { a.unloads = b.sizedMachine(a.machine) }
