package chain

import (
	"cmp"
	"context"
	"slices"
	"time"

	"raftlab/chaos/internal/fault/operator"
	"raftlab/harness"
	"raftlab/internal/sets"
)

const (
	writesAtOnce      = 8
	writesBeyondKept  = 24 // more than the entries that a store under test should keep behind its snapshot
	writesForSnapshot = 600
	noSnapshot        = "no snapshot was seen in 600 writes; let the store take one every few hundred entries, and report `snapshot` in its status"

	// requestMax is the time limit for requesting the snapshots of several nodes.
	requestMax = 4 * time.Second
)

// LacksSnapshot reports whether the chain has waited in vain for a snapshot.
func (r Record) LacksSnapshot() bool {
	return slices.ContainsFunc(r.Rounds, func(round Round) bool { return round.Missed == noSnapshot })
}

// snapshots makes nodes take snapshots: with the store's command if it has one, and otherwise with writes. It keeps what it learns about the
// store in Record.SnapshotEvery and Record.NoSnapshots.
type snapshots struct {
	journal   *journal
	view      *view
	pace      *pace
	clients   *clients
	members   *members
	processes *processes
	observer  *observer
	progress  *progress
	commands  *commands
}

// request sends the snapshot command to the nodes, if the store has one. Errors don't matter: the status or the disk shows each snapshot.
func (s *snapshots) request(ctx context.Context, nodes ...string) {
	if !s.commands.takesSnapshots() {
		return
	}

	sender := s.commands.operator()
	end := time.Now().Add(requestMax)
	for _, node := range nodes {
		sender.TryMax = time.Until(end)
		if sender.TryMax <= 0 { // a request at the deadline would race with it, and no seed would reproduce the run
			return
		}
		_ = sender.Send(ctx, operator.Request{Name: operator.Snapshot, At: node})
	}
}

// requireCommand sends the snapshot command to a node of an intact cluster. If it fails although it has worked before, it is repeated.
func (s *snapshots) requireCommand(ctx context.Context, node string) {
	if !s.commands.takesSnapshots() || !s.commands.isIntact(ctx) {
		return
	}

	sender := s.commands.operator()
	sender.TryMax = changeMax
	request := operator.Request{Name: operator.Snapshot, At: node, Routine: true}
	if sender.Try(ctx, request) != nil && sender.Owed(request) > 0 {
		_ = sender.Insist(ctx, request) // the checks read the result in the operator's log
	}
}

// writeUntilTaken reports whether a node, which is one of the connected ones, has taken a new snapshot. If the chain knows when that is due,
// it sends no write beyond it, so that the log ends at the snapshot.
func (s *snapshots) writeUntilTaken(ctx context.Context, node string, connected group, givesUp func() bool) bool {
	j := s.journal
	before := s.observer.status(ctx, node)
	atLeader := s.leaderStatus(ctx).Snapshot
	now := before
	for written := 0; now.Snapshot <= before.Snapshot; {
		if j.NoSnapshots || written >= writesForSnapshot {
			j.NoSnapshots = s.leaderStatus(ctx).Snapshot <= atLeader
			return false
		}

		count := writesBeyondKept
		if left, known := s.entriesLeft(ctx, now); known && left > -writesAtOnce {
			count = min(count, max(1, left))
		}
		if givesUp() || s.members.of(node) == outside || !s.clients.change(ctx, s.view.leader, count).await(ctx) {
			return false
		}
		written += count

		if count < writesBeyondKept || s.commands.takesSnapshots() {
			s.progress.awaitFollowers(ctx, sets.Filter(connected, s.members.isListed), s.pace.elections(1), givesUp)
			s.request(ctx, connected...)
		}
		now = s.observer.status(ctx, node)
	}

	if every := now.Snapshot - before.Snapshot; !s.commands.takesSnapshots() {
		j.SnapshotEvery = min(every, cmp.Or(j.SnapshotEvery, every))
	}
	return true
}

func (s *snapshots) leaderStatus(ctx context.Context) harness.Status {
	return s.observer.status(ctx, s.view.leader)
}

// entriesLeft returns how many entries the leader must still commit until a node takes a snapshot by itself.
func (s *snapshots) entriesLeft(ctx context.Context, node harness.Status) (entries int, known bool) {
	if s.journal.SnapshotEvery == 0 {
		return 0, false
	}
	index := committed(s.leaderStatus(ctx))
	return int(node.Snapshot+s.journal.SnapshotEvery) - int(index), index > 0
}

// fill is the step that writes until the next snapshot is only a few entries away. It learns from the node how often snapshots come.
func (s *snapshots) fill(ctx context.Context, node string) {
	if s.commands.takesSnapshots() {
		return
	}
	if s.journal.SnapshotEvery == 0 {
		s.compact(ctx, node)
	}

	left := writesForSnapshot
	for _, other := range s.processes.healthy(ctx).among(s.members.voters()) { // any of them may be the next leader
		own, known := s.entriesLeft(ctx, s.observer.status(ctx, other))
		if !known {
			s.journal.miss("the status did not show when the next snapshot was due")
		}
		left = min(left, own)
	}
	s.clients.write(ctx, s.view.leader, left-2*writesAtOnce).await(ctx)
}

// compact is the step that makes a node take a snapshot.
func (s *snapshots) compact(ctx context.Context, node string) {
	s.requireCommand(ctx, node)
	switch {
	case s.writeUntilTaken(ctx, node, s.processes.healthy(ctx), never):
		s.journal.noteAt(Compact, node)
	case s.journal.NoSnapshots:
		s.journal.miss(noSnapshot)
	default:
		s.journal.miss("%s took no snapshot, or %s accepted no more writes", node, s.view.leader)
	}
}
