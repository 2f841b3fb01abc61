// Package wallclock changes the wall clock of a running process. The process can run any 64-bit program, even a statically linked
// one.
//
// Linux cannot set the wall clock of a single process. Time namespaces change only the monotonic clock, and LD_PRELOAD has no
// effect on statically linked programs. But nearly all programs read the clock with functions of the vDSO, a library that the
// kernel maps into every process. The package overwrites these functions in the memory of one process. The clock of the machine
// does not change.
//
// The monotonic clock does not change either, so timeouts keep their length. A program that reads the clock with a system call
// instead of the vDSO still gets the correct time. Therefore the package counts how often a process has read its changed clock.
//
// Some programs tell the kernel to wait until a time of the wall clock, for example with pthread_cond_timedwait. The kernel compares this
// time with the clock of the machine, so the wait ends too early or too late. Therefore the package reports such waits.
package wallclock

import "errors"

// ErrUnsupported means that this machine or this process has no clock that the package can change.
var ErrUnsupported = errors.New("changing a process's clock requires Linux on amd64, and permission to write to the process's memory")

// Use shows how a process uses its changed clock.
type Use struct {
	Reads uint64 // number of reads since the last call of Set
	Waits bool   // the process has told the kernel to wait until a time of the wall clock
}

// Or combines the uses by two processes: it returns the larger number of reads, and whether one of the processes waits.
func (u Use) Or(v Use) Use { return Use{max(u.Reads, v.Reads), u.Waits || v.Waits} }

// ErrBusy is a temporary error of Set: see there.
var ErrBusy = errors.New("a thread of the process is reading the clock, or is not stopped")
