package doctor

import (
	"cmp"

	"golang.org/x/sys/unix"
)

// freeBytes returns the free space that users other than root can use. The kernel counts it in units of Frsize bytes. Bsize is 256 times
// larger on virtiofs, which Docker Desktop uses (statvfs(3)).
func freeBytes(s *unix.Statfs_t) uint64 { return s.Bavail * uint64(cmp.Or(s.Frsize, s.Bsize)) }
