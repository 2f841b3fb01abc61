package supervisor

import (
	"fmt"
	"os"
	"runtime"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"raftlab/harness/cluster/virtual/internal/supervisor/kernel"
	"raftlab/internal/virtual/wire"
)

var errPlatform error

func init() {
	if len(os.Args) == 0 || os.Args[0] != name {
		return
	}

	runtime.LockOSThread() // ptrace belongs to a thread
	page, err := openPage()
	if err != nil {
		fmt.Fprintf(os.Stderr, "%s is a part of raftlab, and does not run without the lab: %v\n", name, err)
		os.Exit(1)
	}

	if os.Getenv(oftenVariable) != "" {
		kernel.LookOften()
	}
	if patience, err := time.ParseDuration(os.Getenv(patienceVariable)); err == nil {
		kernel.Patience = patience
	}

	stayOnCore()
	unix.Exit(kernel.Run(page)) // without the hooks of a test binary
}

func openPage() (*wire.Page, error) {
	for _, fd := range []int{wire.OwnBellFD, wire.LabBellFD} {
		unix.CloseOnExec(fd)
	}

	memory, err := unix.Mmap(wire.PageFD, 0, int(unsafe.Sizeof(wire.Page{})), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		return nil, err
	}
	page := (*wire.Page)(unsafe.Pointer(&memory[0]))
	page.Version = ^wire.Version
	return page, unix.Close(wire.PageFD)
}

// stayOnCore binds the supervisor and its programs to the core that the kernel has chosen for it. Only one of them runs at a time, and a
// stop costs much more if it has to wake another core.
func stayOnCore() {
	var core uint32
	var set unix.CPUSet
	_, _, _ = unix.RawSyscall(unix.SYS_GETCPU, uintptr(unsafe.Pointer(&core)), 0, 0) // neither call changes more than the speed
	set.Set(int(core))
	_ = unix.SchedSetaffinity(0, &set)
}
