//go:build linux && amd64

// Package vdso replaces the library through which programs read the clock without a system call (vdso(7)).
//
// The real one would show the real time, and a stop at each reading would cost too much. So the supervisor writes a small shared object,
// maps it into each program, and names it in the auxiliary vector. Its functions read a Clock in shared memory, which the supervisor sets
// before a thread runs.
package vdso

import (
	"debug/elf"
	"unsafe"

	"raftlab/harness/cluster/virtual/internal/supervisor/tracee"
)

// Each program has the library at this Address. Its first page is code, and its second the Clock.
const Address, Size = 0x6ffe00000000, 2 * pageSize

const pageSize = 4096

// Clock is shared by the supervisor and all programs of a service. Its fields are known to functions.s.
type Clock struct {
	Monotonic int64  // nanoseconds; each read adds 100
	Wall      int64  // the difference of the wall clock to Monotonic
	Budget    int64  // of reads; when it is used up, they are system calls, so that a loop around the clock reaches the supervisor
	WallReads uint64 // so far
}

const functionSize = 256

// functions returns the code of clock_gettime, gettimeofday, time and getcpu.
func functions() (a, b, c, d *[functionSize]byte)

// Write fills the memory with the library.
func Write(memory []byte) *Clock {
	// The offsets of the parts of the file (elf(5)).
	const (
		headers  = 64
		dynamic  = 256
		hash     = 512
		symbols  = 640
		versions = 800
		version  = 832
		names    = 1024
		code     = 2048
	)

	const soname, versionName, versionHash = 1, 17, 0x3ae75f6 // two offsets in the text, and the hash of the second name
	text := "\x00linux-vdso.so.1\x00LINUX_2.6\x00"
	table := []elf.Sym64{{}}

	a, b, c, d := functions()
	bodies := []*[functionSize]byte{a, b, c, d}
	for i, name := range []string{"clock_gettime", "gettimeofday", "time", "getcpu"} {
		at := code + functionSize*i
		table = append(table, elf.Sym64{
			Name: uint32(len(text)), Info: elf.ST_INFO(elf.STB_GLOBAL, elf.STT_FUNC), Shndx: 1, Value: uint64(at), Size: functionSize,
		})
		text += "__vdso_" + name + "\x00"
		copy(memory[at:], bodies[i][:])
	}

	copy(memory, tracee.Bytes(elf.Header64{
		Ident: [16]byte{0x7f, 'E', 'L', 'F', byte(elf.ELFCLASS64), byte(elf.ELFDATA2LSB), byte(elf.EV_CURRENT)},
		Type:  uint16(elf.ET_DYN), Machine: uint16(elf.EM_X86_64), Version: 1, Phoff: headers, Ehsize: 64, Phentsize: 56, Phnum: 2,
	}))
	copy(memory[headers:], tracee.Bytes(
		elf.Prog64{Type: uint32(elf.PT_LOAD), Flags: uint32(elf.PF_R | elf.PF_X), Filesz: pageSize, Memsz: pageSize, Align: pageSize},
		elf.Prog64{Type: uint32(elf.PT_DYNAMIC), Flags: uint32(elf.PF_R), Off: dynamic, Vaddr: dynamic, Filesz: 160, Memsz: 160, Align: 8},
	))

	copy(memory[dynamic:], tracee.Bytes(
		elf.DT_HASH, hash, elf.DT_SYMTAB, symbols, elf.DT_STRTAB, names, elf.DT_STRSZ, elf.DynTag(len(text)), elf.DT_SYMENT, elf.Sym64Size,
		elf.DT_SONAME, soname, elf.DT_VERSYM, versions, elf.DT_VERDEF, version, elf.DT_VERDEFNUM, 1,
	))
	copy(memory[versions:], tracee.Bytes[uint16](0, 2, 2, 2, 2))                                 // each symbol has version number 2
	copy(memory[version:], tracee.Bytes[uint32](1, 1<<16|2, versionHash, 20, 0, versionName, 0)) // an Elf64_Verdef, and its Elf64_Verdaux
	copy(memory[hash:], tracee.Bytes[uint32](1, 5, 1, 0, 2, 3, 4, 0))                            // one bucket, whose chain has all symbols
	copy(memory[symbols:], tracee.Bytes(table...))
	copy(memory[names:], text)

	return (*Clock)(unsafe.Pointer(&memory[pageSize]))
}
