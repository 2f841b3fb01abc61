package overlay

import (
	"encoding/binary"
	"fmt"
	"os"
)

// Block names a block of code in a program that was built with Program.Cover. The numbers are the same in each run of that build.
type Block struct{ Package, Function, Number uint32 }

// Reached calls visit for each block that the process has executed. It reads the counters from the memory of the process, because a killed
// program writes no profile. Each function that has run has the number of its counters, its package and its own number in front of them
// (internal/coverage/defs.go).
func (p *Process) Reached(visit func(Block)) error {
	if p.CountersSize == 0 {
		return nil
	}
	memory, err := os.Open(fmt.Sprintf("/proc/%d/mem", p.pid))
	if err != nil {
		return err
	}
	defer memory.Close()
	counters := make([]byte, p.CountersSize)
	if _, err := memory.ReadAt(counters, int64(p.Counters)); err != nil {
		return err
	}
	word := func(i uint32) uint32 { return binary.LittleEndian.Uint32(counters[4*i:]) }
	const header = 3
	for i, words := uint32(0), uint32(len(counters)/4); i+header <= words; i++ {
		count := word(i)
		if count == 0 {
			continue
		}
		for number := range min(count, words-i-header) {
			if word(i+header+number) != 0 {
				visit(Block{word(i + 1), word(i + 2), number})
			}
		}
		i += header + count - 1
	}
	return nil
}
