package lineage

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"raftlab/node/storage/vfs"
)

// This file exists if the data was ever served with a token. It is empty, so that a full disk can take it.
const guardedName = "token-required"

// IsGuarded reports whether the data of the snapshot directory `dir` was served with a token.
func IsGuarded(fsys vfs.FS, dir string) (bool, error) {
	f, err := fsys.Open(filepath.Join(dir, guardedName))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("lineage: %w", err)
	}
	return true, f.Close()
}

// WriteGuarded makes IsGuarded true for the snapshot directory `dir`.
func WriteGuarded(fsys vfs.FS, dir string) error {
	return replaceFile(fsys, dir, guardedName, func(string) ([]byte, error) { return nil, nil })
}

// Guard makes it durable that the data is served with a token.
func (s *Store) Guard() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.guarded.Load() {
		return nil
	}

	err := s.withSpace(func() error { return WriteGuarded(s.fs, s.dir) })
	s.guarded.Store(err == nil)
	return err
}

// Guarded reports whether the data was ever served with a token.
func (s *Store) Guarded() bool { return s.guarded.Load() }
