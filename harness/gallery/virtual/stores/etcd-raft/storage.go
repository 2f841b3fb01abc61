package main

import (
	"errors"
	"fmt"

	"github.com/syndtr/goleveldb/leveldb"
	"github.com/syndtr/goleveldb/leveldb/opt"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// storage keeps the log in memory, and each change of it as a record in LevelDB. A record is a raftpb.Message with the new entries, the
// term, the vote and the commit index.
type storage struct {
	*raft.MemoryStorage
	db      *leveldb.DB
	records uint64
}

// openStorage repeats all records. The log begins after a snapshot that has only the voters, with the ids from 1.
func openStorage(dir string, voters int) (_ *storage, err error) {
	s, members := &storage{MemoryStorage: raft.NewMemoryStorage()}, &raftpb.ConfState{}
	for id := range uint64(voters) {
		members.Voters = append(members.Voters, id+1)
	}
	first := &raftpb.SnapshotMetadata{ConfState: members, Index: proto.Uint64(1), Term: proto.Uint64(1)}
	if err := errors.Join(s.ApplySnapshot(&raftpb.Snapshot{Metadata: first}), s.SetHardState(&raftpb.HardState{Term: first.Term, Commit: first.Index})); err != nil {
		return nil, err
	}
	if s.db, err = leveldb.OpenFile(dir, nil); err != nil {
		return nil, err
	}
	all := s.db.NewIterator(nil, nil)
	defer all.Release()
	for all.Next() {
		var record raftpb.Message
		if string(all.Key()) != string(s.nextKey()) {
			return nil, fmt.Errorf("the log has the record %s, but not %s", all.Key(), s.nextKey())
		}
		if err := errors.Join(proto.Unmarshal(all.Value(), &record), s.remember(&record)); err != nil {
			return nil, err
		}
	}
	return s, all.Error()
}

func (s *storage) nextKey() []byte { return fmt.Appendf(nil, "%016x", s.records) }

func (s *storage) remember(record *raftpb.Message) error {
	s.records++
	return errors.Join(s.Append(record.Entries), s.SetHardState(&raftpb.HardState{Term: record.Term, Vote: record.Vote, Commit: record.Commit}))
}

// save returns when the entries, the term and the vote are durable.
func (s *storage) save(ready raft.Ready) error {
	if !ready.MustSync {
		return nil
	}
	state := ready.HardState
	if raft.IsEmptyHardState(state) {
		state, _, _ = s.InitialState() // a MemoryStorage returns no error
	}
	record := &raftpb.Message{Entries: ready.Entries, Term: state.Term, Vote: state.Vote, Commit: state.Commit}
	value, err := proto.Marshal(record)
	if err != nil {
		return err
	}
	if err := s.db.Put(s.nextKey(), value, &opt.WriteOptions{Sync: true}); err != nil {
		return err
	}
	return s.remember(record)
}
