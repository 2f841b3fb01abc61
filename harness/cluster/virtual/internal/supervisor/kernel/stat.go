//go:build linux && amd64

package kernel

import (
	"fmt"
	"os"
	"path"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"raftlab/harness/cluster/virtual/internal/supervisor/protocol"
	"raftlab/harness/cluster/virtual/internal/supervisor/tracee"
	"raftlab/internal/virtual/wire"
)

// inode names a real file.
type inode struct{ device, number uint64 }

func inodeOf(s *unix.Stat_t) inode { return inode{s.Dev, s.Ino} }

// files replaces what the real kernel says about files, where that differs from run to run.
type files struct {
	procDevice, pipeDevice uint64
	started                int64 // by the wall clock; the time of the files whose last change the supervisor has not seen

	numbers  map[inode]uint64 // in the order in which programs have seen them
	removed  map[inode]uint64 // the same for files without a name, whose real numbers the kernel will use again
	count    uint64
	modified map[inode]int64

	bound      map[inode]bool // Unix sockets
	writers    map[inode]int  // how often a named pipe was opened for writing
	assertions inode
	syncs      int

	watchesShared bool              // see watchFile
	syncedOutside bool              // see noteOutside
	otherNames    map[uint64]string // what presentName has found, by real inode
}

func (k *kernel) openFiles() {
	k.files = files{
		started: wire.FileTime(k.wall()), numbers: map[inode]uint64{}, removed: map[inode]uint64{}, modified: map[inode]int64{},
		bound: map[inode]bool{}, writers: map[inode]int{}, otherNames: map[uint64]string{},
	}
	var s unix.Stat_t
	tracee.Check("find /proc", unix.Fstatat(k.box.Root, "proc", &s, 0))
	k.files.procDevice = s.Dev
	tracee.Check("find the bell", unix.Fstat(wire.OwnBellFD, &s))
	k.files.pipeDevice = s.Dev
}

func (f *files) number(s *unix.Stat_t) uint64 {
	if s.Nlink == 0 {
		return f.numberIn(f.removed, inodeOf(s))
	}
	return f.numberIn(f.numbers, inodeOf(s))
}

func (f *files) numberIn(known map[inode]uint64, key inode) uint64 {
	if known[key] == 0 {
		f.count++
		known[key] = f.count
	}
	return known[key]
}

// forget follows the removal of a name, before which the file was as in s.
func (f *files) forget(s *unix.Stat_t) {
	if key := inodeOf(s); s.Nlink == 1 || s.Mode&unix.S_IFMT == unix.S_IFDIR {
		f.removed[key] = f.numbers[key]
		delete(f.numbers, key)
		delete(f.modified, key)
		delete(f.bound, key)
	}
}

func (k *kernel) touch(s *unix.Stat_t) { k.files.modified[inodeOf(s)] = wire.FileTime(k.wall()) }

// hasRealTime reports whether the real kernel has given a file its time during this run. The virtual date may be the real one, so the hour
// does not tell. But the kernel sets the ctime with it (inode(7)), and its nanoseconds are not round, as ours and those of an image are.
func (k *kernel) hasRealTime(s *unix.Stat_t) bool {
	at := s.Mtim.Nano()
	return at >= k.spec.Began && (s.Mtim == s.Ctim || at < s.Ctim.Nano() && at != wire.FileTime(at))
}

// timeOf returns the time of the last change that programs see.
func (k *kernel) timeOf(s *unix.Stat_t) unix.Timespec {
	kind, isReal := s.Mode&unix.S_IFMT, k.hasRealTime(s)
	switch modified, known := k.files.modified[inodeOf(s)]; {
	case isReal && known && s.Nlink > 0:
		return unix.NsecToTimespec(modified)
	case isReal || s.Dev == k.files.procDevice || kind != unix.S_IFREG && kind != unix.S_IFDIR && kind != unix.S_IFLNK:
		return unix.NsecToTimespec(k.files.started)
	}
	return s.Mtim
}

// keepTimes gives the real files their virtual times, for the next supervisor of the service. The lab's disk does so for its own files.
func (k *kernel) keepTimes() {
	keep := func(source, target string) {
		s, err := k.lstat(target)
		if err == nil && k.hasRealTime(&s) {
			at := k.timeOf(&s)
			_ = unix.UtimesNanoAt(unix.AT_FDCWD, source, []unix.Timespec{at, at}, unix.AT_SYMLINK_NOFOLLOW) // or it gets files.started
		}
	}
	if k.spec.Layer != "" {
		walk(protocol.Mount{Source: path.Join(k.spec.Layer, "upper"), Target: "/"}, keep)
	}
	for _, m := range k.spec.Mounts {
		if m.Own {
			walk(m, keep)
		}
	}
}

func (t *thread) clean(s *unix.Stat_t) {
	f := &t.k.files
	kind := s.Mode & unix.S_IFMT
	s.Mtim = t.k.timeOf(s)
	s.Atim, s.Ctim, s.Uid, s.Gid = s.Mtim, s.Mtim, t.ids[ofUser].effective, t.ids[ofGroup].effective
	s.Ino, s.Dev = f.number(s), f.numberIn(f.numbers, inode{device: s.Dev})
	if kind == unix.S_IFDIR {
		s.Size, s.Nlink = 4096, min(s.Nlink, 1) // as on btrfs; that of /proc counts the processes of the real machine
	}
	s.Blksize, s.Blocks = 4096, (s.Size+4095)/4096*8
}

// stat returns the handler of a call that has the place of its result in this argument.
func stat(place int) handler {
	return func(t *thread, a args) outcome {
		var s unix.Stat_t
		byDescriptor := t.number == unix.SYS_NEWFSTATAT && a[3] == unix.AT_EMPTY_PATH && int32(a[0]) >= 0 && a[1] != 0 && t.Text(a[1]) == ""
		if byDescriptor || t.number == unix.SYS_FSTAT { // this saves a stop
			f := t.file(a[0])
			f.close()
			if f.fd < 0 {
				return failure(unix.EBADF)
			}
			s = f.Stat_t
		} else {
			result := t.real()
			if result != 0 {
				return result
			}
			s = tracee.Get[unix.Stat_t](t, a[place])
		}
		t.clean(&s)
		tracee.Put(t, a[place], s)
		return 0
	}
}

func statfs(t *thread, a args) outcome {
	result := t.real()
	if result == 0 {
		const blocks = 100 << 30 / 4096
		s := tracee.Get[unix.Statfs_t](t, a[1])
		s.Fsid, s.Bsize, s.Frsize, s.Files, s.Ffree = unix.Fsid{}, 4096, 4096, blocks, blocks/10*9
		s.Blocks, s.Bfree, s.Bavail = blocks, blocks/10*9, blocks/10*9
		if t.k.page.Full && t.k.isRecorded(t.subjectOfStatfs(a)) {
			s.Bfree, s.Bavail = 0, 0
		}
		tracee.Put(t, a[1], s)
	}
	return result
}

func (t *thread) subjectOfStatfs(a args) string {
	if t.number == unix.SYS_FSTATFS {
		return t.absolute(a[0], "")
	}
	return t.resolve(currentDir, t.Text(a[0]), true)
}

// readlink returns the handler of a call that has the place of its result in this argument. It replaces the number in "pipe:[4026]".
func readlink(place int) handler {
	return func(t *thread, a args) outcome {
		result := t.real()
		if result <= 0 || result > 32 {
			return result
		}
		text := string(tracee.GetAll[byte](t, a[place], int(result)))
		kind, rest, _ := strings.Cut(text, ":[")
		n, err := strconv.ParseUint(strings.TrimSuffix(rest, "]"), 10, 64)
		if err != nil {
			return result
		}
		var s unix.Stat_t
		tracee.Check("find a socket", unix.Fstat(t.k.box.Door, &s))
		if kind != "socket" {
			s.Dev = t.k.files.pipeDevice
		}
		s.Ino = n
		t.Write(a[place], make([]byte, len(text)))
		text = fmt.Sprintf("%s:[%d]", kind, t.k.files.number(&s))
		return outcome(t.scatter([]part{{a[place], a[place+1]}}, 0, []byte(text)))
	}
}

func ownPath(fd int) string { return "/proc/self/fd/" + strconv.Itoa(fd) }

// pathOf returns the path of a file in the service.
func pathOf(fd int) string {
	name, err := os.Readlink(ownPath(fd))
	tracee.Check("find the path of a file", err)
	return name
}
