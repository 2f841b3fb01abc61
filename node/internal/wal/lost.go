package wal

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"

	"raftlab/node/storage/vfs"
)

// ErrLost means that another program has deleted, emptied, moved or replaced files of an open log. A restart would not find what the log writes.
var ErrLost = errors.New("wal: the data directory has lost files while the node was running; if they were only moved, move them back and restart this node; " +
	"if they are gone and other nodes have lost theirs too, save the data with raftd backup before you stop any node; otherwise replace this node")

// CheckFiles returns ErrLost if the directory certainly lacks a file that the log needs, and nil otherwise. It also works after the log has failed.
// If only the file LockName is missing, CheckFiles makes it again, unless another process has done so.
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
		emptied := wasEmptied(file)
		_ = file.Close()

		switch {
		case replaced:
			return fmt.Errorf("%w: %s is another file now", ErrLost, name)
		case emptied:
			return fmt.Errorf("%w: %s was emptied", ErrLost, name)
		}
	}

	return l.lock.renew(l.fs, l.dir)
}

// wasEmptied reports whether a file has certainly lost its first record, whose length and type are never zero. The size does not tell, because a
// write behind the end of a truncated file leaves a gap of zeros (lseek(2)).
func wasEmptied(file vfs.File) bool {
	var start [8]byte
	_, err := file.ReadAt(start[:], 0)
	return errors.Is(err, io.EOF) || err == nil && start == [8]byte{}
}

// differ reports whether two open files are known to be different files.
func differ(a, b vfs.File) bool {
	first, second := vfs.Identity(a), vfs.Identity(b)
	return first != "" && second != "" && first != second
}
