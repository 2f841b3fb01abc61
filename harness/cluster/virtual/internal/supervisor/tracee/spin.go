//go:build linux && amd64

package tracee

import (
	"cmp"
	"slices"
	"unsafe"

	"github.com/cespare/xxhash/v2"
	"golang.org/x/arch/x86/x86asm"
	"golang.org/x/sys/unix"
)

// A thread that waits in a loop without calls would stop the whole run, and no counter can interrupt it at a repeatable place. But nobody
// else runs. If the registers, and all memory that the instructions name, are the same in two successive rounds, they are in all further
// rounds. The thread can then be parked at a fixed place of the loop, and the number of rounds has no effect.

// roundMax is the number of instructions in the longest loop that is recognised.
const roundMax = 200

// FromKernel is SI_KERNEL, the code of the signal of a trap. That of a step is TRAP_TRACE.
const FromKernel = 0x80

// state is all on which the effect of an instruction depends.
type state struct{ address, hash uint64 }

// StepsMax limits the instructions that Park executes. A test lowers it.
var StepsMax = 3*roundMax + 1

// Park steps through the code of a thread that has stopped outside of a call, and reports whether it is in a loop that cannot end. The
// thread then is at the lowest address of that loop. If a step leads to another stop, Park returns that stop.
func (t *Thread) Park() (parked bool, other unix.WaitStatus) {
	if mask := t.Mask(); mask.Has(unix.SIGTRAP) { // a step would reset the handler: force_sig_info_to_task in kernel/signal.c
		t.SetMask(mask &^ SetOf(unix.SIGTRAP))
		defer t.SetMask(mask)
	}

	var seen []state
	for range StepsMax {
		now, plain := t.state()
		if !plain {
			return false, 0
		}

		seen = append(seen, now)
		if round := lastRound(seen); round != nil && now == slices.MinFunc(round, compareStates) {
			return true, 0
		}

		status := t.step()
		trapped := status.Stopped() && status.StopSignal() == unix.SIGTRAP && Event(status) == 0
		if !trapped {
			return false, status
		}
		if t.Info().Code == FromKernel { // no step: the signal of an int3 was pending when the thread was interrupted
			return false, status
		}
		t.Load()
	}
	return false, 0
}

// step executes one instruction. An Interrupt of a thread that had already stopped takes effect first: see PTRACE_INTERRUPT in
// kernel/ptrace.c.
func (t *Thread) step() unix.WaitStatus {
	for {
		t.Resume(unix.PTRACE_SINGLESTEP)
		status := WaitFor(t.TID)
		if Event(status) != unix.PTRACE_EVENT_STOP {
			return status
		}
	}
}

func compareStates(a, b state) int {
	return cmp.Or(cmp.Compare(a.address, b.address), cmp.Compare(a.hash, b.hash))
}

// lastRound returns the states at the end if the same ones come just before them.
func lastRound(seen []state) []state {
	for n := 1; 2*n <= len(seen); n++ {
		if round := seen[len(seen)-n:]; slices.Equal(round, seen[len(seen)-2*n:len(seen)-n]) {
			return round
		}
	}
	return nil
}

// state also reports whether the next instruction is one whose inputs it knows, and that a step does not disturb.
func (t *Thread) state() (s state, plain bool) {
	code := make([]byte, 15)
	if !t.TryRead(Pointer(t.Regs.Rip), code) {
		return s, false
	}

	inst, err := x86asm.Decode(code, 64)
	wide := code[0] == 0xc4 || code[0] == 0xc5 || code[0] == 0x62 // AVX, whose registers PTRACE_GETFPREGS lacks
	switch inst.Op {
	case 0, x86asm.SYSCALL, x86asm.INT, x86asm.PUSHFQ, x86asm.POPFQ, x86asm.RDTSC, x86asm.RDTSCP, x86asm.RDRAND, x86asm.CPUID:
		return s, false
	}
	if err != nil || wide {
		return s, false
	}

	// Orig_rax and the flag depend on the kind of the stop.
	const resumeFlag = 1 << 16
	regs := t.Regs
	regs.Orig_rax = 0
	regs.Eflags &^= resumeFlag

	const floatsUsed = 416
	var floats [512]byte
	t.request(unix.PTRACE_GETFPREGS, 0, unsafe.Pointer(&floats))
	inputs := append(Bytes(regs), floats[:floatsUsed]...)

	addMemory := func(address uint64, size int) {
		value := make([]byte, size)
		t.TryRead(Pointer(address), value) // lea and nop name memory that need not exist
		inputs = append(inputs, value...)
	}
	if inst.Op == x86asm.POP || inst.Op == x86asm.RET {
		addMemory(regs.Rsp, 8)
	}
	for _, arg := range inst.Args {
		if m, isMemory := arg.(x86asm.Mem); isMemory {
			addMemory(t.addressOf(m, inst.Len), cmp.Or(inst.MemBytes, 8))
		}
	}

	return state{regs.Rip, xxhash.Sum64(inputs)}, true
}

func (t *Thread) addressOf(m x86asm.Mem, length int) uint64 {
	value := func(r x86asm.Reg) uint64 {
		switch {
		case r >= x86asm.RAX && r <= x86asm.R15:
			return *t.Register(int(r - x86asm.RAX))
		case r >= x86asm.EAX && r <= x86asm.R15L:
			return uint64(uint32(*t.Register(int(r - x86asm.EAX))))
		case r == x86asm.RIP:
			return t.Regs.Rip + uint64(length)
		case r == x86asm.FS:
			return t.Regs.Fs_base
		case r == x86asm.GS:
			return t.Regs.Gs_base
		}
		return 0
	}
	return value(m.Segment) + value(m.Base) + value(m.Index)*uint64(m.Scale) + uint64(int32(m.Disp))
}

// Register returns the register that has this number in an instruction.
func (t *Thread) Register(number int) *uint64 {
	r := &t.Regs
	return [...]*uint64{
		&r.Rax, &r.Rcx, &r.Rdx, &r.Rbx, &r.Rsp, &r.Rbp, &r.Rsi, &r.Rdi, &r.R8, &r.R9, &r.R10, &r.R11, &r.R12, &r.R13, &r.R14, &r.R15,
	}[number]
}
