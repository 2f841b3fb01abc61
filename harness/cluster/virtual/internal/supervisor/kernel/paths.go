//go:build linux && amd64

package kernel

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"raftlab/harness/cluster/virtual/internal/supervisor/protocol"
	"raftlab/harness/cluster/virtual/internal/supervisor/tracee"
	"raftlab/internal/virtual/wire"
)

// currentDir is AT_FDCWD as an argument.
const currentDir = uint64(1<<32 + unix.AT_FDCWD)

// absolute joins a path to the directory at which it begins. It keeps "..", whose meaning depends on links.
func (t *thread) absolute(dir uint64, name string) string {
	if strings.HasPrefix(name, "/") {
		return name
	}
	link := "cwd"
	if int32(dir) != unix.AT_FDCWD {
		link = "fd/" + strconv.Itoa(int(int32(dir)))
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
func (t *thread) resolve(dir uint64, name string, follow bool) string {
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

func (t *thread) statPath(dir uint64, name string) (unix.Stat_t, error) {
	return t.k.statWith(t.absolute(dir, name), 0)
}

// mountOf returns the Mount of the Spec that contains a path, or nil.
func (k *kernel) mountOf(name string) (found *protocol.Mount) {
	for i, m := range k.spec.Mounts {
		rest, inside := strings.CutPrefix(name, m.Target)
		if inside && (rest == "" || rest[0] == '/') && (found == nil || len(m.Target) >= len(found.Target)) {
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
func (t *thread) named(kind protocol.FileKind, dir, name uint64, follow bool) protocol.FileCall {
	return protocol.FileCall{Kind: kind, Path: t.resolve(dir, t.Text(name), follow), FD: -1}
}

// callOn completes a FileCall for an open file.
func (k *kernel) callOn(f *file, c protocol.FileCall) protocol.FileCall {
	c.FD, c.Inode, c.Unlinked = f.fd, f.Ino, f.Nlink == 0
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
			name, k.files.otherNames[number] = other, other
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
		k.files.forget(&lost)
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
	case protocol.Chmod:
		s, _ := k.lstat(c.Path) // a file without a name has no use for permissions
		c.Mode = s.Mode
	}
	if k.isRecorded(c.Path) {
		k.recorder.After(&c)
	}
}

// inCurrentDir turns the handler of a call such as mkdirat into that of mkdir. The indexes are those of the directories among its
// arguments.
func inCurrentDir(handle handler, count int, indexes ...int) handler {
	return func(t *thread, a args) outcome {
		var full args
		given := a[:count]
		for i := 0; len(given) > 0; i++ {
			if slices.Contains(indexes, i) {
				full[i] = currentDir
			} else {
				full[i], given = given[0], given[1:]
			}
		}
		return handle(t, full)
	}
}

func mkdirat(t *thread, a args) outcome {
	c := t.named(protocol.Mkdir, a[0], a[1], false)
	c.Mode = uint32(a[2])
	return t.change(c)
}

func mknodat(t *thread, a args) outcome {
	if kind := a[2] & unix.S_IFMT; kind != unix.S_IFIFO && kind != unix.S_IFSOCK {
		return t.refuse("mknod for something else than a named pipe", unix.EPERM)
	}
	c := t.named(protocol.Special, a[0], a[1], false)
	c.Mode = uint32(a[2])
	return t.change(c)
}

func unlinkat(t *thread, a args) outcome {
	return t.change(t.named(protocol.Remove, a[0], a[1], false))
}

func renameat(t *thread, a args) outcome {
	c := t.named(protocol.Rename, a[0], a[1], false)
	c.To = t.resolve(a[2], t.Text(a[3]), false)
	if t.number == unix.SYS_RENAMEAT2 && uint32(a[4])&^unix.RENAME_NOREPLACE != 0 {
		return t.refuse("a rename that exchanges two files", unix.EINVAL)
	}
	return t.change(c)
}

func linkat(t *thread, a args) outcome {
	c := t.named(protocol.Link, a[0], a[1], a[4]&unix.AT_SYMLINK_FOLLOW != 0)
	c.To = t.resolve(a[2], t.Text(a[3]), false)
	if t.k.isRecorded(c.To) && !t.k.isRecorded(c.Path) {
		return failure(unix.EXDEV)
	}
	return t.change(c)
}

func symlinkat(t *thread, a args) outcome {
	c := t.named(protocol.Symlink, a[1], a[2], false)
	c.To = t.Text(a[0])
	return t.change(c)
}

func fchmodat(t *thread, a args) outcome {
	c := t.named(protocol.Chmod, a[0], a[1], true)
	c.Mode = uint32(a[2])
	return t.change(c)
}

func fchmod(t *thread, a args) outcome {
	f := t.file(a[0])
	defer f.close()
	return t.change(t.k.callOn(&f, protocol.FileCall{Kind: protocol.Chmod, Mode: uint32(a[1])}))
}

// chown returns the handler of a call that has the user in this argument, and the group in the next. It only looks for the file.
func chown(user int) handler {
	return func(t *thread, a args) outcome {
		a[user], a[user+1] = unchanged, unchanged
		return t.real(a[:]...)
	}
}

// chroot accepts the root that the process has. The entrypoint of Elasticsearch 7 uses `chroot --userspec` only to change its user.
func chroot(t *thread, a args) outcome {
	name := t.Text(a[0])
	_, err := t.statPath(currentDir, name)

	switch {
	case name == "" || err == unix.ENOENT:
		return failure(unix.ENOENT)
	case t.ids[ofUser].effective != 0:
		return failure(unix.EPERM)
	case t.resolve(currentDir, name, true) != "/":
		return t.refuse("a chroot to another directory than /", unix.EPERM)
	}
	return 0
}

// setTimes returns the handler of utimensat, or of an older call, whose times have this unit.
func setTimes(unit int64) handler {
	return func(t *thread, a args) outcome {
		c, follow := protocol.FileCall{Kind: protocol.Touch}, t.number != unix.SYS_UTIMENSAT || a[3]&unix.AT_SYMLINK_NOFOLLOW == 0
		if a[1] == 0 {
			c.Path, c.FD = t.resolve(a[0], "", true), -1
		} else {
			c = t.named(protocol.Touch, a[0], a[1], follow)
		}
		c.Time = wire.FileTime(t.k.wall())
		if a[2] != 0 && unit == second {
			c.Time = tracee.Get[int64](t, a[2]+8) * second
		} else if a[2] != 0 {
			switch modified := tracee.Get[[2]int64](t, a[2]+16); modified[1] {
			case unix.UTIME_OMIT:
				return pass
			case unix.UTIME_NOW:
			default:
				c.Time = modified[0]*second + modified[1]*unit
			}
		}
		result := t.change(c)
		if s, err := t.k.lstat(c.Path); result == 0 && err == nil {
			t.k.files.modified[inodeOf(&s)] = c.Time
		}
		return result
	}
}
