// Package loss serves the lab. It decides whether a history of registers proves that an acknowledged write is lost.
//
//	report := linearizability.Check(ctx, ops, linearizability.Options{})
//	missed := loss.MissedWrites(report, ops) // missed.Lost has the keys
//
// A lost write and a stale read look alike: a reply misses an earlier write. But any read may be stale, so a single one proves no loss,
// and no read proves the order of two writes. The package therefore calls a write lost only if the history has no order even without
// the reads that may be stale. The final reads, which every node serves after the last heal, are the usual proof, as far as they
// are [Settled]. If the history cannot tell the two apart, the package claims neither.
//
// [MissedWrites] needs only the history. [Miss.IsLoss] also uses what the caller knows about the leaders.
package loss

import (
	"slices"

	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// Miss is a reply that does not show an earlier write.
type Miss struct {
	Wrong linearizability.Operation
	Proof linearizability.Operation // shows that the write had taken effect: the write itself, or an operation that saw its value
	Write linearizability.Operation // the proof, if that is a read which found nothing
}

// Cluster is what the statuses of the nodes add to a history.
type Cluster struct {
	// IsCurrent reports whether a reply cannot be stale, because it came from a later leader that had applied its log.
	IsCurrent func(linearizability.Operation) bool
	// MayBeLogged reports whether a refused write may have been appended to the log.
	MayBeLogged func(linearizability.Operation) bool
	// HasDiverged reports whether two replicas had different states at one index.
	HasDiverged func() bool
}

// IsLoss reports whether the value never came back, and is missing where a stale read cannot explain it: in all final reads, or in a
// current reply. ofKey is the Settled history of the key.
func (m Miss) IsLoss(ofKey []operation, c Cluster) bool {
	old, shown := Found(m.Wrong)
	cameBack := slices.ContainsFunc(Sightings(ofKey, m.Write), func(op operation) bool { return m.Wrong.Before(&op) })
	isWrite := !isRead(m.Write) && succeeded(m.Proof) // a read that found nothing may itself be the wrong one
	if !shown || cameBack || !isWrite || !Replaced(ofKey, m.Write, m.Wrong) {
		return false
	}
	if m.restsOnOneRead(ofKey) && !c.HasDiverged() || m.FitsRefusal(ofKey, c.MayBeLogged) {
		return false
	}

	final := false
	for _, op := range ofKey {
		switch {
		case op.Call < m.Wrong.Call:
		case mayDelete(op) && !old.Exists:
			return false
		case Saw(op, old) && c.IsCurrent(op):
			return true
		case op.Phase != linearizability.FinalReads || !succeeded(op):
		case !Saw(op, old):
			return false
		default:
			final = true
		}
	}
	return final
}

// restsOnOneRead reports whether a single read is the only evidence that the write took effect, or that it is gone.
func (m Miss) restsOnOneRead(ofKey []operation) bool {
	isOneRead := func(ops []operation) bool { return len(ops) == 1 && MayBeStale(ops[0]) }
	old, _ := Found(m.Wrong)
	return !Wrote(m.Write) && isOneRead(Sightings(ofKey, m.Write)) || isOneRead(SeenAfter(ofKey, m.Proof, old))
}

// FitsRefusal reports whether the wrong reply would be right if a refused write had taken effect.
func (m Miss) FitsRefusal(ofKey []operation, mayBeLogged func(operation) bool) bool {
	held, shown := Found(m.Wrong)
	return slices.ContainsFunc(ofKey, func(op operation) bool {
		between := end(op) >= m.Write.Call && op.Call <= m.Wrong.Return
		return between && (!shown || Left(op) == held) && mayBeLogged(op)
	})
}

// Replaced reports whether a write came after the value that a later reply has found, even if any read is stale. Of two concurrent
// writes, a node can show the earlier one after the later one was acknowledged.
func Replaced(history []operation, write, reply operation) bool {
	old, _ := Found(reply)
	if Saw(write, old) {
		return true
	}

	if !old.Exists {
		return !slices.ContainsFunc(history, func(op operation) bool {
			return op.Key == write.Key && mayDelete(op) && !op.Before(&write) && op.Call < reply.Call
		})
	}
	return slices.ContainsFunc(history, func(op operation) bool { return op.Key == write.Key && op.Before(&write) && Shows(op, old) })
}

// Sightings returns the operations that saw the value of a write. No read shows which delete it saw.
func Sightings(ofKey []operation, write operation) []operation {
	return sets.Filter(ofKey, func(op operation) bool { return Left(write).Exists && Saw(op, Left(write)) })
}

// SeenAfter returns the operations that found this content, and began after another one had ended.
func SeenAfter(ofKey []operation, earlier operation, c Content) []operation {
	return sets.Filter(ofKey, func(op operation) bool { return earlier.Before(&op) && Saw(op, c) })
}
