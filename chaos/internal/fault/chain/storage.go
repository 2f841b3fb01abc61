package chain

import (
	"context"
	"strings"
	"sync"
	"time"
	"unicode"

	"raftlab/internal/sleep"
)

const (
	// fsyncsHeld is the time before a power cut in which no fsync returns. It is shorter than the usual election timeouts.
	fsyncsHeld = 100 * time.Millisecond
	// callMax is how long a node gets for a request for a snapshot.
	callMax = 4 * time.Second
)

// stopAtDisk ends the shared nodes in the middle of their work, if the item says so.
func (c *Chain) stopAtDisk(ctx context.Context) {
	r := c.reign()
	seed := c.Random.Uint64()

	switch {
	case r.Item.Has(Power):
		cut := Order{Step: Step{Does: Power}, Seed: seed}
		var work func() // a voter that has heard nothing from its leader loses power at once
		if !r.Item.Has(Vote, Elected) {
			cut.Hold = fsyncsHeld
			work = c.writer(ctx, 2, 12)
		}
		c.stopShared(ctx, cut, work)
		c.loseUnsent(ctx)

	case r.Item.Has(Tear):
		c.stopShared(ctx, Order{Step: Step{Does: Tear}, Call: 2, Seed: seed}, c.writer(ctx, 4, 40))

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
	stop := Order{Step: Step{Does: Rename}, Call: len(c.renamed) + 1}
	write := c.writer(ctx, writesAtOnce, writesForSnapshot)
	request := sync.OnceFunc(func() { c.requestSnapshots(ctx, r.Shared) })

	file := c.stopShared(ctx, stop, func() {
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

// stopShared connects the majority, and calls `work` again and again until the disks have stopped the shared nodes. It returns the file
// at which one of them was stopped. Without `work`, the links stay as they are.
func (c *Chain) stopShared(ctx context.Context, stop Order, work func()) (file string) {
	r := c.reign()
	if !c.requireRunning(ctx, r.Shared) {
		return ""
	}
	if len(c.running(ctx, r.Shared)) < len(r.Shared) {
		c.miss("the shared node was not running")
		return ""
	}

	stop.Nodes = r.Shared
	stop.Meanwhile = func(struck func() bool) {
		sleep.For(ctx, tick)
		if work != nil {
			c.connect(ctx, r.Majority)
		}
		repeat(ctx, answerMax, c.writeInterval(), func() bool {
			stopped := struck()
			if !stopped && work != nil {
				work()
			}
			return stopped
		})
	}

	for _, f := range c.order(ctx, stop) {
		c.noteStop(f)
		file = max(file, f.File)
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

// noteStop notes a plainer word if the node has ended, but not at its moment.
func (c *Chain) noteStop(f *Injection) {
	e := Event{What: f.Word, Node: f.Nodes[0], File: f.File}

	switch {
	case f.Word == Tear && f.File == "":
		c.miss("%s never called fsync", e.Node)
		e.What = Power
	case f.Word == Tear && !f.Torn:
		c.miss("the power cut tore no write on %s", e.Node)
		e.What = Power
	case f.Word != Power && f.File == "":
		c.miss("%s did not make the file system call in time", e.Node)
		e.What = Restart
	}
	c.note(e)
}
