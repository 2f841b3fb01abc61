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
	t.p.shared, t.idWord, t.number = nil, 0, 0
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
	entry, code := t.Regs.Rip, tracee.Get[[tracee.CallSize]byte](t, t.Regs.Rip)
	t.Poke(entry, []byte{0x0f, 0x05}) // syscall
	t.Regs.Rip += tracee.CallSize
	t.mapLibrary()
	if t.p.command != nil { // children inherit it
		t.inject(unix.SYS_PRCTL, unix.PR_SET_TSC, unix.PR_TSC_SIGSEGV)
	}
	t.Poke(entry, code[:])
	t.Regs.Rip = entry
	for _, m := range t.mappings() {
		if !m.isCode || m.isShared || !strings.HasPrefix(m.path, "/") {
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
	at := t.Regs.Rsp + 8*(tracee.Get[uint64](t, t.Regs.Rsp)+2)
	for tracee.Get[uint64](t, at) != 0 {
		at += 8
	}
	for at += 8; ; at += 16 {
		switch entry := tracee.Get[[2]uint64](t, at); entry[0] {
		case 0:
			return
		case randomBytes:
			tracee.Put(t, entry[1], t.k.randomID())
		case library:
			tracee.Put[uint64](t, at+8, vdso.Address)
		case user, effectiveUser:
			tracee.Put(t, at+8, uint64(t.ids[ofUser].effective))
		case group, effectiveGroup:
			tracee.Put(t, at+8, uint64(t.ids[ofGroup].effective))
		}
	}
}

func (t *thread) mapLibrary() {
	const anyAccess = unix.PROT_READ | unix.PROT_WRITE | unix.PROT_EXEC
	name := t.Regs.Rsp - 16
	t.Write(name, []byte(libraryPath+"\x00"))
	fd := t.inject(unix.SYS_OPEN, name, unix.O_RDWR)
	if fd < 0 {
		tracee.Fail("%s cannot open the clock, %s: %w", t.p.program, libraryPath, unix.Errno(-fd))
	}
	at := t.inject(unix.SYS_MMAP, vdso.Address, vdso.Size, anyAccess, unix.MAP_SHARED|unix.MAP_FIXED_NOREPLACE, uint64(fd), 0)
	if at < 0 {
		tracee.Fail("%s cannot map the clock: %w", t.p.program, unix.Errno(-at))
	}
	t.inject(unix.SYS_CLOSE, uint64(fd))
}

// mapping is a line of /proc/PID/maps.
type mapping struct {
	from, to, offset uint64
	isCode, isShared bool
	object           string // device and inode
	inode            uint64
	path             string
}

func (t *thread) mappings() (all []mapping) {
	text, err := tracee.ReadFile(t.Proc("maps"))
	tracee.Check("read the mappings of a process", err)
	number := func(hex string) uint64 {
		n, err := strconv.ParseUint(hex, 16, 64)
		tracee.Check("read the mappings of a process", err)
		return n
	}
	for line := range strings.Lines(string(text)) {
		words := append(strings.SplitN(line, " ", 6), "")
		from, to, _ := strings.Cut(words[0], "-")
		inode, _ := strconv.ParseUint(words[4], 10, 64) // zero without a file
		all = append(all, mapping{
			from: number(from), to: number(to), offset: number(words[2]), isCode: words[1][2] == 'x', isShared: words[1][3] == 's',
			object: words[3] + " " + words[4], inode: inode, path: strings.TrimSpace(words[5]),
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
	shared := a[3]&unix.MAP_SHARED != 0
	if shared {
		t.p.shared = nil
	}
	if a[3]&unix.MAP_ANONYMOUS != 0 {
		return pass
	}
	f := t.file(a[4])
	defer f.close()
	if !f.is(unix.S_IFREG) {
		return pass
	}
	if shared && f.flags()&unix.O_ACCMODE == unix.O_RDWR {
		return t.change(t.k.callOn(&f, protocol.FileCall{Kind: protocol.Map, Offset: int64(a[5]), Size: int64(a[1])}))
	}
	if shared || len(t.k.sitesOf(f.fd)) == 0 {
		return pass
	}
	at := t.real()
	if at > 0 {
		t.patch(t.k.sitesOf(f.fd), mapping{from: uint64(at), to: uint64(at) + a[1], offset: a[5]})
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
		if s.Offset >= m.offset && s.Offset+uint64(s.Size) <= m.offset+m.to-m.from {
			t.Poke(m.from+s.Offset-m.offset, s.Trap())
		}
	}
}

// emulate executes an instruction that has trapped for our sake, and counts the time stamps. It reports whether that explains the signal.
func (t *thread) emulate(signal unix.Signal, stamps *int) bool {
	if signal != unix.SIGSEGV && signal != unix.SIGTRAP || t.Info().Code != tracee.FromKernel {
		return false
	}
	t.Load()
	k, r, at := t.k, &t.Regs, t.Regs.Rip
	if signal == unix.SIGTRAP {
		at--
	}
	var code [3]byte
	t.TryRead(at, code[:]) // zeros are none of ours
	i, found := instruction.Trapped(code)
	if !found {
		return false
	}
	r.Rip = at + uint64(i.Size)
	switch i.Kind {
	case instruction.Identify:
		v := k.processor.CPUID(uint32(r.Rax), uint32(r.Rcx))
		r.Rax, r.Rbx, r.Rcx, r.Rdx = uint64(v[0]), uint64(v[1]), uint64(v[2]), uint64(v[3])
	case instruction.Random:
		const arithmeticFlags, carry = 0x8d5, 1
		target, value := t.Register(i.Register), k.entropy.Uint64()>>(64-8*i.Width)
		if i.Width == 2 { // only this size keeps the rest of a register
			value |= *target &^ 0xffff
		}
		*target, r.Eflags = value, r.Eflags&^arithmeticFlags|carry
	default:
		if i.Kind == instruction.TimeStampAndCore {
			r.Rcx = 0
		}
		*stamps++
		k.now += 100
		cycles := uint64(2 * (k.now - k.spec.Boot)) // at 2 GHz
		r.Rax, r.Rdx = uint64(uint32(cycles)), cycles>>32
	}
	return true
}
