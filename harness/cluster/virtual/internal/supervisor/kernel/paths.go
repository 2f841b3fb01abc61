//go:build linux && amd64

package kernel

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"raftlab/harness/cluster/virtual/internal/supervisor/protocol"
	"raftlab/harness/cluster/virtual/internal/supervisor/tracee"
)

// location is a file as a call names it: a path in the memory of the program, and the directory at which a relative one begins.
type location struct {
	dir  descriptor
	path pointer
}

// currentDir is the directory of the calls that have no argument for it, such as mkdir.
const currentDir descriptor = unix.AT_FDCWD

// absolute joins a path to the directory at which it begins. It keeps "..", whose meaning depends on links.
func (t *thread) absolute(dir descriptor, name string) string {
	if strings.HasPrefix(name, "/") {
		return name
	}

	link := "cwd"
	if dir != currentDir {
		link = "fd/" + strconv.Itoa(int(dir))
	}
	base, err := os.Readlink(t.Proc(link))
	if err != nil {
		panic(unix.EBADF)
	}

	if name == "" {
		return base
	}
	return base + "/" + name
}

// resolve returns the path without links, except for its last part unless follow is set. That part need not exist. The result is empty if
// the path leads nowhere, or through /proc.
func (t *thread) resolve(dir descriptor, name string, follow bool) string {
	name = t.absolute(dir, name)
	if follow {
		if found := t.k.canonical(name); found != "" {
			return found
		}
	}

	parent, last := path.Split(strings.TrimRight(name, "/"))
	parent = t.k.canonical(parent)
	if parent == "" {
		return ""
	}
	return path.Join(parent, last)
}

// locate is resolve for a path in the memory of the program.
func (t *thread) locate(l location, follow bool) string {
	return t.resolve(l.dir, t.Text(l.path), follow)
}

func (k *kernel) canonical(name string) string {
	fd, err := k.box.Open(name, unix.O_PATH)
	if err != nil {
		return ""
	}
	defer tracee.Close(fd)
	return pathOf(fd)
}

func (k *kernel) statWith(name string, flags int) (s unix.Stat_t, err error) {
	fd, err := k.box.Open(name, unix.O_PATH|flags)
	if err != nil {
		return s, err
	}
	defer tracee.Close(fd)
	err = unix.Fstat(fd, &s)
	return s, err
}

func (k *kernel) lstat(name string) (unix.Stat_t, error) { return k.statWith(name, unix.O_NOFOLLOW) }

func (t *thread) statPath(dir descriptor, name string) (unix.Stat_t, error) {
	return t.k.statWith(t.absolute(dir, name), 0)
}

// mountOf returns the Mount of the Spec that contains a path, or nil.
func (k *kernel) mountOf(name string) (found *protocol.Mount) {
	for i, m := range k.spec.Mounts {
		rest, hasPrefix := strings.CutPrefix(name, m.Target)
		contains := hasPrefix && (rest == "" || rest[0] == '/')
		isInnermost := found == nil || len(m.Target) >= len(found.Target)
		if contains && isInnermost {
			found = &k.spec.Mounts[i]
		}
	}
	return found
}

func (k *kernel) isRecorded(name string) bool {
	m := k.mountOf(name)
	return m != nil && m.Recorded
}

// isOwn reports whether a path lies in the layer, in memory, or in a volume of its own, where no other program puts anything.
func (k *kernel) isOwn(name string) bool {
	if m := k.mountOf(name); m != nil {
		return m.Recorded || m.Own || m.Source == ""
	}
	return name != "" && k.spec.Layer != ""
}

// isShared reports whether a path lies in a mount that another service may change.
func (k *kernel) isShared(name string) bool { return k.mountOf(name) != nil && !k.isOwn(name) }

// named returns a FileCall for a path in the memory of the program.
func (t *thread) named(kind protocol.FileKind, l location, follow bool) protocol.FileCall {
	return protocol.FileCall{Kind: kind, Path: t.locate(l, follow), FD: -1}
}

// callOn completes a FileCall for an open file.
func (k *kernel) callOn(f *file, c protocol.FileCall) protocol.FileCall {
	c.FD = f.fd
	c.Inode = f.Ino
	c.Unlinked = f.Nlink == 0

	if k.hasDisk && f.fd >= 0 {
		c.Path = pathOf(f.fd)
	}
	if c.Unlinked {
		c.Path = strings.TrimSuffix(c.Path, deleted)
	} else {
		c.Path = k.presentName(c.Path, f.Ino)
	}
	return c
}

// deleted follows the path of an open file after the removal of this name, also if the file has another one (d_path in fs/d_path.c).
const deleted = " (deleted)"

// presentName replaces a removed name of a file on the lab's disk with one that the file still has, if there is any.
func (k *kernel) presentName(name string, number uint64) string {
	if !strings.HasSuffix(name, deleted) || !k.isRecorded(name) {
		return name
	}

	fits := func(other string) bool {
		s, err := k.lstat(other)
		return err == nil && s.Ino == number
	}
	if other := k.files.otherNames[number]; fits(other) && k.canonical(other) == other {
		return other
	}

	walk(*k.mountOf(name), func(_, other string) {
		if fits(other) && k.isRecorded(other) {
			name = other
			k.files.otherNames[number] = other
		}
	})
	return name
}

// walk visits all that the supervisor can read of a mount, with the path on the real machine and that in the service. It follows no link.
func walk(m protocol.Mount, visit func(source, target string)) {
	_ = filepath.WalkDir(m.Source, func(source string, _ fs.DirEntry, _ error) error {
		visit(source, path.Join(m.Target, source[len(m.Source):]))
		return nil
	})
}

// change executes the present call, which has the effect c.
func (t *thread) change(c protocol.FileCall) outcome {
	k := t.k
	if k.isRecorded(c.Path) {
		err := k.recorder.Before(&c)
		if err != 0 {
			return failure(err)
		}
	}

	var lost, moved unix.Stat_t // stay zero for a file that is missing
	if c.Kind == protocol.Remove {
		lost, _ = k.lstat(c.Path)
	} else if c.Kind == protocol.Rename {
		lost, _ = k.lstat(c.To)
		moved, _ = k.lstat(c.Path)
	}

	result := t.real()
	if result < 0 {
		return result
	}

	if lost.Nlink > 0 && inodeOf(&lost) != inodeOf(&moved) {
		k.forget(&lost)
	}
	k.changed(c)
	return result
}

// changed gives the files their times, and tells the Recorder.
func (k *kernel) changed(c protocol.FileCall) {
	touch := func(name string) (mode uint32) {
		s, err := k.lstat(name)
		if err == nil {
			k.touch(&s)
		}
		return s.Mode
	}

	switch c.Kind {
	case protocol.Create, protocol.Mkdir, protocol.Special, protocol.Symlink:
		c.Mode = touch(c.Path)
		touch(path.Dir(c.Path))
	case protocol.Remove:
		touch(path.Dir(c.Path))
	case protocol.Rename, protocol.Link:
		touch(path.Dir(c.Path))
		touch(path.Dir(c.To))
		k.touchStatusOf(c.To)
	case protocol.Chmod:
		s, _ := k.lstat(c.Path) // a file without a name has no use for permissions
		c.Mode = s.Mode
	}

	if k.isRecorded(c.Path) {
		k.recorder.After(&c)
	}
}
