package child

import (
	"runtime"
	"strings"
	"sync"
	"unsafe"

	"golang.org/x/sys/unix"
)

// hugeHeap is more than the lab needs for most runs.
const hugeHeap = 128 << 20

// ballast counts as live heap, but needs no memory. Go collects when the heap has doubled, which a small heap does after a few megabytes.
var ballast []byte

const ballastSize = 16 << 20

var askedForHugePages sync.Once

// UseHugePages lets the heap of this process grow in huge pages. A run in virtual time is short, and would otherwise take a page fault for
// each 4 KiB that it uses. It also makes collections rarer while the heap is small.
//
// Many kernels give huge pages only on request (madvise in transparent_hugepage/enabled), and Go does not ask. The request stays with the
// addresses of a block when the block is collected, because Go never unmaps its heap, and takes the lowest free addresses first
// (runtime/mpagealloc.go).
func UseHugePages() {
	askedForHugePages.Do(func() {
		ballast = untouched(ballastSize)
		_ = unix.Madvise(untouched(hugeHeap), unix.MADV_HUGEPAGE) // a failure only costs time
		runtime.GC()
		runtime.KeepAlive(ballast)
	})
}

// untouched returns a block of the heap that needs no memory yet. make would clear all of it if its first page has been used before
// (allocNeedsZero in runtime/mheap.go). A strings.Builder clears nothing (bytealg.MakeNoZero).
func untouched(size int) []byte {
	var block strings.Builder
	block.Grow(size)
	block.WriteByte(0) // an empty string has no address
	return unsafe.Slice(unsafe.StringData(block.String()), size)
}
