package driver

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"raftlab/node/internal/wal"
	"raftlab/raft"
)

// ErrNoMajority means that the leader refused to remove a member, because the cluster would stop. The error text lists the
// addresses of the remaining voters that do not reply.
var ErrNoMajority = errors.New("node: no majority of the remaining voters is responding")

// waitingRemoval is a removal that the Driver has not proposed yet; see Driver.Change.
type waitingRemoval struct {
	change raft.Change
	ticks  int                  // since the request
	left   func() time.Duration // see Proposal.Left
	answer func(Applied, error)
}

// Change proposes a membership change. A removal waits until a majority of the remaining voters has replied to this leader after
// the request. If they do not reply within an election timeout, the answer is ErrNoMajority.
func (d *Driver) Change(c raft.Change, answer func(Applied, error)) { d.ChangeWhile(nil, c, answer) }

// ChangeWhile is like Change, but answers ErrAbandoned if the caller no longer waits when the removal would be proposed.
func (d *Driver) ChangeWhile(left func() time.Duration, c raft.Change, answer func(Applied, error)) {
	if len(d.votersMissing(c, 0)) > 0 {
		d.removals = append(d.removals, waitingRemoval{change: c, left: left, answer: answer})
		return
	}
	d.change(c, answer)
	d.processReady()
}

// Removing reports whether a removal still waits for replies; see Change.
func (d *Driver) Removing() bool { return len(d.removals) > 0 }

func (d *Driver) change(c raft.Change, answer func(Applied, error)) {
	if err := d.raft.Step(raft.ChangeMembership{Change: c}); err != nil {
		answer(Applied{}, err)
	} else {
		d.wait(d.raft.LastIndex(), answer)
	}
}

// votersMissing returns nothing if the change may be proposed now. If the change is a removal, and no majority of the remaining
// voters has replied within the last `ticks` ticks, votersMissing returns the addresses of the voters that have not replied. A voter
// that still receives a snapshot cannot help to commit entries, so it counts as missing too.
func (d *Driver) votersMissing(c raft.Change, ticks int) (missing []string) {
	next, err := d.raft.Configuration().Next(c)
	if c.Type != raft.Remove || err != nil || d.raft.Role() != raft.Leader {
		return nil // if the change is invalid, Raft refuses the proposal
	}
	for _, m := range next.Members {
		if p, ok := d.raft.Progress(m.ID); ok && !m.Learner && (p.Silence >= ticks || p.State == raft.StateSnapshot) {
			missing = append(missing, m.Address)
		}
	}
	if next.Voters()-len(missing) >= next.Quorum() {
		return nil
	}
	return missing
}

func (d *Driver) tickRemovals() {
	waiting := d.removals
	d.removals = nil
	for _, w := range waiting {
		w.ticks++
		missing := d.votersMissing(w.change, w.ticks)
		switch {
		case w.left != nil && w.left() <= 0:
			w.answer(Applied{}, ErrAbandoned)
		case len(missing) == 0:
			d.change(w.change, w.answer)
		case w.ticks > max(d.config.Raft.ElectionTicks, 10):
			w.answer(Applied{}, fmt.Errorf("%w: %s", ErrNoMajority, strings.Join(missing, ", ")))
		default:
			d.removals = append(d.removals, w)
		}
	}
}

// promoteLearners makes a learner a voter when it has all committed entries (thesis §4.2.1). If Raft refuses the promotion,
// promoteLearners repeats it at the next tick.
func (d *Driver) promoteLearners() {
	if d.raft.Role() != raft.Leader || d.raft.ConfigurationIndex() > d.raft.Committed() {
		return
	}
	for _, m := range d.raft.Configuration().Members {
		if !m.Learner {
			continue
		}
		p, ok := d.raft.Progress(m.ID)
		if ok && p.Active && p.State == raft.StateReplicate && p.Match >= d.raft.Committed() && d.hasRoomForState(m.ID) {
			d.step(raft.ChangeMembership{Change: raft.Change{Type: raft.Promote, Member: m}})
			return
		}
	}
}

// followMembers passes the members of a changed configuration to the transport.
func (d *Driver) followMembers() {
	index, now := d.raft.ConfigurationIndex(), d.raft.Configuration()
	// Compare the members too, because another configuration can have the same index after a truncation of the log.
	if index == d.configuration && slices.Equal(now.Members, d.members.Members) && slices.Equal(now.Removed, d.members.Removed) {
		return
	}
	d.configuration, d.members = index, now
	others := slices.DeleteFunc(slices.Clone(d.members.Members), func(m raft.Member) bool { return m.ID == d.raft.ID() })
	d.config.Transport.SetMembers(others)
	if d.config.OnConfiguration != nil {
		d.config.OnConfiguration()
	}
}

// updateAddresses proposes the new address of a member that has moved. If Raft refuses the change, updateAddresses repeats
// it at the next tick.
func (d *Driver) updateAddresses() {
	finder, ok := d.config.Transport.(AddressFinder)
	if !ok || d.raft.Role() != raft.Leader || d.raft.ConfigurationIndex() > d.raft.Committed() {
		return
	}
	for _, m := range d.raft.Configuration().Members {
		if now := finder.Reached(m.ID); now != "" && now != m.Address {
			m.Address = now
			d.step(raft.ChangeMembership{Change: raft.Change{Type: raft.SetAddress, Member: m}})
			return
		}
	}
}

// Transfer transfers leadership to the member with the ID `target` (thesis §3.10). If `target` is zero, Transfer selects the
// voter with the longest log. The Driver calls `answer` when another member has become leader or the transfer has failed.
func (d *Driver) Transfer(target raft.ID, answer func(raft.ID, error)) {
	if target == 0 && d.raft.Role() == raft.Leader {
		if target = d.bestTarget(func(raft.Progress) bool { return true }); target == 0 {
			answer(0, ErrNoTarget)
			return
		}
	}
	if target == d.raft.ID() && d.raft.Role() == raft.Leader {
		answer(target, nil)
		return
	}
	if err := d.raft.Step(raft.Transfer{To: target}); err != nil {
		answer(0, err)
		return
	}
	d.transfers = append(d.transfers, answer)
	d.processReady()
}

// bestTarget considers the reachable voters for which `suits` returns true. It returns the one with the longest log, or zero if
// there is none.
func (d *Driver) bestTarget(suits func(raft.Progress) bool) (best raft.ID) {
	var match raft.Index
	for _, m := range d.members.Members {
		if p, ok := d.raft.Progress(m.ID); ok && !m.Learner && p.Active && p.Match >= match && suits(p) {
			best, match = m.ID, p.Match
		}
	}
	return best
}

// SetDiskFull tells Raft whether the disk of this node is full. If `stuck` is true, the disk is still full after the node has
// compacted its log. A leader then transfers leadership to a voter with free disk space.
func (d *Driver) SetDiskFull(full, stuck bool) {
	if full != d.diskFull {
		d.diskFull = full
		d.step(raft.DiskFull{Full: full})
	}
	if !stuck || d.raft.Role() != raft.Leader || d.raft.TransferTo() != 0 {
		return
	}
	// The state is StateReplicate only after a reply to this leader. Before this reply, the leader does not know whether the disk of the
	// member is full.
	canLead := func(p raft.Progress) bool {
		return !p.DiskFull && p.State == raft.StateReplicate && p.Match >= d.raft.Committed()
	}
	if to := d.bestTarget(canLead); to != 0 {
		d.Transfer(to, func(raft.ID, error) {})
	}
}

func (d *Driver) answerTransfers() {
	if len(d.transfers) == 0 {
		return
	}
	leader := d.raft.Leader()
	var err error
	switch {
	case d.raft.Role() == raft.Leader && d.raft.TransferTo() == 0:
		err = ErrTransferFailed
	case d.raft.Role() == raft.Leader || leader == 0:
		return
	}
	for _, answer := range d.transfers {
		answer(leader, err)
	}
	d.transfers = nil
}

// NewIdentity returns the identity of a node with an empty disk. The ID is new even if another node used this address before,
// because the new node does not know the votes of that node. `random` must never return the same number twice.
func NewIdentity(address string, random func() uint64) wal.Identity {
	return wal.Identity{ID: raft.ID(random()), Address: address}
}
