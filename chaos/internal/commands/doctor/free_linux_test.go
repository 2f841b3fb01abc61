package doctor

import (
	"testing"

	"golang.org/x/sys/unix"
)

func TestFreeSpaceOnVirtiofsIsNotOverstated(t *testing.T) {
	if got := freeBytes(&unix.Statfs_t{Bavail: 10, Bsize: 1 << 20, Frsize: 4096}); got != 40960 {
		t.Errorf("10 free units of 4096 bytes are reported as %d bytes", got)
	}
}
