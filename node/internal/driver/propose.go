package driver

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"raftlab/node/internal/audit"
	"raftlab/raft"
)

// Proposal is a command with the callback for its result. Answer is called once: by the Applier if the command was committed, otherwise by
// the Driver or its owner.
type Proposal struct {
	Command []byte
	Answer  func(Applied, error)
	// Left returns how much longer the caller waits. If the result is not positive when the command would enter the log, the answer is
	// ErrAbandoned. Left may be nil.
	Left func() time.Duration
}

// refuseAbandoned refuses the proposals whose caller no longer waits, and returns the remaining proposals.
func (d *Driver) refuseAbandoned(proposals []Proposal) []Proposal {
	if d.raft.Role() != raft.Leader {
		return proposals // Raft refuses them
	}
	kept := proposals[:0]
	for _, p := range proposals {
		if p.Left != nil && p.Left() <= 0 {
			p.Answer(Applied{}, ErrAbandoned)
			continue
		}
		kept = append(kept, p)
	}
	return kept
}

// Propose proposes commands. While the leader's disk is busy, the Driver holds new commands, until the next tick at most. All
// held commands share one append, one message to each follower and one fsync (thesis §10.2.2).
func (d *Driver) Propose(proposals []Proposal) {
	if audit.Enabled && d.auditor != nil {
		d.auditor.BeforePropose(d, proposals)
	}
	d.held = append(d.held, proposals...)
	if !d.diskBusy() {
		d.proposeHeld()
	}
	d.processReady()
}

// diskBusy reports whether this node leads and has not yet stored its last entry durably.
func (d *Driver) diskBusy() bool {
	return d.raft.Role() == raft.Leader && d.raft.DurableIndex() < d.raft.LastIndex()
}

// applyBacklogMax is the maximum size in bytes of the committed but unapplied entries. Above applyBacklogMax, a leader refuses
// proposals.
const applyBacklogMax = 64 << 20

// backlogMax returns applyBacklogMax, unless the state machine of raftd-lab asks for another limit.
func backlogMax(machine any) uint64 {
	if m, ok := machine.(interface{ BacklogMax() uint64 }); ok {
		return cmp.Or(m.BacklogMax(), applyBacklogMax)
	}
	return applyBacklogMax
}

// unsavedMax is the maximum size in bytes of the commands that are queued for the leader's disk. A larger write could take longer
// than an election timeout, and the leader would step down.
const unsavedMax = 8 << 20

// proposeHeld proposes the commands that waited for the disk, as one batch. If the batch would exceed unsavedMax, the remaining
// commands wait for the next batch.
func (d *Driver) proposeHeld() {
	if !d.diskBusy() {
		d.unsaved = 0
	}
	if len(d.held) == 0 || d.holdForSnapshot() {
		return
	}
	proposals := d.refuseTooNew(d.held)
	d.held = nil
	if len(proposals) == 0 {
		return
	}
	if d.submittedBytes-d.progress.Bytes > backlogMax(d.config.Machine) {
		for _, p := range proposals {
			p.Answer(Applied{}, ErrOverloaded)
		}
		return
	}
	// Raft limits the total size of uncommitted commands. If the batch exceeds the limit, refuse only the last commands of the
	// batch.
	if n := fitting(proposals, d.raft.ProposalBudget()); n > 0 {
		for _, p := range proposals[n:] {
			p.Answer(Applied{}, ErrOverloaded)
		}
		now := fitting(proposals[:n], unsavedMax-d.unsaved)
		if d.unsaved == 0 {
			now = max(now, 1)
		}
		d.held, proposals = proposals[now:n], proposals[:now]
		if now == 0 {
			return
		}
	}
	if proposals = d.refuseAbandoned(d.refuseBeyondMemory(proposals)); len(proposals) == 0 {
		return
	}
	commands := make([][]byte, len(proposals))
	for i, p := range proposals {
		commands[i] = p.Command
		d.unsaved += len(p.Command)
	}
	if err := d.raft.Step(raft.Propose{Commands: commands}); err != nil {
		for _, p := range proposals {
			p.Answer(Applied{}, err)
		}
		return
	}
	first := d.raft.LastIndex() - raft.Index(len(commands)) + 1
	for i, p := range proposals {
		d.wait(first+raft.Index(i), p.Answer)
	}
}

// fitting returns the largest n for which the first n proposals have a total size of at most `limit` bytes.
func fitting(proposals []Proposal, limit int) int {
	size := 0
	for i, p := range proposals {
		if size += len(p.Command); size > limit {
			return i
		}
	}
	return len(proposals)
}

type waitingProposal struct {
	term   raft.Term
	answer func(Applied, error)
}

// wait registers a proposer's callback for the entry at index, which has the current term. Callbacks of earlier terms for the
// same index remain, because other nodes may still have the overwritten entry and commit it.
func (d *Driver) wait(index raft.Index, answer func(Applied, error)) {
	d.proposed[index] = append(d.proposed[index], waitingProposal{d.raft.Term(), answer})
	d.waiting++
}

// resolve removes and returns the proposers' callbacks for an index.
func (d *Driver) resolve(index raft.Index) []waitingProposal {
	waiters := d.proposed[index]
	if waiters != nil {
		delete(d.proposed, index)
		d.waiting -= len(waiters)
	}
	return waiters
}

// forgetProposals answers the proposals that a received snapshot covers. The answer is ErrUnknown, because a snapshot does not
// show which commands it contains.
func (d *Driver) forgetProposals(to raft.Index) {
	for _, index := range slices.Sorted(maps.Keys(d.proposed)) { // sorted, so that a simulation is repeatable
		if index > to {
			return
		}
		for _, w := range d.resolve(index) {
			w.answer(Applied{Index: index, Term: w.term}, ErrUnknown)
		}
	}
}

// abandonOrphans answers the proposers of a node that has lost leadership with ErrUnknown. Before that, it waits two election
// timeouts, because a new leader may commit or overwrite their entries.
func (d *Driver) abandonOrphans() {
	orphan := func(w waitingProposal) bool { return w.term != d.raft.Term() || d.raft.Role() != raft.Leader }
	some := false
	for _, waiters := range d.proposed {
		some = some || slices.ContainsFunc(waiters, orphan)
	}
	if !some {
		d.orphaned = 0
		return
	}
	d.orphaned++
	if d.orphaned < 2*max(d.config.Raft.ElectionTicks, 10) {
		return
	}
	for _, index := range slices.Sorted(maps.Keys(d.proposed)) { // sorted, so that a simulation is repeatable
		for _, w := range d.resolve(index) {
			if orphan(w) {
				w.answer(Applied{Index: index, Term: w.term}, ErrUnknown)
				continue
			}
			d.proposed[index] = append(d.proposed[index], w)
			d.waiting++
		}
	}
}
