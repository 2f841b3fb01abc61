// Package vfs defines the file system operations that a log and its snapshots need. Begin with [FS].
//
// [OS] is the file system of the machine. In virtual time, the lab gives each node an FS in memory, which can lose its power.
package vfs

import (
	"errors"
	"io"
)

// ErrLocked means that this process or another process already holds the lock.
var ErrLocked = errors.New("vfs: locked by another owner")

// FS is a file system. Paths have the syntax of package path/filepath. Errors wrap fs.ErrNotExist, fs.ErrExist and
// fs.ErrPermission as in package os.
type FS interface {
	// Create creates a file, and fails if the name exists. The name is durable after SyncDir.
	Create(name string) (File, error)
	// Open opens an existing file for reading.
	Open(name string) (File, error)
	// OpenWrite opens an existing file for reading and writing.
	OpenWrite(name string) (File, error)
	// Rename renames a file atomically, and replaces any file that is named newName.
	Rename(oldName, newName string) error
	// Remove deletes a file or an empty directory.
	Remove(name string) error
	// List returns the sorted names in a directory.
	List(dir string) ([]string, error)
	// MkdirAll makes a directory and its parents, and makes their names durable.
	MkdirAll(dir string) error
	// SyncDir makes all created, renamed and removed names in a directory durable.
	SyncDir(dir string) error
	// Lock creates the lock file if necessary and holds the lock until Close or the end of the process. Lock does not wait: if
	// the lock is already held, Lock returns ErrLocked.
	Lock(name string) (io.Closer, error)
	// LockDirectory locks a directory itself, like Lock. No deletion of a file undoes this lock. The error is errors.ErrUnsupported if the
	// file system cannot lock the directory.
	LockDirectory(dir string) (io.Closer, error)
	// Locked reports whether any process holds the lock now.
	Locked(name string) (bool, error)
}

// File is an open file. To read or write a File as a stream, use io.NewSectionReader or io.NewOffsetWriter.
type File interface {
	io.ReaderAt
	io.WriterAt
	// Sync makes the file's bytes and size durable. If Sync fails, the content on disk is unknown, even if a second Sync
	// succeeds ("Can applications recover from fsync failures?", ATC 2020).
	Sync() error
	Truncate(size int64) error
	Size() (int64, error)
	Close() error
}
