package faultfs

import (
	"bytes"
	"slices"
)

// fileData is the content of a file, by sector. Only the last sector may be short. The bytes of a sector never change, because a write
// replaces the sector. The present content, the durable content and the versions between them therefore share their memory, and a file
// that grows copies no bytes.
type fileData [][]byte

// zeros is the memory of the sectors that contain nothing else. Databases write many of them.
var zeros = make([]byte, SectorSize)

func (c fileData) size() int64 {
	if len(c) == 0 {
		return 0
	}
	last := len(c) - 1
	return int64(last)*SectorSize + int64(len(c[last]))
}

// resize removes bytes from the end, or adds zeros.
func (c *fileData) resize(size int64) {
	if size == c.size() {
		return
	}

	count := int((size + SectorSize - 1) / SectorSize)
	kept := min(count, len(*c))
	clear((*c)[kept:]) // frees the memory
	*c = slices.Grow((*c)[:kept], count-kept)[:count]

	for i := max(0, kept-1); i < count; i++ {
		old := (*c)[i]
		length := int(min(SectorSize, size-int64(i)*SectorSize))
		switch {
		case len(old) == 0:
			(*c)[i] = zeros[:length]
		case len(old) >= length:
			(*c)[i] = old[:length]
		default:
			(*c)[i] = slices.Concat(old, zeros[len(old):length])
		}
	}
}

// read returns the number of bytes that it has copied to b.
func (c fileData) read(b []byte, off int64) (n int) {
	for size := c.size(); n < len(b) && off < size; {
		copied := copy(b[n:], c[off/SectorSize][off%SectorSize:])
		n += copied
		off += int64(copied)
	}
	return n
}

// write fills a gap before off with zeros. Without bytes, it has no effect.
func (c *fileData) write(b []byte, off int64) {
	if end := off + int64(len(b)); len(b) > 0 && end > c.size() {
		c.resize(end)
	}

	for len(b) > 0 {
		sector := &(*c)[off/SectorSize]
		from := int(off % SectorSize)
		part := b[:min(len(b), len(*sector)-from)]
		*sector = replaced(*sector, from, part)

		b = b[len(part):]
		off += int64(len(part))
	}
}

// replaced returns a new version of a sector, which has `part` at the offset `from`.
func replaced(sector []byte, from int, part []byte) []byte {
	switch {
	case bytes.Equal(part, zeros):
		return zeros
	case len(part) == len(sector):
		return bytes.Clone(part)
	}

	sector = bytes.Clone(sector)
	copy(sector[from:], part)
	return sector
}
