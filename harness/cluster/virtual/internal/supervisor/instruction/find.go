//go:build linux && amd64

// Package instruction finds the instructions that tell a program about the real machine, and replaces them with traps.
//
// Linux cannot trap rdrand and rdseed. It traps cpuid only on some processors, and some hypervisors accept PR_SET_TSC and still let rdtsc
// through. So each file that is mapped as code is searched. Code that a program generates is not.
package instruction

import (
	"bytes"
	"debug/elf"

	"golang.org/x/arch/x86/x86asm"
)

// Kind is one of these instructions. Its value is the second byte of the opcode.
type Kind byte

const (
	TimeStamp        Kind = 0x31 // rdtsc
	TimeStampAndCore Kind = 0x01 // rdtscp
	Identify         Kind = 0xa2 // cpuid
	Random           Kind = 0xc7 // rdrand and rdseed, and rdpid, which CPUID does not offer
)

const escape, trap = 0x0f, 0xcc // the first byte of these opcodes, and int3

// Instruction is one that the supervisor executes.
type Instruction struct {
	Kind            Kind
	Size            int
	Register, Width int // of Random: the number of its target, and its bytes
}

// Site is the place of an Instruction in a file.
type Site struct {
	Offset uint64
	Instruction
}

// Trap returns the bytes that replace the beginning of the instruction. They say all that Trapped needs.
func (i Instruction) Trap() []byte {
	switch i.Kind {
	case Random:
		return []byte{trap, byte(Random), byte(i.Register | i.Width/4<<4 | (i.Size-3)<<6)}
	case TimeStampAndCore:
		return []byte{trap, byte(i.Kind), 0xf9}
	}
	return []byte{trap, byte(i.Kind)}
}

// Trapped returns the instruction for which three bytes stand, if they are a Trap or an instruction that the kernel has trapped.
func Trapped(code [3]byte) (_ Instruction, found bool) {
	switch kind := Kind(code[1]); {
	case code[0] != trap && code[0] != escape:
	case kind == TimeStamp || kind == Identify:
		return Instruction{Kind: kind, Size: 2}, true
	case kind == TimeStampAndCore && code[2] == 0xf9:
		return Instruction{Kind: kind, Size: 3}, true
	case kind == Random && code[0] == trap:
		return Instruction{Kind: kind, Size: 3 + int(code[2]>>6), Register: int(code[2] & 15), Width: 2 << (code[2] >> 4 & 3)}, true
	}
	return Instruction{}, false
}

// InFile returns the sites in a program or a library. Other files have none.
func InFile(content []byte) (sites []Site) {
	f, err := elf.NewFile(bytes.NewReader(content))
	if err != nil || f.Machine != elf.EM_X86_64 {
		return nil
	}

	search := func(offset, size uint64) {
		if offset > uint64(len(content)) || size > uint64(len(content))-offset {
			return
		}
		for _, s := range InCode(content[offset : offset+size]) {
			s.Offset += offset
			sites = append(sites, s)
		}
	}

	for _, s := range f.Sections { // a segment can also contain constants
		if s.Type == elf.SHT_PROGBITS && s.Flags&elf.SHF_EXECINSTR != 0 {
			search(s.Offset, s.Size)
		}
	}
	for _, p := range f.Progs {
		if len(f.Sections) == 0 && p.Type == elf.PT_LOAD && p.Flags&elf.PF_X != 0 {
			search(p.Off, p.Filesz)
		}
	}
	return sites
}

// InCode returns the sites in machine code.
func InCode(code []byte) (sites []Site) {
	for at := 0; ; at++ {
		next := bytes.IndexByte(code[at:], escape)
		if next < 0 {
			return sites
		}
		at += next
		if _, possible := wanted(code[at:]); possible {
			if s, found := vote(code, at); found {
				sites = append(sites, s)
			}
		}
	}
}

// wanted returns the Instruction at the beginning of the code, if it is one.
func wanted(code []byte) (i Instruction, found bool) {
	i.Width = 4
	if len(code) > 0 && (code[0] == 0x66 || code[0] == 0xf3) {
		if code[0] == 0x66 {
			i.Width = 2
		}
		i.Size++
	}

	if len(code) > i.Size && code[i.Size]&0xf0 == 0x40 { // REX
		if code[i.Size]&8 != 0 {
			i.Width = 8
		}
		i.Register = int(code[i.Size]&1) << 3
		i.Size++
	}

	rest := code[i.Size:]
	switch {
	case len(rest) < 3 || rest[0] != escape:
		return i, false
	case Kind(rest[1]) == Random:
		i.Kind = Random
		i.Size += 3
		i.Register |= int(rest[2] & 7)
		return i, rest[2] >= 0xf0
	case i.Size > 0:
		return i, false
	}
	return Trapped([3]byte(rest))
}

// vote decides whether the opcode at a place is one, and not a part of another instruction, or a table between functions. To decode a
// whole file would take seconds. But a decoder that starts at a wrong place soon falls into step, and seldom gets far in a table, so
// decoders from several earlier places vote.
func vote(code []byte, at int) (site Site, found bool) {
	const farthest, nearest, apart = 120, 30, 5
	votes := map[Site]int{}
	voters := 0
	for from := at - farthest; from < at-nearest; from += apart {
		start, arrived := decodeUntil(code, max(from, 0), at)
		if !arrived {
			continue
		}

		voters++
		if i, is := wanted(code[start:]); is {
			votes[Site{uint64(start), i}]++
		}
	}

	for s, n := range votes {
		if 3*n > 2*voters {
			return s, followedByCode(code[int(s.Offset)+s.Size:])
		}
	}
	return site, false
}

// decodeUntil goes from one place to the instruction that contains another, and returns its start. It stops at bytes that are no code.
func decodeUntil(code []byte, from, to int) (start int, arrived bool) {
	start = from
	for {
		size := length(code[start:])
		if size == 0 || start+size > to {
			return start, size != 0
		}
		start += size
	}
}

// followedByCode reports whether the next instructions, up to a jump, are plausible too.
func followedByCode(code []byte) bool {
	for range 8 {
		size := length(code)
		if size == 0 {
			return len(code) == 0
		}
		if inst, _ := x86asm.Decode(code, 64); inst.Op == x86asm.RET || inst.Op == x86asm.JMP { // length has seen the error
			return true
		}
		code = code[size:]
	}
	return true
}

// length returns the size of the first instruction, or zero for bytes that no compiler would write.
func length(code []byte) int {
	if bytes.HasPrefix(code, []byte{0xf3, escape, 0x1e}) && len(code) >= 4 { // x86asm lacks endbr64, and rdseed
		return 4
	}
	if i, is := wanted(code); is {
		return i.Size
	}

	inst, err := x86asm.Decode(code, 64)
	switch inst.Op {
	case 0, x86asm.IN, x86asm.OUT, x86asm.INSB, x86asm.INSD, x86asm.OUTSB, x86asm.OUTSD, x86asm.LRET, x86asm.IRETD, x86asm.CLI, x86asm.STI,
		x86asm.ICEBP:
		return 0
	}
	if err != nil {
		return 0
	}
	return inst.Len
}
