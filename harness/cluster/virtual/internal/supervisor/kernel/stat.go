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

// fileTimes has the mtime and the ctime of a file (inode(7)). Each is zero until the supervisor has seen it move. Programs use them also
// for files without a name: in this way, the workers of gunicorn show that they live.
type fileTimes struct{ modified, changed int64 }

// files replaces what the real kernel says about files, where that differs from run to run.
type files struct {
	procDevice, pipeDevice uint64
	started                int64 // by the wall clock; the time of the files whose last change the supervisor has not seen

	numbers map[inode]uint64 // in the order in which programs have seen them
	removed map[inode]uint64 // the same for files without a name, whose real numbers the kernel will use again
	count   uint64

	times, removedTimes map[inode]fileTimes // apart for the same reason

	bound      map[inode]bool // Unix sockets
	writers    map[inode]int  // how often a named pipe was opened for writing
	assertions inode
	syncs      int
	afterSync  map[int]func(unix.Errno) // by id: the fsyncs for which no thread waits

	watchesShared bool              // see watchFile
	syncedOutside bool              // see noteOutside
	otherNames    map[uint64]string // what presentName has found, by real inode
}

func (k *kernel) openFiles() {
	k.files = files{
		started: wire.FileTime(k.wall()), numbers: map[inode]uint64{}, removed: map[inode]uint64{},
		bound: map[inode]bool{}, writers: map[inode]int{}, otherNames: map[uint64]string{},
		times: map[inode]fileTimes{}, removedTimes: map[inode]fileTimes{}, afterSync: map[int]func(unix.Errno){},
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
func (k *kernel) forget(s *unix.Stat_t) {
	k.touchStatus(s)
	hasOtherName := s.Nlink > 1 && s.Mode&unix.S_IFMT != unix.S_IFDIR
	if hasOtherName {
		return
	}

	f := &k.files
	key := inodeOf(s)
	f.removed[key] = f.numbers[key]
	f.removedTimes[key] = f.times[key]
	delete(f.numbers, key)
	delete(f.times, key)
	delete(f.bound, key)
}

// timesFor returns the map that has the times of a file.
func (f *files) timesFor(s *unix.Stat_t) map[inode]fileTimes {
	if s.Nlink == 0 {
		return f.removedTimes
	}
	return f.times
}

func (f *files) timesOf(s *unix.Stat_t) fileTimes { return f.timesFor(s)[inodeOf(s)] }

// setModified sets the mtime, and moves the ctime.
func (k *kernel) setModified(s *unix.Stat_t, at int64) {
	k.files.timesFor(s)[inodeOf(s)] = fileTimes{modified: at, changed: wire.FileTime(k.wall())}
}

// touch moves both times.
func (k *kernel) touch(s *unix.Stat_t) { k.setModified(s, wire.FileTime(k.wall())) }

// touchStatus moves only the ctime.
func (k *kernel) touchStatus(s *unix.Stat_t) { k.setModified(s, k.files.timesOf(s).modified) }

// touchStatusOf is touchStatus for a path, which may lead nowhere.
func (k *kernel) touchStatusOf(name string) {
	s, err := k.lstat(name)
	if err == nil {
		k.touchStatus(&s)
	}
}

// hasRealTime reports whether the real kernel has given a file its time during this run. The virtual date may be the real one, so the hour
// does not tell. But the kernel sets the ctime with it (inode(7)), and its nanoseconds are not round, as ours and those of an image are.
func (k *kernel) hasRealTime(s *unix.Stat_t) bool {
	at := s.Mtim.Nano()
	isOlderAndNotRound := at < s.Ctim.Nano() && at != wire.FileTime(at)
	return at >= k.spec.Began && (s.Mtim == s.Ctim || isOlderAndNotRound)
}

// timeOf returns the time of the last change that programs see.
func (k *kernel) timeOf(s *unix.Stat_t) unix.Timespec {
	kind := s.Mode & unix.S_IFMT
	isSpecial := kind != unix.S_IFREG && kind != unix.S_IFDIR && kind != unix.S_IFLNK
	isReal := k.hasRealTime(s)
	modified := k.files.timesOf(s).modified

	switch {
	case isReal && modified != 0:
		return unix.NsecToTimespec(modified)
	case isReal || isSpecial || s.Dev == k.files.procDevice:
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

// blockSize is that of each file system, as programs see it.
const blockSize = 4096

// putStat gives a program the status of a file, without what differs from run to run.
func (t *thread) putStat(statusAt pointer, s *unix.Stat_t) outcome {
	t.clean(s)
	tracee.Put(t, statusAt, *s)
	return 0
}

func (t *thread) clean(s *unix.Stat_t) {
	s.Mtim = t.k.timeOf(s)
	s.Atim = s.Mtim
	s.Ctim = unix.NsecToTimespec(max(s.Mtim.Nano(), t.k.files.timesOf(s).changed))

	s.Uid = t.ids[ofUser].effective
	s.Gid = t.ids[ofGroup].effective

	f := &t.k.files
	s.Ino = f.number(s)
	s.Dev = f.numberIn(f.numbers, inode{device: s.Dev})

	if s.Mode&unix.S_IFMT == unix.S_IFDIR {
		s.Size = blockSize
		s.Nlink = min(s.Nlink, 1) // as on btrfs; that of /proc counts the processes of the real machine
	}

	const sectorSize = 512 // the unit of st_blocks
	s.Blksize = blockSize
	s.Blocks = (s.Size + blockSize - 1) / blockSize * (blockSize / sectorSize)
}

// stat is also lstat.
func stat(t *thread, a args) outcome {
	statusAt := a[1].Pointer()

	return t.statByPath(statusAt)
}

func fstat(t *thread, a args) outcome {
	fd := a[0].FD()
	statusAt := a[1].Pointer()

	return t.statByDescriptor(fd, statusAt)
}

func fstatat(t *thread, a args) outcome {
	fd := a[0].FD()
	pathAt := a[1].Pointer()
	statusAt := a[2].Pointer()
	flags := a[3].Uint()

	mayMeanDescriptor := flags == unix.AT_EMPTY_PATH && fd >= 0 && pathAt != 0
	if mayMeanDescriptor && t.Text(pathAt) == "" {
		return t.statByDescriptor(fd, statusAt)
	}
	return t.statByPath(statusAt)
}

func (t *thread) statByPath(statusAt pointer) outcome {
	result := t.real()
	if result != 0 {
		return result
	}

	s := tracee.Get[unix.Stat_t](t, statusAt)
	return t.putStat(statusAt, &s)
}

// statByDescriptor saves the stop that the real call would cost.
func (t *thread) statByDescriptor(fd descriptor, statusAt pointer) outcome {
	f := t.file(fd)
	f.close()
	if f.fd < 0 {
		return failure(unix.EBADF)
	}
	return t.putStat(statusAt, &f.Stat_t)
}

func statfs(t *thread, a args) outcome {
	file := location{currentDir, a[0].Pointer()}
	statusAt := a[1].Pointer()

	return t.statFileSystem(statusAt, func() string { return t.locate(file, true) })
}

func fstatfs(t *thread, a args) outcome {
	fd := a[0].FD()
	statusAt := a[1].Pointer()

	return t.statFileSystem(statusAt, func() string { return t.absolute(fd, "") })
}

// statFileSystem shows 100 GiB of which a tenth is in use. It looks for the path of the file only while the lab's disk is full.
func (t *thread) statFileSystem(statusAt pointer, findPath func() string) outcome {
	result := t.real()
	if result != 0 {
		return result
	}

	const blocks = 100 << 30 / blockSize
	const free = blocks / 10 * 9
	s := tracee.Get[unix.Statfs_t](t, statusAt)
	s.Fsid = unix.Fsid{}
	s.Bsize, s.Frsize = blockSize, blockSize
	s.Files, s.Ffree = blocks, free
	s.Blocks, s.Bfree = blocks, free

	if t.k.page.Full && t.k.isRecorded(findPath()) {
		s.Bfree = 0
	}
	s.Bavail = s.Bfree

	tracee.Put(t, statusAt, s)
	return 0
}

func readlink(t *thread, a args) outcome {
	buffer := part{a[1].Pointer(), a[2].Ulong()}

	return t.readLink(buffer)
}

func readlinkat(t *thread, a args) outcome {
	buffer := part{a[2].Pointer(), a[3].Ulong()}

	return t.readLink(buffer)
}

// readLink replaces the number in a link such as "pipe:[4026]".
func (t *thread) readLink(buffer part) outcome {
	const numberedMax = 32 // a longer link is a path
	result := t.real()
	if result <= 0 || result > numberedMax {
		return result
	}

	text := string(tracee.GetAll[byte](t, buffer.address, int(result)))
	kind, rest, _ := strings.Cut(text, ":[")
	realNumber, err := strconv.ParseUint(strings.TrimSuffix(rest, "]"), 10, 64)
	if err != nil {
		return result
	}

	var s unix.Stat_t
	tracee.Check("find a socket", unix.Fstat(t.k.box.Door, &s))
	if kind != "socket" {
		s.Dev = t.k.files.pipeDevice
	}
	s.Ino = realNumber

	t.Write(buffer.address, make([]byte, len(text)))
	text = fmt.Sprintf("%s:[%d]", kind, t.k.files.number(&s))
	return outcome(t.scatter([]part{buffer}, 0, []byte(text)))
}

func ownPath(fd int) string { return "/proc/self/fd/" + strconv.Itoa(fd) }

// pathOf returns the path of a file in the service.
func pathOf(fd int) string {
	name, err := os.Readlink(ownPath(fd))
	tracee.Check("find the path of a file", err)
	return name
}
