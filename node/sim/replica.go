package sim

import (
	"io"

	"raftlab/node/internal/format"
	"raftlab/node/internal/kv"
	"raftlab/raft"
)

// replica is the state machine of one process: the real store, with a check of each entry and each restored snapshot. It changes its
// store, and reports to the ledger.
type replica struct {
	*kv.Store
	id     raft.ID
	level  format.Level // of the release that the node runs
	ledger *ledger
}

func (r replica) FormatLevel() format.Level { return r.level }

func (r replica) Apply(e raft.Entry) any {
	if e.Type == raft.EntryCommand && kv.Level(e.Data) > r.level {
		r.ledger.fail(unreadableEntry, "%v got entry %d, which needs format level %d, but its release has only level %d", r.id, e.Index, kv.Level(e.Data), r.level)
	}

	result := r.Store.Apply(e).(kv.Result)
	r.ledger.checkApplied(r, e, result, r.Hash())
	r.ledger.checkMemory(r, e)
	return result
}

func (r replica) Restore(from io.Reader) error {
	if err := r.Store.Restore(from); err != nil {
		return err
	}
	hash, index := r.HashAt()
	r.ledger.checkRestored(r.id, index, hash)
	return nil
}

// listAll lists the keys of a store in small pages.
func listAll(store *kv.Store) (all []kv.Entry) {
	for after, more := "", true; more; {
		var page []kv.Entry
		if page, more, _ = store.List("", after, 2); len(page) > 0 {
			after = page[len(page)-1].Key
		}
		all = append(all, page...)
	}
	return all
}
