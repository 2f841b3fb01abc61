package disk

import (
	"errors"
	"syscall"
	"testing"

	"raftlab/internal/disk/blocks"
	"raftlab/internal/harness/control"
	"raftlab/internal/virtual/wire"
)

func TestAFullDiskAcceptsWritesExactlyWhereSpaceIsReserved(t *testing.T) {
	const block = blocks.Size
	reserve := wire.Message{Op: wire.Allocate, A: 4 * block, Data: wire.Span(0, 4*block)}
	keepSize := wire.Message{Op: wire.Allocate, Data: wire.Span(0, 4*block)}
	fill := wire.Message{Op: wire.Write, Data: make([]byte, 4*block)}
	zero := wire.Message{Op: wire.Zero, A: block - 1, B: 3*block - 1}
	punch := zero
	punch.Data = wire.Span(zero.A, zero.B)
	truncate := func(size int64) wire.Message { return wire.Message{Op: wire.Truncate, A: size} }

	for _, c := range []struct {
		name  string
		calls []wire.Message
		want  string // for each block: + if it accepts a write
	}{
		{"a reservation", []wire.Message{reserve}, "++++-"},
		{"a reservation after the end", []wire.Message{keepSize}, "++++-"},
		{"a sparse file", []wire.Message{truncate(4 * block)}, "-----"},
		{"a shorter file", []wire.Message{reserve, truncate(block + 1)}, "++---"},
		{"a longer file", []wire.Message{keepSize, truncate(5 * block)}, "++++-"},
		{"a truncation to the same size", []wire.Message{keepSize, truncate(0)}, "-----"},
		{"written blocks", []wire.Message{fill}, "++++-"},
		{"a zeroed range", []wire.Message{reserve, zero}, "++++-"},
		{"a hole in a reservation", []wire.Message{reserve, punch}, "+-++-"},
		{"a hole in written blocks", []wire.Message{fill, punch}, "+-++-"},
		{"a hole that is reserved again", []wire.Message{fill, punch, reserve}, "++++-"},
	} {
		d := newDisk()
		start := func(creates int64) *Tree {
			tree, err := d.Mount(Owner{}).Tree(t.TempDir(), nil, func(err error) { t.Error(err) })
			must(t, err)
			must(t, tree.Call(wire.Message{Op: wire.Open, A: creates, B: 0o600, Data: []byte("/log")}, 1, nil))
			return tree
		}

		tree := start(1)
		for _, call := range c.calls {
			must(t, tree.Call(call, 1, nil))
		}
		tree.End(func() {})

		tree = start(0)
		must(t, d.Set(control.Disk{Full: true}))
		got := ""
		for n := range int64(len(c.want)) {
			switch err := tree.Call(wire.Message{Op: wire.Write, A: n * block, Data: make([]byte, block)}, 1, nil); {
			case err == nil:
				got += "+"
			case errors.Is(err, syscall.ENOSPC):
				got += "-"
			}
		}
		if got != c.want {
			t.Errorf("%s: the blocks are %s, want %s", c.name, got, c.want)
		}
	}
}
