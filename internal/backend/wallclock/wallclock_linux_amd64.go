package wallclock

import (
	"bytes"
	"debug/elf"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

// These functions replace the functions of the vDSO. Each one gets the real time from the kernel, adds the offset to the
// seconds, and counts the call. The bytes 11 11 11 11 and 22 22 ... are placeholders for the offset and for the address of the
// counter.
var (
	clockGettime = []byte{
		0xb8, 0xe4, 0, 0, 0, 0x0f, 0x05, // mov eax, SYS_clock_gettime; syscall
		0x85, 0xc0, 0x75, 0x30, // test eax, eax; jnz fail
		0x85, 0xff, 0x74, 0x0a, // test edi, edi; jz wall (CLOCK_REALTIME)
		0x83, 0xff, 0x05, 0x74, 0x05, // cmp edi, CLOCK_REALTIME_COARSE; jz wall
		0x83, 0xff, 0x0b, 0x75, 0x22, // cmp edi, CLOCK_TAI; jnz fail
		0x48, 0x81, 0x06, 0x11, 0x11, 0x11, 0x11, 0xeb, 0x2f, // wall: add qword [rsi], offset; jmp count
	}
	gettimeofday = []byte{
		0xb8, 0x60, 0, 0, 0, 0x0f, 0x05, // mov eax, SYS_gettimeofday; syscall
		0x85, 0xc0, 0x75, 0x0e, // test eax, eax; jnz fail
		0x48, 0x85, 0xff, 0x74, 0x09, // test rdi, rdi; jz fail (the caller wants only the time zone)
		0x48, 0x81, 0x07, 0x11, 0x11, 0x11, 0x11, 0xeb, 0x16, // add qword [rdi], offset; jmp count
		0xc3, // fail: ret
	}
	timeAndCount = []byte{
		0xb8, 0xc9, 0, 0, 0, 0x0f, 0x05, // mov eax, SYS_time; syscall
		0x48, 0x05, 0x11, 0x11, 0x11, 0x11, // add rax, offset
		0x48, 0x85, 0xff, 0x74, 0x03, 0x48, 0x89, 0x07, // test rdi, rdi; jz count; mov [rdi], rax
		0x48, 0xb9, 0x22, 0x22, 0x22, 0x22, 0x22, 0x22, 0x22, 0x22, // count: movabs rcx, counter
		0xf0, 0x48, 0xff, 0x01, 0xc3, // lock inc qword [rcx]; ret
	}
)

// vdso is a copy of the library that the kernel maps into every process.
type vdso struct {
	memory    []byte
	functions map[string]elf.Symbol
	first     uint64 // offset of the first function
}

// original is the unchanged vDSO, which is the same in every process.
var original = sync.OnceValues(func() (v vdso, err error) {
	self, err := open(os.Getpid())
	if err != nil {
		return v, err
	}
	defer self.memory.Close()
	v = vdso{memory: make([]byte, self.vdso.to-self.vdso.from), functions: map[string]elf.Symbol{}, first: self.vdso.to}
	if _, err := self.memory.ReadAt(v.memory, int64(self.vdso.from)); err != nil {
		return v, err
	}
	file, err := elf.NewFile(bytes.NewReader(v.memory))
	if err != nil {
		return v, err
	}
	symbols, err := file.DynamicSymbols()
	for _, s := range symbols {
		if elf.ST_TYPE(s.Info) == elf.STT_FUNC {
			v.functions[s.Name], v.first = s, min(v.first, s.Value)
		}
	}
	for name, needs := range map[string]int{"__vdso_clock_gettime": len(clockGettime) + len(gettimeofday) + len(timeAndCount), "__vdso_gettimeofday": 5, "__vdso_time": 5} {
		if int(v.functions[name].Size) < needs {
			err = errors.Join(err, fmt.Errorf("the vDSO has no %s of at least %d bytes", name, needs))
		}
	}
	return v, err
})

// changed returns a copy of the vDSO with functions that add a number of seconds to the wall clock. These functions count their
// calls in the eight bytes at the address `counter`.
func (v vdso) changed(seconds int32, counter uint64) []byte {
	memory := bytes.Clone(v.memory)
	if seconds == 0 {
		return memory
	}
	code := bytes.Join([][]byte{clockGettime, gettimeofday, timeAndCount}, nil)
	code = bytes.ReplaceAll(code, []byte{0x11, 0x11, 0x11, 0x11}, binary.LittleEndian.AppendUint32(nil, uint32(seconds)))
	code = bytes.ReplaceAll(code, bytes.Repeat([]byte{0x22}, 8), binary.LittleEndian.AppendUint64(nil, counter))
	at := v.functions["__vdso_clock_gettime"].Value
	copy(memory[at:], code)
	for name, target := range map[string]int{"__vdso_gettimeofday": len(clockGettime), "__vdso_time": len(clockGettime) + len(gettimeofday)} {
		from := v.functions[name].Value
		distance := int32(int64(at) + int64(target) - int64(from) - 5)
		copy(memory[from:], binary.LittleEndian.AppendUint32([]byte{0xe9}, uint32(distance))) // jmp
	}
	return memory
}

type span struct{ from, to uint64 }

type process struct {
	pid    int
	memory *os.File
	vdso   span
	// counter is the address of the call counter: the last eight bytes of the stack, which programs do not use.
	counter uint64
}

func open(pid int) (p process, err error) {
	maps, err := os.ReadFile(fmt.Sprintf("/proc/%d/maps", pid))
	if err != nil {
		return p, err
	}
	p.pid = pid
	for line := range strings.Lines(string(maps)) {
		var s span
		if _, err := fmt.Sscanf(line, "%x-%x ", &s.from, &s.to); err != nil {
			return p, err
		}
		switch fields := strings.Fields(line); fields[len(fields)-1] {
		case "[vdso]":
			p.vdso = s
		case "[stack]":
			p.counter = s.to - 8
		}
	}
	if p.vdso.to == 0 || p.counter == 0 {
		return p, fmt.Errorf("process %d has no vDSO or no stack", pid)
	}
	p.memory, err = os.OpenFile(fmt.Sprintf("/proc/%d/mem", pid), os.O_RDWR, 0)
	return p, err
}

// idle returns ErrBusy if a thread executes a function of the vDSO, or is not stopped.
func (p process) idle() error {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/syscall", p.pid))
	for _, thread := range threads {
		text, err := os.ReadFile(thread) // the last field is the program counter
		if errors.Is(err, os.ErrNotExist) || errors.Is(err, syscall.ESRCH) {
			continue // the thread has ended
		}
		if err != nil {
			return err
		}
		fields := strings.Fields(string(text))
		at, err := strconv.ParseUint(fields[len(fields)-1], 0, 64)
		if err != nil || at >= p.vdso.from && at < p.vdso.to {
			return ErrBusy
		}
	}
	return nil
}

// waits reports whether a thread of the process waits until a time of the wall clock, or the process has set a timer to such a time.
func waits(pid int) bool {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/syscall", pid))
	for _, thread := range threads {
		// The file contains the number of the system call and its arguments. Ignore an error: the thread has ended.
		text, _ := os.ReadFile(thread)
		var call, first, second, third, fourth uint64
		_, _ = fmt.Sscanf(string(text), "%d %v %v %v %v", &call, &first, &second, &third, &fourth)
		const futexUntil = 9 | 256 // FUTEX_WAIT_BITSET, FUTEX_CLOCK_REALTIME
		switch call {
		case syscall.SYS_FUTEX, syscall.SYS_RESTART_SYSCALL: // a call that was interrupted continues as restart_syscall, with the same arguments
			if second&^128 == futexUntil && fourth != 0 { // FUTEX_PRIVATE_FLAG is 128
				return true
			}
		case syscall.SYS_CLOCK_NANOSLEEP:
			if first == 0 && second == 1 { // CLOCK_REALTIME, TIMER_ABSTIME
				return true
			}
		}
	}
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fdinfo/*", pid))
	for _, file := range files {
		text, _ := os.ReadFile(file)
		if bytes.Contains(text, []byte("\nclockid: 0\n")) && bytes.Contains(text, []byte("\nsettime flags: 01\n")) && !bytes.Contains(text, []byte("\nit_value: (0, 0)")) {
			return true
		}
	}
	return false
}

// Check returns nil if this machine can change the clocks of processes.
func Check() error {
	v, err := original()
	if err == nil {
		var self process
		if self, err = open(os.Getpid()); err == nil {
			defer self.memory.Close()
			_, err = self.memory.WriteAt(v.memory[v.first:v.first+1], int64(self.vdso.from+v.first)) // writes an unchanged byte
		}
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrUnsupported, err)
	}
	return nil
}

// Set makes the wall clock of a process differ from the machine's clock by the given duration, in whole seconds. A duration
// of zero makes the two clocks equal. All threads of the process must be stopped. If a thread was stopped while it read the
// clock, Set returns ErrBusy. The caller must then let the process continue for a moment, stop it, and call Set again.
func Set(pid int, by time.Duration) error {
	v, err := original()
	if err != nil {
		return fmt.Errorf("%w: %w", ErrUnsupported, err)
	}
	p, err := open(pid)
	if err != nil {
		return fmt.Errorf("wallclock: %w", err)
	}
	defer p.memory.Close()
	if err := p.idle(); err != nil {
		return fmt.Errorf("wallclock: %w", err)
	}
	header := make([]byte, v.first)
	if _, err := p.memory.ReadAt(header, int64(p.vdso.from)); err != nil {
		return fmt.Errorf("wallclock: %w", err)
	}
	if !bytes.Equal(header, v.memory[:v.first]) {
		return fmt.Errorf("%w: process %d has a different vDSO, because it is not a 64-bit program", ErrUnsupported, pid)
	}
	var count uint64
	if by != 0 && waits(pid) {
		count = waited
	}
	if _, err := p.memory.WriteAt(binary.LittleEndian.AppendUint64(nil, count), int64(p.counter)); err != nil {
		return fmt.Errorf("wallclock: %w", err)
	}
	if _, err := p.memory.WriteAt(v.changed(int32(by/time.Second), p.counter)[v.first:], int64(p.vdso.from+v.first)); err != nil {
		return fmt.Errorf("wallclock: %w", err)
	}
	return nil
}

// waited is a bit of the call counter. Set sets this bit if the process waits until a time of the wall clock.
const waited = 1 << 63

// Used returns how a process has used its changed clock since the last call of Set.
func Used(pid int) (Use, error) {
	p, err := open(pid)
	if err != nil {
		return Use{}, fmt.Errorf("wallclock: %w", err)
	}
	defer p.memory.Close()
	var counter [8]byte
	if _, err := p.memory.ReadAt(counter[:], int64(p.counter)); err != nil && !errors.Is(err, io.EOF) {
		return Use{}, fmt.Errorf("wallclock: %w", err)
	}
	count := binary.LittleEndian.Uint64(counter[:])
	return Use{Reads: count &^ waited, Waits: count&waited != 0 || waits(pid)}, nil
}
