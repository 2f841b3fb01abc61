package virtual

import (
	"slices"
	"testing/synctest"
	"time"

	"raftlab/internal/overlay/wire"
)

// An fsync of a fast disk takes up to a millisecond.
const syncMin, syncMax = 100 * time.Microsecond, time.Millisecond

// fsync is a call of a guest that has not yet made anything durable.
type fsync struct {
	id   int
	file *openFile // nil for a client
	end  time.Time
}

// beginSync notes an fsync. At its end, it makes durable what is written now.
func (g *guest) beginSync(m wire.Message) {
	s := fsync{id: m.ID, end: time.Unix(0, m.At).Add(syncMin + time.Duration(g.random.Int64N(int64(syncMax-syncMin))))}
	if t := g.files; t != nil {
		if s.file = t.open[int(m.A)]; m.A < 0 {
			s.file = t.mapped[-m.A-1]
		}
		if len(t.mapped) > 0 && s.file.file != nil {
			g.syncBefore(m)
			_ = t.use(func(*disk) error { t.readMappings(); return nil }) // Sync notices the end of the process too
		}
	}
	g.syncs = append(g.syncs, s)
	slices.SortStableFunc(g.syncs, func(a, b fsync) int { return a.end.Compare(b.end) })
}

// syncBefore executes the fsyncs that would otherwise cover the change in m. Linux does not promise that an fsync covers what is written
// after its start, and a vfs.Mem can only make all of a file durable.
func (g *guest) syncBefore(m wire.Message) {
	if m.Op == wire.Close || m.Op == wire.Map || m.Op == wire.Open && m.A == 0 {
		return
	}
	written := g.files.open[m.ID]
	for i := 0; i < len(g.syncs); {
		if s := g.syncs[i]; m.Op == wire.Write && written != nil && written.name != s.file.name {
			i++
			continue
		} else if m.At < s.end.UnixNano() {
			g.disk.disk.earlyUntil(s.end.Add(g.lag))
		}
		g.executeSync(i)
	}
}

func (d *disk) earlyUntil(end time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if end.After(d.early) {
		d.early = end
	}
}

// executeSync gives an fsync to the disk. The guest gets the answer at the end of the fsync, or later if a fault delays it.
func (g *guest) executeSync(i int) {
	s := g.syncs[i]
	g.syncs = slices.Delete(g.syncs, i, i+1)
	go func() {
		answer := wire.Message{Op: wire.Synced, ID: s.id}
		if g.files != nil && !g.k.setup.IgnoreFsync {
			if err := g.files.sync(s.file); err != nil {
				answer.A = int64(errnoOf(err))
			}
		}
		time.Sleep(time.Until(s.end))
		g.post(answer)
	}()
	synctest.Wait() // until the fsync is done, or a fault delays it
}

func (t *tree) sync(f *openFile) error {
	switch {
	case f.dir != "":
		return t.disk.trapped("fsync", f.name, func() error { return t.syncDir(f) })
	case f.file == nil:
		return nil
	}
	return t.disk.trapped("fsync", f.name, f.file.Sync)
}

// syncDir also syncs the file that stands for the name of the directory, because a journal then saves this name.
func (t *tree) syncDir(f *openFile) error {
	name, missing := t.mem.Open(t.entry(f.name).stored()) // the root and a removed directory have none
	if err := t.SyncDir(f.dir); err != nil || missing != nil {
		return err
	}
	return name.Sync()
}
