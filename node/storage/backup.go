package storage

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"

	"raftlab/node/internal/snapshot"
	"raftlab/node/storage/vfs"
	"raftlab/raft"
)

// ErrExists means that the backup file exists already and SaveBackup may not overwrite it.
var ErrExists = errors.New("the file exists")

// SaveBackup copies a snapshot from a stream to the file `name`, and returns the size of this file in bytes. The file has the
// suffix .unfinished until every byte is checked and durable.
func SaveBackup(fsys vfs.FS, name string, overwrite bool, from io.Reader) (s raft.Snapshot, size int64, err error) {
	if err := mayCreate(fsys, name, overwrite); err != nil {
		return s, 0, err
	}
	temp := name + ".unfinished"
	lock, err := fsys.Lock(temp) // creates the file
	if errors.Is(err, vfs.ErrLocked) {
		return s, 0, errors.New("another raftd backup process is writing this file")
	}
	if err != nil {
		return s, 0, err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	if s, size, err = saveTemp(fsys, temp, from); err == nil {
		err = mayCreate(fsys, name, overwrite)
	}
	if err == nil {
		err = fsys.Rename(temp, name)
	}
	if err != nil {
		return s, 0, errors.Join(err, fsys.Remove(temp))
	}
	return s, size, fsys.SyncDir(filepath.Dir(name))
}

func mayCreate(fsys vfs.FS, name string, overwrite bool) error {
	f, err := fsys.Open(name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case overwrite:
		return f.Close()
	}
	return errors.Join(fmt.Errorf("%w: %s", ErrExists, name), f.Close())
}

func saveTemp(fsys vfs.FS, temp string, from io.Reader) (s raft.Snapshot, size int64, err error) {
	f, err := fsys.OpenWrite(temp)
	if err != nil {
		return s, 0, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if err := f.Truncate(0); err != nil { // removes the data of an interrupted backup
		return s, 0, err
	}
	to := io.NewOffsetWriter(f, 0)
	if s, err = snapshot.Decode(io.TeeReader(from, to), nil); err != nil {
		return s, 0, err
	}
	if size, err = to.Seek(0, io.SeekCurrent); err != nil {
		return s, 0, err
	}
	return s, size, f.Sync()
}
