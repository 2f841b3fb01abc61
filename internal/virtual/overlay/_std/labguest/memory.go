package labguest

import (
	"cmp"
	"math"
	"slices"
	"syscall"

	"labguest/wire"
)

const pageSize = 4096

// mapping is memory that shows a part of a file, and whose msync makes that part durable. Linux treats a shared mapping as a private one if
// its file is not open for writing (do_mmap in mm/mmap.c), and an msync of a private mapping does nothing (mm/msync.c).
type mapping struct {
	from, to uintptr
	offset   int64 // in the file
	number   int   // the parts of a mapping share it
}

var (
	mappings    []mapping
	lastMapping int
)

// within returns the part of the mapping between two addresses, if there is one.
func (m mapping) within(from, to uintptr) (mapping, bool) {
	from, to = max(from, m.from), min(to, m.to)
	return mapping{from, to, m.offset + int64(from-m.from), m.number}, from < to
}

func mappingsWithin(from, to uintptr) (parts []mapping) {
	for _, m := range mappings {
		if part, found := m.within(from, to); found {
			parts = append(parts, part)
		}
	}
	return parts
}

func unmap(from, to uintptr) {
	mappings = append(mappingsWithin(0, from), mappingsWithin(to, math.MaxUint64)...)
}

func pages(size uintptr) uintptr { return (size + pageSize - 1) &^ (pageSize - 1) }

func memoryCall(c *request) (uintptr, errno) {
	const remove = 9 // MADV_REMOVE
	from, to := c.Arg(0), c.Arg(0)+pages(c.Arg(1))
	f := files[int(int32(c.Arg(4)))]
	switch {
	case c.Trap == syscall.SYS_MSYNC:
		return 0, msync(from, to, c.Arg(2))
	case c.Trap == syscall.SYS_MADVISE && c.Arg(2) == remove && mappingsWithin(from, to) != nil:
		return refuse("MADV_REMOVE for a file", syscall.EOPNOTSUPP)
	case c.Trap == syscall.SYS_MMAP && f != nil && f.kind == zeros:
		c.Set(3, c.Arg(3)|syscall.MAP_ANON)
	}
	address, err := c.Do()
	if err != 0 {
		return 0, err
	}
	writable := int64(c.Arg(2) & syscall.PROT_WRITE / syscall.PROT_WRITE)
	switch c.Trap {
	case syscall.SYS_MUNMAP:
		unmap(from, to)
	case syscall.SYS_MREMAP:
		moved := mappingsWithin(from, from+pageSize)
		unmap(from, to)
		unmap(address, address+pages(c.Arg(2)))
		for _, m := range moved {
			m.from, m.to = address, address+pages(c.Arg(2))
			mappings = append(mappings, m)
		}
	case syscall.SYS_MPROTECT:
		for _, m := range mappingsWithin(from, to) {
			ask(wire.Message{Op: wire.Map, A: int64(m.number), B: writable})
		}
	case syscall.SYS_MMAP:
		unmap(address, address+pages(c.Arg(1)))
		if f != nil && f.kind == stored && f.writable() && c.Arg(3)&(syscall.MAP_SHARED|syscall.MAP_ANON) == syscall.MAP_SHARED {
			lastMapping++
			mappings = append(mappings, mapping{address, address + pages(c.Arg(1)), int64(c.Arg(5)), lastMapping})
			ask(wire.Message{Op: wire.Map, ID: f.fd, A: int64(lastMapping), B: writable})
		}
	}
	return address, 0
}

func msync(from, to, flags uintptr) errno {
	if flags&syscall.MS_SYNC != 0 && flags&syscall.MS_ASYNC != 0 {
		return syscall.EINVAL
	}
	// Without MS_SYNC, the kernel only checks the arguments. It syncs the mappings in a range with gaps, and then reports the gaps.
	_, err := kernel(syscall.SYS_MSYNC, from, to-from, flags&^syscall.MS_SYNC)
	if err != 0 && err != syscall.ENOMEM || flags&syscall.MS_SYNC == 0 {
		return err
	}
	parts := mappingsWithin(from, to)
	slices.SortFunc(parts, func(a, b mapping) int {
		return cmp.Or(cmp.Compare(a.number, b.number), cmp.Compare(a.offset, b.offset))
	})
	for _, m := range parts {
		span := wire.Span(m.offset, m.offset+int64(m.to-m.from))
		if err := sync(wire.Message{Op: wire.Sync, A: -int64(m.number), Data: span}); err != 0 {
			return err
		}
	}
	return err
}
