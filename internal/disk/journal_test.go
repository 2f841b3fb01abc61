//go:build linux

package disk

import (
	"os"
	"path/filepath"
	"testing"

	"raftlab/internal/disk/blocks"
	"raftlab/internal/disk/diskfault"
)

func TestASyncOfALogSavesAnEarlierRenameExactlyIfExt4JournalsItsChange(t *testing.T) {
	const block = blocks.Size
	type call func(d *Disk, log *os.File) error
	write := func(at int64, data []byte) call {
		return func(d *Disk, log *os.File) error {
			_, err := d.Write(log, data, at*block)
			return err
		}
	}
	record := []byte("record")
	zeros := write(0, make([]byte, 4*block))
	reserve := func(d *Disk, log *os.File) error { return d.Reserve(log, 0, 8*block, false) }
	reserveBehind := func(d *Disk, log *os.File) error { return d.Reserve(log, 0, 8*block, true) }
	rename := func(d *Disk, _ *os.File) error { return d.Rename(d.Files(), "log", d.Files(), "old") }

	for _, c := range []struct {
		name                 string
		before, after        call
		byFdatasync, byFsync bool
	}{
		{"nothing", zeros, write(0, nil), false, false},
		{"an overwrite", zeros, write(1, record), false, true},
		{"a rename of the log", zeros, rename, false, true},
		{"an append", zeros, write(4, record), true, true},
		{"a write into reserved space", reserve, write(1, record), true, true},
		{"a write into a hole", write(3, record), write(1, record), true, true},
		{"a reservation after the end", zeros, reserveBehind, true, true},
	} {
		isKept := func(kind syncKind, journal bool) bool {
			d := open(t)
			var log *os.File
			must(t, d.Create(d.Files(), "log", func() (err error) { log, err = os.Create(filepath.Join(d.Files(), "log")); return err }))
			defer log.Close()
			must(t, c.before(d, log))
			d.create(t, "snapshot.tmp")
			must(t, d.writeBackNow())

			must(t, d.Rename(d.Files(), "snapshot.tmp", d.Files(), "snapshot"))
			must(t, c.after(d, log))
			must(t, d.sync(log, kind))
			must(t, d.Cut(diskfault.PowerCut{Keep: "none", Journal: journal}))

			_, lost := os.Stat(filepath.Join(d.Files(), "snapshot"))
			return lost == nil
		}

		byFdatasync, byFsync, byPOSIX := isKept(dataSync, true), isKept(fullSync, true), isKept(fullSync, false)
		if byFdatasync != c.byFdatasync || byFsync != c.byFsync || byPOSIX {
			t.Errorf("%s: the rename is kept by fdatasync: %t, by fsync: %t, without a journal: %t", c.name, byFdatasync, byFsync, byPOSIX)
		}
	}
}
