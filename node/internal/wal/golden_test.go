package wal

import (
	"bytes"
	"encoding/hex"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/internal/node/faultfs"
	"raftlab/raft"
)

// golden contains the bytes of a log with one batch. If the test below fails, the format of the log has changed. Existing logs
// must stay readable: change the version in `magic`, and let Open read both formats.
const golden = `
0000004e 01 00 00 00 0000000000005a18 00000000 00000000 0000000000000000 0000000000000000
  7261667477616c01 0000000000000001 00002000 00000000
  0000000000000007 0000000000000009 0000000000005a17 0000000000000000 0000000000000000
  3132372e302e302e313a38303030 000000000000 CRC0
00000008 03 01 00 00 0000000000005a18 CRC0 00000080 0000000000000002 0000000000000000
  0000000000000007 00000000 CRC1
00000003 02 00 01 00 0000000000005a18 CRC1 00000080 0000000000000002 0000000000000001
  616263 00 CRC2
`

func TestLogFormatIsUnchanged(t *testing.T) {
	fsys := faultfs.NewMem()
	l, err := Create(fsys, dir, self, small)
	must(t, err)
	must(t, l.Append(&raft.HardState{Term: 2, Vote: 7}, []raft.Entry{{Term: 2, Index: 1, Type: raft.EntryNoop, Data: []byte("abc")}}))
	must(t, l.Sync())
	data, err := readSegment(fsys, filepath.Join(dir, segmentName(1)))
	must(t, err)

	text := strings.NewReplacer("CRC0", "4ef1d4ae", "CRC1", "6a46dc43", "CRC2", "f6b42dff").Replace(golden)
	want, err := hex.DecodeString(strings.Join(strings.Fields(text), ""))
	must(t, err)
	if got := data[:len(want)]; !bytes.Equal(got, want) {
		t.Errorf("the log file has the bytes\n%swant\n%s", hex.Dump(got), hex.Dump(want))
	}
	if rest := data[len(want):int(pageSize)]; len(bytes.TrimLeft(rest, "\x00")) > 0 {
		t.Error("the bytes after the end of the log are not all zero")
	}
	if mark, _, ok := parse(data[int(pageSize):]); !ok || mark.kind != recordMark || int(mark.synced) != len(want) || mark.index != 1 {
		t.Errorf("the sync mark is %+v; want a sync mark that reports %d durable bytes and the last index 1", mark, len(want))
	}
	if len(data) != 8192 {
		t.Errorf("the file has %d bytes, want 8192", len(data))
	}
}
