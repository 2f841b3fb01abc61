package syscall

import (
	"internal/abi"
	"internal/runtime/syscall/linux"
	"runtime"
	"unsafe"
)

// LabPID is above the largest process id of Linux, so it names no real process.
const LabPID = 1<<22 + 1

// LabCall is a system call of the program.
type LabCall struct {
	Trap   uintptr
	values [6]uintptr
	// An argument that points into the stack is also stored as a pointer, because the stack can move while the hook runs.
	pointers [6]unsafe.Pointer
}

// LabHook answers each system call. It must not keep the call.
var LabHook func(*LabCall) (uintptr, Errno)

//go:nosplit
//go:nocheckptr
func labCall(trap, a1, a2, a3, a4, a5, a6 uintptr) (r1, r2 uintptr, err Errno) {
	c := LabCall{Trap: trap, values: [6]uintptr{a1, a2, a3, a4, a5, a6}}
	lo, hi := runtime.LabStack()
	for i := range c.values {
		if lo <= c.values[i] && c.values[i] < hi {
			c.pointers[i] = *(*unsafe.Pointer)(unsafe.Pointer(&c.values[i]))
		}
	}
	if r1, err = LabHook((*LabCall)(abi.NoEscape(unsafe.Pointer(&c)))); err != 0 {
		r1 = ^uintptr(0)
	}
	// r2 is the register of the third argument, which the kernel leaves as it was. Ristretto takes it for the new size of an mremap.
	return r1, a3, err
}

//go:nosplit
func labCallNoError(trap, a1, a2, a3 uintptr) (r1, r2 uintptr) {
	r1, r2, _ = labCall(trap, a1, a2, a3, 0, 0, 0)
	return r1, r2
}

//go:nosplit
func labGettimeofday(tv *Timeval) Errno {
	_, _, err := labCall(SYS_GETTIMEOFDAY, uintptr(unsafe.Pointer(tv)), 0, 0, 0, 0, 0)
	return err
}

//go:nosplit
func (c *LabCall) Arg(i int) uintptr {
	if c.pointers[i] != nil {
		return uintptr(c.pointers[i])
	}
	return c.values[i]
}

func (c *LabCall) Pointer(i int) unsafe.Pointer {
	if c.pointers[i] != nil {
		return c.pointers[i]
	}
	return *(*unsafe.Pointer)(unsafe.Pointer(&c.values[i]))
}

func (c *LabCall) Set(i int, value uintptr)           { c.values[i], c.pointers[i] = value, nil }
func (c *LabCall) SetPointer(i int, p unsafe.Pointer) { c.pointers[i] = p }

// Do executes the call in the real kernel.
//
//go:nosplit
func (c *LabCall) Do() (uintptr, Errno) {
	return LabReal(c.Trap, c.Arg(0), c.Arg(1), c.Arg(2), c.Arg(3), c.Arg(4), c.Arg(5))
}

// LabReal is a system call of the real kernel.
//
//go:uintptrkeepalive
//go:nosplit
func LabReal(trap, a1, a2, a3, a4, a5, a6 uintptr) (uintptr, Errno) {
	r1, _, errno := linux.Syscall6(trap, a1, a2, a3, a4, a5, a6)
	return r1, Errno(errno)
}
