//go:build !linux

package doctor

import "golang.org/x/sys/unix"

func freeBytes(s *unix.Statfs_t) uint64 { return s.Bavail * uint64(s.Bsize) }
