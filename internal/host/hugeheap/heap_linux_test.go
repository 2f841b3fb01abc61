package hugeheap

import (
	"os"
	"runtime"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

// residentBytes asks mincore(2) about a block that begins with a page. The size of the whole process would include the shadow memory of the
// race detector.
func residentBytes(t *testing.T, block []byte) (size int) {
	t.Helper()
	pages := make([]byte, len(block)/os.Getpagesize())
	_, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(&block[0])), uintptr(len(block)), uintptr(unsafe.Pointer(&pages[0])))
	if errno != 0 {
		t.Fatal(errno)
	}

	for _, page := range pages {
		isResident := page&1 != 0
		if isResident {
			size += os.Getpagesize()
		}
	}
	return size
}

func TestTheBlockForHugePagesNeedsNoMemory(t *testing.T) {
	runtime.KeepAlive(make([]byte, 16<<20)) // the block then begins in pages that have been used
	runtime.GC()

	size := residentBytes(t, untouched(hugeHeap))
	if size > hugeHeap/4 {
		t.Errorf("the block needs %d MiB", size>>20)
	}
}
