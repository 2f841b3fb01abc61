package disk

import (
	"time"

	"raftlab/internal/virtual/wire"
)

// Sync is an fsync of a guest that has not yet made anything durable.
type Sync struct {
	file     *openFile // nil for all files
	from, to int64     // whole pages; to is zero for the whole file
	isFull   bool      // see wire.FullSync
}

// BeginSync returns the fsync that the message asks for. If it is for data and the guest can write through memory, BeginSync calls before,
// and then takes over what the guest has changed through memory.
func (t *Tree) BeginSync(m wire.Message, before func()) Sync {
	s := Sync{isFull: m.B == wire.FullSync}
	switch {
	case m.Op == wire.SyncAll:
	case m.A < 0:
		s.file = t.mapped[-m.A-1]
	default:
		s.file = t.open[int(m.A)]
	}

	if len(m.Data) > 0 {
		from, to := wire.SpanOf(m.Data)
		s.from = from / PageSize * PageSize
		s.to = (to + PageSize - 1) / PageSize * PageSize
	}

	if len(t.shared) > 0 && (s.file == nil || s.file.file != nil) {
		before()
		_ = t.use(func(*Disk) error { // EndSync notices the end of the process too
			t.readMappings()
			return nil
		})
	}
	return s
}

// WouldCover reports whether an fsync that ends after the call m could make its change durable. Linux does not promise that an fsync covers
// what is written after its start, and a faultfs.Mem can only make the present state durable.
func (t *Tree) WouldCover(s Sync, m wire.Message) bool {
	opensExisting := m.Op == wire.Open && m.A == 0
	if m.Op == wire.Close || m.Op == wire.Map || m.Op == wire.Chmod || m.Op == wire.Touch || m.Op == wire.Intend || opensExisting {
		return false
	}

	written := t.open[m.ID]
	if m.Op != wire.Write || written == nil || s.file == nil {
		return true
	}

	wholeFile := s.to == 0
	inRange := m.A < s.to && s.from < m.A+int64(len(m.Data))
	return written.attributes == s.file.attributes && (wholeFile || inRange)
}

// EarlyUntil notes that the guest waits until `end` for an fsync whose data is already durable.
func (t *Tree) EarlyUntil(end time.Time) {
	d := t.disk
	d.mu.Lock()
	defer d.mu.Unlock()
	if end.After(d.early) {
		d.early = end
	}
}

// EndSync makes the data durable. It waits as long as a fault delays the fsync.
func (t *Tree) EndSync(s Sync) error {
	f := s.file
	switch {
	case f == nil:
		return t.sync(func(d *Disk) error {
			d.mem.WriteBack()
			return nil
		}, func(*Disk) {})
	case f.dir == "" && f.file == nil:
		return nil
	}

	call := fileCall{"fsync", f.name}
	if failing := t.disk.count(call, (*trap).fails); failing != nil {
		return t.failSync(failing, s)
	}
	return t.trapped(call, func() error { return t.syncFile(s) })
}

func (t *Tree) syncFile(s Sync) error {
	f := s.file
	if f.dir != "" {
		return t.syncDir(f)
	}

	content := f.file.File.(sparse)
	return f.file.syncWith(func() (err error) {
		if s.to != 0 {
			err = content.SyncRange(s.from, s.to)
		} else {
			err = f.file.File.Sync()
		}

		if err == nil && s.isFull {
			content.SyncAttributes()
		}
		return err
	})
}

// syncDir also syncs the file that stands for the name of the directory, because a journal then saves this name.
func (t *Tree) syncDir(f *openFile) error {
	name, missing := t.mem.Open(t.entry(f.name).stored()) // the root and a removed directory have none
	if err := t.SyncDir(f.dir); err != nil || missing != nil {
		return err
	}
	return name.Sync()
}
