package disk

import (
	"syscall"

	"raftlab/internal/disk/blocks"
	"raftlab/internal/virtual/wire"
)

// space says where the blocks of a file differ from its content in the Mem, which counts each byte up to the last written one as used.
// After fallocate(2), "subsequent writes into the range are guaranteed not to fail because of lack of disk space".
type space struct {
	reserved blocks.Set // by fallocate
	punched  blocks.Set // freed by fallocate, and not written since
	filled   blocks.Set // written by this process, so that their zeros are no holes
}

// has reports whether a file with `written` bytes in the Mem needs no new block for the bytes from the offset `from` to the offset `to`.
func (s *space) has(written, from, to int64) bool {
	return !s.punched.HasAny(blocks.Touched(from, to)) && s.reserved.HasAll(blocks.Touched(max(from, written), to))
}

// write writes to a file of the guest.
func (t *Tree) write(f *openFile, b []byte, from int64) error {
	s := &f.attributes.space
	to := from + int64(len(b))
	touched := blocks.Touched(from, to)

	_, err := f.file.writeWith(b, from, func(d *Disk) (int, error) {
		if d.faults.Full && s.punched.HasAny(touched) {
			return 0, syscall.ENOSPC
		}

		written, err := f.file.File.Size()
		if err != nil {
			return 0, err
		}
		if d.faults.Full && to > written && s.has(written, from, to) {
			defer d.liftLimit()()
		}

		f.noteWrite(from, to)
		return f.file.File.WriteAt(b, from)
	})
	return err
}

// noteWrite precedes each write. The first one into a hole or into reserved space changes the blocks of the inode.
func (f *openFile) noteWrite(from, to int64) {
	s := &f.attributes.space
	touched := blocks.Touched(from, to)
	if s.filled.FillsHole(f.file.File, touched) {
		f.file.File.(sparse).NoteBlocks()
	}

	s.filled = s.filled.With(touched)
	s.punched = s.punched.Without(touched)
}

// liftLimit lets the files on a full disk grow until the call of `restore`. The disk then has as much free space as before.
func (d *Disk) liftLimit() (restore func()) {
	before, _ := d.mem.Space("/") // a Mem returns no error
	d.mem.Resize(0)
	return func() { d.mem.Resize(max(1, d.mem.Used()+before.Free)) }
}

// allocate reserves the blocks of a wire.Allocate.
func (t *Tree) allocate(f *openFile, m wire.Message) error {
	s := &f.attributes.space
	from, to := wire.SpanOf(m.Data)

	return t.change(func(d *Disk) error {
		written, err := f.file.File.Size()
		if err != nil {
			return err
		}
		if d.faults.Full && !s.has(written, from, to) {
			d.counts.Refused++
			return syscall.ENOSPC
		}

		if !s.has(written, from, to) {
			f.file.File.(sparse).NoteBlocks()
		}
		s.reserved = s.reserved.With(blocks.Touched(from, to))
		s.punched = s.punched.Without(blocks.Touched(from, to))
		f.file.File.(sparse).Extend(m.A)
		return nil
	})
}

// zero executes a wire.Zero.
func (t *Tree) zero(f *openFile, m wire.Message) error {
	written, err := f.file.Size() // only zeros follow
	if end := min(m.B, written); err == nil && end > m.A {
		_, err = f.file.WriteAt(make([]byte, end-m.A), m.A)
	}
	if err != nil {
		return err
	}

	return t.use(func(*Disk) error {
		s := &f.attributes.space
		s.filled = s.filled.Without(blocks.Within(m.A, m.B))
		f.file.File.(sparse).NoteBlocks()
		if len(m.Data) == 0 {
			return nil
		}

		from, to := wire.SpanOf(m.Data)
		s.reserved = s.reserved.Without(blocks.Within(from, to))
		s.punched = s.punched.With(blocks.Within(from, min(to, written)))
		return nil
	})
}

// truncate changes the size of a file. What it adds needs no memory, because servers allocate large files and use a small part.
func (t *Tree) truncate(f *openFile, size int64) error {
	content := f.file.File
	s := &f.attributes.space

	return t.change(func(*Disk) error {
		// Unless the file grows, it also loses what is reserved after its end (ext4_setattr in fs/ext4/inode.c).
		if size <= content.(sparse).Extent() {
			s.reserved = s.reserved.Without(blocks.Within(size, blocks.End))
			s.punched = s.punched.Without(blocks.Within(size, blocks.End))
			s.filled = s.filled.Without(blocks.Within(size, blocks.End))
		}

		written, err := content.Size()
		if size < written {
			err = content.Truncate(size)
		}
		content.(sparse).Extend(size)
		return err
	})
}
