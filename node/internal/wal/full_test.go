package wal

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"syscall"
	"testing"

	"raftlab/internal/node/faultfs"
	"raftlab/raft"
)

// The test makes each disk operation fail once with each possible error. After ErrFull, no part of the batch may be on disk, and the
// log must accept further calls. After any other error, the log must refuse all further calls, and the next Open must find all synced
// data.
func TestLogSurvivesAFailureOfAnyDiskOperation(t *testing.T) {
	eio := errors.New("input/output error")
	short := func(n int, err error) error { return &faultfs.ShortWrite{N: n, Err: err} }
	outcomes := map[string]int{}
	for name, fault := range map[string]error{
		"full": syscall.ENOSPC, "full after 1": short(1, syscall.ENOSPC), "full after 600": short(600, syscall.ENOSPC),
		"full after all": short(1<<30, syscall.ENOSPC), "quota": short(60, syscall.EDQUOT),
		"EIO": eio, "EIO after 1": short(1, eio), "EIO after 600": short(600, eio), "EIO after all": short(1<<30, eio),
	} {
		for _, o := range []Sizes{small, tiny} {
			for step := 1; ; step++ {
				outcome := failOnce(t, fmt.Sprintf("%s at step %d, options %+v", name, step, o), fault, step, o)
				if outcome == "" {
					break
				}
				outcomes[outcome]++
			}
		}
	}
	if outcomes[usable] < 20 || outcomes[failed] < 20 || outcomes[unharmed] < 5 {
		t.Fatalf("each outcome must occur several times, but the outcomes were %v", outcomes)
	}
}

const (
	usable   = "usable after ErrFull"
	failed   = "failed"
	unharmed = "no error"
)

// failOnce makes random calls on a log, and makes the disk operation number `step` fail with the error `fault`. If the calls need
// fewer disk operations, failOnce returns an empty string.
func failOnce(t *testing.T, what string, fault error, step int, o Sizes) string {
	t.Helper()
	rng := rand.New(rand.NewPCG(3, uint64(o.Segment)))
	disk, left := faultfs.NewMem(), 0
	fsys := faultfs.Hook{FS: disk, Before: func(faultfs.Op, string) error {
		if left > 0 {
			if left--; left == 0 {
				return fault
			}
		}
		return nil
	}}
	l, err := Create(fsys, dir, self, o)
	must(t, err)
	m := &model{states: []Recovered{{Identity: self}}}
	left = step
	outcome := unharmed
	for range 25 {
		err := m.step(rng, l)
		if err == nil {
			continue
		}
		if l.failure != nil {
			outcome = failed
			break
		}
		if !errors.Is(err, ErrFull) { // DropPrefix may fail to delete an old file; the log stays usable
			if !m.dropping {
				t.Fatalf("%s: after the error %v, the log must refuse further calls, because the error is not ErrFull and not from DropPrefix", what, err)
			}
			m.synced = len(m.states) - 1
			continue
		}
		outcome = usable
		exact := &model{states: m.states[m.synced:], floor: m.floor, drop: m.drop}
		if !m.dropping { // DropPrefix syncs twice, so one batch may be durable although the second Sync returned ErrFull
			exact.states = exact.states[:1]
		}
		for range 10 {
			if _, got, err := Open(disk.CrashClone(rng), dir, o); err != nil || exact.find(got) < 0 || got.Torn != 0 {
				t.Fatalf("%s: after ErrFull, Open must return exactly the synced batches; it removed %d torn bytes (want 0), and its error is %v (if nil, the data is wrong)", what, got.Torn, err)
			}
		}
		must(t, l.Sync())
		m.synced = len(m.states) - 1
	}
	if left > 0 {
		return ""
	}
	if l.failure != nil { // the disk operation failed after the batch was durable, so Sync returned nil although the log has failed
		outcome = failed
	}
	m.end(t, what, l, outcome)
	if rng.IntN(2) == 0 {
		disk.Crash(rng)
	}
	if _, got, err := Open(disk, dir, o); err != nil || m.find(got) < 0 {
		t.Fatalf("%s: Open returned the error %v and the data %.200v; want no error and all synced data", what, err, got)
	}
	return outcome
}

// end checks that a usable log accepts Sync, and that a failed log refuses Append and Sync. It then simulates the end of the
// process.
func (m *model) end(t *testing.T, what string, l *Log, outcome string) {
	t.Helper()
	if outcome != failed {
		err := l.Sync()
		if err == nil && l.failure == nil {
			m.synced = len(m.states) - 1
		}
		must(t, errors.Join(err, l.lock.Close()))
	} else {
		for _, err := range []error{l.Append(nil, entries(99, l.last.Index+1, "x")), l.Sync()} {
			if err == nil {
				t.Fatalf("%s: after the failed disk operation, the log still accepts Append or Sync", what)
			}
		}
		must(t, l.lock.Close())
	}
}

// fill shrinks a disk to the size of its files, so that it is full.
func fill(t *testing.T, disk *faultfs.Mem) {
	t.Helper()
	space, err := disk.Space("")
	must(t, err)
	disk.Resize(space.Total - space.Free)
}

// The disk becomes full several times. When the disk has space again, the log must contain everything that was appended.
func TestLogContinuesAfterAFullDisk(t *testing.T) {
	for seed := range uint64(40) {
		for _, o := range []Sizes{small, tiny} {
			rng := rand.New(rand.NewPCG(seed, 7))
			disk := faultfs.NewMem()
			l, err := Create(disk, dir, self, o)
			must(t, err)
			m := &model{states: []Recovered{{Identity: self}}}
			for i := range 60 {
				switch i % 20 {
				case 0:
					disk.Resize(0)
				case 10:
					fill(t, disk)
				}
				if err := m.step(rng, l); err != nil && !(errors.Is(err, ErrFull) && i%20 >= 10) {
					t.Fatalf("seed %d: a call on the log returns %v; only ErrFull on a full disk is allowed", seed, err)
				}
				if _, got, err := Open(disk.CrashClone(rng), dir, o); err != nil || m.find(got) < 0 {
					t.Fatalf("seed %d: after a crash, Open returned the error %v (if nil, the data is wrong)", seed, err)
				}
			}
			disk.Resize(0)
			must(t, l.Append(nil, entries(99, l.last.Index+1, strings.Repeat("room again ", 1000))))
			must(t, l.Close())
			if _, got, err := Open(disk, dir, o); err != nil || len(got.Entries) == 0 || got.Entries[len(got.Entries)-1].Term != 99 || got.Torn != 0 {
				t.Fatalf("seed %d: after the disk has space again, Open returns the error %v, %d torn bytes and %d entries, which follow %v; want no error, no torn bytes, and a last entry of term 99", seed, err, got.Torn, len(got.Entries), got.Base)
			}
		}
	}
}

func TestFullDiskDelaysTheNextFile(t *testing.T) {
	disk := faultfs.NewMem()
	l, err := Create(disk, dir, self, tiny)
	must(t, err)
	must(t, l.Append(nil, entries(1, 1, "has room")))
	must(t, l.Sync())
	fill(t, disk)
	for i := range 5 {
		must(t, l.Append(nil, entries(1, raft.Index(i+2), strings.Repeat("x", 500))))
		must(t, l.Sync())
	}
	if n := len(snapshot(t, disk)); n != 1 || l.synced < 2000 {
		t.Fatalf("on a full disk, the log has %d files and %d bytes in the last one; want one file with all entries", n, l.synced)
	}
	disk.Resize(0)
	must(t, l.Append(nil, entries(1, 7, "y")))
	must(t, l.Sync())
	if n := len(snapshot(t, disk)); n != 2 {
		t.Fatalf("after the disk has space again, the log has %d files, want 2", n)
	}
	must(t, l.Close())
	if _, r := reopen(t, disk, tiny); len(r.Entries) != 7 {
		t.Fatalf("the reopened log has %d entries, want 7: %+v", len(r.Entries), r)
	}
}

// Idle clients can use up the file descriptors of a node.
func TestTheLogGrowsWhileItCannotOpenAnotherFile(t *testing.T) {
	short, disk := false, faultfs.NewMem()
	l, err := Create(faultfs.Hook{FS: disk, Before: func(op faultfs.Op, _ string) error {
		if short && op == faultfs.OpCreate {
			return syscall.EMFILE
		}
		return nil
	}}, dir, self, tiny)
	must(t, err)
	write := func(from, to raft.Index) {
		for i := from; i <= to; i++ {
			must(t, l.Append(nil, []raft.Entry{{Term: 1, Index: i, Data: make([]byte, 200)}}))
			must(t, l.Sync())
		}
	}
	short = true
	write(1, 50)
	during := l.head.number
	short = false
	write(51, 60)
	if during != 1 || l.head.number == 1 {
		t.Errorf("the log was in file %d during the shortage, want 1, and in file %d after it, want a new file", during, l.head.number)
	}
	must(t, l.Close())
	if _, found, err := Open(disk, dir, tiny); err != nil || len(found.Entries) != 60 {
		t.Errorf("the log has %d entries after the shortage, want 60: %v", len(found.Entries), err)
	}
}
