//go:build linux && amd64

package kernel

import (
	"golang.org/x/sys/unix"

	"raftlab/harness/cluster/virtual/internal/supervisor/protocol"
	"raftlab/harness/cluster/virtual/internal/supervisor/tracee"
	"raftlab/internal/virtual/wire"
)

// This file has the calls that change the names and the attributes of files. Most have an older form, and one with a directory.

func mkdir(t *thread, a args) outcome {
	dir := location{currentDir, a[0].Pointer()}
	mode := a[1].Uint()

	return t.makeDir(dir, mode)
}

func mkdirat(t *thread, a args) outcome {
	dir := location{a[0].FD(), a[1].Pointer()}
	mode := a[2].Uint()

	return t.makeDir(dir, mode)
}

func (t *thread) makeDir(dir location, mode uint32) outcome {
	c := t.named(protocol.Mkdir, dir, false)
	c.Mode = mode
	return t.change(c)
}

func mknod(t *thread, a args) outcome {
	node := location{currentDir, a[0].Pointer()}
	mode := a[1].Uint()

	return t.makeNode(node, mode)
}

func mknodat(t *thread, a args) outcome {
	node := location{a[0].FD(), a[1].Pointer()}
	mode := a[2].Uint()

	return t.makeNode(node, mode)
}

func (t *thread) makeNode(node location, mode uint32) outcome {
	if kind := mode & unix.S_IFMT; kind != unix.S_IFIFO && kind != unix.S_IFSOCK {
		return t.refuse("mknod for something else than a named pipe", unix.EPERM)
	}

	c := t.named(protocol.Special, node, false)
	c.Mode = mode
	return t.change(c)
}

// unlink is also rmdir.
func unlink(t *thread, a args) outcome {
	file := location{currentDir, a[0].Pointer()}

	return t.change(t.named(protocol.Remove, file, false))
}

func unlinkat(t *thread, a args) outcome {
	file := location{a[0].FD(), a[1].Pointer()}

	return t.change(t.named(protocol.Remove, file, false))
}

func rename(t *thread, a args) outcome {
	from := location{currentDir, a[0].Pointer()}
	to := location{currentDir, a[1].Pointer()}

	return t.rename(from, to, 0)
}

func renameat(t *thread, a args) outcome {
	from := location{a[0].FD(), a[1].Pointer()}
	to := location{a[2].FD(), a[3].Pointer()}

	return t.rename(from, to, 0)
}

func renameat2(t *thread, a args) outcome {
	from := location{a[0].FD(), a[1].Pointer()}
	to := location{a[2].FD(), a[3].Pointer()}
	flags := a[4].Uint()

	return t.rename(from, to, flags)
}

func (t *thread) rename(from, to location, flags uint32) outcome {
	c := t.named(protocol.Rename, from, false)
	c.To = t.locate(to, false)

	if flags&^unix.RENAME_NOREPLACE != 0 {
		return t.refuse("a rename that exchanges two files", unix.EINVAL)
	}
	return t.change(c)
}

func link(t *thread, a args) outcome {
	from := location{currentDir, a[0].Pointer()}
	to := location{currentDir, a[1].Pointer()}

	return t.link(from, to, 0)
}

func linkat(t *thread, a args) outcome {
	from := location{a[0].FD(), a[1].Pointer()}
	to := location{a[2].FD(), a[3].Pointer()}
	flags := a[4].Uint()

	return t.link(from, to, flags)
}

func (t *thread) link(from, to location, flags uint32) outcome {
	c := t.named(protocol.Link, from, flags&unix.AT_SYMLINK_FOLLOW != 0)
	c.To = t.locate(to, false)

	comesFromOutside := t.k.isRecorded(c.To) && !t.k.isRecorded(c.Path)
	switch {
	case !comesFromOutside:
		return t.change(c)
	case namesDescriptor(t.Text(from.path)):
		return t.refuse("a hard link to a descriptor", unix.EXDEV)
	case c.Path == "": // its directory is missing
		return failure(unix.ENOENT)
	}
	return failure(unix.EXDEV)
}

func symlink(t *thread, a args) outcome {
	contentAt := a[0].Pointer()
	link := location{currentDir, a[1].Pointer()}

	return t.symlink(contentAt, link)
}

func symlinkat(t *thread, a args) outcome {
	contentAt := a[0].Pointer()
	link := location{a[1].FD(), a[2].Pointer()}

	return t.symlink(contentAt, link)
}

func (t *thread) symlink(contentAt pointer, link location) outcome {
	c := t.named(protocol.Symlink, link, false)
	c.To = t.Text(contentAt)
	return t.change(c)
}

func chmod(t *thread, a args) outcome {
	file := location{currentDir, a[0].Pointer()}
	mode := a[1].Uint()

	return t.changeMode(file, mode)
}

func fchmodat(t *thread, a args) outcome {
	file := location{a[0].FD(), a[1].Pointer()}
	mode := a[2].Uint()

	return t.changeMode(file, mode)
}

func (t *thread) changeMode(file location, mode uint32) outcome {
	c := t.named(protocol.Chmod, file, true)
	c.Mode = mode
	result := t.change(c)
	if result == 0 {
		t.k.touchStatusOf(c.Path)
	}
	return result
}

func fchmod(t *thread, a args) outcome {
	fd := a[0].FD()
	mode := a[1].Uint()

	f := t.file(fd)
	defer f.close()
	result := t.change(t.k.callOn(&f, protocol.FileCall{Kind: protocol.Chmod, Mode: mode}))
	if result == 0 {
		t.k.touchStatus(&f.Stat_t)
	}
	return result
}

// Users are pretended, so a change of the owner only looks for the file, and moves its ctime.

// chown is also lchown.
func chown(t *thread, a args) outcome {
	file := location{currentDir, a[0].Pointer()}
	follows := t.Regs.Orig_rax == unix.SYS_CHOWN

	result := t.real(argument(file.path), unchanged, unchanged)
	if result == 0 {
		t.k.touchStatusOf(t.locate(file, follows))
	}
	return result
}

func fchown(t *thread, a args) outcome {
	fd := a[0].FD()

	result := t.real(argument(fd), unchanged, unchanged)
	if result == 0 {
		f := t.file(fd)
		defer f.close()
		t.k.touchStatus(&f.Stat_t)
	}
	return result
}

func fchownat(t *thread, a args) outcome {
	file := location{a[0].FD(), a[1].Pointer()}
	flags := a[4].Uint()

	result := t.real(argument(file.dir), argument(file.path), unchanged, unchanged)
	if result == 0 {
		t.k.touchStatusOf(t.locate(file, flags&unix.AT_SYMLINK_NOFOLLOW == 0))
	}
	return result
}

// chroot accepts the root that the process has. The entrypoint of Elasticsearch 7 uses `chroot --userspec` only to change its user.
func chroot(t *thread, a args) outcome {
	pathAt := a[0].Pointer()

	name := t.Text(pathAt)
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

func utime(t *thread, a args) outcome {
	file := location{currentDir, a[0].Pointer()}
	timesAt := a[1].Pointer()

	return t.setTimes(file, timesAt, second, 0)
}

func utimes(t *thread, a args) outcome {
	file := location{currentDir, a[0].Pointer()}
	timesAt := a[1].Pointer()

	return t.setTimes(file, timesAt, microsecond, 0)
}

func futimesat(t *thread, a args) outcome {
	file := location{a[0].FD(), a[1].Pointer()}
	timesAt := a[2].Pointer()

	return t.setTimes(file, timesAt, microsecond, 0)
}

func utimensat(t *thread, a args) outcome {
	file := location{a[0].FD(), a[1].Pointer()}
	timesAt := a[2].Pointer()
	flags := a[3].Uint()

	return t.setTimes(file, timesAt, nanosecond, flags)
}

// setTimes keeps the second of two times with this unit, which is that of the last change. The first is that of the last access.
func (t *thread) setTimes(file location, timesAt pointer, unit int64, flags uint32) outcome {
	c := protocol.FileCall{Kind: protocol.Touch, FD: -1, Time: wire.FileTime(t.k.wall())}
	switch {
	case timesAt == 0:
	case unit == second:
		c.Time = tracee.Get[unix.Utimbuf](t, timesAt).Modtime * second
	default:
		modified := tracee.Get[timeValue](t, timesAt+timeValueSize)
		if modified.fraction == unix.UTIME_OMIT {
			return pass
		}
		if modified.fraction != unix.UTIME_NOW {
			c.Time = modified.seconds*second + modified.fraction*unit
		}
	}

	if file.path == 0 { // the descriptor is the file, which may have no name
		f := t.file(file.dir)
		defer f.close()
		result := t.change(t.k.callOn(&f, c))
		if result == 0 {
			changed := t.file(file.dir) // overlayfs may have copied it
			defer changed.close()
			t.k.setModified(&changed.Stat_t, c.Time)
		}
		return result
	}

	c.Path = t.locate(file, flags&unix.AT_SYMLINK_NOFOLLOW == 0)
	result := t.change(c)
	s, err := t.k.lstat(c.Path)
	if result == 0 && err == nil {
		t.k.setModified(&s, c.Time)
	}
	return result
}
