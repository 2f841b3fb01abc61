//go:build linux && amd64

package kernel

import "golang.org/x/sys/unix"

// condition holds if the argument at a position has one of some bits (BPF_JSET), or has a value (BPF_JEQ).
type condition struct {
	position, test, value uint32
}

// The positions of the arguments that the filter looks at.
const (
	protectionOfMmap    = 2
	flagsOfMmap         = 3
	commandOfFcntl      = 1
	resourceOfSetrlimit = 0
	resourceOfPrlimit   = 1
)

// stopsOnlyIf contains the calls that need their handler only if one of some conditions holds.
var stopsOnlyIf = map[uint32][]condition{
	unix.SYS_MMAP:      {{protectionOfMmap, unix.BPF_JSET, unix.PROT_EXEC}, {flagsOfMmap, unix.BPF_JSET, unix.MAP_SHARED}},
	unix.SYS_SETRLIMIT: oneOf(resourceOfSetrlimit, unix.RLIMIT_CORE, unix.RLIMIT_NOFILE),
	unix.SYS_PRLIMIT64: oneOf(resourceOfPrlimit, unix.RLIMIT_CORE, unix.RLIMIT_NOFILE),
	unix.SYS_FCNTL: oneOf(commandOfFcntl, unix.F_SETLKW, unix.F_OFD_SETLKW,
		unix.F_SETOWN, unix.F_SETOWN_EX, unix.F_NOTIFY, unix.F_SETLEASE),
}

func oneOf(position uint32, values ...uint32) (conditions []condition) {
	for _, value := range values {
		conditions = append(conditions, condition{position, unix.BPF_JEQ, value})
	}
	return conditions
}

// filter returns the program for seccomp(2), which decides at which calls a thread stops.
func filter() []unix.SockFilter {
	const numberAt, architectureAt, argumentsAt = 0, 4, 16 // in a struct seccomp_data
	load := func(offset uint32) unix.SockFilter {
		return unix.SockFilter{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: offset}
	}
	skipUnless := func(test, value uint32, instructions int) unix.SockFilter {
		return unix.SockFilter{Code: uint16(unix.BPF_JMP | test), K: value, Jf: uint8(instructions)}
	}
	allow := unix.SockFilter{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW}
	trace := unix.SockFilter{Code: unix.BPF_RET, K: unix.SECCOMP_RET_TRACE}

	// The calls of another architecture have other numbers, and fail.
	program := []unix.SockFilter{
		load(architectureAt),
		{Code: unix.BPF_JMP | unix.BPF_JEQ, K: unix.AUDIT_ARCH_X86_64, Jt: 1},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ERRNO | uint32(unix.ENOSYS)},
		load(numberAt),
	}

	// These come first, because the kernel runs the filter for each of them. It remembers the calls that are always allowed.
	for number := range uint32(callsMax) {
		conditions := stopsOnlyIf[number]
		if conditions == nil {
			continue
		}

		program = append(program, skipUnless(unix.BPF_JEQ, number, 3*len(conditions)+1))
		for _, c := range conditions {
			program = append(program, load(argumentsAt+8*c.position), skipUnless(c.test, c.value, 1), trace)
		}
		program = append(program, allow)
	}

	for number := range uint32(callsMax) {
		if table[number].isUnhindered() {
			program = append(program, skipUnless(unix.BPF_JEQ, number, 1), allow)
		}
	}
	return append(program, trace)
}
