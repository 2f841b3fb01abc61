package chain

import (
	"context"
	"slices"
	"time"

	"raftlab/internal/backend/errands"
	"raftlab/internal/harness/loadgen"
	"raftlab/internal/sleep"
	"raftlab/linearizability"
)

const (
	// answerMax is only a last resort, because each operation has a timeout of its own.
	answerMax = time.Minute
	// spacing separates the starts of two operations.
	spacing = 50*time.Microsecond + 7

	readsBack    = 6 // how many acknowledged writes are read back, before a new write can hide their loss
	readsDoubted = 2 // how many unacknowledged writes are read back
	spareClients = 5 // stay free when the others write at once, so that later items have clients
)

// clients tells the clients of the run which operations to send to which node, and remembers their writes, so that it can read them back.
// The operations go into the history as usual.
type clients struct {
	load  *loadgen.Load
	mixed bool // see Config.MixedClients

	desk      *errands.Desk[linearizability.Operation] // where free clients wait for an errand
	count     int                                      // of the clients that take errands
	dismissed bool                                     // they choose their own operations again, and take no errands

	pending               batch                        // the writes that collect has not seen finished
	acknowledged, doubted []*linearizability.Operation // the finished writes, with and without success, the oldest first
}

// errand asks a client for one operation at one node.
type errand = errands.Errand[linearizability.Operation]

// succeeded reports whether the store has executed the operation.
func succeeded(e *errand) bool { return e.Ended() && e.Result.Load().Outcome == linearizability.OK }

// batch is a list of errands that clients have taken.
type batch []*errand

func (b batch) ended() bool {
	return !slices.ContainsFunc(b, func(e *errand) bool { return !e.Ended() })
}

func (b batch) anySucceeded() bool { return slices.ContainsFunc(b, succeeded) }

// sent reports whether a client has sent an operation for any of the errands. The workload may have had none that fits.
func (b batch) sent() bool {
	return slices.ContainsFunc(b, func(e *errand) bool { return !e.Ended() || e.Result.Load().Kind != "" })
}

// await waits for all answers, and reports whether one of the operations has succeeded.
func (b batch) await(ctx context.Context) bool {
	await(ctx, answerMax, b.ended)
	return b.anySucceeded()
}

// direct takes control of the clients. It returns when they have finished their own operations.
func (c *clients) direct(ctx context.Context) {
	c.desk = &errands.Desk[linearizability.Operation]{Mixed: c.mixed}
	c.dismissed = false
	c.count = c.desk.Takers(c.load.Direct(c.desk))
	await(ctx, answerMax, func() bool { return c.free() == c.count })
}

// dismiss lets the clients choose their own operations again.
func (c *clients) dismiss() {
	c.dismissed = true
	if c.desk != nil {
		c.desk.Close()
	}
}

// free returns the number of clients that are waiting for an errand.
func (c *clients) free() int { return c.desk.Waiting() }

// collect moves each finished write from `pending` to `acknowledged` or `doubted`, and returns the total number of acknowledged writes. It
// drops a compare-and-swap that was answered but didn't swap.
func (c *clients) collect() int {
	var pending batch
	for _, e := range c.pending {
		if !e.Ended() {
			pending = append(pending, e)
			continue
		}

		switch write := e.Result.Load(); {
		case !succeeded(e):
			c.doubted = append(c.doubted, write)
		case write.Kind != linearizability.CAS || write.Swapped:
			c.acknowledged = append(c.acknowledged, write)
		}
	}
	c.pending = pending
	return len(c.acknowledged)
}

// send gives an errand to the next free client, and doesn't wait for the answer. The batch is empty if no client took the errand.
func (c *clients) send(ctx context.Context, e *errand) batch {
	if c.dismissed || !await(ctx, answerMax, func() bool { return c.desk.Send(e) }) {
		return nil
	}
	if e.Write {
		c.pending = append(c.pending, e)
	}
	sleep.For(ctx, spacing)
	return batch{e}
}

// sendMany sends several errands that are alike.
func (c *clients) sendMany(ctx context.Context, count int, like *errand) (sent batch) {
	for range count {
		sent = append(sent, c.send(ctx, &errand{Node: like.Node, Write: like.Write, MayChangeNothing: like.MayChangeNothing, Patient: like.Patient})...)
	}
	return sent
}

// write sends writes to a node, and doesn't wait for the answers.
func (c *clients) write(ctx context.Context, node string, count int) batch {
	return c.sendMany(ctx, count, &errand{Node: node, Write: true})
}

// change is like write, but clients also delete, and compare and swap. A put hides the previous value of its key, so it cannot show a
// deleted key that returns, or an entry that is applied twice.
func (c *clients) change(ctx context.Context, node string, count int) batch {
	changes := c.sendMany(ctx, count-1, &errand{Node: node, Write: true, MayChangeNothing: true})
	return append(changes, c.write(ctx, node, 1)...)
}

// readLatest reads the keys of the latest acknowledged writes, and doesn't wait for the answers.
func (c *clients) readLatest(ctx context.Context, node string, keys int) batch {
	c.collect()
	return c.read(ctx, node, c.acknowledged, keys)
}

// read reads up to so many different keys, those of the last writes first.
func (c *clients) read(ctx context.Context, node string, writes []*linearizability.Operation, keys int) (reads batch) {
	seen := map[string]bool{}
	for _, write := range slices.Backward(writes) {
		if len(seen) < keys && !seen[write.Key] {
			seen[write.Key] = true
			reads = append(reads, c.send(ctx, &errand{Node: node, ReadOf: write})...)
		}
	}
	return reads
}

// probe sends a write and a read to each node. The liveness check requires only what clients have tried, and a status can be wrong.
func (c *clients) probe(ctx context.Context, nodes ...string) (probes batch) {
	for _, node := range nodes {
		probes = slices.Concat(probes, c.write(ctx, node, 1), c.readLatest(ctx, node, 1))
	}
	return probes
}

// serves reads the latest writes at a node, and then reports whether it acknowledges a new one.
func (c *clients) serves(ctx context.Context, node string) bool {
	reads := c.readLatest(ctx, node, readsBack)
	known := len(c.acknowledged)
	append(reads, c.read(ctx, node, c.doubted, readsDoubted)...).await(ctx)

	// Refused reads don't prevent the write: some leaders read only after a commit of their own, and append no entry by themselves.
	wrote := c.write(ctx, node, 1).await(ctx)

	// A former leader may have answered its waiting clients in the meantime.
	if fresh := c.collect() - known; fresh > 1 {
		c.readLatest(ctx, node, fresh).await(ctx)
	}
	return wrote
}

// pile fills the log of a leader that cannot commit with as many entries as the clients allow, and records in j how many it took.
func (c *clients) pile(ctx context.Context, j *journal, leader string) {
	writes := c.sendMany(ctx, max(1, c.free()-spareClients), &errand{Node: leader, Write: true, Patient: true})
	sleep.For(ctx, 2*reaction)

	taken := slices.DeleteFunc(writes, func(e *errand) bool { return e.Ended() && !succeeded(e) })
	if len(taken) == 0 {
		j.miss("%s rejected all writes after it was isolated", leader)
		return
	}
	j.note(Event{What: Pile, Node: leader, Count: len(taken)})
}
