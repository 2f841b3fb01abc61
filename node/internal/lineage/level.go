package lineage

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strconv"

	"raftlab/node/internal/format"
	"raftlab/node/storage/vfs"
	"raftlab/raft"
)

// This file has the highest format level that the cluster has used. The log shows this level only until a snapshot replaces the entries. The
// level is not part of a snapshot, because earlier releases refuse a snapshot with a higher level than its content needs.
const levelName = "format-level"

// WriteLevel stores the level in the snapshot directory `dir`, unless the directory already remembers this level or a higher one.
func WriteLevel(fsys vfs.FS, dir string, level format.Level) error {
	if known, err := readLevel(fsys, dir); err != nil || level <= max(known, format.First) {
		return err
	}
	return replaceFile(fsys, dir, levelName, func(string) ([]byte, error) { return strconv.AppendUint(nil, uint64(level), 10), nil })
}

func readLevel(fsys vfs.FS, dir string) (format.Level, error) {
	name := filepath.Join(dir, levelName)
	text, _, err := readFile(fsys, name)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	var level uint64
	if err == nil {
		level, err = strconv.ParseUint(string(text), 10, 8)
	}
	if err != nil {
		return 0, fmt.Errorf("lineage: %s: %w; delete this file, and the node will rebuild it from the other members", name, err)
	}
	return format.Level(level), nil
}

// Level returns the highest format level that the directory remembers, or zero.
func (s *Store) Level() format.Level {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.level
}

// MemberLevels returns the format level that each member had when it last connected to this node, or zero.
func (s *Store) MemberLevels() map[raft.ID]format.Level {
	s.mu.Lock()
	defer s.mu.Unlock()

	levels := map[raft.ID]format.Level{}
	for _, id := range slices.Sorted(maps.Keys(s.record.Members)) {
		levels[id] = s.record.Members[id].Level
	}
	return levels
}

// RememberLevel makes it durable that the cluster has used this format level.
func (s *Store) RememberLevel(level format.Level) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if level <= max(s.level, format.First) {
		return nil
	}
	err := s.withSpace(func() error { return WriteLevel(s.fs, s.dir, level) })
	if err == nil {
		s.level = level
	}
	return err
}
