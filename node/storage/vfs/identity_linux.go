package vfs

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// Identity returns the creation time of the file, which no program can change. If the file system stores no creation times,
// Identity returns the inode number.
func (f osFile) Identity() string {
	conn, err := f.SyscallConn()
	if err != nil {
		return ""
	}
	var s unix.Statx_t
	var failed error
	if err := conn.Control(func(fd uintptr) {
		failed = unix.Statx(int(fd), "", unix.AT_EMPTY_PATH, unix.STATX_BTIME|unix.STATX_INO, &s)
	}); err != nil || failed != nil {
		return ""
	}
	switch {
	case s.Mask&unix.STATX_BTIME != 0 && s.Btime.Sec > 0:
		return fmt.Sprintf("created %d.%09d", s.Btime.Sec, s.Btime.Nsec)
	case s.Mask&unix.STATX_INO != 0:
		return fmt.Sprintf("inode %d", s.Ino)
	}
	return ""
}
