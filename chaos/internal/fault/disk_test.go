package fault

import (
	"strings"
	"testing"

	"raftlab/harness"
	"raftlab/internal/harness/control"
)

// A disk fault that affected no call must not count as a fault that the store survived.
func TestADiskFaultNeedsCountedDiskCallsAsEvidence(t *testing.T) {
	alive := Observations{Before: probes(running), During: probes(running), After: probes(running)}
	died := Observations{Before: probes(running), During: probes(killed), After: probes(reborn)}
	gaveUp := Observations{Before: probes(running), During: probes(harness.Probe{State: harness.Exited, Exit: 1}), After: probes(reborn)}
	refusedAll := alive
	refusedAll.ApplyError, refusedAll.Unsupported = "the nodes have no simulated disks", true
	at := func(c control.DiskCounters) disks { return disks{"n1": c} }
	cut := func(lost, kept uint64) Action {
		return &powerCut{before: at(control.DiskCounters{Lost: 7}), after: at(control.DiskCounters{Lost: 7 + lost, LostSec: 1, KeptSec: kept, Cuts: 1})}
	}
	broken := func(during, after control.DiskCounters) Action {
		return &brokenDisk{before: at(control.DiskCounters{Held: 3, Refused: 3, Failed: 3}), during: at(during), after: at(after)}
	}
	filled := func(begun disks, during, after control.DiskCounters) Action {
		return &brokenDisk{before: at(control.DiskCounters{Room: 900}), begun: begun, during: at(during), after: at(after)}
	}
	none := at(control.DiskCounters{})
	flipped := func(n uint64, refused map[string]int) Action {
		return &bitFlip{before: at(control.DiskCounters{}), refused: refused,
			after: at(control.DiskCounters{Flipped: n, Flips: make([]control.Flip, n)})}
	}
	for _, c := range []struct {
		name   string
		fault  string
		action Action
		seen   Observations
		want   Outcome
		says   string
	}{
		{"power cut that lost bytes", "power-cut n1", cut(512, 0), died, Verified, "n1 lost 512 bytes in 1 sector"},
		{"power cut after a failed fsync", "power-cut n1", &powerCut{before: none, after: at(control.DiskCounters{Lost: 1024, LostSec: 2, LostFailed: 1, Cuts: 1})}, died, Verified,
			"in 2 sectors, of which a failed fsync had left 1 unwritten"},
		{"power cut that lost nothing", "power-cut n1", cut(0, 0), died, Indeterminate, "no disk lost any data"},
		{"power cut that lost only a file name", "power-cut n1", &powerCut{before: at(control.DiskCounters{}), after: at(control.DiskCounters{LostNames: 1, Cuts: 1})}, died, Indeterminate,
			"observed: n1 lost 0 bytes in 0 sectors, and 1 change in a directory that was not fsynced"},
		{"power cut that did not kill the node", "power-cut n1", cut(512, 0), alive, Indeterminate, "not killed by SIGKILL"},
		{"power cut without disk counters", "power-cut n1", &powerCut{}, died, Indeterminate, "could not read"},
		{"power cut that kept a part of a write", "power-cut n1 keep=some", cut(512, 1), died, Verified, "and kept 1"},
		{"power cut that kept no part of the torn write", "power-cut n1 keep=some", cut(512, 0), died, Indeterminate, "no write was torn"},
		{"full disk that refused", "disk-full n1", broken(control.DiskCounters{Refused: 5}, control.DiskCounters{}), alive, Verified, "n1's disk returned ENOSPC for 2 calls"},
		{"full disk that refused nothing", "disk-full n1", broken(control.DiskCounters{Refused: 3}, control.DiskCounters{}), alive, Indeterminate, "no call on n1 returned ENOSPC"},
		{"filled disk that refused", "disk-filled n1", filled(none, control.DiskCounters{Refused: 2}, control.DiskCounters{Room: 9}), alive, Verified, "n1 had 0 bytes free; its disk returned ENOSPC for 2 calls"},
		{"filled disk that refused nothing", "disk-filled n1", filled(none, control.DiskCounters{}, control.DiskCounters{Room: 9}), alive, Indeterminate, "no call on n1 returned ENOSPC"},
		{"filled disk without counters after the filling", "disk-filled n1", filled(nil, control.DiskCounters{Refused: 2}, control.DiskCounters{Room: 9}), alive, Indeterminate, "was not full"},
		{"filled disk with a freed page", "disk-filled n1", filled(at(control.DiskCounters{Room: 8}), control.DiskCounters{Refused: 2}, control.DiskCounters{Room: 9}), alive, Verified, "n1 had 8 bytes free"},
		{"filled disk that still has free space", "disk-filled n1", filled(at(control.DiskCounters{Room: 9}), control.DiskCounters{Refused: 2}, control.DiskCounters{Room: 9}), alive, Indeterminate, "9 bytes were free"},
		{"filled disk that is full after the heal", "disk-filled n1", filled(none, control.DiskCounters{Refused: 2}, none["n1"]), alive, Indeterminate, "full after the heal"},
		{"hung disk", "disk-hang n1", broken(control.DiskCounters{Held: 4, HeldNow: 1}, control.DiskCounters{}), alive, Verified, "n1 waited"},
		{"hung disk that held nothing", "disk-hang n1", broken(control.DiskCounters{Held: 4}, control.DiskCounters{}), alive, Indeterminate, "was blocked at the end"},
		{"hung disk that hangs after the heal", "disk-hang n1", broken(control.DiskCounters{HeldNow: 1}, control.DiskCounters{HeldNow: 1}), alive, Indeterminate, "still blocked after the heal"},
		{"hung disk of a node that also writes with io_uring", "disk-hang n1", broken(control.DiskCounters{HeldNow: 1, Unseen: true}, control.DiskCounters{}), alive, Indeterminate, "n1 writes files with io_uring"},
		{"hung disk of a node with an unreadable io_uring", "disk-hang n1", broken(control.DiskCounters{HeldNow: 1, Unreadable: true}, control.DiskCounters{}), alive, Indeterminate, "n1 may write files with io_uring"},
		{"slow disk", "disk-slow n1", broken(control.DiskCounters{Held: 9}, control.DiskCounters{}), alive, Verified, "6 fsyncs on n1 delayed"},
		{"slow disk that delayed nothing", "disk-slow n1", broken(control.DiskCounters{Held: 3}, control.DiskCounters{}), alive, Indeterminate, "no fsync on n1 was delayed"},
		{"disk error that ended the node", "disk-error n1", broken(control.DiskCounters{Failed: 4}, control.DiskCounters{}), gaveUp, Verified, "exited with code 1"},
		{"disk error that no call received", "disk-error n1", broken(control.DiskCounters{Failed: 3}, control.DiskCounters{}), alive, Indeterminate, "no disk call on n1 failed"},
		{"the nodes have no simulated disks", "disk-error n1", broken(control.DiskCounters{}, control.DiskCounters{}), refusedAll, Skipped, "the nodes have no simulated disks"},
		{"bit flip that the node refused", "bit-flip n1", flipped(1, map[string]int{"n1": 1}), died, Verified, "refused to start (exit code 1)"},
		{"bit flip that the node did not notice", "bit-flip n1", flipped(1, nil), died, Verified, "started with the corrupted log"},
		{"bit flip that changed no bit", "bit-flip n1", flipped(0, map[string]int{"n1": 1}), died, Indeterminate, "no bit was flipped on n1"},
		{"bit flip after which the node was killed", "bit-flip n1", flipped(1, map[string]int{"n1": 137}), died, Indeterminate, "did not refuse"},
	} {
		f, err := ParseFault(c.fault)
		if err != nil {
			t.Fatal(err)
		}
		e := evidenceOf(f, c.action, c.seen)
		if e.Outcome != c.want || !strings.Contains(e.Says, c.says) {
			t.Errorf("%s: the outcome is %s with the evidence %q; want %s and evidence that contains %q", c.name, e.Outcome, e.Says, c.want, c.says)
		}
	}
}

func TestDiskFaultsDoNotOverlapWithClockSkew(t *testing.T) {
	for _, k := range []Kind{PowerCut, DiskFull, DiskFilled, DiskHang, DiskSlow, DiskError, BitFlip, CutTail, OldCopy} {
		if !k.Excludes(ClockSkew) || !ClockSkew.Excludes(k) {
			t.Errorf("%s and %s may overlap, want that they exclude each other", k, ClockSkew)
		}
	}
}

// While no fsync returns, a store that waits for a majority may write to only two of three nodes.
func TestAPowerCutOfSeveralNodesIsVerifiedIfOneOfThemLostData(t *testing.T) {
	both := func(p harness.Probe) map[string]harness.Probe { return map[string]harness.Probe{"n1": p, "n2": p} }
	i := &Injection{
		Record: Record{Fault: Fault{Kind: PowerCut}, Nodes: []string{"n1", "n2"}, Members: []string{"n1", "n2"}},
		Seen:   Observations{Before: both(running), During: both(killed), After: both(reborn)},
		action: &powerCut{before: disks{"n1": {}, "n2": {}}, after: disks{"n1": {Lost: 512, Cuts: 1}, "n2": {Cuts: 1}}},
	}
	if e := i.Verify(); e.Outcome != Verified {
		t.Errorf("the evidence is %+v, want the outcome %s", e, Verified)
	}
}

func TestWhatADiskFaultExcludesFollowsFromItsImpact(t *testing.T) {
	for _, c := range []struct {
		disk, other Kind
		want        bool
	}{
		{DiskSlow, DiskFilled, true},
		{DiskSlow, ClockSkew, true},
		{DiskSlow, ClockRate, false},
		{DiskSlow, Upgrade, false},
		{DiskFilled, ClockRate, true},
		{DiskHang, Upgrade, true},
		{DiskHang, Memory, false},
		{DiskError, Memory, true},
		{OldCopy, Memory, true},
	} {
		if c.disk.Excludes(c.other) != c.want || c.other.Excludes(c.disk) != c.want {
			t.Errorf("%s and %s: want Excludes to be %v in both directions", c.disk, c.other, c.want)
		}
	}
}
