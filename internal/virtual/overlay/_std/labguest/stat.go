package labguest

import (
	"path"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"unsafe"

	"labguest/wire"
)

// This file hides what differs between two runs on a real file system: times, numbers of inodes, free space, and the order of names.

// inode is what the program sees of a file. Times are nanoseconds of the wall clock.
type inode struct {
	number                            uint64
	born, accessed, modified, changed int64
}

// provided is the time of the files that the lab puts into a machine: 1 January 2000.
const provided = 946684800e9

var (
	inodes    map[uint64]*inode // by the real number
	lastInode uint64
)

func inodeOf(real uint64) *inode {
	if inodes[real] == nil {
		lastInode++
		inodes[real] = &inode{lastInode, provided, provided, provided, provided}
	}
	return inodes[real]
}

func statOf(fd int) (s syscall.Stat_t) {
	syscall.LabReal(syscall.SYS_FSTAT, uintptr(fd), uintptr(unsafe.Pointer(&s)), 0, 0, 0, 0)
	return s
}

func statAt(name string) (s syscall.Stat_t) {
	syscall.LabReal(syscall.SYS_STAT, uintptr(realPath(name)), uintptr(unsafe.Pointer(&s)), 0, 0, 0, 0)
	return s
}

func inodeAt(name string) *inode { return inodeOf(statAt(name).Ino) }

func fileTime() int64 { return wire.FileTime(runtime.LabNow() + page.Skew) }

// touch notes a change of the content.
func (n *inode) touch() { n.modified, n.changed = fileTime(), fileTime() }

// created notes a new file, which may or may not have got the real inode of a removed one. It returns the permissions.
func created(name string) int64 {
	s, now := statAt(name), fileTime()
	lastInode++
	inodes[s.Ino] = &inode{lastInode, now, now, now, now}
	inodeAt(path.Dir(name)).touch()
	return int64(s.Mode & 0o777)
}

// chmod executes the call, and sends m, which names the file and its permissions.
func chmod(c *request, n *inode, m wire.Message) (uintptr, errno) {
	_, err := c.Do()
	if err == 0 {
		n.changed, m.Op = fileTime(), wire.Chmod
		tell(m)
	}
	return 0, err
}

func chown(user, group uintptr) errno {
	if int32(user) > 0 || int32(group) > 0 {
		ignore("another owner of a file than root")
	}
	return 0
}

// setTimes answers utimensat.
func setTimes(c *request) (uintptr, errno) {
	const now, omit = 1<<30 - 1, 1<<30 - 2 // UTIME_NOW, UTIME_OMIT
	name, f := locate(c, 1, true), files[int(int32(c.Arg(0)))]
	if name == "" && f != nil && f.kind != stored {
		return 0, 0
	}
	if _, err := c.Do(); err != 0 {
		return 0, err
	}
	n, m := inodeAt(name), wire.Message{Op: wire.Touch, Data: []byte(name)}
	if name == "" && f != nil {
		n, m.ID = f.inode, f.fd
	}
	wanted := (*[2]syscall.Timespec)(c.Pointer(2))
	for i, t := range [...]*int64{&n.accessed, &n.modified} {
		if wanted == nil || wanted[i].Nsec == now {
			*t = fileTime()
		} else if wanted[i].Nsec != omit {
			*t = wanted[i].Nano()
		}
	}
	n.changed, m.A = fileTime(), n.modified
	tell(m)
	return 0, 0
}

// attributeCall executes a call for extended attributes, which only the real file has.
func attributeCall(c *request) (uintptr, errno) {
	result, err := c.Do()
	switch {
	case err == syscall.EOPNOTSUPP:
		return refuse("this extended attribute", err)
	case err == 0 && (c.Trap == syscall.SYS_SETXATTR || c.Trap == syscall.SYS_LSETXATTR || c.Trap == syscall.SYS_FSETXATTR):
		ignore("an extended attribute that survives a restart")
	}
	return result, err
}

// stat executes a call whose argument i is a struct stat.
func stat(c *request, i int) (uintptr, errno) {
	if _, err := c.Do(); err != 0 {
		return 0, err
	}
	s := (*syscall.Stat_t)(c.Pointer(i))
	n := inodeOf(s.Ino)
	if s.Mode&syscall.S_IFMT == syscall.S_IFDIR {
		s.Size, s.Nlink = 4096, 2
	}
	s.Dev, s.Ino, s.Blksize, s.Blocks, s.Uid, s.Gid = 1, n.number, 4096, (s.Size+511)/512, 0, 0
	s.Atim, s.Mtim, s.Ctim = syscall.NsecToTimespec(n.accessed), syscall.NsecToTimespec(n.modified), syscall.NsecToTimespec(n.changed)
	return 0, 0
}

// statxResult is struct statx of statx(2).
type statxResult struct {
	mask, blockSize       uint32
	attributes            uint64
	links, user, group    uint32
	mode                  uint16
	inode, size, blocks   uint64
	attributesMask        uint64
	times                 [4]syscall.Timespec
	special, device, rest [2]uint32
}

func statx(c *request) (uintptr, errno) {
	if _, err := c.Do(); err != 0 {
		return 0, err
	}
	const basicsAndBirth = 0xfff
	s := (*statxResult)(c.Pointer(4))
	n := inodeOf(s.inode)
	if s.mode&syscall.S_IFMT == syscall.S_IFDIR {
		s.size, s.links = 4096, 2
	}
	s.mask, s.blockSize, s.inode, s.blocks, s.device = basicsAndBirth, 4096, n.number, (s.size+511)/512, [2]uint32{0, 1}
	s.user, s.group = 0, 0
	for i, t := range [...]int64{n.accessed, n.born, n.changed, n.modified} {
		s.times[i] = syscall.NsecToTimespec(t)
	}
	return 0, 0
}

func statfs(c *request) (uintptr, errno) {
	if _, err := c.Do(); err != 0 {
		return 0, err
	}
	const ext4, blocks = 0xef53, 1 << 24
	s := (*syscall.Statfs_t)(c.Pointer(1))
	*s = syscall.Statfs_t{Type: ext4, Bsize: 4096, Frsize: 4096, Blocks: blocks, Files: blocks, Ffree: blocks, Namelen: 255}
	if !page.Full {
		s.Bfree, s.Bavail = blocks/2, blocks/2
	}
	return 0, 0
}

// entries answers getdents64. It returns the names in reverse order, so that a program that forgets to sort them does not pass by luck.
func (f *file) entries(to []byte) (uintptr, errno) {
	const sizeAt, nameAt = 16, 19 // in struct linux_dirent64
	for buffer := make([]byte, 8192); !f.listed; {
		n, err := syscall.LabReal(syscall.SYS_GETDENTS64, uintptr(f.fd), uintptr(unsafe.Pointer(&buffer[0])), uintptr(len(buffer)), 0, 0, 0)
		if err != 0 {
			return 0, err
		}
		for rest := slices.Clone(buffer[:n]); len(rest) > 0; {
			size := int(rest[sizeAt]) | int(rest[sizeAt+1])<<8
			f.unlisted, rest = append(f.unlisted, rest[:size]), rest[size:]
		}
		f.listed = n == 0
		if f.listed {
			slices.SortFunc(f.unlisted, func(a, b []byte) int {
				return strings.Compare(textAt(unsafe.Pointer(&b[nameAt])), textAt(unsafe.Pointer(&a[nameAt])))
			})
		}
	}
	n := 0
	for ; len(f.unlisted) > 0 && len(f.unlisted[0]) <= len(to)-n; f.unlisted = f.unlisted[1:] {
		entry := (*syscall.Dirent)(unsafe.Pointer(&to[n]))
		n += copy(to[n:], f.unlisted[0])
		entry.Ino, entry.Off = inodeOf(entry.Ino).number, 0
	}
	return uintptr(n), 0
}
