package disk

import (
	"math/rand/v2"
	"testing"

	"raftlab/internal/disk/blocks"
	"raftlab/internal/node/faultfs"
	"raftlab/internal/virtual/wire"
)

func TestASyncOfALogSavesAnEarlierRenameExactlyIfExt4JournalsItsChange(t *testing.T) {
	const block = blocks.Size
	write := func(at int64) wire.Message {
		return wire.Message{Op: wire.Write, A: at * block, Data: []byte("record")}
	}
	zeros := wire.Message{Op: wire.Write, Data: make([]byte, 4*block)}
	reserve := wire.Message{Op: wire.Allocate, A: 4 * block, Data: wire.Span(0, 4*block)}

	for _, c := range []struct {
		name                 string
		before               []wire.Message
		after                wire.Message
		byFdatasync, byFsync bool
	}{
		{"nothing", []wire.Message{zeros}, wire.Message{Op: wire.Close, ID: 1}, false, false},
		{"an overwrite", []wire.Message{zeros}, write(1), false, true},
		{"a new mode", []wire.Message{zeros}, wire.Message{Op: wire.Chmod, A: 0o644, Data: []byte("/log")}, false, true},
		{"an append", []wire.Message{zeros}, write(4), true, true},
		{"a write into reserved space", []wire.Message{reserve, write(3)}, write(1), true, true},
		{"a write into a hole", []wire.Message{write(3)}, write(1), true, true},
		{"a reservation after the end", []wire.Message{zeros}, wire.Message{Op: wire.Allocate, Data: wire.Span(0, 8*block)}, true, true},
		{"a punched hole", []wire.Message{zeros}, wire.Message{Op: wire.Zero, B: block, Data: wire.Span(0, block)}, true, true},
	} {
		isKept := func(kind int64, journal bool) bool {
			p := newProgram(t)
			for _, m := range c.before {
				must(t, p.call(m))
			}
			must(t, p.create(1, "/snapshot.tmp"))
			p.mem.WriteBack()

			must(t, p.call(wire.Message{Op: wire.Rename, Data: []byte("/snapshot.tmp\x00/snapshot")}))
			must(t, p.call(c.after))
			must(t, p.EndSync(p.BeginSync(wire.Message{Op: wire.Sync, B: kind}, nil)))
			return p.mem.CutPower(faultfs.PowerCut{Journal: journal}, rand.New(rand.NewPCG(1, 1))).Names == 0
		}

		byFdatasync, byFsync, byPOSIX := isKept(0, true), isKept(wire.FullSync, true), isKept(wire.FullSync, false)
		if byFdatasync != c.byFdatasync || byFsync != c.byFsync || byPOSIX {
			t.Errorf("%s: the rename is kept by fdatasync: %t, by fsync: %t, without a journal: %t", c.name, byFdatasync, byFsync, byPOSIX)
		}
	}
}
