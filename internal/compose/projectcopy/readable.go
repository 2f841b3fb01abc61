package projectcopy

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
)

// Readable reports whether the permissions let this user read all of the folder. Root is no exception, because in a user namespace it has
// no privilege over the files of other users: user_namespaces(7).
func (f Folder) Readable() bool {
	root, err := filepath.EvalSymlinks(f.Path)
	if err != nil {
		return !errors.Is(err, fs.ErrPermission)
	}
	groups, _ := os.Getgroups() // without them, the lab only copies more
	groups = append(groups, os.Getegid())

	err = filepath.WalkDir(root, func(name string, entry fs.DirEntry, err error) error {
		var info fs.FileInfo
		if err == nil {
			info, err = entry.Info()
		}

		switch {
		case errors.Is(err, fs.ErrNotExist):
			return nil
		case err != nil:
			return err
		case info.IsDir() && slices.Contains(f.Without, strings.TrimPrefix(name, root+"/")):
			return fs.SkipDir
		case !mayRead(info, groups):
			return fs.ErrPermission
		}
		return nil
	})
	return !errors.Is(err, fs.ErrPermission)
}

func mayRead(info fs.FileInfo, groups []int) bool {
	const read, search = 4, 1
	granted := info.Mode().Perm()
	switch owner := info.Sys().(*syscall.Stat_t); {
	case int(owner.Uid) == os.Geteuid():
		granted >>= 6
	case slices.Contains(groups, int(owner.Gid)):
		granted >>= 3
	}

	if info.IsDir() {
		return granted&read != 0 && granted&search != 0
	}
	return granted&read != 0 || !info.Mode().IsRegular()
}
