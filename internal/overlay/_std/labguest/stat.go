package labguest

import (
	"slices"
	"strings"
	"syscall"
	"unsafe"
)

// This file hides what differs between two runs on a real file system: times, numbers of inodes, free space, and the order of names.

const fileTime = 946684800 // the start of virtual time

var (
	inodes    map[uint64]uint64 // the number that the program sees, by the real one
	lastInode uint64
)

func inode(real uint64) uint64 {
	if inodes[real] == 0 {
		lastInode++
		inodes[real] = lastInode
	}
	return inodes[real]
}

// forget is called for a new file, which may or may not have got the inode of a removed one.
func forget(name string) {
	var s syscall.Stat_t
	syscall.LabReal(syscall.SYS_STAT, uintptr(realPath(name)), uintptr(unsafe.Pointer(&s)), 0, 0, 0, 0)
	delete(inodes, s.Ino)
}

// stat executes a call whose argument i is a struct stat.
func stat(c *request, i int) (uintptr, errno) {
	if _, err := c.Do(); err != 0 {
		return 0, err
	}
	s, t := (*syscall.Stat_t)(c.Pointer(i)), syscall.Timespec{Sec: fileTime}
	if s.Mode&syscall.S_IFMT == syscall.S_IFDIR {
		s.Size, s.Nlink = 4096, 2
	}
	s.Dev, s.Ino, s.Blksize, s.Blocks, s.Atim, s.Mtim, s.Ctim = 1, inode(s.Ino), 4096, (s.Size+511)/512, t, t, t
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
	times                 [4][2]int64
	special, device, rest [2]uint32
}

func statx(c *request) (uintptr, errno) {
	if _, err := c.Do(); err != 0 {
		return 0, err
	}
	const basicsAndBirth = 0xfff
	s, t := (*statxResult)(c.Pointer(4)), [2]int64{fileTime}
	if s.mode&syscall.S_IFMT == syscall.S_IFDIR {
		s.size, s.links = 4096, 2
	}
	s.mask, s.blockSize, s.inode, s.blocks, s.times, s.device = basicsAndBirth, 4096, inode(s.inode), (s.size+511)/512, [4][2]int64{t, t, t, t}, [2]uint32{0, 1}
	return 0, 0
}

func statfs(c *request) (uintptr, errno) {
	if _, err := c.Do(); err != 0 {
		return 0, err
	}
	const ext4, blocks = 0xef53, 1 << 24
	s := (*syscall.Statfs_t)(c.Pointer(1))
	if *s = (syscall.Statfs_t{Type: ext4, Bsize: 4096, Frsize: 4096, Blocks: blocks, Files: blocks, Ffree: blocks, Namelen: 255}); !page.Full {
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
		if f.listed = n == 0; f.listed {
			slices.SortFunc(f.unlisted, func(a, b []byte) int {
				return strings.Compare(textAt(unsafe.Pointer(&b[nameAt])), textAt(unsafe.Pointer(&a[nameAt])))
			})
		}
	}
	n := 0
	for ; len(f.unlisted) > 0 && len(f.unlisted[0]) <= len(to)-n; f.unlisted = f.unlisted[1:] {
		entry := (*syscall.Dirent)(unsafe.Pointer(&to[n]))
		n += copy(to[n:], f.unlisted[0])
		entry.Ino, entry.Off = inode(entry.Ino), 0
	}
	return uintptr(n), 0
}
