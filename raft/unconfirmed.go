package raft

// A voter that runs on an older copy of its data directory has forgotten votes that it cast and entries that it
// acknowledged. The Raft paper assumes that this never happens (Figure 2, "persistent state"). Such a voter is unconfirmed:
// it is started with Config.Unconfirmed. All other voters are confirmed. The elections follow a stricter rule:
//
//	A candidate needs the votes of all voters, or the votes of confirmed voters that form a majority of all voters.
//
// With this rule, a new leader has every committed entry that is still on the disk of a voter. To see why, let K be the
// majority that acknowledged such an entry:
//   - If the votes come from a majority of confirmed voters, one of these voters is also in K. This voter still has the
//     entry, and refuses a candidate that lacks it (§5.4.3).
//   - If all voters vote for a candidate without the entry, every voter in K has forgotten the entry. The entry is then
//     lost on every disk in K, and no election can bring it back.
//
// The forgotten votes are harmless, because an unconfirmed node starts in a term above every term in which it can have
// voted (Config.FirstTerm). The node then refuses the leaders and candidates of all those terms, like a node that
// remembers its votes. This matters if such a vote is still on its way: its candidate may have been suspended, and may win an
// old term much later. Every entry that the unconfirmed node helps to commit has a newer term, and survives.
//
// The configuration entry that removes a voter may be uncommitted, and another leader may have overwritten it on other
// nodes. K can then contain a voter that the candidate's configuration lacks. "All voters" therefore includes the
// removed voter until the candidate knows that the removal is committed. After a restart, the candidate learns this
// from its log, because a leader appends a no-op once the removal is committed. Only such a no-op follows an entry of
// the same term.
//
// Committed entries can still be lost in two rare cases:
//   - Most voters run on older copies.
//   - The candidate lacks the entry that adds a voter, and before this entry the cluster had only one or two voters.
//
// An unconfirmed voter stores entries and counts towards their commitment like any other voter, because it remembers
// everything that it has acknowledged since its start.
//
// The input Confirm makes the voter confirmed again. The caller first waits until the voter has applied the index of a
// linearizable read that began after the voter's start. The voter now has every entry that was committed before the read.
// Its old acknowledgements cannot commit later entries, because the leader has discarded them (MemberRestarted).
//
// Package node/internal/lineage finds out whether a data directory is an older copy. If other members refuse it, the caller
// passes Exclude to Step.

// ForgottenTermsMax is above the number of elections that can take place between the copy of a data directory and the start on it.
const ForgottenTermsMax Term = 1 << 20

// Exclude makes this node leave the cluster until it restarts: it steps down, and ignores messages and ticks. It therefore
// never leads again, and refuses reads and proposals.
type Exclude struct{}

func (Exclude) step(r *Raft) error {
	r.excluded = true
	r.becomeFollower(r.hard.Term, 0)
	return nil
}

// Confirm makes an unconfirmed voter confirmed again. The top of this file describes when the caller may use Confirm.
// Step returns ErrNotReady if the state of the voter is not durable yet.
type Confirm struct{}

func (Confirm) step(r *Raft) error {
	if !r.config.Unconfirmed {
		return nil
	}
	if !r.isDurable() {
		return ErrNotReady
	}
	r.config.Unconfirmed = false
	r.tracef("this node has caught up after its start on a copy of the data: its vote counts again")
	return nil
}

// Unconfirmed reports whether the vote of this node counts only if all voters grant their votes.
func (r *Raft) Unconfirmed() bool { return r.config.Unconfirmed }

// MemberRestarted reports that another member has restarted. The leader then discards the acknowledgements of this member,
// because its disk may now hold fewer entries. The caller passes MemberRestarted to Step before the first message that the
// member has sent after its restart.
type MemberRestarted struct{ ID ID }

func (in MemberRestarted) step(r *Raft) error {
	if r.role != Leader || r.lead.progress[in.ID] == nil {
		return nil
	}
	r.lead.progress[in.ID] = &progress{next: r.log.last() + 1, silence: r.lead.progress[in.ID].silence}
	r.replicate(in.ID, false)
	return nil
}

// won reports whether the candidate has enough votes to become leader. If no voter runs on an older copy of its data, won means
// that a majority granted its vote. The top of this file describes the other cases.
func (r *Raft) won() bool {
	c, granted := r.Configuration(), contains(r.candidate.granted)
	unconfirmed := contains(r.candidate.unconfirmed)
	if c.majority(func(id ID) bool { return granted(id) && !unconfirmed(id) }) {
		return true
	}
	for _, m := range c.Members {
		if !m.Learner && !granted(m.ID) {
			return false
		}
	}
	removed := r.removedVoter()
	return c.Voters() > 0 && (removed == 0 || granted(removed))
}

// removedVoter returns the voter that the configuration in force has removed. If there is none, or if this node knows
// that the removal is committed, removedVoter returns zero.
func (r *Raft) removedVoter() ID {
	if r.ConfigurationIndex() <= r.committed {
		return 0
	}
	return r.unrecordedRemoval()
}

// unrecordedRemoval returns the voter that the configuration in force has removed. If there is none, or if a no-op in
// the log shows that the removal is committed, unrecordedRemoval returns zero. If only one voter remains, no no-op is
// needed: the removal is committed once the log of this voter holds it.
func (r *Raft) unrecordedRemoval() ID {
	now := r.Configuration()
	if len(r.configurations) == 1 || now.Voters() == 1 {
		return 0
	}
	for i := r.log.last(); i > r.ConfigurationIndex(); i-- {
		term, _ := r.log.term(i - 1)
		if e := r.log.slice(i, i, 0)[0]; e.Type == EntryNoop && e.Term == term {
			return 0
		}
	}
	for _, m := range r.configurations[len(r.configurations)-2].configuration.Members {
		if _, member := now.Find(m.ID); !member && !m.Learner {
			return m.ID
		}
	}
	return 0
}

// recordRemoval appends a no-op if the leader has committed the removal of a voter. During a leadership transfer, the leader
// appends no entries, so the no-op waits for a later tick.
func (r *Raft) recordRemoval() {
	i := r.ConfigurationIndex()
	if i <= r.lead.checkedConfiguration || i > r.committed || !r.committedOwnTerm() || r.lead.transferTo != 0 {
		return
	}
	r.lead.checkedConfiguration = i
	if r.unrecordedRemoval() != 0 {
		r.appendOwn(Entry{Type: EntryNoop})
		r.lead.removalNoop = r.log.last()
	}
}
