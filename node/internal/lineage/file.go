package lineage

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"raftlab/node/storage/vfs"
)

// readFile returns the content and the vfs.Identity of a file.
func readFile(fsys vfs.FS, name string) (text []byte, identity string, err error) {
	f, err := fsys.Open(name)
	if err != nil {
		return nil, "", err
	}
	size, err := f.Size()
	text = make([]byte, size)
	if err == nil {
		_, err = f.ReadAt(text, 0)
	}
	return text, vfs.Identity(f), errors.Join(err, f.Close())
}

// replaceFile replaces a file atomically. The function `content` gets the vfs.Identity of the new file.
func replaceFile(fsys vfs.FS, dir, name string, content func(identity string) ([]byte, error)) error {
	name = filepath.Join(dir, name)
	if err := fsys.Remove(name + ".tmp"); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("lineage: %w", err)
	}
	f, err := fsys.Create(name + ".tmp")
	if err != nil {
		return fmt.Errorf("lineage: %w", err)
	}
	text, err := content(vfs.Identity(f))
	if err == nil {
		_, err = f.WriteAt(text, 0)
	}
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = fsys.Rename(name+".tmp", name)
	}
	if err == nil {
		err = fsys.SyncDir(dir)
	}
	if err != nil {
		return fmt.Errorf("lineage: write %s: %w", name, err)
	}
	return nil
}
