package wal

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"raftlab/node/storage/vfs"
)

// ErrLost means that another program has deleted, moved or replaced files of an open log. A restart would not find what the log writes.
var ErrLost = errors.New("wal: the data directory has lost files while the node ran; if other nodes have lost theirs too, " +
	"save the data with raftd backup before you stop any node; otherwise replace this node")

// CheckFiles returns ErrLost if the directory certainly lacks a file that the log needs, and nil otherwise. It also works after the log has failed.
func (l *Log) CheckFiles() error {
	for _, needed := range l.begins {
		name := filepath.Join(l.dir, segmentName(needed.number))
		file, err := l.fs.Open(name)
		if errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("%w: %s is missing", ErrLost, name)
		}
		if vfs.IsShortage(err) {
			return nil // each further Open would wait too, and the log writes nothing meanwhile
		}
		if err != nil {
			continue // the file may still exist
		}

		replaced := needed.number == l.head.number && differ(file, l.file)
		_ = file.Close()
		if replaced {
			return fmt.Errorf("%w: %s is another file now", ErrLost, name)
		}
	}
	return nil
}

// differ reports whether two open files are known to be different files.
func differ(a, b vfs.File) bool {
	first, second := vfs.Identity(a), vfs.Identity(b)
	return first != "" && second != "" && first != second
}
