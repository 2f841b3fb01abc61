// Package bcj is a branch converter, which makes machine code compress better. An instruction names its target by the distance, so two
// calls of one function differ. With the position of the target in place of the distance, they are equal.
package bcj

import (
	"bytes"
	"debug/elf"
	"encoding/binary"
)

// direction is the factor by which the position of an instruction is added to its operand. The sum wraps around, so it can be undone.
type direction uint32

const (
	toPosition direction = 1
	toDistance direction = 1<<32 - 1 // -1
)

// Encode converts the code of an ELF program for amd64 or arm64 in place. It leaves other data as it is.
func Encode(program []byte) { convert(program, toPosition) }

// Decode undoes Encode.
func Decode(program []byte) { convert(program, toDistance) }

func convert(program []byte, d direction) {
	file, err := elf.NewFile(bytes.NewReader(program))
	if err != nil {
		return
	}
	text := file.Section(".text")
	if text == nil {
		return
	}

	code := program[text.Offset:][:text.Size]
	switch file.Machine {
	case elf.EM_X86_64:
		convertAMD64(code, d)
	case elf.EM_AARCH64:
		convertARM64(code, d)
	}
}

// convertAMD64 does not know where instructions begin, so it takes some other bytes for them. That does no harm: it decides only by
// bytes that it never changes, and so both directions find the same operands. The encodings are those of volume 2 of Intel's manual.
func convertAMD64(code []byte, d direction) {
	const longest = 6

	for at := 0; at+longest <= len(code); at++ {
		isCall := code[at] == 0xe8
		isLEAFromRIP := code[at] == 0x8d && code[at+1]&0xc7 == 0x05
		if !isCall && !isLEAFromRIP {
			continue
		}
		if isLEAFromRIP {
			at++ // the byte ModR/M
		}

		operand := code[at+1:]
		binary.LittleEndian.PutUint32(operand, binary.LittleEndian.Uint32(operand)+uint32(d)*uint32(at))
		at += 4
	}
}

// convertARM64 follows the encodings of BL and ADRP in the Arm Architecture Reference Manual.
func convertARM64(code []byte, d direction) {
	const (
		words     = 1<<26 - 1 // the operand of BL
		lowPages  = 3 << 29   // the operand of ADRP has two parts
		highPages = (1<<19 - 1) << 5
	)

	for at := 0; at+4 <= len(code); at += 4 {
		instruction := binary.LittleEndian.Uint32(code[at:])
		isBL := instruction&^words == 0x94000000
		isADRP := instruction&0x9f000000 == 0x90000000

		switch {
		case isBL:
			target := instruction + uint32(d)*uint32(at/4)
			instruction = instruction&^words | target&words
		case isADRP:
			page := instruction&highPages>>3 | instruction&lowPages>>29
			page += uint32(d) * uint32(at/4096)
			instruction = instruction&^(highPages|lowPages) | page<<3&highPages | page<<29&lowPages
		}
		binary.LittleEndian.PutUint32(code[at:], instruction)
	}
}
