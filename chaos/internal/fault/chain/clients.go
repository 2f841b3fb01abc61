package chain

import (
	"context"
	"slices"
	"time"

	"raftlab/internal/backend/errands"
	"raftlab/internal/sleep"
	"raftlab/linearizability"
)

const (
	// answerMax is only a last resort, because each operation has a timeout of its own.
	answerMax = time.Minute
	// spacing separates the starts of two operations.
	spacing = 50*time.Microsecond + 7

	readsEarly   = 2 // before the leader's first message
	readsBack    = 6 // of acknowledged writes, before any new write can hide their loss
	readsDoubted = 2 // of writes without an acknowledgement
	spareClients = 5 // take no part in a pile, so that the next leaders have clients
)

// clients remembers the writes of the chain.
type clients struct {
	desk      *errands.Desk[linearizability.Operation]
	count     int
	dismissed bool // they choose their own operations, and take no errand

	pending               batch
	acknowledged, doubted []*linearizability.Operation // the oldest first
}

// directClients returns when the clients have ended their own operations.
func (c *Chain) directClients(ctx context.Context) {
	c.clients.desk = &errands.Desk[linearizability.Operation]{Mixed: c.MixedClients}
	c.clients.dismissed = false
	c.clients.count = c.clients.desk.Takers(c.Load.Direct(c.clients.desk))
	await(ctx, answerMax, func() bool { return c.clients.desk.Waiting() == c.clients.count })
}

func (c *clients) dismiss() {
	c.dismissed = true
	if c.desk != nil {
		c.desk.Close()
	}
}

// collect files the writes that have ended, and returns the number of all acknowledged ones.
func (c *clients) collect() int {
	var pending batch
	for _, e := range c.pending {
		switch {
		case !e.Ended():
			pending = append(pending, e)
		case succeeded(e) && e.Result.Load().Kind == linearizability.CAS && !e.Result.Load().Swapped:
		case succeeded(e):
			c.acknowledged = append(c.acknowledged, e.Result.Load())
		default:
			c.doubted = append(c.doubted, e.Result.Load())
		}
	}
	c.pending = pending
	return len(c.acknowledged)
}

type errand = errands.Errand[linearizability.Operation]

// succeeded reports whether the store has executed the operation.
func succeeded(e *errand) bool { return e.Ended() && e.Result.Load().Outcome == linearizability.OK }

// batch is a list of errands that clients have taken.
type batch []*errand

func (b batch) ended() bool {
	return !slices.ContainsFunc(b, func(e *errand) bool { return !e.Ended() })
}

func (b batch) anySucceeded() bool { return slices.ContainsFunc(b, succeeded) }

// sent is false if the workload had no operation for any of the errands.
func (b batch) sent() bool {
	return slices.ContainsFunc(b, func(e *errand) bool { return !e.Ended() || e.Result.Load().Kind != "" })
}

// send waits for a free client, and returns the batch with the errand.
func (c *Chain) send(ctx context.Context, b batch, e *errand) batch {
	if c.clients.dismissed || !await(ctx, answerMax, func() bool { return c.clients.desk.Send(e) }) {
		return b
	}
	if e.Write {
		c.clients.pending = append(c.clients.pending, e)
	}
	sleep.For(ctx, spacing)
	return append(b, e)
}

// awaitAnswers reports whether one of the operations has succeeded.
func (c *Chain) awaitAnswers(ctx context.Context, b batch) bool {
	await(ctx, answerMax, b.ended)
	return b.anySucceeded()
}

// write does not wait for the answers.
func (c *Chain) write(ctx context.Context, node string, count int) (writes batch) {
	for range count {
		writes = c.send(ctx, writes, &errand{Node: node, Write: true})
	}
	return writes
}

func (c *Chain) writeAll(ctx context.Context, node string, count int) bool {
	return c.awaitAnswers(ctx, c.write(ctx, node, count))
}

// changeAll is like writeAll, but clients also delete, and compare and swap. A put hides what its key had before, so it cannot show a
// deleted key that returns, or an entry that is applied twice.
func (c *Chain) changeAll(ctx context.Context, node string, count int) bool {
	var writes batch
	for range count - 1 {
		writes = c.send(ctx, writes, &errand{Node: node, Write: true, MayChangeNothing: true})
	}
	return c.awaitAnswers(ctx, append(writes, c.write(ctx, node, 1)...))
}

// useAll executes any functions of the workload.
func (c *Chain) useAll(ctx context.Context, node string, count int) {
	var operations batch
	for range count {
		operations = c.send(ctx, operations, &errand{Node: node})
	}
	c.awaitAnswers(ctx, operations)
}

// readLatest reads the keys of the latest acknowledged writes, and does not wait for the answers.
func (c *Chain) readLatest(ctx context.Context, node string, keys int) batch {
	c.clients.collect()
	return c.read(ctx, node, c.clients.acknowledged, keys)
}

func (c *Chain) read(ctx context.Context, node string, writes []*linearizability.Operation, keys int) (reads batch) {
	seen := map[string]bool{}
	for _, write := range slices.Backward(writes) {
		if len(seen) == keys {
			break
		}
		if !seen[write.Key] {
			seen[write.Key] = true
			reads = c.send(ctx, reads, &errand{Node: node, ReadOf: write})
		}
	}
	return reads
}

// serves reads the latest writes at a node, and then reports whether it acknowledges a new one.
func (c *Chain) serves(ctx context.Context, node string) bool {
	reads := c.readLatest(ctx, node, readsBack)
	known := len(c.clients.acknowledged)
	reads = append(reads, c.read(ctx, node, c.clients.doubted, readsDoubted)...)
	c.awaitAnswers(ctx, reads)

	// Refused reads do not prevent the write: some leaders read only after a commit of their own, and append no entry by themselves.
	wrote := c.writeAll(ctx, node, 1)

	// A former leader may have answered its waiting clients in the meantime.
	if fresh := c.clients.collect() - known; fresh > 1 {
		c.awaitAnswers(ctx, c.readLatest(ctx, node, fresh))
	}
	return wrote
}

// pile gives a leader without a majority as many entries as the clients allow.
func (c *Chain) pile(ctx context.Context, leader string) {
	var writes batch
	for range max(1, c.clients.desk.Waiting()-spareClients) {
		writes = c.send(ctx, writes, &errand{Node: leader, Write: true, Patient: true})
	}
	sleep.For(ctx, 2*reaction)

	taken := slices.DeleteFunc(writes, func(e *errand) bool { return e.Ended() && !succeeded(e) })
	if len(taken) == 0 {
		c.miss("%s rejected all writes after it was isolated", leader)
		return
	}
	c.note(Event{What: Pile, Node: leader, Count: len(taken)})
}
