package main

import (
	"io"
	"math"
	"regexp"
	"strings"
	"testing"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"raftlab/node/internal/kv"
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

func TestTheSmallerOfContainerAndMachineIsTheLimit(t *testing.T) {
	limit := func(n uint64) memlimit.Provider {
		return func() (uint64, error) {
			if n == 0 {
				return 0, memlimit.ErrNoLimit
			}
			return n, nil
		}
	}
	for _, c := range [][3]uint64{{100, 23, 23}, {2, 23, 2}, {0, 23, 23}, {2, 0, 2}} {
		if got, err := smallerOf(limit(c[0]), limit(c[1]))(); got != c[2] || err != nil {
			t.Errorf("a container of %d on a machine of %d has the limit %d and the error %v, want %d", c[0], c[1], got, err, c[2])
		}
	}
}

func TestWatchesUseOnlyTheFilesThatAreSpare(t *testing.T) {
	const connections = 1609 // with 512 MiB
	for files, want := range map[int64]int{0: 5, 1024: 1, 2500: 2, 4096: 4, 1 << 20: 5, math.MaxInt64: 5} {
		if got := watchesPerConnection(connections, files); got != want {
			t.Errorf("with %d files, %d watches count as one connection, want %d", files, got, want)
		}
	}
}

func TestALeaderRemembersTheMemoryOfAMemberThatIsDown(t *testing.T) {
	t.Parallel()
	large := start(t, "", t.TempDir(), "--memory", "1GiB")
	start(t, "", t.TempDir(), "--memory", "1GiB", "--join", large.address)
	small := start(t, "", t.TempDir(), "--memory", "64MiB", "--join", large.address)
	limitOf := func(m *member) string {
		return regexp.MustCompile(`(?m)^raftd_data_limit_bytes .*`).FindString(m.ask(200, "GET", "/metrics", ""))
	}
	want := limitOf(small)
	if got := limitOf(large); got != want || got == "" {
		t.Fatalf("the large node has %q, want %q", got, want)
	}

	small.kill()
	large.kill()
	large = start(t, large.address, large.data, "--memory", "1GiB")
	if got := limitOf(large); got != want {
		t.Errorf("after its restart, the large node has %q, want %q", got, want)
	}
}
