package virtual

import (
	"slices"
	"testing/synctest"
	"time"

	"raftlab/harness/cluster/virtual/internal/disk"
	"raftlab/harness/cluster/virtual/internal/supervisor/protocol"
	"raftlab/internal/virtual/wire"
)

// fsync is a call of a guest that has not yet made anything durable.
type fsync struct {
	id   int
	sync disk.Sync // zero for a client
	end  time.Time
}

// beginSync notes an fsync. At its end, it makes durable what is written now.
func (g *guest) beginSync(m wire.Message) {
	s := fsync{id: m.ID, end: time.Unix(0, m.At).Add(protocol.SyncTime(g.random) + g.k.setup.Hardware.SyncTime)}
	if g.files != nil {
		s.sync = g.files.BeginSync(m, func() { g.syncBefore(m) })
	}

	g.syncs = append(g.syncs, s)
	slices.SortStableFunc(g.syncs, func(a, b fsync) int { return a.end.Compare(b.end) })
}

// syncBefore executes the fsyncs that would otherwise cover the change in m.
func (g *guest) syncBefore(m wire.Message) {
	for i := 0; i < len(g.syncs); {
		s := g.syncs[i]
		if !g.files.WouldCover(s.sync, m) {
			i++
			continue
		}

		if m.At < s.end.UnixNano() {
			g.files.EarlyUntil(s.end.Add(g.lag))
		}
		g.executeSync(i)
	}
}

// executeSync gives an fsync to the disk. The guest gets the answer at the end of the fsync, or later if a fault delays it.
func (g *guest) executeSync(i int) {
	s := g.syncs[i]
	g.syncs = slices.Delete(g.syncs, i, i+1)

	go func() {
		answer := wire.Message{Op: wire.Synced, ID: s.id}
		if g.files != nil && !g.k.setup.IgnoreFsync {
			if err := g.files.EndSync(s.sync); err != nil {
				answer.A = int64(errnoOf(err))
			}
		}

		time.Sleep(time.Until(s.end))
		g.post(answer)
	}()
	synctest.Wait() // until the fsync is done, or a fault delays it
}
