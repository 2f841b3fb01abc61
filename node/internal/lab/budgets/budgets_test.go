package budgets

import (
	"bytes"
	"io"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"raftlab/node"
	"raftlab/node/internal/audit"
	"raftlab/node/internal/kv"
	"raftlab/node/internal/lab"
	"raftlab/node/storage/vfs"
	"raftlab/raft"
)

const mib = 1 << 20

// audited is an Auditor without a node. It collects the assertions that fail.
type audited struct {
	*Auditor
	t      *testing.T
	failed map[string]bool
	free   int64 // bytes of the disk
	silent audit.Job
}

func newAudited(t *testing.T) *audited {
	a := &audited{t: t, failed: map[string]bool{}, free: 1 << 40}
	c := Config{Dir: t.TempDir(), Memory: 64 * mib, LargeValues: mib, Limits: lab.Limits{Sessions: 2, Backlog: 4096}}
	c.OptionalJobs = []audit.Job{audit.DiskSpace, audit.TokenReload, audit.TLSReload}
	c.Node = node.Config{
		TickEvery:   10 * time.Millisecond,
		Raft:        raft.Config{ElectionTicks: 50, TailEntries: 10, TailBytes: mib, MaxUncommittedBytes: 4 * mib, MaxInflightBytes: mib},
		Memory:      node.MemoryBudget{State: 8 * mib, DuringSnapshot: 2 * mib, CatchUp: mib},
		DiskReserve: node.DiskReserve{Log: 8 * mib, Space: func() (vfs.Space, error) { return vfs.Space{Free: a.free}, nil }},
	}

	a.Auditor, _ = New(c, lab.NewMachine(kv.NewRemembering(2), c.Limits, slog.New(slog.DiscardHandler)))
	a.checks.waitsForDisk = func() bool { return false }
	a.checks.emit = func(holds bool, message string, _ map[string]any, _ string, _ int) {
		if !holds {
			a.failed[message] = true
		}
	}
	return a
}

// rounds checks 20 rounds of a healthy leader, each after a change.
func (a *audited) rounds(change func(r *round, n int)) {
	var before *logSample
	for n := range 20 {
		for job := range periods {
			if job != a.silent {
				a.Ran(job)
			}
		}

		r := round{
			status: node.Status{Term: 1, StateBytesMax: 8 * mib}, before: before,
			log: &logSample{term: 1, isLeader: true, isSettled: true, isIdle: true, dataMax: 8 * mib},
		}
		change(&r, n)
		a.checkRound(r)
		before = r.log
	}
}

func unchanged(*round, int) {}

func (a *audited) expect(want ...string) {
	a.t.Helper()
	got := slices.Sorted(maps.Keys(a.failed))
	if !slices.Equal(got, want) {
		a.t.Errorf("the failed assertions are %q, want %q", got, want)
	}
}

// pick returns the value for a correct node, or that with a planted violation.
func pick[T any](isPlanted bool, correct, planted T) T {
	if isPlanted {
		return planted
	}
	return correct
}

func holding(r audit.Resource) func(*audited, bool) {
	return func(a *audited, isPlanted bool) {
		a.Hold("first", r, 3, 5)
		a.Hold("second", r, 2, 5)
		if !isPlanted {
			a.Release("first", r)
		}
		a.Hold("third", r, 1, 5)
		a.rounds(unchanged)
	}
}

func withData(bytes int64) kv.Usage { return kv.Usage{Keys: 1, Data: bytes, Estimate: bytes + 200} }

// cases has a situation for each assertion. Without the planted violation, it is close to one, but correct.
var cases = map[string]func(a *audited, isPlanted bool){
	"the connections fit their limit":                   holding(audit.Connections),
	"the watches fit their limit":                       holding(audit.Watches),
	"the running reads fit their limit":                 holding(audit.Reads),
	"the running writes of batches fit their limit":     holding(audit.BatchedPuts),
	"the large request bodies fit their limit":          holding(audit.Bodies),
	"the large replies to slow clients fit their limit": holding(audit.Replies),

	"too_many_requests has its cause": func(a *audited, isPlanted bool) {
		a.Want("first", "budget", 2, 2)
		if isPlanted { // the server has not given it back
			a.End("first")
		}
		a.Want("second", "budget", 1, 2)
		a.End("first")
		a.Refused("second", "too_many_requests", "")
	},
	"too_many_connections has its cause": func(a *audited, isPlanted bool) {
		a.Want("first", pick(isPlanted, "connections", "another budget"), 1, 1)
		a.Want("second", "connections", 1, 1)
		a.Refused("second", "too_many_connections", "")
	},
	"a watch ends when its client has ended it": func(a *audited, isPlanted bool) {
		a.Hold("watch", audit.Watches, 1, 1)
		if !isPlanted {
			a.End("watch")
		}
		a.Follow("watch", func() bool { return true })
		a.rounds(unchanged)
	},
	"the goroutines fit the open requests": func(a *audited, isPlanted bool) {
		for request := range pick(isPlanted, 1000, 10) {
			a.Want(request, "budget", 1, 1)
		}
		a.rounds(func(r *round, _ int) { r.goroutines = 2000 })
	},

	"the remembered idempotency keys fit their limit": func(a *audited, isPlanted bool) {
		a.rounds(func(r *round, _ int) { r.store.Sessions = pick[int64](isPlanted, 2, 3) })
	},
	"the estimate of the data fits the data": func(a *audited, isPlanted bool) {
		a.put(1, kv.Command{Key: "k", Value: make([]byte, 33<<10), TTL: time.Hour})
		a.rounds(func(r *round, _ int) {
			r.store = kv.Measure(a.machine.Store)
			r.store.Estimate /= pick[int64](isPlanted, 1, 2)
		})
	},
	"the data fits the memory of the smallest voter": func(a *audited, isPlanted bool) {
		a.rounds(func(r *round, n int) {
			r.store = withData(pick[int64](isPlanted && n < 5, 9*mib, mib)) // a correct leader may find too much data
			r.log.dataSoon = r.store.Estimate
		})
	},
	"the leader frees remembered results": func(a *audited, isPlanted bool) {
		a.rounds(func(r *round, n int) {
			r.store = kv.Usage{Results: 3 * mib, Estimate: 3 * mib}
			r.log.forgets = pick(isPlanted, int64(n), 0)
		})
	},
	"the history for watches fits its budget": func(a *audited, isPlanted bool) {
		a.rounds(func(r *round, _ int) { r.hub.History = pick[int64](isPlanted, mib, mib+1) })
	},
	"the old values for listings fit their budget": func(a *audited, isPlanted bool) {
		a.rounds(func(r *round, _ int) { r.hub.Versions = pick[int64](isPlanted, 4*mib, 5*mib) })
	},
	"the live heap fits --memory": func(a *audited, isPlanted bool) {
		a.rounds(func(r *round, _ int) {
			r.heap = 74 * mib
			r.log.bytes = pick[int64](isPlanted, 40*mib, mib)
		})
	},

	"a long log leads to a snapshot": func(a *audited, isPlanted bool) {
		a.rounds(func(r *round, n int) {
			r.log.isSnapshotDue = true
			r.log.freezes = pick(isPlanted, int64(n), 0)
		})
	},
	"a former leader answers its proposals": func(a *audited, isPlanted bool) {
		a.rounds(func(r *round, _ int) {
			for range 100 {
				now := tickState{oldestProposal: pick(isPlanted, a.machine.log.before.oldestProposal+1, 7)}
				a.machine.log.checkTick(now)
				a.machine.log.before = now
			}
			r.log.orphanTicks = a.machine.log.orphanTicks
		})
	},
	"no read waits while later ones are answered": func(a *audited, isPlanted bool) {
		a.rounds(func(r *round, n int) {
			r.log.OldestRead = 1
			r.log.AnsweredReads = pick(isPlanted, 0, uint64(n))
		})
	},
	"the comparison of hashes keeps running": func(a *audited, isPlanted bool) {
		for tick := range int64(400) {
			now := tickState{isLeader: true, hashes: pick(isPlanted, tick/200, 0)}
			a.machine.log.checkTick(now)
			a.machine.log.before = now
		}
	},
	"a snapshot shortens the log in memory": func(a *audited, isPlanted bool) { a.machine.log.checkTail(11, 100, !isPlanted) },
	"the uncommitted entries fit their limit": func(a *audited, isPlanted bool) {
		a.machine.log.checkLeader(leaderBytes{uncommitted: pick[int64](isPlanted, 4*mib, 5*mib)})
	},
	"the entries in flight fit their limit": func(a *audited, isPlanted bool) {
		a.machine.log.checkLeader(leaderBytes{inflight: pick[int64](isPlanted, 2*mib, 4*mib)})
	},
	"a snapshot shortens the log on disk": func(a *audited, isPlanted bool) {
		name := func(n int) string {
			return filepath.Join(a.config.Dir, strings.Repeat("0", 15)+string(rune('0'+n))+".wal")
		}
		a.rounds(func(r *round, n int) {
			if n < 3 {
				os.WriteFile(name(n), nil, 0o600)
			}
			if n == 5 && !isPlanted {
				os.Remove(name(0))
			}
			r.status.Last = raft.Index(10 * (n + 1))
			r.status.Durable = r.status.Last
			r.status.First = r.status.Last - 5
			if n == 7 && !isPlanted {
				os.Remove(name(1))
			}
		})
	},
	oneState: func(a *audited, isPlanted bool) {
		var file bytes.Buffer
		a.machine.Freeze()(&file)
		restore := func() { a.machine.Restore(bytes.NewReader(file.Bytes())) }
		a.machine.Freeze()(calling(pick(isPlanted, func() {}, restore)))
		restore()
	},

	"overloaded has its cause": func(a *audited, isPlanted bool) {
		less := pick[int64](isPlanted, 0, 1)
		a.machine.proposals.checkOverloaded(load{Unapplied: 4097})
		a.machine.proposals.checkOverloaded(load{Waiting: 3 * mib, SinceSnapshot: 3 * mib})
		a.machine.proposals.checkOverloaded(load{Waiting: 1, Uncommitted: 4*mib - less})
	},
	"memory_full has its cause": func(a *audited, isPlanted bool) {
		a.machine.proposals.checkMemoryFull(pick[int64](isPlanted, 9*mib, 7*mib), 8*mib, false)
	},
	"disk_full has its cause": func(a *audited, isPlanted bool) {
		a.free = pick[int64](isPlanted, mib, 1000*mib)
		a.rounds(func(r *round, _ int) { r.status.DiskFull = true })
	},
	"list_changed has its cause": func(a *audited, isPlanted bool) {
		defer a.machine.Observe(a.listings)()
		a.put(1, kv.Command{Key: "k", Value: make([]byte, mib)})
		a.listings.mark()
		for i := range pick[raft.Index](isPlanted, 2, 1) {
			a.put(2+i, kv.Command{Key: "k", Value: make([]byte, mib)})
		}
		a.ListChanged(1)
	},
	"idempotency_key_forgotten has its cause": func(a *audited, isPlanted bool) {
		a.machine.keys.sessions = pick(isPlanted, 2, 5) // the store remembers only two
		for i, key := range []string{"a", "b", "c", "d", "e"} {
			a.put(raft.Index(i+1), kv.Command{Key: "k", IdempotencyKey: key})
		}
		a.put(6, kv.Command{Key: "k", IdempotencyKey: "new", Since: 1})
	},
	"too_many_idempotency_keys has its cause": func(a *audited, isPlanted bool) {
		a.machine.keys.sessions = pick(isPlanted, 2, 5)
		for i := range raft.Index(220) {
			a.put(i+1, kv.Command{Key: "k", IdempotencyKey: strconv.Itoa(int(i)), Head: kv.Head{Strict: true}})
		}
	},
}

func (a *audited) put(index raft.Index, c kv.Command) {
	c.Op = kv.Put
	data, err := c.AppendBinary(nil)
	if err != nil {
		a.t.Fatal(err)
	}
	a.machine.Apply(raft.Entry{Index: index, Term: 1, Type: raft.EntryCommand, Data: data})
}

// calling is a writer that calls a function.
type calling func()

func (f calling) Write(b []byte) (int, error) {
	f()
	return io.Discard.Write(b)
}

func TestEachAssertionFailsOnlyForItsViolation(t *testing.T) {
	for message, play := range cases {
		t.Run(message, func(t *testing.T) {
			correct := newAudited(t)
			play(correct, false)
			correct.expect()

			planted := newAudited(t)
			play(planted, true)
			planted.expect(message)
		})
	}
}

func TestAJobThatStopsIsAViolation(t *testing.T) {
	for job := range periods {
		a := newAudited(t)
		a.silent = job
		a.rounds(unchanged)
		a.expect(string(job) + " keeps running")
	}
}

func TestAJobMayWaitForTheDisk(t *testing.T) {
	a := newAudited(t)
	a.silent = audit.LogFiles
	a.checks.waitsForDisk = func() bool { return true }
	a.rounds(unchanged)
	a.expect()
}

func TestASlowedClockGivesNoSample(t *testing.T) {
	log := newAudited(t).machine.log
	for ticks, wantsSample := range map[int64]bool{49: false, 50: true} {
		log.sample.Store(new(logSample))
		log.ticks.Add(ticks)
		if hasSample := log.takeSample() != nil; hasSample != wantsSample {
			t.Errorf("after %d of 100 ticks, there is a sample: %t", ticks, hasSample)
		}
	}
}

// stuckFile is a file on a disk that hangs until the channel is closed.
type stuckFile struct {
	vfs.File
	hung chan struct{}
}

func (f stuckFile) Size() (int64, error) {
	<-f.hung
	<-f.hung
	return 0, io.EOF
}

func TestAHungCallOfTheFileSystemIsNoticed(t *testing.T) {
	if waitsForDisk() {
		t.Error("waitsForDisk returns true without any call")
	}

	file := stuckFile{hung: make(chan struct{})}
	defer close(file.hung)
	go vfs.Allocate(file, 1)
	file.hung <- struct{}{}
	if !waitsForDisk() {
		t.Error("waitsForDisk misses a goroutine in package vfs")
	}
}

func TestTheLiveHeapIncludesALargeValue(t *testing.T) {
	value := make([]byte, 8*mib)
	runtime.GC()
	if heap := liveHeap(); heap < 8*mib {
		t.Errorf("the live heap has %d bytes", heap)
	}
	runtime.KeepAlive(value)
}
