package labguest

import (
	"syscall"
	"unsafe"
)

// confine lets the kernel end the program with SIGSYS if it opens a socket, starts a process or calls sync. Only a program with its own
// assembly code gets that far. See seccomp(2). Without seccomp in the kernel, the hooks remain.
func confine() {
	const (
		load, equal, result = syscall.BPF_LD | syscall.BPF_W | syscall.BPF_ABS, syscall.BPF_JMP | syscall.BPF_JEQ | syscall.BPF_K, syscall.BPF_RET | syscall.BPF_K
		allow, trap         = 0x7fff0000, 0x00030000
		noNewPrivileges     = 38
		setFilter, threads  = 1, 1
	)
	filter := []syscall.SockFilter{{Code: load}}
	for _, number := range []uint32{
		syscall.SYS_SOCKET, syscall.SYS_FORK, syscall.SYS_VFORK, syscall.SYS_EXECVE, sysExecveat, sysUringSetup, syscall.SYS_SYNC,
	} {
		filter = append(filter, syscall.SockFilter{Code: equal, K: number, Jf: 1}, syscall.SockFilter{Code: result, K: trap})
	}
	filter = append(filter, syscall.SockFilter{Code: result, K: allow})
	program := syscall.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	kernel(syscall.SYS_PRCTL, noNewPrivileges, 1)
	syscall.LabReal(sysSeccomp, setFilter, threads, uintptr(unsafe.Pointer(&program)), 0, 0, 0)
}
