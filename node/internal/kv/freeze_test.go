package kv

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/iotest"

	"pgregory.net/rapid"

	"raftlab/node/internal/format"
	"raftlab/raft"
)

func snapshot(t failer, f *state) []byte {
	t.Helper()
	var b bytes.Buffer
	if err := f.write(&b); err != nil {
		t.Fatalf("cannot write the snapshot: %v", err)
	}
	return b.Bytes()
}

// restored writes the state f as a snapshot and restores it into a new store.
func restored(t failer, f *state) *Store {
	t.Helper()
	s := New()
	if err := s.Restore(bytes.NewReader(snapshot(t, f))); err != nil {
		t.Fatalf("Restore refuses a snapshot that the store has written: %v", err)
	}
	if s.Hash() != f.hash() || s.Applied() != f.at.Index {
		t.Fatalf("the restored store has the hash %x at entry %d, want %x at entry %d", s.Hash(), s.Applied(), f.hash(), f.at.Index)
	}
	return s
}

// entry returns a random entry of any type, mostly commands.
func entry(t *rapid.T, index raft.Index) raft.Entry {
	e := raft.Entry{Term: 1 + raft.Term(index)/10, Index: index}
	if rapid.IntRange(0, 9).Draw(t, "kind") == 0 {
		e.Type = rapid.SampledFrom([]raft.EntryType{raft.EntryNoop, raft.EntryConfiguration}).Draw(t, "type")
		return e
	}
	c := Command{Op: rapid.SampledFrom([]Op{Put, Put, Delete}).Draw(t, "op"), Key: rapid.StringMatching("[a-d]{1,2}").Draw(t, "key")}
	if c.Op == Put {
		c.Value = rapid.SliceOfN(rapid.Byte(), 0, 20).Draw(t, "value")
		c.ContentType = rapid.SampledFrom([]string{"", "text/plain", "application/x-other"}).Draw(t, "content type")
	}
	switch rapid.IntRange(0, 5).Draw(t, "condition") {
	case 0:
		c.IfMatch = raft.Index(rapid.Uint64Range(1, uint64(index)).Draw(t, "if-match"))
	case 1:
		c.IfExists = true
	case 2:
		c.IfNoneMatch = true
	}
	c.IdempotencyKey = rapid.SampledFrom([]string{"", "x", "y", "z"}).Draw(t, "idempotency key")
	e.Data = encode(t, c)
	return e
}

// A restored store must have the same hash as the original store, write the same snapshot, and return the same results for
// all later entries.
func TestARestoredStoreBehavesLikeTheOriginal(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		original := New()
		at := raft.Index(rapid.IntRange(0, 40).Draw(t, "frozen at"))
		for i := range at {
			original.Apply(entry(t, i+1))
		}
		frozen := original.freeze()
		hash := original.Hash()
		before := snapshot(t, frozen)
		later := rapid.IntRange(0, 20).Draw(t, "later")
		var entries []raft.Entry
		var results []any
		for i := range later {
			entries = append(entries, entry(t, at+raft.Index(i)+1))
			results = append(results, original.Apply(entries[i]))
		}
		if !bytes.Equal(snapshot(t, frozen), before) || frozen.hash() != hash || frozen.at.Index != at {
			t.Fatal("later entries have changed the frozen state")
		}
		copied := restored(t, frozen)
		if !bytes.Equal(snapshot(t, copied.freeze()), before) {
			t.Fatal("the snapshot of the restored store differs from the original snapshot")
		}
		for i, e := range entries {
			if got := copied.Apply(e); fmt.Sprint(got) != fmt.Sprint(results[i]) {
				t.Fatalf("entry %d: the restored store returns %+v, the original returned %+v", e.Index, got, results[i])
			}
		}
		if copied.Hash() != original.Hash() || !bytes.Equal(snapshot(t, copied.freeze()), snapshot(t, original.freeze())) {
			t.Fatal("after the same later entries, the restored store and the original have different states")
		}
	})
}

// smallStore returns a store with items and sessions that use every field of a snapshot.
func smallStore(t testing.TB) *Store {
	s := New()
	apply(t, s, Command{Op: Put, Key: "a", Value: []byte("1"), ContentType: "text/plain"})
	apply(t, s, once("x", put("b/c", "")))
	apply(t, s, once("y", Command{Op: Put, Key: "b/c", Value: []byte("2"), IfNoneMatch: true}))
	apply(t, s, put("gone", "3"))
	apply(t, s, once("z", Command{Op: Delete, Key: "gone"}))
	return s
}

// The test compares a snapshot with the bytes that existing nodes have on disk. If the format must change, it needs a new
// version number, and Restore must still read version 1.
func TestTheSnapshotFormatIsUnchanged(t *testing.T) {
	const want = "726166746c6b7601" + "0000000000000005" + "0000000000000001" + "933f43d06d325cd2" + "0000000000000002" + "00000003" +
		"0001" + "61" + "0a" + "746578742f706c61696e" + "0000000000000001" + "00000001" + "31" +
		"0003" + "622f63" + "00" + "0000000000000002" + "00000000" +
		"0000000000000002" + "0000000000000001" + "01" + "0000000000000002" + "549b21de5a420b804e173a94c635b0c1" + "01" + "78" +
		"0000000000000003" + "0000000000000001" + "02" + "0000000000000002" + "53dd1aebec7332cbaa58a319a2e32fb4" + "01" + "79" +
		"0000000000000005" + "0000000000000001" + "03" + "0000000000000000" + "9c3ecbce6f82fc7519d7379f9535c534" + "01" + "7a" +
		"9343bf7d93699a77" + "7f57aa51"
	if got := hex.EncodeToString(snapshot(t, smallStore(t).freeze())); got != want {
		t.Errorf("the snapshot has the bytes\n%s, want\n%s", got, want)
	}
}

func TestADamagedSnapshotIsRefusedAndChangesNothing(t *testing.T) {
	good := snapshot(t, smallStore(t).freeze())
	s := New()
	apply(t, s, once("mine", put("mine", "v")))
	hash := s.Hash()
	refused := func(what string, b []byte) {
		t.Helper()
		err := s.Restore(bytes.NewReader(b))
		if err == nil {
			t.Fatalf("%s: Restore accepts the damaged snapshot", what)
		}
		if item, ok, _ := s.Get("mine"); !ok || string(item.Value) != "v" || s.Hash() != hash || s.Applied() != 1 {
			t.Fatalf("%s: Restore returned an error but changed the store", what)
		}
	}
	for i := range good {
		refused(fmt.Sprintf("truncated to %d bytes", i), good[:i])
		for bit := range 8 {
			b := bytes.Clone(good)
			b[i] ^= 1 << bit
			refused(fmt.Sprintf("flipped bit %d of byte %d", bit, i), b)
		}
	}
	refused("an additional byte at the end", append(bytes.Clone(good), 0))
	refused("the snapshot twice", append(bytes.Clone(good), good...))
	if err := s.Restore(bytes.NewReader(good)); err != nil {
		t.Fatalf("Restore refuses an undamaged snapshot after damaged ones: %v", err)
	}
	if _, ok, at := s.Get("mine"); ok || at.Index != 5 {
		t.Errorf("Restore did not replace the old state: the store is at entry %v, want 5", at)
	}
}

// seal returns b with a correct checksum at the end.
func seal(b []byte) []byte {
	return binary.BigEndian.AppendUint32(bytes.Clone(b), crc32.Checksum(b, castagnoli))
}

// Restore must refuse a snapshot that has a correct checksum, but a state that no store can have.
func TestSnapshotsWithImpossibleStatesAreRefused(t *testing.T) {
	write := func(change func(*state)) []byte {
		f := smallStore(t).freeze()
		change(f)
		return snapshot(t, f)
	}
	head := func(at int, value ...byte) []byte {
		b := snapshot(t, smallStore(t).freeze())
		copy(b[at:], value)
		return seal(b[:len(b)-4])
	}
	item := func(key string, i Item) func(*state) {
		return func(s *state) { s.items.Set(key, &i) }
	}
	remember := func(n session) func(*state) {
		return func(s *state) { s.sessions.byIndex.Set(n.first.Index, &n) }
	}
	const firstItem = snapshotHeadBytes
	two := New()
	apply(t, two, put("key1", "v"))
	apply(t, two, put("key2", "v"))
	twice := snapshot(t, two.freeze())
	twice = seal(bytes.Replace(twice[:len(twice)-4], []byte("key2"), []byte("key1"), 1))
	for name, c := range map[string]struct {
		bytes []byte
		says  string
	}{
		"an item that is not in the hash":  {write(item("new", Item{ModIndex: 4})), "computed"},
		"a wrong sum of the items":         {write(func(s *state) { s.itemsSum++ }), "computed"},
		"long key":                         {write(item(strings.Repeat("k", 513), Item{ModIndex: 4})), "has 513 bytes"},
		"no key":                           {write(item("", Item{ModIndex: 4})), "has 0 bytes"},
		"long value":                       {write(item("k", Item{Value: make([]byte, ValueBytesMax+1), ModIndex: 4})), "has 1048577 bytes"},
		"key written at entry 0":           {write(item("k", Item{})), "was written at entry 0"},
		"key written after the snapshot":   {write(item("k", Item{ModIndex: 6})), "was written at entry 6"},
		"keys out of order":                {head(firstItem+2, 'z'), "keys out of order"},
		"one key twice":                    {twice, "keys out of order"},
		"session of entry 0":               {write(remember(session{key: "k"})), "a session has the index 0"},
		"session from after the snapshot":  {write(remember(session{key: "k", first: Result{Index: 6}})), "a session has the index 6"},
		"session with a too late ModIndex": {write(remember(session{key: "k", first: Result{Index: 4, Current: 5}})), "ModIndex 5"},
		"session without a key":            {write(remember(session{first: Result{Index: 4}})), "has 0 bytes"},
		"session with a long key":          {write(remember(session{key: strings.Repeat("k", 129), first: Result{Index: 4}})), "has 129 bytes"},
		"two sessions for a key":           {write(remember(session{key: "x", first: Result{Index: 4}})), "two sessions"},
		"too many sessions":                {head(snapshotHeadBytes-4, 0, 0, 0x27, 0x11), "10001 sessions"},
		"number of items too high":         {head(snapshotHeadBytes-12, 0xff, 0xff, 0xff, 0xff), ""},
		"number of items too low":          {head(snapshotHeadBytes-12, 0, 0, 0, 0, 0, 0, 0, 1), ""},
		"wrong first bytes":                {head(0, 'R'), "does not begin"},
	} {
		s := New()
		err := s.Restore(bytes.NewReader(c.bytes))
		if !errors.Is(err, ErrDamagedSnapshot) || !strings.Contains(err.Error(), c.says) || s.Applied() != 0 {
			t.Errorf("%s: Restore returned %v, want ErrDamagedSnapshot with the text %q", name, err, c.says)
		}
	}
	if err := New().Restore(bytes.NewReader(head(7, byte(format.Latest+1)))); err == nil || errors.Is(err, ErrDamagedSnapshot) || !strings.Contains(err.Error(), "newer raftd") {
		t.Errorf("for an unknown version, Restore returned %v, want an error that names a newer raftd", err)
	}
}

func TestRestoreRefusesAnOlderSnapshot(t *testing.T) {
	s := smallStore(t)
	old := s.freeze()
	apply(t, s, put("a", "new"))
	hash := s.Hash()
	if err := s.Restore(bytes.NewReader(snapshot(t, old))); err == nil || s.Hash() != hash {
		t.Errorf("Restore of a snapshot that is older than the store returned %v, want an error and an unchanged store", err)
	}
}

func TestErrorsOfReaderAndWriterAreReturned(t *testing.T) {
	mine := errors.New("mine")
	f := smallStore(t).freeze()
	good := snapshot(t, f)
	for n := range len(good) + 1 {
		broken := io.MultiReader(bytes.NewReader(good[:n]), iotest.ErrReader(mine))
		if err := New().Restore(broken); !errors.Is(err, mine) || errors.Is(err, ErrDamagedSnapshot) {
			t.Fatalf("if the reader fails after %d bytes, Restore returns %v, want the error of the reader", n, err)
		}
	}
	if err := New().Restore(iotest.OneByteReader(bytes.NewReader(good))); err != nil {
		t.Errorf("Restore failed with a reader that returns one byte at a time: %v", err)
	}
	for _, n := range []int64{0, 1, int64(len(good)) - 1} {
		w := &fullWriter{room: n, err: mine}
		if err := f.write(w); !errors.Is(err, mine) {
			t.Errorf("if the writer fails after %d bytes, write returns %v, want the error of the writer", n, err)
		}
	}
}

type fullWriter struct {
	room int64
	err  error
}

func (w *fullWriter) Write(b []byte) (int, error) {
	if int64(len(b)) <= w.room {
		w.room -= int64(len(b))
		return len(b), nil
	}
	n := w.room
	w.room = 0
	return int(n), w.err
}

// The header of this snapshot claims a very large number of items. The first item claims a value of 1 MiB, but the snapshot ends
// before this value.
func TestAWrongLengthInASnapshotAllocatesLittleMemory(t *testing.T) {
	b := snapshot(t, New().freeze())[:snapshotHeadBytes]
	for i := snapshotHeadBytes - 12; i < snapshotHeadBytes-4; i++ {
		b[i] = 0xff // items
	}
	copy(b[8:], []byte{0xff, 0xff}) // index
	b = append(b, 0, 1, 'k', 0, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0x10, 0, 0)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	if err := New().Restore(bytes.NewReader(b)); !errors.Is(err, ErrDamagedSnapshot) {
		t.Fatalf("Restore returned %v, want ErrDamagedSnapshot", err)
	}
	runtime.ReadMemStats(&after)
	if used := after.TotalAlloc - before.TotalAlloc; used > 2<<20 {
		t.Errorf("Restore allocated %d bytes for a snapshot of %d bytes, want at most 2 MiB", used, len(b))
	}
}

func TestSnapshotIsWrittenDuringApply(t *testing.T) {
	s := New()
	for i := range 500 {
		apply(t, s, once(fmt.Sprint(i), put(fmt.Sprintf("key-%d", i), "v")))
	}
	f, hash := s.freeze(), s.Hash()
	later := s.Freeze()
	var writers sync.WaitGroup
	for range 2 {
		writers.Go(func() {
			for range 5 {
				if restored(t, f).Hash() != hash {
					t.Error("a snapshot that was written during Apply does not have the frozen state")
				}
			}
		})
	}
	for i := range 2000 {
		c := put(fmt.Sprintf("key-%d", rand.IntN(600)), "w")
		if i%3 == 0 {
			c = Command{Op: Delete, Key: c.Key}
		}
		apply(t, s, once(fmt.Sprint("later ", i), c))
	}
	writers.Wait()
	var b bytes.Buffer
	if err := later(&b); err != nil || !bytes.Equal(b.Bytes(), snapshot(t, f)) {
		t.Errorf("the function that Freeze returned did not write the frozen state (error %v)", err)
	}
}

// Restore must never panic, and must accept only the encoding that Freeze writes. If `mend` is true, the test writes a correct
// hash and checksum into the input. Otherwise Restore would refuse nearly every random input.
func FuzzRestore(f *testing.F) {
	f.Add(snapshot(f, New().freeze()), false)
	good := snapshot(f, smallStore(f).freeze())
	f.Add(good, false)
	f.Add(good[:len(good)-12], true)
	f.Fuzz(func(t *testing.T, b []byte, mend bool) {
		if mend {
			r := &snapshotReader{from: bufio.NewReader(bytes.NewReader(b))}
			decoded, err := r.state()
			if err != nil {
				return
			}
			b = binary.BigEndian.AppendUint64(bytes.Clone(b[:r.offset]), decoded.hash())
			b = seal(b)
		}
		s := New()
		err := s.Restore(bytes.NewReader(b))
		if mend && err != nil {
			t.Fatalf("Restore refuses a state that snapshotReader accepted: %v", err)
		}
		if err == nil && !bytes.Equal(snapshot(t, s.freeze()), b) {
			t.Fatalf("Restore accepts the snapshot %x, but the restored store writes a different snapshot", b)
		}
	})
}

func BenchmarkFreeze(b *testing.B) {
	s, _ := benchmarkStore(b, 100_000)
	for b.Loop() {
		s.freeze()
	}
}

func BenchmarkWriteSnapshot(b *testing.B) {
	s, _ := benchmarkStore(b, 100_000)
	f := s.freeze()
	b.SetBytes(int64(len(snapshot(b, f))))
	for b.Loop() {
		f.write(io.Discard)
	}
}

func BenchmarkRestore(b *testing.B) {
	s, _ := benchmarkStore(b, 100_000)
	data := snapshot(b, s.freeze())
	b.SetBytes(int64(len(data)))
	for b.Loop() {
		if err := New().Restore(bytes.NewReader(data)); err != nil {
			b.Fatal(err)
		}
	}
}
