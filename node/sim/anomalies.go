package sim

import (
	"errors"

	"raftlab/raft/rafttest"
)

// anomaly is a kind of violation. One check can find several kinds.
type anomaly struct {
	check string // see Failure.Check
	name  string // begins Failure.Title
}

var (
	// What clients see:
	lostWrite          = anomaly{"ledger", "Lost write"}
	appliedTwice       = anomaly{"ledger", "Write applied twice"}
	rejectedWrite      = anomaly{"ledger", "Rejected write took effect"}
	rejectedTooEarly   = anomaly{"ledger", "Rejected write can still take effect"}
	wrongRead          = anomaly{"ledger", "Wrong read"}
	wrongResult        = anomaly{"ledger", "Wrong result of a write"}
	staleRead          = anomaly{"stale", "Stale read"}
	staleWrite         = anomaly{"stale", "Write ordered before its invocation"}
	nonLinearizable    = anomaly{"linearizability", "Non-linearizable history"}
	contradictsLog     = anomaly{"log-order", "Replies contradict the log order"}
	notSerializable    = anomaly{"transactions", "Isolation anomaly"}
	duplicateReply     = anomaly{"answers", "Duplicate reply"}
	missingReply       = anomaly{"answers", "Missing reply"}
	deleteOnFullDisk   = anomaly{"ledger", "Delete refused on a full disk"}
	deleteOnFullMemory = anomaly{"memory", "Delete refused at the memory limit"}
	earlyExpiry        = anomaly{"expiry", "Key expired early"}
	lateExpiry         = anomaly{"expiry", "Key outlives its TTL"}
	missedEvent        = anomaly{"watch", "Missed watch event"}
	reorderedEvent     = anomaly{"watch", "Watch went back in time"}
	wrongEvent         = anomaly{"watch", "Wrong watch event"}
	needlessReset      = anomaly{"watch", "Needless watch reset"}
	unavailable        = anomaly{"liveness", "No recovery after the faults"}

	// Replication:
	splitBrain        = anomaly{"figure-3", "Split brain"}
	lostCommit        = anomaly{"figure-3", "Committed entry lost"}
	divergentLogs     = anomaly{"figure-3", "Divergent logs"}
	truncatedLeader   = anomaly{"figure-3", "Leader overwrote its log"}
	divergentState    = anomaly{"ledger", "Divergent replicas"}
	skippedEntry      = anomaly{"ledger", "Skipped log entry"}
	corruptEntry      = anomaly{"ledger", "Corrupt log entry"}
	unreadableEntry   = anomaly{"formats", "Entry too new for a member"}
	falseAck          = anomaly{"match", "False acknowledgement"}
	unsafeTransfer    = anomaly{"transfer", "Leadership transferred to a stale node"}
	compactedTooEarly = anomaly{"catch-up", "Log compacted during a snapshot transfer"}
	messageStorm      = anomaly{"storm", "Message storm"}

	// Membership:
	unsafeChange     = anomaly{"members", "Unsafe membership change"}
	lostChange       = anomaly{"members", "Lost membership change"}
	zombieMember     = anomaly{"members", "Removed member is still active"}
	divergentMembers = anomaly{"members", "Divergent membership"}
	staleStatus      = anomaly{"members", "Stale status"}
	refusedPeer      = anomaly{"lineage", "Healthy node refused"}

	// Disks and processes:
	notDurable      = anomaly{"disk", "Acknowledged before fsync"}
	corruptLog      = anomaly{"disk", "Log corrupted by a crash"}
	wrongSnapshot   = anomaly{"disk", "Wrong snapshot on disk"}
	diskLeak        = anomaly{"disk", "Disk space leak"}
	unsafeStart     = anomaly{"start", "Unsafe restart"}
	failedStart     = anomaly{"start", "Node cannot restart"}
	unexpectedExit  = anomaly{"end", "Unexpected exit"}
	memoryExceeded  = anomaly{"memory", "Memory limit exceeded"}
	brokenInvariant = anomaly{"invariant", "Raft assertion failed"}
	nodePanic       = anomaly{"panic", "Panic"}
	simulatorBug    = anomaly{"simulator", "Bug in the simulator"}
)

// anomalyOfProperty names a violation of one of the properties in Figure 3 of the Raft paper.
func anomalyOfProperty(err error) anomaly {
	switch {
	case errors.Is(err, rafttest.ErrElectionSafety):
		return splitBrain
	case errors.Is(err, rafttest.ErrLeaderAppendOnly):
		return truncatedLeader
	case errors.Is(err, rafttest.ErrLogMatching):
		return divergentLogs
	}
	return lostCommit // leader completeness, or state machine safety
}
