package wal

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"raftlab/internal/node/faultfs"
	"raftlab/node/storage/vfs"
	"raftlab/raft"
)

// model predicts what Open may return after a crash: the state after the last synced batch, or after any later batch.
type model struct {
	states []Recovered // state after each batch; Base is the position of the last Reset
	synced int         // Open must return states[synced] or a later one
	// drop is the highest index that was passed to DropPrefix. floor is the index of Log.Base after the last successful DropPrefix.
	// After a crash, the log may begin after any entry from floor to drop, because the crash may have interrupted DropPrefix.
	floor, drop raft.Index
	dropping    bool // the last step was a DropPrefix
}

func (m *model) now() Recovered { return m.states[len(m.states)-1] }

// find returns the index in m.states of the state that equals got, or -1.
func (m *model) find(got Recovered) int {
	got.Torn = 0
	if got.Base.Index < m.floor {
		return -1
	}
	for i := len(m.states) - 1; i >= m.synced; i-- {
		if equal(m.states[i].withoutPrefix(got.Base.Index, m.drop), got) {
			return i
		}
	}
	return -1
}

// withoutPrefix returns r without the entries up to base, if DropPrefix may have deleted them.
func (r Recovered) withoutPrefix(base, drop raft.Index) Recovered {
	if n := int(base) - int(r.Base.Index); n > 0 && n <= len(r.Entries) && base <= drop {
		r.Base = Position{Index: base, Term: r.Entries[n-1].Term}
		r.Entries = r.Entries[n:]
	}
	return r
}

func (r Recovered) last() raft.Index { return r.Base.Index + raft.Index(len(r.Entries)) }

func equal(a, b Recovered) bool {
	return a.Identity == b.Identity && a.HardState == b.HardState && a.Base == b.Base && a.Torn == b.Torn &&
		slices.EqualFunc(a.Entries, b.Entries, func(x, y raft.Entry) bool {
			return x.Index == y.Index && x.Term == y.Term && x.Type == y.Type && bytes.Equal(x.Data, y.Data)
		})
}

// step makes one random call on the log and on the model.
func (m *model) step(rng *rand.Rand, l *Log) error {
	next := m.now()
	next.Entries = slices.Clone(next.Entries)
	m.dropping = false
	last := next.last()
	settled := max(next.Base.Index, m.drop) // append may replace only entries after this index, because a snapshot covers the earlier ones
	switch {
	case rng.IntN(12) == 0:
		m.drop = settled + raft.Index(rng.IntN(int(max(last, settled)-settled)+1))
		m.dropping = true
		err := l.DropPrefix(m.drop)
		if err == nil {
			m.synced, m.floor = len(m.states)-1, l.base.Index
		}
		return err
	case rng.IntN(25) == 0:
		p := Position{Index: settled + raft.Index(rng.IntN(5)), Term: next.HardState.Term + 1}
		if at := int(p.Index) - int(next.Base.Index) - 1; at < 0 || at < len(next.Entries) && rng.IntN(2) == 0 {
			return nil
		}
		next.Base, next.Entries = p, nil
		m.states = append(m.states, next)
		return l.Reset(p.Index, p.Term)
	case rng.IntN(20) == 0 && next.Identity.Cluster == 0:
		next.Identity.Cluster = raft.ClusterID(rng.Uint64() | 1)
		m.states = append(m.states, next)
		return l.SetCluster(next.Identity.Cluster)
	case rng.IntN(3) > 0:
		var hs *raft.HardState
		if rng.IntN(3) == 0 {
			next.HardState = raft.HardState{Term: next.HardState.Term + 1, Vote: raft.ID(rng.IntN(5))}
			hs = &next.HardState
		}
		first := last + 1
		if rng.IntN(4) == 0 {
			first = settled + 1 + raft.Index(rng.IntN(int(last-settled)+1))
		}
		var data []string
		for range rng.IntN(4) {
			data = append(data, strings.Repeat(string(rune('a'+rng.IntN(26))), rng.IntN(1<<rng.IntN(12))))
		}
		es := entries(next.HardState.Term+1, first, data...)
		if len(es) > 0 {
			next.Entries = append(next.Entries[:first-next.Base.Index-1], es...)
		}
		if len(next.Entries) == 0 {
			next.Entries = nil
		}
		m.states = append(m.states, next)
		return l.Append(hs, es)
	}
	if err := l.Sync(); err != nil {
		return err
	}
	m.synced = len(m.states) - 1
	return nil
}

func TestCrashAtAnyStepKeepsSyncedData(t *testing.T) {
	seeds := uint64(40)
	if testing.Short() {
		seeds = 15
	}

	for seed := range seeds {
		for _, o := range []Sizes{small, tiny} {
			crashRun(t, fmt.Sprintf("seed %d, options %+v", seed, o), rand.New(rand.NewPCG(seed, uint64(o.Segment))), o, 30, 3)
		}
	}
}

// crashRun makes random calls on a log. Before each disk operation, it simulates a power loss on a copy of the disk, and checks
// what Open returns. After the calls, crashRun kills the process or simulates a power loss on the disk itself. It then opens the
// log again. `generations` is the number of repetitions.
func crashRun(t *testing.T, what string, rng *rand.Rand, o Sizes, calls, generations int) {
	t.Helper()
	disk := faultfs.NewMem()
	m := &model{}
	created := false
	look := func() {
		t.Helper()
		after := disk.CrashClone(rng)
		l, got, err := Open(after, dir, o)
		if errors.Is(err, ErrNotExist) && !created {
			_, err = Create(after, dir, self, o)
			must(t, err)
			return
		}
		if err != nil {
			t.Fatalf("%s: after a crash with %d batches, of which %d were synced, Open fails: %v", what, len(m.states), m.synced, err)
		}
		if created && m.find(got) < 0 {
			t.Fatalf("%s: after a crash with %d batches, of which %d were synced, Open returns wrong data: %.300v", what, len(m.states), m.synced, got)
		}
		must(t, l.lock.Close())
	}
	fsys := faultfs.Hook{FS: disk, Before: func(faultfs.Op, string) error { look(); return nil }}
	id := self
	id.Cluster = 0
	l, err := Create(fsys, dir, id, o)
	must(t, err)
	created = true
	m.states = []Recovered{{Identity: id}}
	for range generations {
		defers := rng.IntN(2) == 0
		if defers {
			l.DeferHousekeeping(func() {})
		}
		for range calls {
			if err := m.step(rng, l); err != nil {
				t.Fatalf("%s: a random call on the log returned the error %v", what, err)
			}
			if defers && rng.IntN(2) == 0 {
				must(t, l.Rotate())
			}
			if defers && rng.IntN(10) == 0 {
				must(t, l.RemoveDropped())
			}
		}
		look()
		if rng.IntN(2) == 0 {
			// The process is killed after a write without an fsync. The next Open must make the written records durable.
			must(t, l.write())
			must(t, l.lock.Close())
		} else {
			disk.Crash(rng)
		}
		var got Recovered
		if l, got, err = Open(fsys, dir, o); err != nil { // the hook also simulates power losses while Open repairs the log
			t.Fatalf("%s: after the last crash, Open fails: %v", what, err)
		}
		i := m.find(got)
		if i < 0 {
			t.Fatalf("%s: after the last crash, Open returns wrong data: %v", what, got)
		}
		m.states, m.synced = m.states[i:i+1], 0
	}
}

// The process is killed while the log begins a new file. The power then fails while the next Open repairs the log.
func TestPowerLossDuringARepairKeepsANewFile(t *testing.T) {
	errKilled := errors.New("killed")
	for calls := 0; ; calls++ {
		disk, left := faultfs.NewMem(), math.MaxInt
		l, err := Create(faultfs.Hook{FS: disk, Before: func(faultfs.Op, string) error {
			if left--; left < 0 {
				return errKilled
			}
			return nil
		}}, dir, self, tiny)
		must(t, err)
		must(t, l.Append(&raft.HardState{Term: 1}, entries(1, 1, strings.Repeat("x", int(tiny.Segment)))))
		left = calls
		err = errors.Join(l.Sync(), l.failure)
		disk.Kill()
		rng := rand.New(rand.NewPCG(uint64(calls), 0))
		_, _, openErr := Open(faultfs.Hook{FS: disk, Before: func(op faultfs.Op, name string) error {
			for range 8 {
				if _, _, err := Open(disk.CrashClone(rng), dir, tiny); err != nil {
					t.Fatalf("killed after %d calls, then a power loss before %s %s: Open returns the error %v, want none", calls, op, name, err)
				}
			}
			return nil
		}}, dir, tiny)
		must(t, openErr)
		if err == nil {
			return
		}
	}
}

// The disk in this test ignores fsync, so a crash loses synced records. The model must report the lost records.
func TestModelDetectsADiskThatIgnoresFsync(t *testing.T) {
	for seed := range uint64(50) {
		rng := rand.New(rand.NewPCG(seed, 1))
		disk := faultfs.NewMem()
		l, err := Create(disk, dir, self, small)
		must(t, err)
		l.file = lyingFile{l.file}
		m := &model{states: []Recovered{{Identity: self}}}
		for range 20 {
			must(t, m.step(rng, l))
		}
		disk.Crash(rng)
		if _, got, err := Open(disk, dir, small); err == nil && m.find(got) < 0 {
			return
		}
	}
	t.Fatal("with 50 seeds, the model never detected that the disk ignores fsync")
}

type lyingFile struct{ vfs.File }

func (lyingFile) Sync() error { return nil }

// The fuzz input replaces the random numbers of crashRun, so that the fuzzer can change a single random choice.
func FuzzAgainstModel(f *testing.F) {
	f.Add([]byte("\x10append\x80\x20sync\x01\x02\x03restart\xff\xfedrop"))
	f.Add(bytes.Repeat([]byte{0x31, 0xc7, 0x05, 0x9a, 0xe2}, 40))
	f.Fuzz(func(t *testing.T, choices []byte) {
		o := small
		if len(choices)%2 == 1 {
			o = tiny
		}
		crashRun(t, fmt.Sprintf("choices %x", choices), rand.New(&chosen{choices, 1}), o, 15, 2)
	})
}

// chosen is a random source that first returns the given bytes, and then pseudo-random numbers.
type chosen struct {
	bytes []byte
	after uint64
}

func (c *chosen) Uint64() uint64 {
	c.after = c.after*6364136223846793005 + 1442695040888963407
	if len(c.bytes) == 0 {
		return c.after
	}
	b := c.bytes[0]
	c.bytes = c.bytes[1:]
	return uint64(b)<<56 | c.after>>8
}
