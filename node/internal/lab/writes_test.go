package lab

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"raftlab/node/internal/kv"
	"raftlab/raft"
)

func TestOnlyWritesThatTookEffectAreRecorded(t *testing.T) {
	recorder := NewWriteRecorder(kv.New())
	at := raft.Index(0)
	apply := func(c kv.Command) kv.Result {
		at++
		data, err := c.AppendBinary(nil)
		if err != nil {
			t.Fatal(err)
		}
		return recorder.Apply(raft.Entry{Index: at, Term: 3, Type: raft.EntryCommand, Data: data}).(kv.Result)
	}
	at++
	recorder.Apply(raft.Entry{Index: at, Term: 3, Type: raft.EntryNoop})
	apply(kv.Command{Op: kv.Put, Key: "a", Value: []byte("1"), IdempotencyKey: "once"})
	apply(kv.Command{Op: kv.Put, Key: "a", Value: []byte("1"), IdempotencyKey: "once"})
	apply(kv.Command{Op: kv.Put, Key: "a", Value: []byte("2"), IfNoneMatch: true})
	apply(kv.Command{Op: kv.Delete, Key: "b"})
	apply(kv.Command{Op: kv.Put, Key: "a", Value: []byte("3"), IfMatch: 2})
	writes, before, last := recorder.Writes()
	if got := fmt.Sprintf("%v %d %d", writes, before, last); got != "[{2 3 put a [49]} {5 3 delete b []} {6 3 put a [51]}] 0 6" {
		t.Errorf("Writes returned %v (want the writes of entries 2, 5 and 6), before = %d (want 0) and last = %d (want 6)", writes, before, last)
	}

	var snapshot bytes.Buffer
	if err := recorder.Freeze()(&snapshot); err != nil {
		t.Fatal(err)
	}
	if err := recorder.Restore(strings.NewReader("not a snapshot")); err == nil {
		t.Error("Restore returned no error for bytes that are not a snapshot")
	}
	if writes, _, _ := recorder.Writes(); len(writes) != 3 {
		t.Errorf("after a failed Restore, the recorder has the writes %v, want the three writes from before", writes)
	}
	if err := recorder.Restore(&snapshot); err != nil {
		t.Fatal(err)
	}
	apply(kv.Command{Op: kv.Put, Key: "c", Value: []byte("4")})
	writes, before, last = recorder.Writes()
	if got := fmt.Sprintf("%v %d %d", writes, before, last); got != "[{7 3 put c [52]}] 6 7" {
		t.Errorf("Writes returned %v (want the write of entry 7), before = %d (want 6) and last = %d (want 7)", writes, before, last)
	}
}

func TestTheSizeOfRecordedWritesIsBounded(t *testing.T) {
	recorder := NewWriteRecorder(kv.New())
	value := bytes.Repeat([]byte("v"), 1<<20)
	for i := range raft.Index(40) {
		data, err := kv.Command{Op: kv.Put, Key: fmt.Sprint(i), Value: value}.AppendBinary(nil)
		if err != nil {
			t.Fatal(err)
		}
		recorder.Apply(raft.Entry{Index: i + 1, Term: 1, Type: raft.EntryCommand, Data: data})
		writes, before, last := recorder.Writes()
		if len(writes) > 17 || last != i+1 || len(writes) > 0 && writes[0].Index != before+1 || int(last-before) != len(writes) {
			t.Fatalf("after entry %d Writes returned %d writes, before = %d and last = %d; want at most 17 writes, one for each entry in this range", i+1, len(writes), before, last)
		}
	}
}
