package sim

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"strings"
	"syscall"
	"time"

	"raftlab/internal/node/faultfs"
	"raftlab/node/storage/vfs"
)

// powerCut is the value of a panic that simulates a power failure in the middle of a call. After the panic, the node executes
// no further code.
type powerCut struct{}

var (
	errDead = errors.New("sim: the process has ended")
	errIO   = errors.New("sim: input/output error")
	// errNoCopy is the error of a full copy-on-write file system that cannot overwrite existing bytes.
	errNoCopy = fmt.Errorf("sim: overwriting needs free space: %w", syscall.ENOSPC)
)

// disk is the file system of a node. The faults set its fields, and it changes only itself and its files.
// faultfs.Mem simulates the loss of data that was not fsynced. The type disk adds all other
// disk faults.
type disk struct {
	*faultfs.Mem
	calls   uint64 // number of calls so far that changed the file system
	cutAt   uint64 // the power fails before the call with this number; zero means no power failure
	downFor time.Duration
	dead    bool
	full    bool
	copies  bool // a full disk may also refuse to overwrite existing bytes, like a copy-on-write file system
	names   bool // a full disk still accepts new, empty files
	short   bool // the last write to the log failed, because the disk was full
	chance  *rand.Rand
	failing bool   // the next fsync fails
	damage  damage // of each file that is opened for reading now
	mark    func(string)
	refused bool // the disk has returned an injected error since the start of the node
}

func (d *disk) do(call func() error) error {
	if err := d.step(); err != nil {
		return err
	}
	return call()
}

// step runs before each call that changes the file system. If cutAt selects the current call, step ends the node with a
// power failure.
func (d *disk) step() error {
	if d.dead {
		return errDead
	}
	d.calls++
	if d.cutAt != 0 && d.calls >= d.cutAt {
		d.cutAt, d.dead = 0, true
		panic(powerCut{})
	}
	return nil
}

func (d *disk) noRoom() error {
	if d.full {
		d.refused = true
		return syscall.ENOSPC
	}
	return nil
}

func (d *disk) Create(name string) (vfs.File, error) {
	if err := d.step(); err != nil {
		return nil, err
	}
	if !d.names {
		if err := d.noRoom(); err != nil {
			return nil, err
		}
	}
	if strings.HasSuffix(name, ".wal.tmp") && !strings.HasSuffix(name, "0001.wal.tmp") {
		d.mark("new-log-file-created")
	}
	return d.file(name)(d.Mem.Create(name))
}

func (d *disk) Open(name string) (vfs.File, error) {
	if d.damage == missingFile {
		return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrNotExist}
	}
	f, err := d.Mem.Open(name)
	if err != nil || d.damage == 0 {
		return f, err
	}
	size, err := f.Size()
	return damagedFile{f, d.damage, d.chance.Int64N(max(size, 1))}, err
}

// damagedFile is a file with one byte that reads wrongly, or cannot be read.
type damagedFile struct {
	vfs.File
	how damage
	at  int64
}

func (f damagedFile) ReadAt(b []byte, off int64) (int, error) {
	n, err := f.File.ReadAt(b, off)
	switch i := f.at - off; {
	case i < 0 || i >= int64(n):
	case f.how == readError:
		return int(i), syscall.EIO
	default:
		b[i] ^= 1
	}
	return n, err
}

func (d *disk) OpenWrite(name string) (vfs.File, error) { return d.file(name)(d.Mem.OpenWrite(name)) }

func (d *disk) file(name string) func(vfs.File, error) (vfs.File, error) {
	return func(f vfs.File, err error) (vfs.File, error) {
		if err != nil {
			return nil, err
		}
		return diskFile{f, d, strings.Contains(name, ".wal")}, nil
	}
}

func (d *disk) Rename(oldName, newName string) error {
	return d.do(func() error { return d.Mem.Rename(oldName, newName) })
}

func (d *disk) Remove(name string) error {
	if err := d.step(); err != nil {
		return err
	}
	if strings.HasSuffix(name, ".wal") {
		d.mark("log-files-dropped")
	}
	return d.Mem.Remove(name)
}

func (d *disk) MkdirAll(dir string) error { return d.do(func() error { return d.Mem.MkdirAll(dir) }) }

func (d *disk) SyncDir(dir string) error { return d.do(func() error { return d.Mem.SyncDir(dir) }) }

func (d *disk) Lock(name string) (io.Closer, error) {
	if err := d.step(); err != nil {
		return nil, err
	}
	return d.Mem.Lock(name)
}

type diskFile struct {
	vfs.File
	d   *disk
	log bool
}

func (f diskFile) WriteAt(b []byte, off int64) (int, error) {
	if err := f.d.step(); err != nil {
		return 0, err
	}
	n, err := f.write(b, off)
	if f.log {
		f.d.short = errors.Is(err, syscall.ENOSPC)
	}
	return n, err
}

func (f diskFile) write(b []byte, off int64) (int, error) {
	if f.d.full {
		if size, err := f.File.Size(); err == nil && off+int64(len(b)) > size {
			return 0, f.d.noRoom()
		}
		if f.d.copies && f.d.chance.IntN(2) == 0 {
			n, _ := f.File.WriteAt(b[:f.d.chance.IntN(len(b)+1)], off)
			f.d.refused = true
			return n, errNoCopy
		}
	}
	n, err := f.File.WriteAt(b, off)
	if errors.Is(err, syscall.ENOSPC) {
		f.d.refused = true
	}
	return n, err
}

func (f diskFile) Sync() error {
	if err := f.d.step(); err != nil {
		return err
	}
	if f.d.failing {
		f.d.failing, f.d.refused = false, true
		f.File.(interface{ FailSync(*rand.Rand) }).FailSync(f.d.chance)
		return errIO
	}
	return f.File.Sync()
}

func (f diskFile) Truncate(size int64) error {
	return f.d.do(func() error { return f.File.Truncate(size) })
}
