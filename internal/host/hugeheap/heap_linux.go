package hugeheap

import (
	"runtime"
	"strings"
	"sync"
	"syscall"
	"unsafe"
)

// hugeHeap is more than the lab needs for most runs.
const hugeHeap = 128 << 20

// ballast counts as live heap, but needs no memory. Go collects when the heap has doubled, which a small heap does after a few megabytes.
var ballast []byte

const ballastSize = 16 << 20

var askedForHugePages sync.Once

// earlyHeap is more than a supervisor needs.
const earlyHeap = 32 << 20

func init() {
	if _, isWanted := syscall.Getenv(Variable); isWanted {
		advise(earlyHeap)
	}
}

// Use lets the heap of this process grow in huge pages. A run in virtual time is short, and would otherwise take a page fault for
// each 4 KiB that it uses. It also makes collections rarer while the heap is small.
func Use() {
	askedForHugePages.Do(func() {
		ballast = untouched(ballastSize)
		advise(hugeHeap)
		runtime.KeepAlive(ballast)
	})
}

// advise asks for huge pages for the next part of the heap.
//
// Many kernels give huge pages only on request (madvise in transparent_hugepage/enabled), and Go does not ask. The request stays with the
// addresses of a block when the block is collected, because Go never unmaps its heap, and takes the lowest free addresses first
// (runtime/mpagealloc.go).
func advise(size int) {
	_ = syscall.Madvise(untouched(size), syscall.MADV_HUGEPAGE) // a failure only costs time
	runtime.GC()
}

// untouched returns a block of the heap that needs no memory yet. make would clear all of it if its first page has been used before
// (allocNeedsZero in runtime/mheap.go). A strings.Builder clears nothing (bytealg.MakeNoZero).
func untouched(size int) []byte {
	var block strings.Builder
	block.Grow(size)
	block.WriteByte(0) // an empty string has no address
	return unsafe.Slice(unsafe.StringData(block.String()), size)
}
