package main

import (
	"io"
	"strings"
	"testing"

	"raftlab/node/kv"
	"raftlab/raft"
)

func TestMemoryIsASizeWithAUnit(t *testing.T) {
	for text, want := range map[string]memorySize{"512MiB": 512 << 20, "2Gi": 2 << 30, "400MB": 400e6, "512": 0, "1MiB": 0, "-1G": 0, "much": 0} {
		o, err := parseOptions([]string{"--memory", text}, io.Discard)
		switch {
		case want == 0 && (err == nil || !strings.Contains(err.Error(), "such as 512MiB")):
			t.Errorf("--memory %s gives the error %v, want one with an example", text, err)
		case want != 0 && (err != nil || o.memory != want):
			t.Errorf("--memory %s gives %d bytes and the error %v, want %d", text, o.memory, err, want)
		}
	}
}

func TestAMillionSmallKeysFitInto512MiB(t *testing.T) {
	command, err := kv.Command{Op: kv.Put, Key: "key-0000000001", ContentType: "text/plain", Value: make([]byte, 100)}.AppendBinary(nil)
	if err != nil {
		t.Fatal(err)
	}
	store := kv.New()
	store.Apply(raft.Entry{Index: 1, Term: 1, Type: raft.EntryCommand, Data: command})
	one, _ := store.StateBytes()
	if limit := dataBytesMax(512 << 20 / 10 * 8); 1e6*one > limit {
		t.Errorf("a million keys need %d bytes, but the limit is %d", 1e6*one, limit)
	}
}
