package disk

import (
	"errors"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/control"
	"raftlab/internal/virtual/wire"
)

// program has the file /log open, with the ID zero.
type program struct{ *Tree }

func newProgram(t *testing.T) program {
	tree, err := newDisk().Mount(Owner{Kill: func() {}, PowerOff: func() {}}).Tree(t.TempDir(), nil, func(err error) { t.Error(err) })
	must(t, err)

	p := program{tree}
	must(t, errors.Join(p.create(0, "/log"), p.SyncDir(memDir(0))))
	return p
}

// page is too large to make one for each call.
var page wire.Page

func (p program) call(m wire.Message) error {
	p.Prepare(&page)
	return p.Call(m, 1, nil)
}

func (p program) create(id int, name string) error {
	return p.call(wire.Message{Op: wire.Open, ID: id, A: 1, B: 0o600, Data: []byte(name)})
}

func (p program) writeLog(from, size int64) error {
	return p.call(wire.Message{Op: wire.Write, A: from, Data: make([]byte, size)})
}

func (p program) syncLog() error { return p.EndSync(p.BeginSync(wire.Message{Op: wire.Sync}, nil)) }

func nextCall(fault containers.TrapFault, seed uint64) containers.Trap {
	return containers.Trap{Fault: fault, Nth: 1, AnyCall: true, Seed: seed}
}

func TestAShortWriteKeepsWholePagesAndItsRestFailsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 100 * PageSize
		p := newProgram(t)
		p.disk.Arm(nextCall(containers.ReturnError, 1))

		short, _ := p.writeLog(0, size).(ShortWrite)
		written, _ := p.open[0].file.Size()
		if short.Unwritten == 0 || written != size-short.Unwritten || written%PageSize != 0 {
			t.Fatalf("seed 1: %d bytes are written, and %d are not", written, short.Unwritten)
		}

		if p.writeLog(written, short.Unwritten) == nil {
			t.Error("seed 1: the rest has no error")
		}
		must(t, p.writeLog(written, short.Unwritten))
	})
}

func TestOnlyAWriteThatNeedsABlockCanLackSpace(t *testing.T) {
	p := newProgram(t)
	must(t, p.call(wire.Message{Op: wire.Allocate, A: PageSize, Data: wire.Span(0, PageSize)}))

	for offset, want := range map[int64]bool{0: false, PageSize: true} {
		lacked := false
		for seed := range uint64(20) {
			p.disk.Arm(nextCall(containers.ReturnError, seed))
			lacked = errors.Is(p.writeLog(offset, 1), syscall.ENOSPC) || lacked
		}
		if lacked != want {
			t.Errorf("seeds 0 to 19, offset %d: ENOSPC is %v", offset, lacked)
		}
	}
}

func TestATrapRefusesNoWriteWhoseResultTheProgramDoesNotAwait(t *testing.T) {
	p := newProgram(t)
	p.disk.Arm(nextCall(containers.ReturnError, 1))
	must(t, p.Call(wire.Message{Op: wire.Write, Data: []byte("x")}, 1, nil))
}

func TestATrapForRareCallsSkipsTheAppendsBetweenThem(t *testing.T) {
	p := newProgram(t)
	appendSome := func() {
		for range frequentMin {
			must(t, errors.Join(p.writeLog(0, 1), p.syncLog()))
		}
	}

	appendSome()
	trap := p.disk.Arm(containers.Trap{Fault: containers.KillAfter, Nth: 2, AnyCall: true, SkipsRoutine: true})
	for _, name := range []string{"/first", "/second"} {
		appendSome()
		must(t, p.create(1, name))
	}

	if got := trap.Sprung(); got.Name != "create" || got.File != "second" || p.disk.owner != nil {
		t.Errorf("the trap has sprung at %+v", got)
	}
}

func TestAStagedTrapSeesEachCallFromTheFirstRareOneToItsOwn(t *testing.T) {
	p := newProgram(t)
	appendOne := func() { must(t, errors.Join(p.writeLog(0, 1), p.syncLog())) }
	appendOne()
	appendOne()

	trap := p.disk.Arm(containers.Trap{Fault: containers.KillAfter, Nth: 3, AnyCall: true, SkipsRoutine: true, Staged: true})
	appendOne()
	must(t, p.create(1, "/snapshot"))
	appendOne()
	appendOne()

	want := []containers.DiskCall{{Name: "create", File: "snapshot"}, {Name: "write", File: "log"}, {Name: "fsync", File: "log"}}
	if got := trap.Seen(); !slices.Equal(got, want) || trap.Sprung().Name != "fsync" {
		t.Errorf("the trap has seen %v, and sprung at %+v", got, trap.Sprung())
	}
}

func TestTheSeedChoosesWhetherAPowerCutTearsTheLastWrite(t *testing.T) {
	torn := map[bool]int{}
	for seed := range uint64(10) {
		p := newProgram(t)
		p.disk.Arm(nextCall(containers.CutPowerAfter, seed))
		must(t, p.writeLog(0, 8*PageSize))
		torn[p.disk.Counters().KeptSec > 0]++
	}

	if len(torn) != 2 {
		t.Errorf("seeds 0 to 9: torn: %v", torn)
	}
}

func TestADiskStaysSlowBesideAFailingFsync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newProgram(t)
		must(t, p.disk.Set(control.Disk{SyncDelay: time.Second}))
		p.disk.Arm(nextCall(containers.ReturnError, 1))

		for _, want := range []error{syscall.EIO, nil} {
			began := time.Now()
			if err := p.syncLog(); err != want || time.Since(began) != time.Second {
				t.Errorf("got %v after %v, want %v after 1s", err, time.Since(began), want)
			}
		}
	})
}

func TestATrapThatIsDisarmedInASlowFsyncDoesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, fault := range []containers.TrapFault{containers.KillAfter, containers.ReturnError} {
			p := newProgram(t)
			must(t, p.disk.Set(control.Disk{SyncDelay: time.Second}))
			trap := p.disk.Arm(nextCall(fault, 1))
			time.AfterFunc(time.Millisecond, func() { trap.Disarm() })

			must(t, p.syncLog())
			if trap.Sprung().Name != "" || p.disk.owner == nil {
				t.Errorf("fault %d has struck", fault)
			}
		}
	})
}
