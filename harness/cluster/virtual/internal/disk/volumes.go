package disk

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"syscall"
	"time"
)

// Seed is a directory of a new disk.
type Seed struct {
	Dir  string
	From string // real directory with its first content; empty for none

	Without []string // directories below From that stay empty
}

// Volumes is Tree for a guest that has only some directories on its disk. The real files have their times, so the guest needs no Times.
func (m *Mount) Volumes(root string, first []Seed, fail func(error)) (*Tree, error) {
	if err := os.Mkdir(root, 0o700); err != nil {
		return nil, err
	}
	t, err := m.newTree(root, first, fail)
	if err != nil {
		return nil, err
	}

	for _, times := range t.Times {
		err = errors.Join(err, os.Chtimes(root+string(times.Data), time.Unix(0, times.B), time.Unix(0, times.B)))
	}

	inside, refused := os.OpenRoot(root) // a link of the guest must not lead a mount to the real machine
	if refused != nil {
		return nil, refused
	}
	defer inside.Close()
	for _, seed := range first { // the guest may have removed the place of a mount inside another
		err = errors.Join(err, inside.MkdirAll("."+seed.Dir, 0o755), t.mkdirAll(seed.Dir))
	}

	t.volumes = true
	t.Times = nil
	return t, err
}

// sow copies the content of a seed to the disk.
func (t *Tree) sow(s Seed) error {
	if s.From == "" {
		return nil
	}
	return fs.WalkDir(os.DirFS(s.From), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := entry.Info()
		if err != nil {
			return err
		}

		from := filepath.Join(s.From, name)
		to := path.Join(s.Dir, name)
		a := attributes{mode: info.Mode().Perm(), born: info.ModTime().UnixNano(), modified: info.ModTime().UnixNano()}
		var content []byte
		switch info.Mode().Type() {
		case fs.ModeDir:
			err = t.mkdirAll(to)
			*t.attributesAt(to) = a
			if err == nil && slices.Contains(s.Without, name) {
				return fs.SkipDir
			}
			return err
		case fs.ModeSymlink:
			a.mode |= fs.ModeSymlink
			a.link, err = os.Readlink(from)
		case 0:
			content, err = os.ReadFile(from)
		default: // as in a copy of the directory
			return nil
		}

		f, refused := t.mem.Create(t.entry(to).stored())
		if err = errors.Join(err, refused); err == nil {
			*attributesOf(f) = a
			_, err = f.WriteAt(content, 0)
		}
		return err
	})
}

// copySpecial makes what the disk stores as an empty file: a symbolic link, a named pipe or a socket.
func (t *Tree) copySpecial(to string, a *attributes) error {
	kind := uint32(syscall.S_IFSOCK)
	switch a.mode.Type() {
	case fs.ModeSymlink:
		return os.Symlink(a.link, to)
	case fs.ModeNamedPipe:
		kind = syscall.S_IFIFO
	}
	return errors.Join(syscall.Mknod(to, kind, 0), t.restore(to, a, 0))
}
