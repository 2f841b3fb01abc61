package kvdtest

import (
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"raftlab/internal/disk/diskfault"
	"raftlab/internal/harness/control"
)

// DiskCluster is a cluster whose nodes have simulated disks.
type DiskCluster interface {
	Cluster
	control.CallStopper
	control.FileDamager
}

type diskFixture = fixture[DiskCluster]

// Disks tests the disk faults of a backend. The function `start` must start a cluster of kvd. kvd fsyncs each write before it
// answers, and exits if the disk returns an error.
func Disks(t *testing.T, start func(t *testing.T, nodes int) (DiskCluster, *System)) {
	runAll(t, start, []row[DiskCluster]{
		{"a power cut removes only data that was not fsynced", 2, cutPower},
		{"a killed node keeps its data, and signals reach the node", 1, killAboveDisk},
		{"a hanging fsync returns after the fault is healed", 1, hang},
		{"the disk returns ENOSPC and EIO to the node, and counts these errors", 1, refuse},
		{"a node ends if a call does not come, and gets its damaged files back", 1, damage},
		{"the counters name the file of a flipped bit", 1, func(f diskFixture) {
			f.put("n1", "v1")
			f.must(f.c.CutPower(f.Context(), []string{"n1"}, control.PowerCut{Keep: "all", Flip: 1}))
			if c := counters(f); c.Flipped != 1 || len(c.Flips) != 1 || c.Flips[0].File != "log" || c.Lost != 0 {
				f.Errorf("after a power cut that inverted one bit of the log, the counters are %+v; want one flipped bit in the file `log`, and no lost write", c)
			}
		}},
	})
}

func counters(f diskFixture) control.DiskCounters {
	f.Helper()
	read, err := f.c.DiskCounters(f.Context(), "n1")
	f.must(err)
	return read
}

func setDisk(f diskFixture, d control.Disk) {
	f.Helper()
	f.must(f.c.SetDisk(f.Context(), "n1", d))
}

func cutPower(f diskFixture) {
	f.must(control.AbleOf(f.c).Can(f.Context(), control.BreakDisks))
	f.put("n1", "durable")
	setDisk(f, control.Disk{SyncHang: true})
	if code, body := Call(f.T, f.c, "n1", "PUT", "/k", "not fsynced", silence); code != -1 {
		f.Fatalf("a put on a hanging disk returned status %d, want no reply: %s", code, body)
	}
	if c := counters(f); c.Unsynced == 0 || c.HeldNow != 1 || c.Lost != 0 {
		f.Fatalf("before the power cut, the counters are %+v; want unsynced data, one hanging fsync and no lost write", c)
	}
	f.must(f.c.CutPower(f.Context(), []string{"n1"}, control.PowerCut{Keep: "none"}))
	if exit := f.ends("n1"); exit != 128+int(syscall.SIGKILL) {
		f.Fatalf("after the power cut, n1 ended with exit code %d, want 137", exit)
	}
	for _, when := range []string{"before", "after"} {
		if c := counters(f); c.Cuts != 1 || c.Lost == 0 || c.LostSec == 0 || c.KeptSec != 0 {
			f.Fatalf("%s the restart, the counters are %+v; want one power cut that lost all unsynced sectors", when, c)
		}
		if when == "before" {
			f.start("n1")
			f.get("n1", "durable")
		}
	}
	f.put("n1", "again")
	if err := f.c.CutPower(f.Context(), []string{"n1"}, control.PowerCut{Keep: "nothing"}); !errors.Is(err, control.ErrBrokenDisk) || !strings.Contains(err.Error(), "none, some or all") {
		f.Errorf("CutPower with an invalid value of Keep returned %v, want ErrBrokenDisk with the valid values", err)
	}
	f.ends("n1")
	f.start("n1")
	f.get("n1", "again")
}

func damage(f diskFixture) {
	f.put("n1", "v1")
	f.must(f.c.StopAtCall(f.Context(), []string{"n1"}, diskfault.Call{Name: "rename", Nth: 1, Within: time.Millisecond}, control.PowerCut{Keep: "all"}))
	if c := counters(f); len(c.Stops) != 1 || c.Stops[0].File != "" {
		f.Errorf("the stops are %+v, want one without a call", c.Stops)
	}
	f.start("n1")
	f.must(f.c.DamageFiles(f.Context(), "n1", diskfault.Damage{Kind: diskfault.CutTail, Bytes: 1 << 20}))
	f.must(f.c.RepairFiles(f.Context(), "n1"))
	f.start("n1")
	f.get("n1", "v1")
	if c := counters(f); len(c.Damages) != 1 || c.Damages[0].Bytes == 0 || !c.Damages[0].AllRestored {
		f.Errorf("the damages are %+v, want a cut tail that was restored", c.Damages)
	}
}

func killAboveDisk(f diskFixture) {
	for signal, want := range map[syscall.Signal]int{syscall.SIGKILL: 128 + int(syscall.SIGKILL), syscall.SIGTERM: 0} {
		f.put("n1", signal.String())
		f.must(f.c.Kill(f.Context(), "n1", signal))
		if exit := f.ends("n1"); exit != want {
			f.Errorf("after the signal %q, the node ended with exit code %d, want %d", signal, exit, want)
		}
		if saved := counters(f); signal == syscall.SIGTERM && saved.Syncs == 0 {
			f.Errorf("after SIGTERM, the saved counters are %+v, want at least one fsync", saved)
		}
		f.start("n1")
		f.get("n1", signal.String())
	}
	f.must(f.c.Pause(f.Context(), "n1"))
	f.silent("n1")
	f.must(f.c.Resume(f.Context(), "n1"))
	f.put("n1", "v3")
}

func hang(f diskFixture) {
	f.put("n1", "v1")
	setDisk(f, control.Disk{SyncHang: true})
	done := make(chan int, 1)
	go func() {
		code, _ := Call(f.T, f.c, "n1", "PUT", "/k", "v2", 2*answerTimeout)
		done <- code
	}()
	f.eventually(func() error {
		if c := counters(f); c.HeldNow == 0 {
			return fmt.Errorf("no fsync hangs: %+v", c)
		}
		return nil
	})
	setDisk(f, control.Disk{})
	if code := <-done; code != 200 {
		f.Fatalf("a put that waited for a hanging fsync returned status %d after the fault was healed, want 200", code)
	}
	setDisk(f, control.Disk{SyncDelay: 100 * time.Millisecond})
	began := time.Now()
	f.put("n1", "v3")
	if took := time.Since(began); took < 100*time.Millisecond {
		f.Errorf("a write with a delayed fsync took only %v, want at least 100 ms", took)
	}
	if c := counters(f); c.Held != 2 || c.HeldNow != 0 || c.HeldMost < int64(100*time.Millisecond) {
		f.Errorf("after one hanging and one delayed fsync, the counters are %+v; want two delayed fsyncs that have ended", c)
	}
}

func refuse(f diskFixture) {
	f.put("n1", "v1")
	refused := func(c control.DiskCounters) uint64 { return c.Refused }
	failed := func(c control.DiskCounters) uint64 { return c.Failed }
	for _, fault := range []struct {
		disk  control.Disk
		count func(control.DiskCounters) uint64
	}{{control.Disk{Full: true}, refused}, {control.Disk{SyncError: "EIO"}, failed}, {control.Disk{WriteError: "EIO"}, failed}} {
		before := counters(f)
		setDisk(f, fault.disk)
		if code, body := Call(f.T, f.c, "n1", "PUT", "/other", strings.Repeat("x", 10_000), answerTimeout); code == 200 {
			f.Fatalf("with the fault %+v, a put returned status %d, want an error: %s", fault.disk, code, body)
		}
		if exit := f.ends("n1"); exit != 1 {
			f.Fatalf("with the fault %+v, kvd ended with exit code %d, want 1", fault.disk, exit)
		}
		if after := counters(f); fault.count(after) == fault.count(before) {
			f.Errorf("the disk did not count the fault %+v: %+v", fault.disk, after)
		}
		f.start("n1")
		f.get("n1", "v1")
	}
	if err := f.c.SetDisk(f.Context(), "n1", control.Disk{SyncError: "EWHAT"}); err == nil || !strings.Contains(err.Error(), "EWHAT") {
		f.Errorf("SetDisk with an invalid error name returned %v, want an error that contains EWHAT", err)
	}
}
