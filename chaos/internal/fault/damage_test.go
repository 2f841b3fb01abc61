package fault

import (
	"context"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/harness"
	"raftlab/internal/disk/diskfault"
	"raftlab/internal/harness/control"
)

// oneDisk is a cluster with the node n1. The node panics at each start until its files were repaired `needs` times.
type oneDisk struct {
	harness.Cluster
	control.Disker
	process  harness.Probe
	counters control.DiskCounters
	log      string
	needs    int
	repairs  int
	marked   bool // the next start repairs
}

func (*oneDisk) Abilities() control.Abilities {
	return control.Abilities{Offers: map[control.Ability]control.Offer{
		control.Kill: {}, control.BreakDisks: {}, control.SimulateDisks: {}, control.DelaySyncs: {},
		control.StopAtCalls: {}, control.DamageFiles: {},
	}}
}

func (*oneDisk) Backend() string                                  { return "test" }
func (*oneDisk) Nodes() []harness.Node                            { return []harness.Node{{Name: "n1"}} }
func (*oneDisk) Endpoint(context.Context, string) (string, error) { return "n1", nil }

func (c *oneDisk) Probe(context.Context, string) (harness.Probe, error) { return c.process, nil }

func (c *oneDisk) Log(_ context.Context, _ string, w io.Writer) error {
	_, err := io.WriteString(w, c.log)
	return err
}

func (c *oneDisk) Kill(context.Context, string, syscall.Signal) error {
	c.process.State, c.process.Exit = harness.Exited, killedExit
	return nil
}

func (c *oneDisk) Start(context.Context, string) error {
	if c.marked {
		c.repair()
	}
	if c.process = (harness.Probe{State: harness.Running, PID: c.process.PID + 1}); c.repairs < c.needs {
		c.process.State, c.process.Exit, c.log = harness.Exited, 2, c.log+"panic\n"
	} else {
		c.log += "ready\n"
	}
	return nil
}

func (*oneDisk) SetDisk(context.Context, string, control.Disk) error { return nil }

func (c *oneDisk) DiskCounters(context.Context, string) (control.DiskCounters, error) {
	read := c.counters
	read.Damages = slices.Clone(read.Damages)
	return read, nil
}

func (c *oneDisk) StopAtCall(ctx context.Context, _ []string, call diskfault.Call, _ control.PowerCut) error {
	c.counters.Stops = append(c.counters.Stops, map[string]diskfault.Stop{"fsync": {Calls: call.Nth, File: "1.wal"}}[call.Name])
	return c.Kill(ctx, "", 0)
}

func (c *oneDisk) DamageFiles(ctx context.Context, _ string, _ diskfault.Damage) error {
	c.counters.Damages = []diskfault.Damaged{{Files: []string{"1.wal"}, Inode: 1}}
	return c.Kill(ctx, "", 0)
}

func (c *oneDisk) RepairFiles(context.Context, string) error {
	if c.marked = c.process.State == harness.Exited; !c.marked {
		c.repair()
	}
	return nil
}

func (c *oneDisk) repair() {
	c.repairs, c.marked = c.repairs+1, false
	last := &c.counters.Damages[0]
	last.Inode, last.BitRepaired, last.AllRestored = 0, true, c.repairs > 1
}

type alwaysReady struct{ nameless }

func (alwaysReady) Ready(context.Context, string) error { return nil }

func begin(t *testing.T, c *oneDisk, text string) *Injection {
	t.Helper()
	f, err := ParseFault(text)
	if err != nil {
		t.Fatal(err)
	}
	i := &Injection{Record: Record{Fault: f, Nodes: []string{"n1"}}, Cluster: c, System: alwaysReady{}, Random: rand.New(rand.NewPCG(1, 1))}
	if i.Prepare(t.Context()) != nil || i.Inject(t.Context()) != nil {
		t.Fatalf("%s: %s", text, i.Seen.ApplyError)
	}
	return i
}

func finish(t *testing.T, i *Injection) Evidence {
	_, _ = i.Observe(t.Context()), i.Heal(t.Context()) // the evidence shows their errors
	return i.Verify()
}

func TestANodeThatRefusesAFlippedBitGetsItsDataBack(t *testing.T) {
	for needs, says := range []string{"started with the damaged files, the lab repaired the bit", "exited with code 2, the lab repaired the bit", "restored all its files"} {
		c := &oneDisk{process: running, log: "early\n", needs: needs}
		i := begin(t, c, "bit-flip n1")
		e := finish(t, i)
		if e.Outcome != Verified || !strings.Contains(e.Says, says) || len(i.Refusals) != needs {
			t.Errorf("got the evidence %+v and %d refusals, want %q and %d", e, len(i.Refusals), says, needs)
		}
	}
}

// readyOnce ends the node after it has been ready for the first time.
type readyOnce struct {
	nameless
	c *oneDisk
}

func (s readyOnce) Ready(context.Context, string) error {
	if s.c.needs == 0 {
		s.c.needs, s.c.process.State = 2, harness.Exited
	}
	return nil
}

func TestOnlyANodeThatWasReadyCanLoseWritesByARepair(t *testing.T) {
	for _, wasReady := range []bool{false, true} {
		c := &oneDisk{process: running, needs: map[bool]int{false: 2}[wasReady]}
		i := begin(t, c, "bit-flip n1")
		i.System = readyOnce{c: c}
		finish(t, i)
		if undone := slices.ContainsFunc(i.Refusals, func(r Refusal) bool { return r.Undone }); undone != wasReady || !c.counters.Damages[0].AllRestored {
			t.Errorf("the node was ready: %v; the refusals are %+v, and the damage is %+v", wasReady, i.Refusals, c.counters.Damages)
		}
	}
}

func TestANodeThatSyncedAndEndedBeforeTheHealCanLoseWritesByARepair(t *testing.T) {
	for needs, want := range map[int]bool{1: false, 2: true} { // the first repair only inverts the bit
		c := &oneDisk{process: running, needs: needs}
		i := begin(t, c, "bit-flip n1")
		c.counters.Syncs++
		finish(t, i)
		if undone := slices.ContainsFunc(i.Refusals, func(r Refusal) bool { return r.Undone }); undone != want {
			t.Errorf("after %d repairs, the refusals are %+v", needs, i.Refusals)
		}
	}
}

func TestACallThatDoesNotComeIsNeitherUnprovenNorReached(t *testing.T) {
	for text, says := range map[string]string{"crash n1 before=fsync nth=3": "killed before fsync #3 (1.wal)", "crash n1 after=rename": "did not reach rename #1"} {
		e := finish(t, begin(t, &oneDisk{process: running}, text))
		if e.Outcome != Verified || !strings.Contains(e.Says, says) || e.Unreached != strings.Contains(text, "rename") {
			t.Errorf("%s: the evidence is %+v, want %q", text, e, says)
		}
	}
}

func TestTheTimeOfAnFsyncDoesNotHideThatANodeHasEnded(t *testing.T) {
	c := &oneDisk{process: running}
	i := begin(t, c, "disk-slow n1 delay=3ms")
	c.process = killed
	if e := finish(t, i); c.process.State != harness.Exited || e.Outcome == Verified || i.Fault.MayRestart() {
		t.Errorf("after the heal, the node is %s, and the evidence is %+v; want that it stays down", c.process.State, e)
	}
}

// endsLate lets the node end at a certain time.
type endsLate struct {
	*oneDisk
	at time.Time
}

func (c *endsLate) Probe(ctx context.Context, node string) (harness.Probe, error) {
	if c.process.PID == running.PID && !time.Now().Before(c.at) {
		c.process.State, c.process.Exit = harness.Exited, 1
	}
	return c.oneDisk.Probe(ctx, node)
}

func TestANodeThatEndsJustAfterAnErrorOfItsDiskIsStartedAgain(t *testing.T) {
	for failed, restarted := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := &oneDisk{process: running}
			i := begin(t, c, "disk-error n1")
			c.counters.Failed, i.Cluster = uint64(failed), &endsLate{c, time.Now().Add(time.Second)}
			if finish(t, i); (c.process.PID != running.PID) != restarted {
				t.Errorf("%d calls failed, and the node ended a second after the heal; the process is now %+v", failed, c.process)
			}
		})
	}
}

func TestWrongParametersOfDiskFaultsAreNamed(t *testing.T) {
	for text, want := range map[string]string{
		"crash one before=write after=write": "either before or after", "crash one nth=2": "nth needs a call", "crash one before=fsync nth=0": "from 1",
		"crash one before=fsync signal=TERM": "signal=TERM", "power-cut one after=open": "write, fsync, rename", "bit-flip one file=[": "not a pattern",
	} {
		if _, err := ParseFault(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: the error is %v, want %q", text, err, want)
		}
	}
}

// besideN2 adds a healthy node.
type besideN2 struct{ *oneDisk }

func (besideN2) Nodes() []harness.Node { return []harness.Node{{Name: "n1"}, {Name: "n2"}} }

func (besideN2) Endpoint(_ context.Context, node string) (string, error) { return node, nil }

// commits reports the commit index of each node.
type commits struct {
	alwaysReady
	of map[string]uint64
}

func (c commits) Inspect(_ context.Context, node string) (harness.Status, error) {
	return harness.Status{Commit: c.of[node]}, nil
}

func TestANodeWithACutFileGetsItsFilesBackOnlyIfItDoesNotCatchUp(t *testing.T) {
	for commit, says := range map[uint64]string{7: "had not caught up", 9: "started with the damage"} {
		synctest.Test(t, func(t *testing.T) {
			c := &oneDisk{process: running}
			i := begin(t, c, "cut-tail n1")
			c.counters.Damages[0].Inode, c.repairs = 0, 1 // no bit was flipped, so a repair restores all files
			i.Cluster, i.System = besideN2{c}, commits{of: map[string]uint64{"n1": commit, "n2": 9}}
			e := finish(t, i)
			if restarts := strings.Count(c.log, "ready") - 1; e.Outcome != Verified || !strings.Contains(e.Says, says) || restarts != len(i.Refusals) || (restarts == 1) != (commit < 9) {
				t.Errorf("n1 has committed %d of 9 entries: the evidence is %+v, and the log %q", commit, e, c.log)
			}
		})
	}
}
