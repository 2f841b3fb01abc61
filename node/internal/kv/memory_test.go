package kv

import (
	"bytes"
	"fmt"
	"io"
	"runtime"
	"testing"

	"raftlab/raft"
)

func liveHeap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

func putOf(t *testing.T, key string, size int) []byte {
	t.Helper()
	data, err := Command{Op: Put, Key: key, ContentType: "text/plain", Value: make([]byte, size)}.AppendBinary(nil)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func applyNext(s *Store, data []byte) {
	s.Apply(raft.Entry{Index: s.Applied() + 1, Term: 1, Type: raft.EntryCommand, Data: data})
}

func filledWith(t *testing.T, keys, size int) *Store {
	s := New()
	for i := range keys {
		applyNext(s, putOf(t, fmt.Sprintf("key-%08d", i), size))
	}
	return s
}

func TestStateBytesIsCloseToTheMemoryOfTheState(t *testing.T) {
	for _, size := range []int{1, 100, 1025, 32<<10 + 1, ValueBytesMax} {
		before := liveHeap()
		s := filledWith(t, (4<<20)/(size+200), size)
		used := liveHeap() - before
		if estimate, _ := s.StateBytes(); estimate < used*9/10 || estimate > used*13/10 {
			t.Errorf("with values of %d bytes, the estimate is %d bytes, but the state uses %d", size, estimate, used)
		}
	}
}

func TestNoCommandAddsMoreThanGrowthMax(t *testing.T) {
	s := New()
	for size := range 200 {
		txn := &Txn{IdempotencyKey: fmt.Sprint(size)}
		for i := range 1 + size%TxnStepsMax {
			txn.Then = append(txn.Then, Step{Op: Put, Key: fmt.Sprint(size, i), ContentType: "text/plain", Value: make([]byte, size)})
		}
		data, err := txn.AppendBinary(nil)
		if err != nil {
			t.Fatal(err)
		}
		for _, command := range [][]byte{data, putOf(t, fmt.Sprint(size), size*size)} {
			before, _ := s.StateBytes()
			applyNext(s, command)
			if after, _ := s.StateBytes(); after-before > s.GrowthMax(command) {
				t.Fatalf("a command of %d bytes has added %d bytes, but GrowthMax is %d", len(command), after-before, s.GrowthMax(command))
			}
		}
	}
}

// atEnd calls a function when its reader reaches the end.
type atEnd func()

func (f atEnd) Read([]byte) (int, error) {
	f()
	return 0, io.EOF
}

func TestASnapshotIsCheckedAndLoadedWithoutASecondState(t *testing.T) {
	s := filledWith(t, 4000, 1000)
	size, index := s.StateBytes()
	var file bytes.Buffer
	if err := s.Freeze()(&file); err != nil {
		t.Fatal(err)
	}
	before, end := liveHeap(), file.Len()-100
	measured := func(what string) io.Reader {
		return io.MultiReader(bytes.NewReader(file.Bytes()[:end]), atEnd(func() {
			if more := liveHeap() - before; more > size/4 {
				t.Errorf("%s needs %d further bytes for a state of %d bytes", what, more, size)
			}
		}), bytes.NewReader(file.Bytes()[end:]))
	}
	if err := s.Check(measured("Check"), index); err != nil {
		t.Fatal(err)
	}
	s.Unload()
	if err := s.Restore(measured("Restore")); err != nil {
		t.Fatal(err)
	}
	if got, _ := s.StateBytes(); got != size {
		t.Errorf("the restored state has %d bytes, want %d", got, size)
	}
}

func TestDeletesWithIdempotencyKeysFreeTheRememberedResults(t *testing.T) {
	const remembered = 3
	s := NewRemembering(remembered)
	execute := func(command []byte, err error) (grows bool) {
		if err != nil {
			t.Fatal(err)
		}
		grows = s.Grows(command)
		s.Apply(raft.Entry{Index: s.Applied() + 1, Term: 1, Type: raft.EntryCommand, Data: command})
		return grows
	}
	execute((&Txn{IdempotencyKey: "first", Then: []Step{{Op: Get, Key: "k"}, {Op: Delete, Key: "k"}}}).AppendBinary(nil))
	before, _ := s.StateBytes()
	for i := range remembered {
		if execute(Command{Op: Delete, Key: "missing", IdempotencyKey: string(rune('a' + i))}.AppendBinary(nil)) {
			t.Fatal("a full memory would refuse the delete")
		}
	}
	if after, _ := s.StateBytes(); before == 0 || after != 0 {
		t.Errorf("the results take %d bytes before the deletes and %d after them, want some and none", before, after)
	}
}

func TestOnlyATrueRetryIsKnownToAddNothing(t *testing.T) {
	put := func(key string) []byte {
		command, err := Command{Op: Put, Key: key, ContentType: "text/plain", Value: []byte("v"), IdempotencyKey: "once"}.AppendBinary(nil)
		if err != nil {
			t.Fatal(err)
		}
		return command
	}
	s := New()
	s.Apply(raft.Entry{Index: 1, Term: 1, Type: raft.EntryCommand, Data: put("a")})
	remove, _ := Command{Op: Delete, Key: "a"}.AppendBinary(nil) // the command is valid
	s.Apply(raft.Entry{Index: 2, Term: 1, Type: raft.EntryCommand, Data: remove})

	if retry, other := s.Grows(put("a")), s.Grows(put("b")); retry || !other {
		t.Errorf("the retry grows: %v, and another request under its key: %v; want false and true", retry, other)
	}
}
