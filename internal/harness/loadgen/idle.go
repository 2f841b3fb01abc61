package loadgen

import (
	"context"
	"slices"
	"sync"

	"raftlab/harness/workload"
	"raftlab/linearizability"
)

// idleness contains the calls of Load.Idle that have not ended.
type idleness struct {
	mu    sync.Mutex
	calls []*idleCall
}

type idleCall struct {
	reads   bool
	leftOut int
}

// Idle makes the clients begin no operation until the call of `end`, which returns how many they have left out. If `reads` is true, each
// client reads the object of its last write instead, provided that the generator is a workload.Rereader. Clients that only read go on.
func (l *Load) Idle(reads bool) (end func() (leftOut int)) {
	call := &idleCall{reads: reads}
	l.idle.mu.Lock()
	defer l.idle.mu.Unlock()
	l.idle.calls = append(l.idle.calls, call)
	return func() int {
		l.idle.mu.Lock()
		defer l.idle.mu.Unlock()
		l.idle.calls = slices.DeleteFunc(l.idle.calls, func(c *idleCall) bool { return c == call })
		return call.leftOut
	}
}

// leaveOut reports whether a client must leave out its next operation, and whether it may read instead.
func (i *idleness) leaveOut() (idle, reads bool) {
	i.mu.Lock()
	defer i.mu.Unlock()
	reads = true
	for _, c := range i.calls {
		c.leftOut++
		reads = reads && c.reads
	}
	return len(i.calls) > 0, reads
}

// readWritten reads the object of the client's last write. It does not ask the generator for an operation, because the generator would soon
// replace the used keys by new ones, which contain nothing.
func (w *worker) readWritten(ctx context.Context) error {
	generator, ok := w.load.config.Generator.(workload.Rereader)
	if !ok || w.written.Kind == "" {
		return nil
	}
	read, ok := generator.ReadFirst(w.written)
	if !ok {
		return nil
	}
	w.choose()
	read, err := w.execute(ctx, read, w.node)
	if read.Outcome != linearizability.OK && w.failsOver() {
		w.next()
	}
	return err
}
