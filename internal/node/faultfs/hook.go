package faultfs

import (
	"errors"
	"fmt"
	"io"

	"raftlab/node/storage/vfs"
)

// Op is an operation that changes a file system or makes a change durable.
type Op string

const (
	OpCreate   Op = "create"
	OpRename   Op = "rename"
	OpRemove   Op = "remove"
	OpMkdir    Op = "mkdir"
	OpSyncDir  Op = "syncdir"
	OpLock     Op = "lock"
	OpWrite    Op = "write"
	OpSync     Op = "sync"
	OpTruncate Op = "truncate"
)

// ShortWrite is an error that Hook.Before may return for OpWrite. The Hook then writes only the first N bytes, and returns an
// error that wraps Err.
type ShortWrite struct {
	N   int
	Err error
}

func (e *ShortWrite) Error() string { return fmt.Sprintf("%v after %d bytes", e.Err, e.N) }

func (e *ShortWrite) Unwrap() error { return e.Err }

// Hook is an FS that calls Before at the start of each operation for which an Op constant exists. If Before returns an error, the
// operation fails with that error and changes nothing. Tests use a Hook to simulate a full disk, a failed fsync or a crash.
type Hook struct {
	vfs.FS
	Before func(op Op, name string) error
}

type hookFile struct {
	vfs.File
	name   string
	before func(Op, string) error
}

func (h Hook) file(f vfs.File, err error, name string) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return hookFile{f, name, h.Before}, nil
}

func (h Hook) Create(name string) (vfs.File, error) {
	if err := h.Before(OpCreate, name); err != nil {
		return nil, err
	}
	f, err := h.FS.Create(name)
	return h.file(f, err, name)
}

func (h Hook) OpenWrite(name string) (vfs.File, error) {
	f, err := h.FS.OpenWrite(name)
	return h.file(f, err, name)
}

func (h Hook) Rename(oldName, newName string) error {
	if err := h.Before(OpRename, newName); err != nil {
		return err
	}
	return h.FS.Rename(oldName, newName)
}

func (h Hook) Remove(name string) error {
	if err := h.Before(OpRemove, name); err != nil {
		return err
	}
	return h.FS.Remove(name)
}

func (h Hook) MkdirAll(dir string) error {
	if err := h.Before(OpMkdir, dir); err != nil {
		return err
	}
	return h.FS.MkdirAll(dir)
}

func (h Hook) SyncDir(dir string) error {
	if err := h.Before(OpSyncDir, dir); err != nil {
		return err
	}
	return h.FS.SyncDir(dir)
}

func (h Hook) Lock(name string) (io.Closer, error) {
	if err := h.Before(OpLock, name); err != nil {
		return nil, err
	}
	return h.FS.Lock(name)
}

func (f hookFile) WriteAt(b []byte, off int64) (int, error) {
	if err := f.before(OpWrite, f.name); err != nil {
		var short *ShortWrite
		if !errors.As(err, &short) {
			return 0, err
		}
		n, failed := f.File.WriteAt(b[:min(short.N, len(b))], off)
		return n, errors.Join(err, failed)
	}
	return f.File.WriteAt(b, off)
}

func (f hookFile) Sync() error {
	if err := f.before(OpSync, f.name); err != nil {
		return err
	}
	return f.File.Sync()
}

func (f hookFile) Truncate(size int64) error {
	if err := f.before(OpTruncate, f.name); err != nil {
		return err
	}
	return f.File.Truncate(size)
}
