package storage

import (
	"errors"
	"fmt"
	"path/filepath"

	"raftlab/node/internal/format"
	"raftlab/node/internal/lineage"
	"raftlab/node/internal/snapshot"
	"raftlab/node/internal/wal"
	"raftlab/node/storage/vfs"
	"raftlab/raft"
)

// Recovered describes the old cluster and the entries that Recover kept.
type Recovered struct {
	ID         raft.ID
	OldCluster raft.ClusterID
	// Old is the latest configuration of the old cluster in this directory. The lost nodes may have had a later configuration.
	Old raft.Configuration
	// Last is the last entry in the log. Recover keeps all entries up to Last.
	Last wal.Position
	// Committed is the last entry that was certainly committed. Later entries may be writes that were never acknowledged to
	// a client.
	Committed raft.Index
	Cluster   raft.ClusterID // the new cluster
}

// Recover makes the node of a data directory the only member of a new cluster, whose id it derives from a random number; see
// lineage.SuccessorID. It keeps all entries of the log, although some of them may not be committed. The log of the new cluster continues at
// an index above those of all earlier clusters; see indexAhead.
//
// After a crash during Recover, the node belongs to the old cluster, belongs to the new one, or refuses to start until Recover is
// called again.
//
// If the cluster has excluded the directory as an older copy, Recover returns ErrExcluded, unless acceptOlderCopy is set.
func Recover(fsys vfs.FS, dir, address string, random raft.ClusterID, machine Renumberer, acceptOlderCopy bool) (r Recovered, err error) {
	log, found, err := wal.Open(fsys, dir, wal.Sizes{})
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, log.Close()) }()

	if found.Identity.Cluster == 0 {
		return r, ErrNeverJoined
	}
	snapshots := filepath.Join(dir, wal.SnapshotDir)
	refusal, err := lineage.Refusal(fsys, snapshots, found.Identity.Cluster)
	if err != nil {
		return r, err
	}
	if refusal != "" && !acceptOlderCopy {
		return r, fmt.Errorf("%w: %s", ErrExcluded, refusal)
	}

	store, err := snapshot.Open(fsys, snapshots)
	if err != nil {
		return r, err
	}
	latest, _ := store.Latest()
	entries, reset, err := entriesAfter(latest, found)
	if err != nil {
		return r, err
	}

	r = Recovered{ID: found.Identity.ID, OldCluster: found.Identity.Cluster, Old: latest.Configuration,
		Last: wal.Position{Index: latest.Index, Term: latest.Term}, Committed: latest.Index}
	if err := r.replay(store, latest, entries, machine); err != nil {
		return r, err
	}

	// The new configuration is an entry of the next term, as if this node had won an election in that term.
	term := max(found.HardState.Term, r.Last.Term) + 1
	data, err := soleMember(r.ID, address).AppendBinary(nil)
	if err != nil {
		return r, err
	}
	next := raft.Entry{Term: term, Index: r.Last.Index + 1, Type: raft.EntryConfiguration, Data: data}

	if reset {
		if err := log.Reset(r.Last.Index, r.Last.Term); err != nil {
			return r, err
		}
	}
	if err := store.Reserve(0, 0); err != nil { // the disk may be full; the node reserves the space again when it starts
		return r, err
	}

	succession := lineage.Succession{
		Old: r.OldCluster, New: lineage.SuccessorID(r.OldCluster, random), Members: r.Old, Address: address, First: firstIndex(next.Index),
	}
	if err := lineage.WriteLevel(fsys, snapshots, levelOf(found.Entries, machine)); err != nil {
		return r, err
	}
	r.Cluster = succession.New
	if err := succession.Write(fsys, snapshots); err != nil {
		return r, err
	}

	if err := log.MoveToCluster(r.Cluster, raft.HardState{Term: term, Vote: r.ID}, []raft.Entry{next}); err != nil {
		return r, err
	}
	if err := log.Sync(); err != nil {
		return r, err
	}
	return r, continueAt(log, store, machine, next, soleMember(r.ID, address), succession.First)
}

// continueAt applies the entry with the new configuration, and lets the log continue at `index`.
func continueAt(log *wal.Log, store *snapshot.Store, machine Renumberer, next raft.Entry, members raft.Configuration, index raft.Index) error {
	// The snapshot comes second, because it would let this node lead alone in the old cluster. Until it exists, Directory.Begin fails.
	machine.Apply(next)
	machine.SkipTo(index)
	first := raft.Snapshot{Index: index, Term: next.Term, Configuration: members, ConfigurationIndex: index}
	if err := store.Take(first, machine.Freeze()); err != nil {
		return fmt.Errorf("%w; fix the cause, and run raftd recover again", err)
	}

	if err := log.Reset(first.Index, first.Term); err != nil {
		return err
	}
	return log.Sync()
}

// levelOf returns the highest format level of the commands, or zero if the machine has no levels.
func levelOf(entries []raft.Entry, machine StateMachine) (level format.Level) {
	leveled, ok := machine.(interface{ CommandLevel([]byte) format.Level })
	for _, e := range entries {
		if ok && e.Type == raft.EntryCommand {
			level = max(level, leveled.CommandLevel(e.Data))
		}
	}
	return level
}

// entriesAfter returns the entries that follow the snapshot. If the log lacks the last entry of the snapshot, the snapshot came
// from a leader and replaces the whole log. `reset` is then true.
func entriesAfter(s raft.Snapshot, found wal.Recovered) (entries []raft.Entry, reset bool, err error) {
	if s.Index < found.Base.Index {
		return nil, false, fmt.Errorf("the log begins after entry %d, but the latest snapshot ends at entry %d: "+
			"the data between them is lost; recover from another node's directory, or restore a backup with raftd restore", found.Base.Index, s.Index)
	}

	n := int(s.Index - found.Base.Index)
	if n > len(found.Entries) {
		return nil, true, nil
	}

	termInLog := found.Base.Term
	if n > 0 {
		termInLog = found.Entries[n-1].Term
	}
	if termInLog != s.Term {
		return nil, true, nil
	}
	return found.Entries[n:], false, nil
}

// replay loads the snapshot and the entries into the state machine. It records the last entry and the last configuration in r.
func (r *Recovered) replay(store *snapshot.Store, s raft.Snapshot, entries []raft.Entry, machine StateMachine) error {
	if s.Index > 0 {
		state, err := store.Read(s)
		if err != nil {
			return err
		}
		if err := errors.Join(load(machine, s, state), state.Close()); err != nil {
			return fmt.Errorf("snapshot of entries up to %d: %w", s.Index, err)
		}
	}

	for _, e := range entries {
		if e.Type == raft.EntryConfiguration {
			if err := r.Old.UnmarshalBinary(e.Data); err != nil {
				return fmt.Errorf("entry %d: %w", e.Index, err)
			}
		}
		if err, failed := machine.Apply(e).(error); failed {
			return err
		}
		r.Last = wal.Position{Index: e.Index, Term: e.Term}
	}
	return nil
}
