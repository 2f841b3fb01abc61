package overlay

import (
	"bytes"
	"debug/elf"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
)

// Coverage collects the blocks of code that the processes of one build with Program.Cover have executed. It reads their memory, because a
// killed program writes no profile. The formats are those in internal/coverage/defs.go and internal/coverage/rtcov of the standard library.
type Coverage struct {
	list     uint64      // address of rtcov.Meta.List, to which each package adds itself in its init function
	packages [][][]block // by the numbers of the package and of the function
}

type block struct {
	place   string // and number of statements, as in a profile
	reached bool
}

// Add adds the blocks that a process has executed. A process that has ended has no memory any more, and adds none; see Process.BeforeExit.
func (c *Coverage) Add(p *Process) error {
	if p.CountersSize == 0 {
		return nil
	}

	memory, err := os.Open(fmt.Sprintf("/proc/%d/mem", p.pid))
	if err != nil {
		return nil
	}
	defer memory.Close()

	counters := make([]byte, p.CountersSize)
	if _, err := memory.ReadAt(counters, int64(p.Counters)); err != nil {
		return nil
	}
	if err := c.readPackages(p.Executable(), memory); err != nil {
		return fmt.Errorf("cannot read which code has run: %w", err)
	}

	// Each function that has run has the number of its counters, its package and its own number in front of them.
	word := func(i int) int { return int(binary.LittleEndian.Uint32(counters[4*i:])) }
	const header = 3
	words := len(counters) / 4
	for i := 0; i+header <= words; i++ {
		count := word(i)
		pkg := word(i+1) - 1
		function := word(i + 2)
		if count == 0 {
			continue
		}

		known := pkg >= 0 && pkg < len(c.packages) && function < len(c.packages[pkg])
		if !known || count != len(c.packages[pkg][function]) || i+header+count > words {
			return errors.New("cannot read which code has run: the counters do not fit the program")
		}

		for n := range count {
			if word(i+header+n) != 0 {
				c.packages[pkg][function][n].reached = true
			}
		}
		i += header + count - 1
	}
	return nil
}

// readPackages reads the packages that no earlier process had. All processes of a build initialize them in the same order.
func (c *Coverage) readPackages(program string, memory io.ReaderAt) (err error) {
	if c.list == 0 {
		if c.list, err = addressOf(program, "internal/coverage/rtcov.Meta"); err != nil {
			return err
		}
	}

	read := func(address uint64, to any) error {
		return binary.Read(io.NewSectionReader(memory, int64(address), 1<<30), binary.LittleEndian, to)
	}
	var list struct{ First, Length uint64 }
	var entry struct { // rtcov.CovMetaBlob
		Address uint64
		Length  uint32
		_       [52]byte
	}
	if err := read(c.list, &list); err != nil {
		return err
	}

	for n := uint64(len(c.packages)); n < list.Length; n++ {
		if err := read(list.First+n*uint64(binary.Size(entry)), &entry); err != nil {
			return err
		}
		meta := make([]byte, entry.Length)
		if err := read(entry.Address, meta); err != nil {
			return err
		}
		functions, err := decodeFunctions(meta)
		if err != nil {
			return err
		}
		c.packages = append(c.packages, functions)
	}
	return nil
}

func addressOf(program, symbol string) (uint64, error) {
	file, err := elf.Open(program)
	if err != nil {
		return 0, err
	}
	defer file.Close()
	symbols, err := file.Symbols()
	if i := slices.IndexFunc(symbols, func(s elf.Symbol) bool { return s.Name == symbol }); i >= 0 {
		return symbols[i].Value, nil
	}
	return 0, errors.Join(fmt.Errorf("the program has no symbol %s", symbol), err)
}

// decodeFunctions reads the description of a package: a header, the offsets of its functions, its strings, and then the functions.
func decodeFunctions(meta []byte) (functions [][]block, err error) {
	var header struct { // coverage.MetaSymbolHeader
		_         [40]byte
		Functions uint32
	}
	in := bytes.NewBuffer(meta)
	err = binary.Read(in, binary.LittleEndian, &header)
	number := func() (n uint64) {
		if err == nil {
			n, err = binary.ReadUvarint(in)
		}
		return n
	}

	in.Next(4 * int(header.Functions))
	names := map[uint64]string{}
	nameCount := number()
	for i := uint64(0); i < nameCount && err == nil; i++ {
		names[i] = string(in.Next(int(uint32(number()))))
	}

	for len(functions) < int(header.Functions) && err == nil {
		count := number()
		number() // the name of the function
		file := names[number()]
		var blocks []block
		for uint64(len(blocks)) < count && err == nil {
			blocks = append(blocks, block{place: fmt.Sprintf("%s:%d.%d,%d.%d %d", file, number(), number(), number(), number(), number())})
		}
		number() // whether it is a literal
		functions = append(functions, blocks)
	}
	return functions, err
}

// Profile returns all blocks in the format of go test -coverprofile, or nil if no process had counters.
func (c *Coverage) Profile() []byte {
	if len(c.packages) == 0 {
		return nil
	}
	text := []byte("mode: set\n")
	for _, b := range slices.Concat(slices.Concat(c.packages...)...) {
		count := " 0\n"
		if b.reached {
			count = " 1\n"
		}
		text = append(append(text, b.place...), count...)
	}
	return text
}
