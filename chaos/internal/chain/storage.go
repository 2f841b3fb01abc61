package chain

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode"

	"raftlab/harness"
	"raftlab/harness/diskfault"
	"raftlab/internal/sleep"
	"raftlab/internal/virtual/bubble"
)

const (
	// fsyncsHeld is the time before a power cut in which no fsync returns. It is shorter than the usual election timeouts.
	fsyncsHeld = 100 * time.Millisecond
	// callMax is how long a disk waits for the call at which it stops its node.
	callMax = 4 * time.Second
)

// stopAtDisk ends the shared nodes in the middle of their work, if the item says so.
func (c *Chain) stopAtDisk(ctx context.Context) {
	r := c.reign()
	cut := harness.PowerCut{Journal: c.Journal, Seed: c.Random.Uint64()}

	switch {
	case r.Item.Has(Power):
		cut.Keep = "none"
		var work func() // a voter that has heard nothing from its leader loses power at once
		if !r.Item.Has(Vote, Elected) {
			cut.Hold = fsyncsHeld
			work = c.writer(ctx, 2, 12)
		}
		cutPower := func(ctx context.Context, nodes []string) error {
			return c.Cluster.(harness.Disker).CutPower(ctx, nodes, cut)
		}
		c.stopShared(ctx, Power, cutPower, work)
		c.loseUnsent(ctx)

	case r.Item.Has(Tear):
		cut.Keep = "some"
		c.stopShared(ctx, Tear, c.atCall(diskfault.Call{Name: "fsync", Nth: 2}, cut), c.writer(ctx, 4, 40))

	case r.Item.Has(Rename):
		c.stopInSnapshot(ctx)
	}
}

// loseUnsent follows a power cut of the shared nodes. Nothing sends again what they have addressed to the nodes that are cut off. If it
// arrived later, it would replace the entries that a leader has lost.
func (c *Chain) loseUnsent(ctx context.Context) {
	if c.gate == nil {
		return
	}

	r := c.reign()
	c.fail(c.gate.reset(ctx, between(r.Shared, without(c.Nodes, r.Majority...))))
}

// stopInSnapshot stops at the first rename that no earlier round has tried. A store replaces its snapshot and then its log, and the second must not come first.
func (c *Chain) stopInSnapshot(ctx context.Context) {
	r := c.reign()
	before := c.status(ctx, r.Leader).Snapshot
	stop := c.atCall(diskfault.Call{Name: "rename", After: true, Nth: len(c.renamed) + 1}, harness.PowerCut{Keep: "all"})
	write := c.writer(ctx, writesAtOnce, writesForSnapshot)
	request := sync.OnceFunc(func() { c.requestSnapshots(ctx, r.Shared) })

	file := c.stopShared(ctx, Rename, stop, func() {
		request()
		write()
	})

	// A file that comes again belongs to the next snapshot. Names often have an index or a time.
	name := strings.Join(strings.FieldsFunc(file, unicode.IsDigit), "")
	c.exhausted = len(c.renamed) > 0 && (name == "" || name == c.renamed[0])
	c.renamed = append(c.renamed, name)

	// A store that writes its snapshots in the background shows them later.
	isShown := func() bool { return c.status(ctx, r.Leader).Snapshot > before }
	inSnapshot := len(c.renamed) > 1 || strings.Contains(strings.ToLower(file), "snap") || poll(ctx, statusMax, isShown)
	if !inSnapshot {
		c.round().Missed = noSnapshot
		if file != "" {
			c.round().Missed = "no snapshot was seen at the first rename, of " + file + ": neither this name nor the status of the leader showed one"
		}
		c.stop()
	}
}

// writer returns a function that keeps some writes on their way to the leader, up to a limit.
func (c *Chain) writer(ctx context.Context, atOnce, limit int) func() {
	var writes batch
	return func() {
		if writes.ended() && limit > 0 {
			writes = c.write(ctx, c.reign().Leader, min(atOnce, c.clients.desk.Waiting()))
			limit -= len(writes)
		}
	}
}

type stopper func(ctx context.Context, nodes []string) error

func (c *Chain) atCall(call diskfault.Call, cut harness.PowerCut) stopper {
	call.Within = callMax
	return func(ctx context.Context, nodes []string) error {
		return c.Cluster.(harness.CallStopper).StopAtCall(ctx, nodes, call, cut)
	}
}

// stopShared connects the majority, and calls `work` again and again until the disks have stopped the shared nodes. It returns the file
// at which one of them was stopped. Without `work`, the links stay as they are.
func (c *Chain) stopShared(ctx context.Context, word Word, stop stopper, work func()) (file string) {
	r := c.reign()
	if !c.requireRunning(ctx, r.Shared) {
		return ""
	}
	if len(c.running(ctx, r.Shared)) < len(r.Shared) {
		c.miss("the shared node did not run")
		return ""
	}
	before := c.disks(ctx, r.Shared)
	c.killed = append(c.killed, r.Shared...)

	calm, cancel := uninterrupted(ctx)
	defer cancel()
	var result atomic.Pointer[error]
	var stopping sync.WaitGroup
	stopping.Go(func() {
		bubble.Apart(c.Cluster, "chain")
		err := stop(calm, r.Shared)
		result.Store(&err)
	})

	sleep.For(ctx, tick)
	if work != nil {
		c.connect(ctx, r.Majority)
	}
	repeat(ctx, answerMax, c.writeInterval(), func() bool {
		stopped := result.Load() != nil
		if !stopped && work != nil {
			work()
		}
		return stopped
	})
	stopping.Wait()
	c.fail(*result.Load())
	return c.noteStops(calm, word, r.Shared, before)
}

// noteStops waits until the disks have ended the nodes, and returns the file at which one of them was stopped.
func (c *Chain) noteStops(ctx context.Context, word Word, nodes []string, before map[string]harness.DiskCounters) (file string) {
	for _, node := range nodes {
		await(ctx, callMax, func() bool { return c.ended(ctx, node) })
	}

	after := c.disks(ctx, nodes)
	for _, node := range nodes {
		file = max(file, c.noteStop(word, node, before[node], after[node]))
	}
	return file
}

// writeInterval spreads few writes over the time that a backend needs to arm a disk.
func (c *Chain) writeInterval() time.Duration {
	if c.gate == nil {
		return asking
	}
	return tick
}

func (c *Chain) disks(ctx context.Context, nodes []string) map[string]harness.DiskCounters {
	all := map[string]harness.DiskCounters{}
	for _, node := range nodes {
		var err error
		poll(ctx, answerMax, func() bool { // the agent of a container may still be starting
			all[node], err = c.Cluster.(harness.Disker).DiskCounters(ctx, node)
			return err == nil
		})
		c.fail(err)
	}
	return all
}

// noteStop records what the disk of a node has counted, and returns the file at which it has stopped the node.
func (c *Chain) noteStop(word Word, node string, before, after harness.DiskCounters) (file string) {
	if len(after.Stops) > len(before.Stops) {
		file = after.Stops[len(after.Stops)-1].File
	}

	switch {
	case word == Power && after.Cuts == before.Cuts:
		c.miss("the disk of %s counted no power cut", node)
		word = Restart
	case word == Tear && file == "":
		c.miss("%s called no fsync", node)
		word = Power
	case word == Tear && (after.KeptSec == before.KeptSec || after.LostSec == before.LostSec):
		c.miss("the power cut tore no write of %s", node)
		word = Power
	case word != Power && file == "":
		c.miss("%s did not make the file system call in %v", node, callMax)
		word = Restart
	}

	c.note(Event{What: word, Node: node, File: file})
	return file
}
