//go:build linux && amd64

package kernel

import (
	"fmt"
	"slices"
	"unsafe"

	"golang.org/x/sys/unix"

	"raftlab/harness/cluster/virtual/internal/supervisor/tracee"
)

// The requests of asm-generic/ioctls.h that package unix lacks.
const (
	keepAtExec  = 0x5450 // FIONCLEX
	closeAtExec = 0x5451 // FIOCLEX
	nonBlocking = 0x5421 // FIONBIO
	async       = 0x5452 // FIOASYNC
)

// The types of requests in ioctl-number.rst.
const forTerminals, forFiles, forClones = 'T', 'f', 0x94

// harmlessRequests go to the kernel.
var harmlessRequests = []uint32{nonBlocking, keepAtExec, closeAtExec, unix.SIOCINQ, unix.SIOCOUTQ, unix.SIOCGIFCONF}

var interfaceQuestions = []uint32{
	unix.SIOCGIFNAME, unix.SIOCGIFFLAGS, unix.SIOCGIFADDR, unix.SIOCGIFDSTADDR, unix.SIOCGIFBRDADDR, unix.SIOCGIFNETMASK, unix.SIOCGIFMETRIC,
	unix.SIOCGIFMTU, unix.SIOCGIFHWADDR, unix.SIOCGIFINDEX, unix.SIOCGIFTXQLEN, unix.SIOCGIFMAP,
}

// ioctl allows the requests that only ask, or that change a descriptor.
func ioctl(t *thread, a args) outcome {
	fd := a[0].FD()
	request := a[1].Uint()
	valueAt := a[2].Pointer()

	f := t.file(fd)
	defer f.close()
	s := t.k.socketOf(&f)
	kind := byte(request >> 8)

	switch {
	case f.fd < 0:
		return failure(unix.EBADF)

	case s != nil && request == unix.SIOCINQ:
		tracee.Put(t, valueAt, int32(s.Unread()))
		return 0

	case s != nil && (request == unix.SIOCOUTQ || request == unix.SIOCATMARK):
		if request == unix.SIOCOUTQ && s.MayBeSending() {
			t.k.Ignore("the count of unacknowledged bytes (SIOCOUTQ)")
		}
		tracee.Put[int32](t, valueAt, 0)
		return 0

	case request == async:
		t.k.Ignore("SIGIO")
		return 0

	case slices.Contains(harmlessRequests, request):
		return pass

	case slices.Contains(interfaceQuestions, request) && f.is(unix.S_IFSOCK):
		question := tracee.Get[[40]byte](t, valueAt) // struct ifreq
		_, _, err := unix.RawSyscall(unix.SYS_IOCTL, uintptr(t.k.box.Inet), uintptr(request), uintptr(unsafe.Pointer(&question)))
		tracee.Put(t, valueAt, question)
		return failure(err)

	case kind == forTerminals || kind == forFiles: // there is no terminal, and the disk has no attributes or extents
		return failure(unix.ENOTTY)

	case kind == forClones:
		return failure(unix.EOPNOTSUPP)
	}
	return t.refuse(fmt.Sprintf("the ioctl %#x", request), unix.ENOTTY)
}
