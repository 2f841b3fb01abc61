package disk

import (
	"strings"
	"syscall"
	"time"

	"raftlab/internal/virtual/wire"
)

// This file lets the call fail that a trap has waited for. Each error is among the ERRORS of the call in section 2 of Linux's manual.

// ShortWrite is the result of a write of which only the first pages have reached the file.
type ShortWrite struct{ Unwritten int64 }

func (ShortWrite) Error() string { return "short write" }

// unwritten is the rest of a short write. Linux reports the error only when the program tries to write that rest (generic_perform_write in
// mm/filemap.c).
type unwritten struct {
	file   *attributes
	offset int64
	err    syscall.Errno
	at     time.Time
}

// restFailsFor is short, because the fault is that of one call.
const restFailsFor = 100 * time.Millisecond

// failingTrap returns the trap that has sprung at a call, or nil.
func (t *Tree) failingTrap(call fileCall) *trap {
	if !t.asks {
		return nil
	}

	failing := t.disk.count(call, (*trap).fails)
	if failing == nil || !t.spring(failing) {
		return nil
	}
	return failing
}

// refuseIntent answers a wire.Intend.
func (t *Tree) refuseIntent(m wire.Message, f *openFile) error {
	m.Op = wire.Op(m.A)
	if !t.canFail(m, f) || t.failingTrap(callOf(m, f)) == nil {
		return nil
	}

	if m.Op == wire.Remove || m.Op == wire.Truncate {
		return syscall.EIO
	}
	return syscall.ENOSPC // for the new name
}

// canFail is false for a call that the kernel refuses before it needs the disk, and for rmdir(2), which lists no error of a disk.
func (t *Tree) canFail(m wire.Message, f *openFile) bool {
	name, to, _ := strings.Cut(string(m.Data), "\x00")
	exists := func(name string) bool {
		_, missing := t.mem.Open(t.entry(name).stored())
		return missing == nil || name == "/"
	}
	isFree := func(name string) bool { return t.entry(name).found && !exists(name) }

	switch m.Op {
	case wire.Truncate:
		return f != nil && f.file != nil
	case wire.Remove:
		return exists(name) && t.entry(name).sub == 0
	case wire.Rename:
		return exists(name) && t.entry(to).found
	case wire.Link:
		return exists(name) && isFree(to)
	}
	return isFree(name)
}

// refuseContent returns nil if a call that changes the content of a file may happen.
func (t *Tree) refuseContent(m wire.Message, f *openFile) error {
	if m.Op == wire.Truncate { // the kernel has executed it
		return nil
	}
	if err := t.refuseRest(m, f); err != nil {
		return err
	}

	failing := t.failingTrap(callOf(m, f))
	switch {
	case failing == nil:
		return nil
	case !failing.AnyCall, m.Op == wire.Zero:
		return syscall.EIO
	case m.Op == wire.Allocate:
		from, to := wire.SpanOf(m.Data)
		return failing.errorFor(f, from, to)
	}
	return t.failWrite(failing, f, m.Data, m.A)
}

// errorFor draws the error for some bytes of a file. Only those that need a new block can lack space.
func (t *trap) errorFor(f *openFile, from, to int64) syscall.Errno {
	written, _ := f.file.File.Size() // a Mem returns no error
	occupied := (written + PageSize - 1) / PageSize * PageSize
	needsBlock := to > occupied && !f.attributes.space.has(occupied, from, to)

	if needsBlock && t.random.IntN(2) == 0 {
		return syscall.ENOSPC
	}
	return syscall.EIO
}

// failWrite lets a write fail at one of its pages.
func (t *Tree) failWrite(failing *trap, f *openFile, data []byte, from int64) error {
	to := from + int64(len(data))
	firstPage := from / PageSize
	lastPage := (to - 1) / PageSize
	at := max(from, (firstPage+failing.random.Int64N(lastPage-firstPage+1))*PageSize)

	refusal := failing.errorFor(f, at, at+1)
	if at == from {
		return refusal
	}
	if err := t.write(f, data[:at-from], from); err != nil {
		return err
	}

	return t.use(func(d *Disk) error {
		d.rest = &unwritten{f.attributes, at, refusal, time.Now()}
		return ShortWrite{Unwritten: to - at}
	})
}

// refuseRest returns the error of a short write if the next call for its file continues it.
func (t *Tree) refuseRest(m wire.Message, f *openFile) error {
	return t.use(func(d *Disk) error {
		rest := d.rest
		if rest == nil || rest.file != f.attributes {
			return nil
		}

		d.rest = nil
		if m.Op != wire.Write || m.A != rest.offset || time.Since(rest.at) > restFailsFor {
			return nil
		}
		return rest.err
	})
}

// failSync lets an fsync fail after the time that it takes, unless the trap is disarmed by then.
func (t *Tree) failSync(failing *trap, s Sync) error {
	err := t.change(func(d *Disk) error {
		d.hold(t.Mount)
		if d.owner != t.Mount || !d.spring(failing) {
			return nil
		}

		if s.file.file != nil {
			s.file.file.failSync(d)
		}
		return syscall.EIO
	})
	if err != nil {
		return err
	}
	return t.syncFile(s)
}
