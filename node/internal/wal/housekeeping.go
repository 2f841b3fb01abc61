package wal

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
)

// Beginning a new file takes three fsyncs, and removing an old one takes one. No batch depends on them.

// DeferHousekeeping takes these fsyncs out of Sync and DropPrefix. The owner of the log must then call Rotate after each Sync, and
// RemoveDropped after each DropPrefix. Rotate calls `synced` after each of its fsyncs, which shows that the disk still works.
func (l *Log) DeferHousekeeping(synced func()) {
	l.isDeferring = true
	l.rotationSynced = synced

	// All members write the same entries. With files of the same size, they would all rotate at once, and no majority could acknowledge
	// a batch meanwhile.
	l.sizes.Segment -= int64(l.head.identity.Salt % uint64(l.sizes.Segment/4+1))
}

func (l *Log) noteSync() {
	if l.isDeferring {
		l.rotationSynced()
	}
}

// Rotate begins a new file if the active one is large enough, and all appended data is durable.
func (l *Log) Rotate() error {
	isSynced := len(l.buf) == 0 && !l.joined && !l.emptied
	if l.failure != nil || !isSynced || l.end < l.sizes.Segment {
		return l.failure
	}

	err := l.rotate()
	mayGrow := errors.Is(err, ErrFull) || errors.Is(err, errShortage) // without space or descriptors for a new file, the old one grows
	if err != nil && !mayGrow {
		return l.fail(err)
	}
	return nil
}

// errRemovalNotDurable means that an fsync of the directory has failed.
var errRemovalNotDurable = errors.New("drop prefix")

// RemoveDropped removes the files that a durable drop record has given up, the oldest first. Each removal is durable before the next one
// begins, so a crash never leaves a gap between files. Open can therefore report each gap as damage.
//
// After DeferHousekeeping, one other goroutine may call RemoveDropped while the log is in use. After an error, its owner must close the log.
func (l *Log) RemoveDropped() error {
	for ; l.oldest < l.firstKept.Load(); l.oldest++ {
		name := filepath.Join(l.dir, segmentName(l.oldest))
		if err := l.fs.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("wal: drop prefix: %w", err)
		}
		if err := l.fs.SyncDir(l.dir); err != nil {
			return fmt.Errorf("%w: %w", errRemovalNotDurable, err)
		}
	}
	return nil
}
