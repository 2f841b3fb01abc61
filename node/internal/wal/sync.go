package wal

import (
	"errors"
	"fmt"
	"path/filepath"

	"raftlab/node/storage/vfs"
)

// Sync makes all appended data durable with one fsync. After ErrFull, Sync may be called again. After any other error, the log
// cannot be used any more.
func (l *Log) Sync() error {
	if l.failure != nil {
		return l.failure
	}
	l.addCluster(l.emptied)
	l.addReset(false)
	if len(l.buf) == 0 {
		return nil
	}
	if err := l.write(); errors.Is(err, ErrFull) {
		return err
	} else if err != nil {
		return l.fail(err)
	}
	if err := l.file.Sync(); err != nil {
		return l.fail(err)
	}
	l.synced = l.end
	// The batch is durable now, so Sync returns nil, even if one of the next steps fails. The next call of any method then returns
	// the error.
	if err := l.writeMark(); err != nil && !vfs.IsFull(err) {
		_ = l.fail(err)
	}
	if !l.isDeferring {
		_ = l.Rotate()
	}
	return nil
}

// fail makes the log unusable. Every later call of a method returns an error that contains err.
func (l *Log) fail(err error) error {
	l.failure = fmt.Errorf("wal: the log in %s is no longer writable; reopen it to find out what is on disk: %w", l.dir, err)
	return l.failure
}

func roundUp(n, unit int64) int64 { return (n + unit - 1) / unit * unit }

func (l *Log) write() error {
	b := l.buf
	end := l.end + int64(len(b))
	// If the batch ends inside the old sync mark, zeros replace the rest of the mark, because only zeros may follow the end of the
	// log.
	for l.mark > 0 && l.mark < l.end+int64(len(b)) && l.end+int64(len(b)) < l.mark+recordMin {
		b = append(b, 0)
	}
	// The file is extended first, so that a full disk is noticed before any byte of the batch is written.
	if err := l.fill(roundUp(end, l.sizes.page) + recordMin); err != nil {
		return err
	}
	if _, err := l.file.WriteAt(b, l.end); err != nil {
		if vfs.IsFull(err) {
			return l.unwrite(int64(len(b)), err)
		}
		return err
	}
	l.end = end
	if cap(b) > 4<<20 {
		b = nil // do not keep the memory of a single large batch
	}
	l.buf = b[:0]
	return nil
}

// fill appends chunks of zeros until the file has at least `need` bytes.
func (l *Log) fill(need int64) error {
	if need <= l.filled {
		return nil
	}
	for need = roundUp(need, l.sizes.Chunk); l.filled < need; {
		n, err := l.file.WriteAt(zeros[:min(need-l.filled, int64(len(zeros)))], l.filled)
		if err != nil {
			if vfs.IsFull(err) {
				err = fmt.Errorf("%w: %w", ErrFull, err)
			}
			return err
		}
		l.filled += int64(n)
	}
	return nil
}

var zeros [1 << 20]byte // only read, so all its pages can share one page of memory

// unwrite overwrites a partly written batch with zeros. A copy-on-write file system can run out of space even when a write only
// replaces existing zeros.
func (l *Log) unwrite(n int64, cause error) error {
	if _, err := l.file.WriteAt(make([]byte, n), l.end); err != nil {
		return fmt.Errorf("cannot overwrite a partly written batch with zeros: %w", errors.Join(cause, err))
	}
	l.mark = 0
	if err := l.writeMark(); err != nil && !vfs.IsFull(err) {
		return fmt.Errorf("cannot overwrite a partly written batch with zeros: %w", errors.Join(cause, err))
	}
	if err := l.file.Sync(); err != nil {
		return fmt.Errorf("cannot overwrite a partly written batch with zeros: %w", errors.Join(cause, err))
	}
	return fmt.Errorf("%w: %w", ErrFull, cause)
}

// writeMark writes the sync mark to the page after the last batch. The sync mark proves that all earlier records are durable.
// Without the sync mark, damage to the last batch would look like a torn write. The next batches overwrite the sync mark.
//
// The next Sync makes the sync mark durable. After the last batch before a pause, SyncMark must do this.
func (l *Log) writeMark() error {
	mark := record{kind: recordMark, segment: segmentID(l.head.identity.Salt, l.head.number),
		prev: l.prev, synced: uint32(l.synced), term: uint64(l.last.Term), index: uint64(l.last.Index)}
	b, _ := mark.append(nil)
	l.mark = roundUp(l.end, l.sizes.page)
	_, err := l.file.WriteAt(b, l.mark)
	l.loose = true
	return err
}

// SyncMark makes the sync mark of the last batch durable. The owner of a Log calls SyncMark when no batch has followed for a moment. The
// kernel alone would write the sync mark only after dirty_expire_centisecs, which is 30 s by default (Linux, admin-guide/sysctl/vm.rst).
func (l *Log) SyncMark() error {
	if l.failure != nil || !l.loose {
		return l.failure
	}
	if err := l.file.Sync(); err != nil {
		return l.fail(err)
	}
	l.loose = false
	return nil
}

// rotate creates a new file, and then ends the old file with a seal record. Both are durable before the new file gets any entry.
// Open therefore knows that a file is lost if it does not find the file after a seal record.
func (l *Log) rotate() error {
	head := segmentHead{number: l.head.number + 1, prealloc: uint32(l.sizes.Chunk), prevEnd: uint32(l.end),
		identity: l.head.identity, state: l.state, last: l.last}
	file, end, crc, err := createSegment(l.fs, l.dir, &head, l.prev, l.noteSync)
	if err != nil {
		return err
	}
	old := l.file
	sealed := seal(l.head, l.end, l.prev, l.last)
	l.file, l.head, l.prev = file, head, crc
	l.begins = append(l.begins, begin{number: head.number, base: head.last})
	l.end, l.synced, l.filled, l.mark = end, end, int64(head.prealloc), 0
	if _, err := old.WriteAt(sealed, int64(head.prevEnd)); err != nil {
		return errors.Join(err, old.Close())
	}
	defer l.noteSync()
	return errors.Join(old.Sync(), old.Close())
}

func seal(head segmentHead, end int64, prev uint32, last Position) []byte {
	r := record{kind: recordSeal, segment: segmentID(head.identity.Salt, head.number), prev: prev,
		synced: uint32(end), term: uint64(last.Term), index: uint64(last.Index)}
	b, _ := r.append(nil)
	return b
}

// Close makes all data durable, including the sync mark, and unlocks the directory. If the log has failed before, Close
// returns the earlier error.
func (l *Log) Close() error {
	if errors.Is(l.failure, ErrClosed) {
		return nil
	}
	err := l.Sync()
	if err == nil && l.failure == nil {
		if err = l.writeMark(); err == nil {
			err = l.file.Sync()
		}
	}
	if err == nil {
		err = l.failure
	}
	l.failure = fmt.Errorf("%w: %s", ErrClosed, filepath.Clean(l.dir))
	return errors.Join(err, l.file.Close(), l.lock.Close())
}
