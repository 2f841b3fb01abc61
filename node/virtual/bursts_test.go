package virtual

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos"
	"raftlab/chaos/chaostest"
	"raftlab/chaos/testdata/faults"
	"raftlab/harness"
	"raftlab/harness/systems/raftkv"
	"raftlab/linearizability"
)

// passes runs a schedule that raftd must pass, and returns its faults and its directory.
func passes(t *testing.T, system harness.System, lines string) ([]faults.Record, string) {
	t.Helper()
	result := chaostest.Virtual(t, chaos.Test{System: system, Backend: raftd(t), Schedule: chaostest.Schedule(t, "seed 1\nnodes 3\n"+lines), Out: t.TempDir()})
	if t.Failed() {
		t.FailNow()
	} else if result.Dir == "" {
		t.Skip("with -seeds, the runs happen in other processes")
	}
	return result.Faults, result.Dir
}

// leaderless hides the status of a system.
type leaderless struct {
	harness.System
	harness.Connectable
}

// about allows for bubble.Apart, which delays a trigger and its fault by up to 0.1 ms each.
func about(gap, want time.Duration) bool { return gap >= want && gap <= want+200*time.Microsecond }

func TestAFaultStrikesJustAfterARestartOrAHeal(t *testing.T) {
	hidden := raftkv.New(raftkv.Options{})
	for name, system := range map[string]harness.System{"raftd": raftkv.New(raftkv.Options{}), "without a status": leaderless{hidden, hidden}} {
		t.Run(name, func(t *testing.T) {
			f, _ := passes(t, system, `load rate=30
at 0s delay all delay=20ms for 3s
at 500ms crash one for 200ms
when restart +50ms crash same for 200ms
when heal pause other for 100ms
when leader n9 within 300ms hold same for 100ms
end 4s`)
			if gap := f[2].From - f[1].HealedAt; !about(gap, 50*time.Millisecond) || !slices.Equal(f[2].Nodes, f[1].Nodes) {
				t.Errorf("the second kill hit %v %v after the restart of %v, want the same node after 50ms", f[2].Nodes, gap, f[1].Nodes)
			}
			if gap := f[3].From - f[2].HealedAt; !about(gap, 0) || slices.Equal(f[3].Nodes, f[2].Nodes) {
				t.Errorf("the pause hit %v %v after the heal of %v, want another node at once", f[3].Nodes, gap, f[2].Nodes)
			}
			if gap := f[4].From - f[3].From; !about(gap, 300*time.Millisecond) || !strings.Contains(f[4].Evidence.Says, "no leader was seen within 300ms") {
				t.Errorf("the last fault began %v after the pause, and its evidence says %q; want 300ms, and that its event did not happen", gap, f[4].Evidence.Says)
			}
		})
	}
}

func TestIdleClientsSendNothingOrOnlyReads(t *testing.T) {
	f, dir := passes(t, raftkv.New(raftkv.Options{}), "load rate=40\nat 0s idle for 2s\nat 2s idle writes-only=true for 1s\nend 4s")
	history, err := harness.ReadHistory(dir)
	if err != nil {
		t.Fatal(err)
	}
	during := func(f faults.Record) (reads, writes int) {
		for _, op := range history.Operations {
			if op.Call < f.InForce+100*time.Millisecond || op.Call >= f.To { // an operation that has begun may send a second request
				continue
			}
			if op.Kind == linearizability.Get {
				reads++
			} else {
				writes++
			}
		}
		return reads, writes
	}
	if reads, writes := during(f[0]); reads+writes > 0 {
		t.Errorf("idle clients sent %d reads and %d writes", reads, writes)
	}
	if reads, writes := during(f[1]); reads == 0 || writes > 0 {
		t.Errorf("with writes-only, the clients sent %d reads and %d writes, want only reads", reads, writes)
	}
}

func TestTheExecutedScheduleDescribesTheWholeRun(t *testing.T) {
	f, dir := passes(t, raftkv.New(raftkv.Options{}), `workload lists
load value-size=4KiB
when snapshot hold leader direction=in for 1s
when heal +1s delay follower delay=200ms grow=1s for 1s
end 5s`)
	executed, err := os.ReadFile(filepath.Join(dir, chaos.ExecutedFile))
	if err != nil {
		t.Fatal(err)
	}
	if s := chaostest.Schedule(t, string(executed)); s.Nodes != 3 || len(f[0].Members) != 3 || s.Workload != "lists" || s.Load.ValueSize != 4096 || len(s.Events) != 2 {
		t.Errorf("the run had the nodes %v, and executed:\n%s", f[0].Members, executed)
	}
}

func TestOnlyALongAbsenceGetsTheFullRate(t *testing.T) {
	for lasts, full := range map[string]bool{"3s": false, "4s": true} {
		f, dir := passes(t, raftkv.New(raftkv.Options{}), "load clients=10 rate=200 calm=10\nat 0s crash follower for "+lasts+"\nend 5s")
		history, err := harness.ReadHistory(dir)
		if err != nil {
			t.Fatal(err)
		}
		sent := 0
		for _, op := range history.Operations {
			after := op.Call - f[0].From
			if after > 1500*time.Millisecond && after < 2500*time.Millisecond {
				sent++
			}
		}
		if full != (sent > 80) {
			t.Errorf("%d operations in a second in the middle of an absence of %s; want the full rate: %v", sent, lasts, full)
		}
	}
}
