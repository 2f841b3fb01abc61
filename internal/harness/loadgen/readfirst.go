package loadgen

import (
	"context"
	"sync"
	"time"

	"raftlab/harness/workload"
	"raftlab/linearizability"
)

// readKeys contains the keys that clients may write to again after a call of ReadFirst.
type readKeys struct {
	until time.Time // until this time, a refused read prevents the write after it
	keys  sync.Map
}

// ReadFirst makes the clients read each key before they write to it again. If the restarted nodes have lost the value of a key, only
// a read can reveal the loss. A write would replace the lost value, and hide the loss. Call ReadFirst just before the nodes start, and
// again when they run. Refused reads prevent writes only for the time `limit`, so a store that refuses reads for longer still gets
// writes. Reads without an answer always prevent writes, because the nodes may still be recovering.
func (l *Load) ReadFirst(limit time.Duration) {
	l.read.Store(&readKeys{until: time.Now().Add(limit)})
}

// readFirst reads the key of a write if Load.ReadFirst requires it. It returns false if the client must not send the write, because
// this read did not succeed.
func (w *worker) readFirst(ctx context.Context, op linearizability.Operation) (bool, error) {
	known := w.load.read.Load()
	generator, ok := w.load.config.Generator.(workload.Rereader)
	if known == nil || !ok {
		return true, nil
	}
	if _, found := known.keys.Load(op.Key); found {
		return true, nil
	}
	read, ok := generator.ReadFirst(op)
	if !ok {
		return true, nil
	}
	began := time.Now()
	read, err := w.execute(ctx, read, w.node)
	if err != nil {
		return false, err
	}
	if read.Outcome == linearizability.OK {
		known.keys.Store(op.Key, true)
		return true, nil
	}
	// A client program can give up before the timeout. Therefore only a fast failure counts as a refusal by the store.
	refused := time.Since(began) < w.load.config.Timeout/2
	return refused && !time.Now().Before(known.until), nil
}
