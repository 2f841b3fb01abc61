package wal

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"raftlab/internal/node/faultfs"
	"raftlab/internal/testenv"
	"raftlab/node/storage/vfs"
	"raftlab/raft"
)

var allPairs = flag.Bool("all-pairs", false, "flip every bit of every byte, and test all pairs of faults in two files (takes minutes)")

// mini makes a log of 384 bytes with pages of 64 bytes, so that the test can damage every byte.
var mini = Sizes{Segment: 1 << 20, Chunk: 384, page: 64}

// The test damages a tiny log with two faults at once, and compares the result of Open with a model that knows the undamaged
// files. A fault cuts the file, zeros the rest of a page, zeros a byte or flips a bit. The test tries every pair of faults at
// every pair of bytes.
//
// By default, the test flips one bit of each byte. For a log of two files, it tests only every 11th pair. With -all-pairs, the test
// flips every bit and tests all pairs.
func TestEveryPairOfFaults(t *testing.T) {
	testenv.Long(t)
	for _, c := range []struct {
		name  string
		write func(*testing.T) *tinyLog
		every int // 11 means that the test checks only every 11th pair, unless -all-pairs is set
	}{
		{"synced", func(t *testing.T) *tinyLog { return writeTiny(t, mini, true) }, 1},
		{"last batch not synced", func(t *testing.T) *tinyLog { return writeTiny(t, mini, false) }, 1},
		{"two files", func(t *testing.T) *tinyLog {
			return writeTiny(t, Sizes{Segment: 200, Chunk: 384, page: 64}, true)
		}, 11},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			l := c.write(t)
			every := c.every
			if *allPairs {
				every = 1
			}
			l.pairs(t, every)
		})
	}
}

func (l *tinyLog) pairs(t *testing.T, every int) {
	faults := l.faults()
	files := make([][]byte, len(l.files))
	met := map[string]int{}
	n := 0
	for i, one := range faults {
		for _, two := range faults[i:] {
			if n++; n%every != 0 {
				continue
			}
			for k := range files {
				files[k] = append(files[k][:0], l.files[k]...)
			}
			one.do(files)
			two.do(files)
			got, err := read(files)
			want := l.model(files)
			if wrong := want.differs(got, err); wrong != "" {
				t.Fatalf("Open returns a wrong result for a log with %v and %v: %s", one, two, wrong)
			}
			met[want.says]++
		}
	}
	t.Logf("%d single faults; expected results of the pairs: %v", len(faults), met)
	for _, outcome := range []string{"refused", "whole", "cut"} {
		if met[outcome] == 0 {
			t.Errorf("the test must include pairs for which the model expects the result %q, but it had none", outcome)
		}
	}
}

type fault struct {
	kind     string
	file, at int
	bit      int
}

func (f fault) String() string {
	return fmt.Sprintf("fault %q at byte %d of file %d (bit %d)", f.kind, f.at, f.file+1, f.bit)
}

func (f fault) do(files [][]byte) {
	b := files[f.file]
	if f.at >= len(b) { // the first fault has removed this byte
		return
	}
	switch f.kind {
	case "cut":
		files[f.file] = b[:f.at]
	case "tear":
		clear(b[f.at:min(f.at/int(mini.page)*int(mini.page)+int(mini.page), len(b))])
	case "zero":
		b[f.at] = 0
	default:
		b[f.at] ^= 1 << f.bit
	}
}

// faults returns all faults that change a file, in the order of their offsets.
func (l *tinyLog) faults() []fault {
	var all []fault
	for k, data := range l.files {
		for at := range data {
			list := []fault{{kind: "cut", file: k, at: at}, {kind: "tear", file: k, at: at}, {kind: "zero", file: k, at: at}}
			for bit := range 8 {
				if *allPairs || bit == at*5%8 {
					list = append(list, fault{"flip", k, at, bit})
				}
			}
			for _, f := range list {
				files := make([][]byte, len(l.files))
				files[k] = bytes.Clone(data)
				if f.do(files); !bytes.Equal(files[k], data) {
					all = append(all, f)
				}
			}
		}
	}
	return all
}

// tinyLog is an undamaged log with the positions of its records.
type tinyLog struct {
	files [][]byte
	spans [][]span // the records of each file in order, the sync mark last
	// states maps the end of each batch to the content of the log at that time. The end is given as the index in `files` and
	// the offset in that file.
	states map[[2]int]Recovered
}

type span struct {
	from, to int
	record
}

// writeTiny writes two batches. The first has a term, a vote and entry 1; the second has entry 2. If synced is false, the
// second batch is written but not fsynced.
func writeTiny(t *testing.T, o Sizes, synced bool) *tinyLog {
	t.Helper()
	fsys := faultfs.NewMem()
	l, err := Create(fsys, dir, Identity{ID: 7, Cluster: 9, Address: "a", Salt: 0x5a17}, o)
	must(t, err)
	tiny := &tinyLog{states: map[[2]int]Recovered{}}
	holds := Recovered{Identity: l.Identity()}
	note := func() { tiny.states[[2]int{int(l.head.number) - 1, int(l.end)}] = holds }
	note()
	holds.HardState, holds.Entries = raft.HardState{Term: 1, Vote: 7}, entries(1, 1, "a")
	must(t, l.Append(&holds.HardState, holds.Entries))
	must(t, l.Sync())
	note()
	holds.Entries = entries(1, 1, "a", "bc")
	must(t, l.Append(nil, holds.Entries[1:]))
	if must(t, l.write()); synced {
		must(t, l.file.Sync())
		l.synced = l.end
		must(t, l.writeMark())
	}
	note()
	must(t, l.lock.Close())
	disk := snapshot(t, fsys)
	for number := 1; number <= len(disk); number++ {
		data := disk[segmentName(uint64(number))]
		tiny.files = append(tiny.files, data)
		tiny.spans = append(tiny.spans, records(data))
	}
	return tiny
}

func records(data []byte) []span {
	var all []span
	for at := 0; at < len(data); {
		r, size, ok := parse(data[at:])
		if !ok {
			at += recordAlign
			continue
		}
		all = append(all, span{at, at + size, r})
		at += size
	}
	return all
}

// expectation is the correct result of Open for damaged files.
type expectation struct {
	says  string     // whole: nothing is lost; cut: an unfinished batch is removed; refused: Open returns a CorruptError
	holds Recovered  // the content that Open must return, unless says is refused
	torn  bool       // Open must report the removed bytes in Torn, because they are not all zero
	entry raft.Index // entry that the CorruptError must name; zero if it may name any entry
}

// model computes the expected result from the undamaged files.
func (l *tinyLog) model(files [][]byte) expectation {
	last := len(files) - 1
	for k, data := range files {
		whole := 0 // offset at which the last complete batch ends
		for _, s := range l.spans[k] {
			hit := s.to > len(data) || !bytes.Equal(data[s.from:s.to], l.files[k][s.from:s.to])
			switch {
			case s.kind == recordMark || s.kind == recordSeal:
			case hit && (k < last || s.kind == recordSegment):
				// The header of the next file proves that the whole damaged file was durable. A damaged header was durable too,
				// because a file gets its final name only after its header is durable.
				return expectation{says: "refused", entry: s.entryIndex()}
			case hit:
				return l.tail(k, data, whole, s)
			case !s.more:
				whole = s.to
			}
		}
		if k == last && len(data) < len(l.files[k]) {
			return expectation{says: "refused"} // the file is shorter than when it was created
		}
		if k == last {
			return expectation{says: "whole", holds: l.states[[2]int{k, whole}]}
		}
	}
	panic("no file")
}

// tail computes the expected result if the first damaged record is in the last file. If a later record proves that the damaged
// one was durable, Open must refuse the log. Otherwise the last write was torn, and Open must remove it.
func (l *tinyLog) tail(k int, data []byte, whole int, first span) expectation {
	refused := expectation{says: "refused", entry: first.entryIndex()}
	if len(data) < len(l.files[k]) {
		return refused
	}
	end := whole
	for _, s := range l.spans[k] {
		if s.from > first.from && bytes.Equal(data[s.from:s.to], l.files[k][s.from:s.to]) && int(s.synced) > whole {
			return refused
		}
		if s.kind != recordMark {
			end = s.to
		}
	}
	return expectation{says: "cut", holds: l.states[[2]int{k, whole}], torn: len(bytes.Trim(data[whole:end], "\x00")) > 0}
}

func (s span) entryIndex() raft.Index {
	if s.kind == recordEntry {
		return raft.Index(s.index)
	}
	return 0
}

// differs describes the difference between the expected and the real result, or returns an empty string if they are equal.
func (want expectation) differs(got Recovered, err error) string {
	var corrupt *CorruptError
	switch {
	case want.says == "refused" && !errors.As(err, &corrupt):
		return fmt.Sprintf("want a CorruptError, got %+v, %v", got, err)
	case want.says == "refused":
		if i := want.entry; i != 0 && (i < corrupt.First || !corrupt.Rest && i > corrupt.Last) {
			return fmt.Sprintf("entry %d is damaged, but the error does not name it: %v", i, err)
		}
		return ""
	case err != nil:
		return fmt.Sprintf("Open must accept this log, but returned the error %v", err)
	case want.torn && got.Torn == 0:
		return "an unfinished batch was removed, but Torn is zero"
	}
	if got.Torn = 0; !equal(want.holds, got) {
		return cmp.Diff(want.holds, got)
	}
	return ""
}

// read reads the files like Open, but repairs nothing.
func read(files [][]byte) (Recovered, error) {
	s := scan{page: mini.page}
	numbers := make([]uint64, len(files))
	for k := range files {
		numbers[k] = uint64(k) + 1
	}
	t, err := s.readDirectory(inMemory{files: files}, "", numbers)
	if err != nil {
		return Recovered{}, err
	}
	return Recovered{Identity: s.identity, HardState: s.state, Base: s.base, Entries: s.entries, Torn: t.tornBytes()}, nil
}

// inMemory is a fast read-only file system with the log files 1, 2 and so on.
type inMemory struct {
	vfs.FS
	files [][]byte
}

type inMemoryFile struct {
	vfs.File
	data []byte
}

func (m inMemory) Open(name string) (vfs.File, error) {
	return inMemoryFile{data: m.files[segmentNumber(filepath.Base(name))-1]}, nil
}

func (f inMemoryFile) Size() (int64, error) { return int64(len(f.data)), nil }
func (f inMemoryFile) Close() error         { return nil }
func (f inMemoryFile) ReadAt(b []byte, off int64) (int, error) {
	n := copy(b, f.data[off:])
	if n < len(b) {
		return n, io.EOF
	}
	return n, nil
}

// The test compares the model with wrong results of Open. In the first one, Open has removed a durable batch as if it were a torn
// write. NATS had this bug (nats-server issue 7549).
func TestModelRejectsWrongScanResults(t *testing.T) {
	l := writeTiny(t, mini, true)
	files := [][]byte{slices.Clone(l.files[0])}
	files[0][l.spans[0][1].from] ^= 1 // damage the first batch
	forgetful := Recovered{Identity: l.states[[2]int{0, l.spans[0][0].to}].Identity, Torn: 1}
	if l.model(files).differs(forgetful, nil) == "" {
		t.Error("the model accepts a scan that removed a durable batch")
	}
	whole := l.model(l.files)
	short := whole.holds
	short.Entries = short.Entries[:1]
	if whole.says != "whole" || whole.differs(short, nil) == "" {
		t.Error("the model accepts a result without the last batch")
	}
	wrong := whole.holds
	wrong.Entries = slices.Clone(wrong.Entries)
	wrong.Entries[1].Data = []byte("bd")
	if whole.differs(wrong, nil) == "" {
		t.Error("the model accepts an entry with wrong data")
	}
	if whole.differs(Recovered{}, errors.New("refused")) == "" {
		t.Error("the model accepts an error for an undamaged log")
	}
}
