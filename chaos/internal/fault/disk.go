package fault

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"syscall"
	"time"

	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/observe/exits"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/sleep"
)

// The disk faults need nodes that run on simulated disks (control.Disker). The counters of these disks show whether a fault took
// effect.
const (
	PowerCut   Kind = "power-cut"
	DiskFull   Kind = "disk-full"
	DiskFilled Kind = "disk-filled"
	DiskHang   Kind = "disk-hang"
	DiskSlow   Kind = "disk-slow"
	DiskError  Kind = "disk-error"
	BitFlip    Kind = "bit-flip"
)

// registerDiskFault registers a type that has an Impact.Disk, and derives from its Impact which other faults it excludes.
func registerDiskFault(t Type) {
	// These faults can stop the writes of a node, and a disk fault without writes has no effect.
	t.Excludes = append(t.Excludes, Partition, Ring, Bridge, OneWay, Crash, Rolling, Pause, Remove, Replace, Wipe)
	t.Excludes = append(t.Excludes, ClockSkew) // on Kubernetes, both faults need ptrace, and only one process can trace a thread

	if t.Impact.Disk != SlowSyncs { // the node may end or never become ready, and these faults need its process
		t.Excludes = append(t.Excludes, ClockJump, ClockRate, Upgrade)
	}
	if t.Impact.Nodes == Ended { // the exit could be that of either fault
		t.Excludes = append(t.Excludes, Memory)
	}
	Register(t)
}

func init() {
	// broken registers the disk fault `t`. The function `disk` returns the settings of the simulated disk during the fault.
	broken := func(t Type, disk func(Fault) control.Disk) {
		t.Timeout = diskTimeout
		if t.Uses == nil {
			t.Uses = uses(control.BreakDisks)
		}
		t.New = func() Action { return &brokenDisk{disk: disk} }
		registerDiskFault(t)
	}

	broken(Type{
		Kind: DiskFull, Does: "makes writes that need a new block return ENOSPC", Uses: uses(control.SimulateDisks),
		Impact: Impact{Nodes: Blocked, Disk: NoSpace}, Draws: []string{"disk-full follower", "disk-full leader"},
	}, func(Fault) control.Disk { return control.Disk{Full: true} })

	// DiskFilled blocks no node, because one that has reserved disk blocks for its log can continue to write. Random schedules do not
	// choose DiskFilled, because every node would then run on a small disk in memory for the whole run. The fault needs containers,
	// because local processes share their disk with other programs.
	broken(Type{
		Kind: DiskFilled, Does: "fills a 64 MiB file system to the last byte; only with --backend docker",
		Uses: uses(control.FillDisks), Impact: Impact{Disk: NoSpace, DiskSize: FilledSize},
	}, func(Fault) control.Disk { return control.Disk{Filled: true} })

	broken(Type{
		Kind: DiskHang, Does: "blocks every fsync", Uses: uses(control.DelaySyncs),
		Impact: Impact{Nodes: Blocked, Disk: HeldSyncs}, Draws: []string{"disk-hang follower", "disk-hang leader"},
	}, func(Fault) control.Disk { return control.Disk{SyncHang: true} })

	broken(Type{
		Kind: DiskSlow, Does: "delays each fsync", Uses: withSpread(uses(control.DelaySyncs)),
		Draws:  []string{"disk-slow minority", "disk-slow leader"},
		Impact: Impact{Disk: SlowSyncs, SlowNodes: func(f Fault) bool { return longestDelay(f.Duration("delay"), f.spreads()) >= slow }},
		Params: []Param{{Name: "delay", Unit: Duration, Default: "100ms", Min: "1ms", Max: "1m", Means: "delay per fsync"}, delaySpread},
	}, func(f Fault) control.Disk { return control.Disk{SyncDelay: f.Duration("delay"), Spread: f.spreads()} })

	broken(Type{
		Kind: DiskError, Does: "makes fsync or write return EIO; if the node exits or stops working, it is restarted after the fault",
		Impact: Impact{Nodes: Ended, Disk: IOErrors},
		Draws:  []string{"disk-error follower", "disk-error leader", "disk-error follower call=write"},
		Params: []Param{{Name: "call", Unit: Word, Default: "sync", Words: []string{"sync", "write"}, Means: "the call that fails"}},
	}, func(f Fault) control.Disk {
		if f.Word("call") == "write" {
			return control.Disk{WriteError: "EIO"}
		}
		return control.Disk{SyncError: "EIO"}
	})

	registerDiskFault(Type{
		Kind: PowerCut, Does: "kills the process and discards its unsynced writes",
		Impact: Impact{Nodes: Ended, Disk: LostWrites}, Timeout: diskTimeout, Params: slices.Concat(powerCutParams, []Param{ifParam}, callParams), Check: checkCall,
		Uses: func(f Fault, _ harness.System) ([]control.Ability, error) {
			if f.atCall() {
				return []control.Ability{control.StopAtCalls}, nil
			}
			return []control.Ability{control.SimulateDisks}, nil
		},
		Excludes: []Kind{Loss}, // with packet loss, a node may have written nothing that the power cut can lose
		Draws: []string{"power-cut follower names=journal", "power-cut leader names=journal",
			"power-cut all older=kept", "power-cut all keep=some older=kept",
			"power-cut leader older=kept before=fsync"},
		New: func() Action { return &powerCut{} },
	})

	registerDamage()
}

const diskTimeout = 30 * time.Second

// FilledSize is the size in bytes of the disks for DiskFilled.
const FilledSize = 64 << 20

// BreaksDisk reports whether the fault needs nodes that run on simulated disks.
func (f Fault) BreaksDisk() bool {
	breaks := func(part Fault) bool { return part.Kind.DiskHarm() != IntactDisk || part.atCall() }
	return slices.ContainsFunc(f.Planned(), breaks) || slices.ContainsFunc(f.Plan().Actions(), chain.Step.AtDisk)
}

// background reports whether the fault only sets the time of an fsync. It may last a whole run, and its heal starts no node.
func (f Fault) background() bool { return f.Kind.DiskHarm() == SlowSyncs && f.Duration("delay") < slow }

type disks map[string]control.DiskCounters

func readDisks(ctx context.Context, i *Injection) (disks, error) {
	var mu sync.Mutex
	read := disks{}
	err := atOnce(i.Nodes, "counters of", func(node string) error {
		c, err := i.Cluster.(control.Disker).DiskCounters(ctx, node)
		mu.Lock()
		defer mu.Unlock()
		if err == nil {
			read[node] = c
		}
		return err
	})
	return read, err
}

// reachDisks waits until the simulated disk of every target answers, and returns its counters. The disk of a node that was just
// started may not answer yet.
func reachDisks(ctx context.Context, i *Injection) (read disks, err error) {
	missed := poll(ctx, "not every disk is responding", func() (bool, error) {
		read, err = readDisks(ctx, i)
		return err == nil, nil
	})
	return read, errors.Join(err, missed)
}

// settled waits until the disk of every target answers and no fsync is delayed any more, and returns the counters of the disks.
func settled(ctx context.Context, i *Injection) (read disks, err error) {
	limited, cancel := context.WithTimeout(ctx, settleTime)
	defer cancel()
	_ = poll(limited, "", func() (bool, error) { // a timeout is no error here: Verify reports an fsync that is still delayed
		read, err = readDisks(ctx, i)
		held := slices.ContainsFunc(slices.Collect(maps.Values(read)), func(c control.DiskCounters) bool { return c.HeldNow > 0 })
		return err == nil && !held, nil
	})
	return read, err
}

const settleTime = 15 * time.Second

type brokenDisk struct {
	disk                         func(Fault) control.Disk
	before, begun, during, after disks // disk counters by node; begun, only for DiskFilled: directly after the disk was filled
}

func (b *brokenDisk) Apply(ctx context.Context, i *Injection) (err error) {
	if b.before, err = reachDisks(ctx, i); err != nil {
		return err
	}
	for _, node := range i.Nodes {
		b.noteCause(i, node)
	}

	if i.order.AtDisk() {
		return i.armTrap()
	}
	err = atOnce(i.Nodes, "disk of", func(node string) error { return i.Cluster.(control.Disker).SetDisk(ctx, node, b.disk(i.Fault)) })
	if err == nil && i.Fault.Kind == DiskFilled {
		b.begun, err = readDisks(ctx, i)
	}
	return err
}

// Observe reads the counters of the disks, which is possible even after the node has ended.
func (b *brokenDisk) Observe(ctx context.Context, i *Injection) (err error) {
	b.during, err = readDisks(ctx, i)
	return err
}

func (b *brokenDisk) Heal(ctx context.Context, i *Injection) (err error) {
	if i.order.Does == chain.Fail { // it has left no setting, and another fault may keep the disk slow
		err = errors.Join(b.awaitEnd(ctx, i), startEnded(ctx, i))
		b.after, _ = readDisks(ctx, i) // Verify says which reading it lacks
		return err
	}

	err = atOnce(i.Nodes, "disk of", func(node string) error { return repairDisk(ctx, i.Cluster, node) })
	if !i.Fault.background() {
		err = errors.Join(err, b.awaitEnd(ctx, i), startEnded(ctx, i))
	}
	if err != nil {
		return err
	}
	b.after, err = settled(ctx, i)
	return err
}

// watchdogMin is the shortest fsync for which a node may end itself.
const watchdogMin = time.Second

// noteCause gives a node a reason to end, if the counters of its disk show that the fault has met a call.
func (b *brokenDisk) noteCause(i *Injection, node string) {
	cause := exits.Cause{Kind: exits.DiskError, Node: node}
	calls := func(c control.DiskCounters) uint64 { return c.Failed + c.Refused }

	switch harm := i.Fault.Kind.DiskHarm(); {
	case i.Fault.Kind == DiskFilled: // a write to a mapped file is no call
		i.noteCause(exits.Cause{Kind: exits.NoRoom, Node: node})
		return
	case harm == HeldSyncs, i.Fault.canAlarmWatchdog():
		cause.Kind = exits.HeldSync
		calls = func(c control.DiskCounters) uint64 { return c.Held }
	case harm == SlowSyncs:
		return
	}

	before := calls(b.before[node])
	i.causes = append(i.causes, i.exits().BeginIf(cause, func(ctx context.Context) bool {
		now, err := i.Cluster.(control.Disker).DiskCounters(ctx, node)
		return err != nil || calls(now) != before
	}))
}

func (f Fault) canAlarmWatchdog() bool {
	return f.Kind.DiskHarm() == SlowSyncs && longestDelay(f.Duration("delay"), f.spreads()) >= watchdogMin
}

// repairDisk tries again if the disk does not answer, because its node may be starting or ending. A new process gets a working disk.
func repairDisk(ctx context.Context, c harness.Cluster, node string) error {
	limited, cancel := context.WithTimeout(ctx, ProbeTimeout)
	defer cancel()

	var last error
	missed := poll(limited, "the disk is not responding", func() (bool, error) {
		if p, err := c.Probe(ctx, node); err == nil && p.State == harness.Exited {
			return true, nil
		}
		last = c.(control.Disker).SetDisk(ctx, node, control.Disk{})
		return last == nil, nil
	})
	if missed != nil {
		return last
	}
	return nil
}

// endTime returns how long a node may need to end after an error of its disk. It is right to end, even if the disk works again by then.
// After EIO, a leader such as raftd's first spends some seconds on a transfer. Most nodes outlive a full disk, so that wait is shorter.
func endTime(kind Kind) time.Duration {
	if kind.DiskHarm() == IOErrors {
		return 5 * time.Second
	}
	return 2 * time.Second
}

// awaitEnd waits until the nodes whose disks may have returned an error have ended, but at most endTime. It kills those that have only
// stopped working.
func (b *brokenDisk) awaitEnd(ctx context.Context, i *Injection) (failed error) {
	if !i.Fault.Kind.DiskHarm().FailsCalls() {
		return nil
	}
	last, _ := readDisks(ctx, i) // a call may have failed since Observe
	wait := endTime(i.Fault.Kind)
	if i.order.AtDisk() { // it was the only error
		wait -= time.Since(i.trap.Sprung().At)
	}

	limited, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	for _, node := range i.Nodes {
		if now, read := last[node]; read && now.Failed+now.Refused == b.before[node].Failed+b.before[node].Refused {
			continue
		}
		if p, err := i.Cluster.Probe(ctx, node); err == nil && i.IsPart() && another(i.Seen.Before[node], p) {
			continue // a later fault has restarted the node
		}
		for {
			p, err := i.Cluster.Probe(ctx, node)
			if err != nil || p.State == harness.Exited || limited.Err() != nil {
				break
			}
			sleep.For(limited, 50*time.Millisecond)
		}
		failed = errors.Join(failed, killIfStopped(ctx, i, node))
	}
	return failed
}

// killIfStopped is for a store that stops its Raft after an error of the disk, and leaves the restart to an operator. If no status tells
// that, the restart after EIO is a part of the fault, and says nothing against the store.
func killIfStopped(ctx context.Context, i *Injection, node string) error {
	runs := func() bool {
		process, err := i.Cluster.Probe(ctx, node)
		return err == nil && process.State == harness.Running
	}
	_, kills := i.Cluster.(control.Killer)
	_, isApplication := harness.Capability[hasLoad](i.System)
	isNode := !isApplication && !slices.Contains(i.Services, node)
	if !kills || !isNode || !runs() {
		return nil
	}

	var err error
	stopped, known := i.operator().HasStopped(ctx, node)
	switch {
	case known && stopped:
		err = killStuck(ctx, i, node, "did not show that it works after an error of its disk")
	case !known && i.Fault.Kind.DiskHarm() == IOErrors:
		defer i.exits().Begin(exits.Cause{Kind: exits.Kill, Node: node})()
		_, err = end(ctx, i, node, syscall.SIGKILL)
	}
	if !runs() { // it may have exited just before
		return nil
	}
	return err
}

func (b *brokenDisk) Verify(i *Injection, f *Findings) {
	for _, node := range i.Nodes {
		before, read := b.before[node]
		during, again := b.during[node]
		after, last := b.after[node]
		f.Require(read && again && last, "could not read %s's disk counters", node)
		if !read || !again || !last {
			continue
		}

		if i.IsPart() { // a later fault may have had it observed early
			during.Refused = max(during.Refused, after.Refused)
			during.Failed = max(during.Failed, after.Failed)
		}

		f.Require(!during.Unseen, "%s writes files with io_uring, and the fault does not affect these writes", node)
		f.Require(!during.Unreadable,
			"%s may write files with io_uring, and the fault does not affect such writes; "+
				"the lab can check this only on Linux 6.10 or later", node)
		switch i.Fault.Kind {
		case DiskFilled:
			begun, seen := b.begun[node]
			// A node that removes the incomplete record of a refused write frees a few pages.
			f.Require(seen && begun.Room < before.Room/100,
				"%s's disk was not full: %d bytes were free during the fault, and %d before it", node, begun.Room, before.Room)
			f.MetAt(node, during.Refused > before.Refused, "no call on %s returned ENOSPC", node)
			f.Require(after.Room > 0, "%s's disk is still full after the heal", node)
			f.Say("%s had %d bytes free; its disk returned ENOSPC for %s", node, begun.Room, humanize.Count(int(during.Refused-before.Refused), "call"))
		case DiskFull:
			f.MetAt(node, during.Refused > before.Refused,
				"no call on %s returned ENOSPC; writes to preallocated space still succeed", node)
			f.Say("%s's disk returned ENOSPC for %s", node, humanize.Count(int(during.Refused-before.Refused), "call"))
		case DiskHang:
			gaveUp := during.Held > before.Held && i.Seen.During[node].State == harness.Exited // a watchdog may end the node
			f.MetAt(node, during.HeldNow > 0 || gaveUp, "no fsync on %s was blocked at the end of the fault", node)
			if during.HeldMost == before.HeldMost { // the longest wait was that of an earlier fault
				f.Say("%s waited for an fsync", node)
			} else {
				f.Say("%s waited %v for an fsync", node, humanize.Duration(time.Duration(during.HeldMost)))
			}
		case DiskSlow:
			if during.Held < before.Held { // another fault has given the node a new disk
				before.Held = 0
			}
			f.MetAt(node, during.Held > before.Held, "no fsync on %s was delayed", node)
			f.Say("%s on %s delayed", humanize.Count(int(during.Held-before.Held), "fsync"), node)
		case DiskError:
			f.MetAt(node, during.Failed > before.Failed, "no disk call on %s failed", node)
			f.Say("%s on %s failed", humanize.Count(int(during.Failed-before.Failed), "disk call"), node)
			if p := i.Seen.During[node]; p.State == harness.Exited {
				f.Say("the node exited with code %d", p.Exit)
			}
		}

		failed := int(during.Failed+during.Refused) - int(before.Failed+before.Refused)
		if failed > 0 && i.trap == nil { // a trap names its call itself
			f.harm = append(f.harm, failedCalls(node, failed, cmp.Or(after.LastFailed, during.LastFailed)))
		}
		f.Require(after.HeldNow == 0 || i.Fault.Kind != DiskHang, "an fsync on %s is still blocked after the heal", node)
	}
}

// failedCalls has no last call if the disk cannot name it.
func failedCalls(node string, count int, last string) string {
	text := fmt.Sprintf("%s on %s failed", humanize.Count(count, "call"), node)
	if last != "" {
		text += ", most recently " + last
	}
	return text
}
