// Package faultfs has the file systems in which tests and the lab inject faults. Mem is a disk in memory, which can lose its power. Hook wraps
// another vfs.FS, and can observe each operation or make it fail.
package faultfs

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"sync"

	"raftlab/node/storage/vfs"
)

// SectorSize is the number of bytes that a disk writes completely or not at all. A simulated power loss therefore keeps or loses
// whole sectors.
const SectorSize = 512

var ErrCrashed = errors.New("vfs: the machine has crashed since this file or lock was opened")

// Mem is a file system in memory that can simulate a power loss. A Mem is safe for concurrent use.
type Mem struct {
	// Volume is the Identity of all files. A test gives another Volume to a Mem that holds copies. Set it before the first use.
	Volume string

	mu    sync.Mutex
	dirs  map[string]*memDir
	locks map[string]bool
	epoch int   // number of calls of Crash and Kill; files and locks of an earlier epoch return ErrCrashed
	size  int64 // size of the disk in bytes; zero means no limit

	steps, journaled int // the numbers of the last dirStep, and of the last one that survives with PowerCut.Journal
}

type memDir struct {
	names   map[string]*inode // the present files by name
	synced  map[string]*inode // the durable names: the content of names at the last SyncDir
	pending []dirStep         // the changes since the last SyncDir, the oldest first
}

// dirStep is the creation, renaming or removal of a file.
type dirStep struct {
	from string // old name; empty for a creation
	to   string // new name; empty for a removal
	file *inode

	number int // among the steps of all directories
}

func NewMem() *Mem {
	m := &Mem{dirs: map[string]*memDir{}, locks: map[string]bool{}}
	m.dirs[string(filepath.Separator)] = newMemDir()
	m.dirs["."] = newMemDir()
	return m
}

func newMemDir() *memDir {
	return &memDir{names: map[string]*inode{}, synced: map[string]*inode{}}
}

func pathError(op, name string, err error) error {
	return &fs.PathError{Op: op, Path: name, Err: err}
}

// find returns the directory of a path, and the file if it exists.
func (m *Mem) find(name string) (d *memDir, base string, file *inode, err error) {
	name = filepath.Clean(name)
	d = m.dirs[filepath.Dir(name)]
	if d == nil {
		return nil, "", nil, fs.ErrNotExist
	}
	base = filepath.Base(name)
	return d, base, d.names[base], nil
}

func (d *memDir) apply(s dirStep, names map[string]*inode) {
	if s.from != "" && names[s.from] == s.file {
		delete(names, s.from)
	}
	if s.to != "" {
		names[s.to] = s.file
	}
}

func (m *Mem) do(d *memDir, s dirStep) {
	m.steps++
	s.number, s.file.named = m.steps, m.steps
	d.apply(s, d.names)
	d.pending = append(d.pending, s)
}

func (m *Mem) Create(name string) (vfs.File, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	d, base, file, err := m.find(name)
	if err == nil && (file != nil || m.dirs[filepath.Clean(name)] != nil) {
		err = fs.ErrExist
	}
	if err != nil {
		return nil, pathError("create", name, err)
	}
	file = &inode{}
	m.do(d, dirStep{to: base, file: file})
	return &memFile{m: m, file: file, name: name, epoch: m.epoch, writable: true}, nil
}

func (m *Mem) Open(name string) (vfs.File, error) { return m.open(name, false) }

func (m *Mem) OpenWrite(name string) (vfs.File, error) { return m.open(name, true) }

func (m *Mem) open(name string, writable bool) (vfs.File, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	_, _, file, err := m.find(name)
	if err == nil && file == nil {
		err = fs.ErrNotExist
	}
	if err != nil {
		return nil, pathError("open", name, err)
	}
	return &memFile{m: m, file: file, name: name, epoch: m.epoch, writable: writable}, nil
}

// Rename implements FS. It fails if the two names are in different directories.
func (m *Mem) Rename(oldName, newName string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	d, from, file, err := m.find(oldName)
	if err == nil && file == nil {
		err = fs.ErrNotExist
	}
	if err == nil && filepath.Dir(filepath.Clean(oldName)) != filepath.Dir(filepath.Clean(newName)) {
		err = errors.ErrUnsupported
	}
	if err != nil {
		return pathError("rename", oldName, err)
	}
	m.do(d, dirStep{from: from, to: filepath.Base(newName), file: file})
	return nil
}

// Remove implements FS. A removed directory does not come back after a power loss.
func (m *Mem) Remove(name string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if path := filepath.Clean(name); m.dirs[path] != nil {
		if len(m.names(path)) > 0 {
			return pathError("remove", name, errors.New("directory not empty"))
		}
		delete(m.dirs, path)
		return nil
	}
	d, base, file, err := m.find(name)
	if err == nil && file == nil {
		err = fs.ErrNotExist
	}
	if err != nil {
		return pathError("remove", name, err)
	}
	m.do(d, dirStep{from: base, file: file})
	return nil
}

func (m *Mem) List(dir string) ([]string, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	dir = filepath.Clean(dir)
	if m.dirs[dir] == nil {
		return nil, pathError("list", dir, fs.ErrNotExist)
	}
	return m.names(dir), nil
}

// names returns the sorted names of the files and directories in an existing directory. The caller must hold m.mu.
func (m *Mem) names(dir string) []string {
	names := slices.Collect(maps.Keys(m.dirs[dir].names))
	for other := range m.dirs {
		if other != dir && other != "." && filepath.Dir(other) == dir {
			names = append(names, filepath.Base(other))
		}
	}
	slices.Sort(names)
	return names
}

func (m *Mem) MkdirAll(dir string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	for dir = filepath.Clean(dir); m.dirs[dir] == nil; dir = filepath.Dir(dir) {
		if _, _, file, _ := m.find(dir); file != nil {
			return pathError("mkdir", dir, errors.New("exists and is not a directory"))
		}
		m.dirs[dir] = newMemDir()
	}
	return nil
}

func (m *Mem) SyncDir(dir string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	d := m.dirs[filepath.Clean(dir)]
	if d == nil {
		return pathError("syncdir", dir, fs.ErrNotExist)
	}
	for _, s := range d.pending {
		m.journaled = max(m.journaled, s.number)
	}
	d.synced, d.pending = maps.Clone(d.names), nil
	return nil
}

func (m *Mem) Locked(name string) (bool, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.locks[filepath.Clean(name)], nil
}

type memLock struct {
	m     *Mem
	name  string
	epoch int
}

// LockDirectory implements vfs.FS. A lock file is enough, because no other program deletes the files of a Mem.
func (m *Mem) LockDirectory(string) (io.Closer, error) { return nil, errors.ErrUnsupported }

func (m *Mem) Lock(name string) (io.Closer, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	name = filepath.Clean(name)
	d, base, file, err := m.find(name)
	if err != nil {
		return nil, pathError("lock", name, err)
	}
	if m.locks[name] {
		return nil, fmt.Errorf("%s: %w", name, vfs.ErrLocked)
	}
	if file == nil {
		m.do(d, dirStep{to: base, file: &inode{}})
	}
	m.locks[name] = true
	return &memLock{m, name, m.epoch}, nil
}

func (l *memLock) Close() error {
	l.m.mu.Lock()
	defer l.m.mu.Unlock()
	if l.epoch != l.m.epoch {
		return ErrCrashed
	}
	delete(l.m.locks, l.name)
	return nil
}

// Kill simulates the end of the process that uses the file system. Open files become unusable and return ErrCrashed. Written data
// stays, but a later Crash may remove data that was not synced.
func (m *Mem) Kill() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.locks = map[string]bool{}
	m.epoch++
}
