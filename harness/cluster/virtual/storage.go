package virtual

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"raftlab/internal/virtual/machine"
)

// storage is a real directory with what the containers of a run keep over a restart, apart from their simulated disks.
type storage string

func (s storage) path(kind, name string) string {
	return filepath.Join(string(s), kind, fmt.Sprintf("%.8x", sha256.Sum256([]byte(name))))
}

// volume returns the real path of a volume. At first, it has the files of the first machine that has any for it.
func (s storage) volume(name string, machines []machine.Machine) (string, error) {
	path := s.path("volume", name)
	if _, missing := os.Lstat(path); missing == nil {
		return path, nil
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return "", err
	}

	source := ""
	var without []string
	for _, m := range machines {
		for _, mount := range m.Volumes() {
			if mount.Name != name {
				continue
			}
			if source == "" || isEmpty(source) && !isEmpty(mount.Source) {
				source = mount.Source
				without = mount.Without
			}
		}
	}

	if source == "" {
		return path, os.Mkdir(path, 0o755)
	}
	return path, copyTree(path, source, without...)
}

func isEmpty(dir string) bool {
	entries, _ := os.ReadDir(dir) // the copy reports errors
	return len(entries) == 0
}

// copyTree is copyData for a source that may be a link. It also keeps the permissions and times of directories.
func copyTree(to, from string, without ...string) error {
	from, err := filepath.EvalSymlinks(from)
	if err == nil {
		err = copyData(to, from, without...)
	}
	if err != nil {
		return err
	}

	return filepath.WalkDir(from, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.IsDir() {
			return err
		}
		info, err := entry.Info()
		if err != nil {
			return err
		}

		copied := to + path[len(from):]
		if slices.Contains(without, strings.TrimPrefix(path, from+"/")) { // its time changes with each run, and a seed must not
			return cmp.Or(os.Chtimes(copied, firstDay, firstDay), fs.SkipDir)
		}
		return errors.Join(os.Chmod(copied, info.Mode()|0o700), os.Chtimes(copied, info.ModTime(), info.ModTime()))
	})
}

// provide copies files of the user so that a service can execute them.
func provide(to, from string) error {
	if err := copyTree(to, from); err != nil {
		return err
	}
	return filepath.WalkDir(to, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.Type() == fs.ModeSymlink {
			return err
		}
		return errors.Join(os.Chmod(path, 0o755), os.Chtimes(path, firstDay, firstDay))
	})
}
