//go:build linux && amd64

package kernel

import (
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"raftlab/harness/cluster/virtual/internal/supervisor/instruction"
	"raftlab/harness/cluster/virtual/internal/supervisor/protocol"
	"raftlab/harness/cluster/virtual/internal/supervisor/tracee"
	"raftlab/harness/cluster/virtual/internal/supervisor/vdso"
)

// libraryPath is where programs get the vDSO from.
const libraryPath = "/dev/.vdso"

// longMode is the code segment of 64 bits.
const longMode = 0x33

func (k *kernel) writeLibrary() {
	fd, err := k.box.Open(libraryPath, unix.O_RDWR|unix.O_CREAT)
	tracee.Check("make "+libraryPath, err)
	defer tracee.Close(fd)
	tracee.Check("make "+libraryPath, unix.Ftruncate(fd, vdso.Size))

	memory, err := unix.Mmap(fd, 0, vdso.Size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	tracee.Check("map "+libraryPath, err)
	k.clock = vdso.Write(memory)
}

// executed follows PTRACE_EVENT_EXEC.
func (t *thread) executed() {
	for status := unix.WaitStatus(0); status.StopSignal() != tracee.AtCall; {
		t.Resume(unix.PTRACE_SYSCALL)
		status = tracee.WaitFor(t.TID)
	}
	t.Load()

	t.p.releaseParent()
	t.p.deleteTimers()
	t.k.wakeJoiners()
	t.p.shared = nil
	t.p.aio = nil
	t.idWord = 0
	t.number = 0

	t.prepareProgram()
}

// prepareProgram gives a program at its first instruction our vDSO, our random bytes, and the traps.
func (t *thread) prepareProgram() {
	program, err := os.Readlink(t.Proc("exe"))
	tracee.Check("find a program", err)
	name, err := tracee.ReadFile(t.Proc("comm")) // as it was called, which for a link or a script is not the name of the file
	tracee.Check("find a program", err)
	t.p.program = strings.TrimSpace(string(name))
	if t.Regs.Cs != longMode {
		tracee.Fail("%s is a program of 32 bits; use containers", t.p.program)
	}

	t.changeAuxiliaryVector()

	// An injected call needs an instruction syscall, which replaces the first one of the program for a moment.
	entry := pointer(t.Regs.Rip)
	code := tracee.Get[[tracee.CallSize]byte](t, entry)
	t.Poke(entry, []byte{0x0f, 0x05})
	t.Regs.Rip += tracee.CallSize
	t.mapLibrary()
	if t.p.command != nil { // children inherit it
		t.inject(unix.SYS_PRCTL, unix.PR_SET_TSC, unix.PR_TSC_SIGSEGV)
	}
	t.Poke(entry, code[:])
	t.Regs.Rip = uint64(entry)

	for _, m := range t.mappings() {
		isCodeOfFile := m.isCode && !m.isShared && strings.HasPrefix(m.path, "/")
		if !isCodeOfFile {
			continue
		}

		fd, err := unix.Open(t.Proc("exe"), unix.O_RDONLY|unix.O_CLOEXEC, 0)
		if err == nil && m.path != program { // the dynamic loader
			tracee.Close(fd)
			fd, err = t.k.box.Open(m.path, unix.O_RDONLY)
		}
		tracee.Check("read "+m.path, err)
		t.patch(t.k.sitesOf(fd), m)
		tracee.Close(fd)
	}
}

// changeAuxiliaryVector walks the initial stack of the System V ABI: the count, the arguments, the variables, and then the vector.
func (t *thread) changeAuxiliaryVector() {
	const randomBytes, library, user, effectiveUser, group, effectiveGroup = 25, 33, 11, 12, 13, 14 // getauxval(3)
	const word = 8

	// A null pointer ends the arguments, and another one the variables.
	stack := pointer(t.Regs.Rsp)
	argumentCount := tracee.Get[uint64](t, stack)
	at := stack + word*pointer(1+argumentCount+1)
	for tracee.Get[pointer](t, at) != 0 {
		at += word
	}

	for at += word; ; at += 2 * word {
		entry := tracee.Get[struct{ kind, value uint64 }](t, at)
		valueAt := at + word

		switch entry.kind {
		case 0:
			return
		case randomBytes:
			tracee.Put(t, pointer(entry.value), t.k.randomID())
		case library:
			tracee.Put[uint64](t, valueAt, vdso.Address)
		case user, effectiveUser:
			tracee.Put(t, valueAt, uint64(t.ids[ofUser].effective))
		case group, effectiveGroup:
			tracee.Put(t, valueAt, uint64(t.ids[ofGroup].effective))
		}
	}
}

func (t *thread) mapLibrary() {
	pathAt := pointer(t.Regs.Rsp - 16)
	t.Write(pathAt, []byte(libraryPath+"\x00"))
	fd := t.inject(unix.SYS_OPEN, argument(pathAt), unix.O_RDWR)
	if fd < 0 {
		tracee.Fail("%s cannot open the clock, %s: %w", t.p.program, libraryPath, unix.Errno(-fd))
	}

	const anyAccess = unix.PROT_READ | unix.PROT_WRITE | unix.PROT_EXEC
	at := t.inject(unix.SYS_MMAP, vdso.Address, vdso.Size, anyAccess, unix.MAP_SHARED|unix.MAP_FIXED_NOREPLACE, argument(fd), 0)
	if at < 0 {
		tracee.Fail("%s cannot map the clock: %w", t.p.program, unix.Errno(-at))
	}
	t.inject(unix.SYS_CLOSE, argument(fd))
}

// mapping is a line of /proc/PID/maps.
type mapping struct {
	from, to         pointer
	offset           uint64 // in the file
	isCode, isShared bool
	object           string // device and inode
	inode            uint64
	path             string
}

// offsetOf returns the place in the file that an address shows.
func (m mapping) offsetOf(address pointer) uint64 { return m.offset + uint64(address-m.from) }

func (t *thread) mappings() (all []mapping) {
	text, err := tracee.ReadFile(t.Proc("maps"))
	tracee.Check("read the mappings of a process", err)

	number := func(hex string) uint64 {
		n, err := strconv.ParseUint(hex, 16, 64)
		tracee.Check("read the mappings of a process", err)
		return n
	}

	const addresses, permissions, offset, device, inode, path = 0, 1, 2, 3, 4, 5 // the columns of proc_pid_maps(5)
	for line := range strings.Lines(string(text)) {
		words := append(strings.SplitN(line, " ", path+1), "")
		from, to, _ := strings.Cut(words[addresses], "-")
		inodeNumber, _ := strconv.ParseUint(words[inode], 10, 64) // zero without a file

		all = append(all, mapping{
			from:     pointer(number(from)),
			to:       pointer(number(to)),
			offset:   number(words[offset]),
			isCode:   strings.Contains(words[permissions], "x"),
			isShared: strings.Contains(words[permissions], "s"),
			object:   words[device] + " " + words[inode],
			inode:    inodeNumber,
			path:     strings.TrimSpace(words[path]),
		})
	}
	return all
}

// sharedMappings is valid for addresses that are mapped now: munmap does not stop.
func (t *thread) sharedMappings() []mapping {
	if t.p.shared == nil {
		for _, m := range t.mappings() {
			if m.isShared { // as the vDSO is
				t.p.shared = append(t.p.shared, m)
			}
		}
	}
	return t.p.shared
}

// mmap stops only for code and for shared memory.
func mmap(t *thread, a args) outcome {
	size := a[1].Ulong()
	flags := a[3].Uint()
	fd := a[4].FD()
	offset := a[5].Long()

	shared := flags&unix.MAP_SHARED != 0
	if shared {
		t.p.shared = nil
	}
	if flags&unix.MAP_ANONYMOUS != 0 {
		return pass
	}

	f := t.file(fd)
	defer f.close()
	switch {
	case !f.is(unix.S_IFREG):
		return pass
	case shared && f.flags()&unix.O_ACCMODE == unix.O_RDWR:
		return t.change(t.k.callOn(&f, protocol.FileCall{Kind: protocol.Map, Offset: offset, Size: int64(size)}))
	case shared || len(t.k.sitesOf(f.fd)) == 0:
		return pass
	}

	at := t.real()
	if at > 0 {
		t.patch(t.k.sitesOf(f.fd), mapping{from: pointer(at), to: pointer(at) + pointer(size), offset: uint64(offset)})
	}
	return at
}

func shmat(t *thread, _ args) outcome {
	t.p.shared = nil
	return pass
}

type fileVersion struct {
	inode
	size    int64
	changed unix.Timespec
}

func (k *kernel) sitesOf(fd int) []instruction.Site {
	var s unix.Stat_t
	tracee.Check("read a program", unix.Fstat(fd, &s))
	version := fileVersion{inodeOf(&s), s.Size, s.Ctim}
	sites, known := k.sites[version]
	if known {
		return sites
	}

	content, err := unix.Mmap(fd, 0, int(s.Size), unix.PROT_READ, unix.MAP_PRIVATE)
	if err != nil { // it is empty or not open for reading, so the program cannot map it either
		return nil
	}
	k.sites[version] = instruction.InFile(content)
	tracee.Check("munmap", unix.Munmap(content))
	return k.sites[version]
}

func (t *thread) patch(sites []instruction.Site, m mapping) {
	for _, s := range sites {
		isMapped := s.Offset >= m.offset && s.Offset+uint64(s.Size) <= m.offsetOf(m.to)
		if isMapped {
			t.Poke(m.from+pointer(s.Offset-m.offset), s.Trap())
		}
	}
}

// emulate executes an instruction that has trapped for our sake, and counts the time stamps. It reports whether that explains the signal.
func (t *thread) emulate(signal unix.Signal, stamps *int) bool {
	mayBeTrap := signal == unix.SIGSEGV || signal == unix.SIGTRAP
	if !mayBeTrap || t.Info().Code != tracee.FromKernel {
		return false
	}

	t.Load()
	k := t.k
	r := &t.Regs
	at := r.Rip
	if signal == unix.SIGTRAP { // the thread is behind the int3
		at--
	}

	var code [3]byte
	t.TryRead(pointer(at), code[:]) // zeros are none of ours
	i, found := instruction.Trapped(code)
	if !found {
		return false
	}
	r.Rip = at + uint64(i.Size)

	switch i.Kind {
	case instruction.Identify:
		answer := k.processor.CPUID(uint32(r.Rax), uint32(r.Rcx))
		for n, register := range [...]*uint64{&r.Rax, &r.Rbx, &r.Rcx, &r.Rdx} {
			*register = uint64(answer[n])
		}

	case instruction.Random:
		target := t.Register(i.Register)
		value := k.entropy.Uint64() >> (64 - 8*i.Width)
		if i.Width == 2 { // only this size keeps the rest of a register
			value |= *target &^ 0xffff
		}
		*target = value

		const arithmeticFlags, carry = 0x8d5, 1
		r.Eflags = r.Eflags&^arithmeticFlags | carry

	default:
		if i.Kind == instruction.TimeStampAndCore {
			r.Rcx = 0
		}
		*stamps++
		k.now += 100

		cycles := uint64(2 * (k.now - k.spec.Boot)) // at 2 GHz
		r.Rax = uint64(uint32(cycles))
		r.Rdx = cycles >> 32
	}
	return true
}
