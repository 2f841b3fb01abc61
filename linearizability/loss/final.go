package loss

import (
	"cmp"
	"slices"
	"time"

	"raftlab/linearizability"
)

// Settled returns the history in which only those final reads keep their phase that can prove a loss. The others may be stale: the nodes
// do not agree on their value in the end, or their node is known to show a write only after a longer time than has passed.
func Settled(ops []operation) []operation {
	byKey := map[string][]operation{}
	for _, op := range ops {
		byKey[op.Key] = append(byKey[op.Key], op)
	}

	lags := map[string]time.Duration{}
	for _, ofKey := range byKey {
		noteLags(lags, ofKey)
	}

	settled := slices.Clone(ops)
	for i, op := range ops {
		if isFinalRead(op) && !isSettled(op, byKey[op.Key], lags[servedBy(op)]) {
			settled[i].Phase = ""
		}
	}
	return settled
}

func isFinalRead(op operation) bool {
	return op.Phase == linearizability.FinalReads && isRead(op) && succeeded(op)
}

func servedBy(op operation) string { return cmp.Or(op.ServedBy, op.Node) }

// lagFactor allows for a longer lag than any that a read has happened to show.
const lagFactor = 2

func isSettled(read operation, ofKey []operation, lag time.Duration) bool {
	last := map[string]operation{}
	for _, op := range ofKey {
		if Wrote(op) && lag > 0 && read.Call-op.Return < lagFactor*lag {
			return false
		}
		if isFinalRead(op) && op.Call >= last[op.Node].Call {
			last[op.Node] = op
		}
	}

	for _, other := range last {
		if Left(other) != Left(read) {
			return false
		}
	}
	return true
}

// noteLags raises for each node the longest time for which it has missed a write that it had acknowledged itself, and that it showed later.
func noteLags(lags map[string]time.Duration, ofKey []operation) {
	unseen := map[Content]operation{}
	for _, op := range ofKey {
		if Wrote(op) && Left(op).Exists {
			unseen[Left(op)] = op
		}
	}

	previous := map[string]operation{}
	for _, read := range ofKey {
		if !isRead(read) || !succeeded(read) {
			continue
		}

		node := servedBy(read)
		write, isFirstSight := unseen[Left(read)]
		if isFirstSight && servedBy(write) == node {
			lags[node] = max(lags[node], previous[node].Call-write.Return)
			delete(unseen, Left(read))
		}
		previous[node] = read
	}
}
