//go:build linux && amd64

package tracee

// Pointer is an address in the memory of a program.
type Pointer uint64

// FD is a descriptor of a program. The descriptors of the supervisor are plain numbers.
type FD int32

// Argument is a register that carries an argument of a system call. The kernel reads only as many bits as the type in C has, and the
// others may contain anything. So each method stands for a type of the manual.
type Argument uint64

// Args are the arguments of a system call.
type Args [6]Argument

// Pointer returns an address.
func (a Argument) Pointer() Pointer { return Pointer(a) }

// FD returns a descriptor, or AT_FDCWD.
func (a Argument) FD() FD { return FD(a) }

// Int returns an int, a pid_t or a clockid_t.
func (a Argument) Int() int32 { return int32(a) }

// Uint returns an unsigned int, a mode_t, a uid_t, a socklen_t, or the flags in an int.
func (a Argument) Uint() uint32 { return uint32(a) }

// Long returns a long or an off_t.
func (a Argument) Long() int64 { return int64(a) }

// Ulong returns an unsigned long or a size_t.
func (a Argument) Ulong() uint64 { return uint64(a) }

// Args returns the arguments of the present call, from the registers that syscall(2) lists.
func (t *Thread) Args() Args {
	r := &t.Regs
	return Args{Argument(r.Rdi), Argument(r.Rsi), Argument(r.Rdx), Argument(r.R10), Argument(r.R8), Argument(r.R9)}
}

// SetArgs replaces the first arguments.
func (t *Thread) SetArgs(args ...Argument) {
	r := &t.Regs
	places := [...]*uint64{&r.Rdi, &r.Rsi, &r.Rdx, &r.R10, &r.R8, &r.R9}
	for i, value := range args {
		*places[i] = uint64(value)
	}
}
