package upkeep

import (
	"cmp"
	"time"

	"raftlab/node/internal/kv"
	"raftlab/raft"
)

// RetryWindow is how long the cluster recognises the retry of a request without Idempotency-Since, at any load.
const RetryWindow = 5 * time.Minute

// traceAges measures the age of the full batches of traces in the store. Every node does so, because it may be the next leader. A node has
// seen a batch only after its last request, so it never overstates an age.
type traceAges struct {
	clock time.Duration                // stands still without a leader, because no retry can succeed then
	read  time.Duration                // Keeper.Now when clock was set
	seen  map[raft.Index]time.Duration // by the last entry of a batch: the clock when this node first had it
}

// dropTraces returns the command that frees the batches that are older than RetryWindow, or nil.
func (k *Keeper) dropTraces() []byte {
	_, _, batches := k.Store.Traces()
	if len(batches) == 0 {
		return nil
	}

	ages, now, l := &k.traces, k.Now(), k.Leadership()
	if l.Led {
		ages.clock += min(now-ages.read, lookGapMax)
	}
	ages.read = now

	var old raft.Index
	seen := make(map[raft.Index]time.Duration, len(batches))
	for _, last := range batches {
		first, known := ages.seen[last]
		if !known {
			first = ages.clock
		}
		if ages.clock-first >= cmp.Or(k.RetryWindow, RetryWindow) {
			old = last
		}
		seen[last] = first
	}
	ages.seen = seen

	if old == 0 || l.Term == 0 {
		return nil
	}
	command, _ := kv.DropTraces{UpTo: old}.AppendBinary(nil) // never fails
	return command
}

// lookGapMax is the most that counts of the time between two looks. After a longer gap, the node was suspended.
const lookGapMax = 2 * time.Second
