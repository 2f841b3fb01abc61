package wal

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"raftlab/internal/node/faultfs"
	"raftlab/internal/testenv"
	"raftlab/raft"
)

// The test simulates a power loss during the last write, with every mixture of old and new sectors. It also damages each byte of
// this write in turn. Open must always succeed, and return each batch completely or not at all.
func TestTornWriteNeverPreventsAStart(t *testing.T) {
	testenv.Long(t)
	fsys := faultfs.NewMem()
	l, err := Create(fsys, dir, self, small)
	must(t, err)
	must(t, l.Append(&raft.HardState{Term: 1, Vote: 7}, entries(1, 1, "synced", "synced too")))
	must(t, l.Sync())
	before := snapshot(t, fsys)
	must(t, l.Append(&raft.HardState{Term: 2}, entries(2, 2, strings.Repeat("torn", 100), strings.Repeat("two", 200), "x", strings.Repeat("y", 900))))
	must(t, l.Append(nil, entries(2, 6, "in a second batch")))
	must(t, l.write())
	file := segmentName(1)
	old, new := before[file], snapshot(t, fsys)[file]

	check := func(what string, data []byte) {
		t.Helper()
		fsys := before.diskWith(t, file, data)
		l, got, err := Open(fsys, dir, small)
		if err != nil {
			t.Fatalf("%s: Open returns the error %v, want none", what, err)
		}
		if n := len(got.Entries); n != 2 && n != 5 && n != 6 || (n == 2) != (got.HardState.Term == 1) || got.Entries[0].Term != 1 {
			t.Fatalf("%s: Open returns only a part of a batch: %+v", what, got)
		}
		// The log writes new entries over the torn write. The next Open must find no part of the torn write.
		es := entries(5, raft.Index(len(got.Entries)+1), "after")
		must(t, l.Append(nil, es))
		must(t, l.Sync())
		must(t, l.lock.Close())
		_, again, err := Open(fsys, dir, small)
		if err != nil || again.Torn != 0 {
			t.Fatalf("%s: after new entries have replaced the torn write, Open removes %d bytes (want 0) and returns the error %v (want none)", what, again.Torn, err)
		}
		if diff := cmp.Diff(append(got.Entries, es...), again.Entries); diff != "" {
			t.Fatalf("%s: the reopened log must contain the recovered entries and then the new entries (-want +got):\n%s", what, diff)
		}
	}
	var changed []int
	for s := 0; s < len(new); s += faultfs.SectorSize {
		if !bytes.Equal(old[s:s+faultfs.SectorSize], new[s:s+faultfs.SectorSize]) {
			changed = append(changed, s)
		}
	}
	if len(changed) < 5 {
		t.Fatalf("the last write changed only the sectors %v; want at least 5", changed)
	}
	for mask := range 1 << len(changed) {
		data := bytes.Clone(old)
		for i, s := range changed {
			if mask>>i&1 == 1 {
				copy(data[s:s+faultfs.SectorSize], new[s:])
			}
		}
		check(fmt.Sprintf("sectors %b", mask), data)
	}
	for at := int(l.synced); at < len(new); at++ {
		if at > int(l.end)+64 && at < 4096-64 || at > 4096+64 {
			continue
		}
		data := bytes.Clone(new)
		clear(data[at:])
		check(fmt.Sprint("zero from ", at), data)
		data = bytes.Clone(new)
		data[at] ^= 0x10
		check(fmt.Sprint("flip at ", at), data)
	}
}

// After a torn write, Open searches the rest of the file for records. A client may have stored a value that looks like a record. Open
// must ignore this value.
func TestOpenDoesNotMistakeAStoredValueForARecord(t *testing.T) {
	fsys := faultfs.NewMem()
	l, err := Create(fsys, dir, self, small)
	must(t, err)
	fake := record{kind: recordMark, segment: segmentID(0, 1), synced: 4000} // salt 0, because a client cannot know the real salt
	value, _ := fake.append(nil)
	must(t, l.Append(nil, entries(1, 1, strings.Repeat(string(value), 20))))
	must(t, l.write())
	disk := snapshot(t, fsys)
	data := disk[segmentName(1)]
	data[l.synced] ^= 1
	_, r, err := Open(disk.diskWith(t, segmentName(1), data), dir, small)
	if err != nil || r.Torn == 0 || len(r.Entries) != 0 {
		t.Fatalf("Open returned %+v and the error %v, want no entries, no error, and Torn greater than 0", r, err)
	}
}
