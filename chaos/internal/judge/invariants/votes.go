package invariants

import (
	"cmp"
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/observe/exits"
	"raftlab/chaos/internal/observe/roster"
	"raftlab/chaos/internal/record"
	"raftlab/internal/harness/monitoring"
)

// This file says when a fault explains that a node has lost its term or its vote. A status may show a vote before it is on the disk.

const (
	voteWriteMax = 3 * time.Second // in which a node must have written a vote, or have stopped
	voteRetryMax = time.Second     // the same, once a disk that returned errors works again
	syncsPerVote = 10              // the fsyncs for which the write of a vote may have to wait
)

// rejoinWithin is the time after the heal of `leave` in which the node may still be joining.
const rejoinWithin = 10 * time.Second

// HasLeft reports whether the node had left the cluster. Its process may then drop its state, and join as a new member.
func HasLeft(rec *record.Record, found monitoring.Finding) bool {
	lastKnown := found.At - rejoinWithin
	if found.Rule == monitoring.VotePersistent {
		lastKnown = found.Since
	}

	return slices.ContainsFunc(rec.Injections(), func(f fault.Record) bool {
		hasBegun := f.RemovesNodes() && slices.Contains(f.Nodes, found.Node) && f.From <= found.At
		return hasBegun && (f.HealedAt == 0 || lastKnown <= f.HealedAt)
	})
}

// MayBeRestored reports whether the fault `command` has met a forgotten vote.
func MayBeRestored(rec *record.Record, found monitoring.Finding) bool {
	return slices.ContainsFunc(rec.Injections(), func(f fault.Record) bool { return meetsVote(f, found) && f.Fault.Kind == fault.Command })
}

// MayBeUnwritten reports whether a fault may have kept a forgotten vote from the disk.
func MayBeUnwritten(rec *record.Record, found monitoring.Finding) bool {
	return slices.ContainsFunc(rec.Injections(), func(f fault.Record) bool { return meetsVote(f, found) && delaysVote(rec, f, found) })
}

// HasLostFiles reports whether a fault has taken files from a node that has forgotten its vote.
func HasLostFiles(rec *record.Record, found monitoring.Finding) bool {
	return slices.ContainsFunc(rec.Injections(), func(f fault.Record) bool {
		return record.LosesFiles(f) && meetsVote(f, found)
	})
}

// meetsVote reports whether a finding is a forgotten vote, and its node had a fault between that vote and its loss.
func meetsVote(f fault.Record, found monitoring.Finding) bool {
	isAboutVote := found.Rule == monitoring.VotePersistent && slices.Contains(f.Nodes, found.Node)
	return isAboutVote && f.From <= found.At && (f.HealedAt == 0 || found.Since <= f.HealedAt)
}

// delaysVote reports whether a fault has met the write of a vote, and the node has not gone on without that write.
func delaysVote(rec *record.Record, f fault.Record, found monitoring.Finding) bool {
	healed := f.HealedAt
	if healed == 0 {
		healed = found.At
	}
	meetsWrite := f.From <= found.Since+voteWriteMax

	met := max(f.From, found.Since)
	due := met + voteWriteMax
	switch harm := f.Fault.Kind.DiskHarm(); {
	case harm == fault.HeldSyncs, f.Fault.Kind == fault.Failpoint:
		due = healed + voteWriteMax
	case harm == fault.SlowSyncs:
		due += syncsPerVote * f.Fault.Duration("delay")
	case harm.FailsCalls():
		repaired := max(met, f.To)
		if f.Place.Word == chain.Fail { // only one call has failed
			repaired = met
		}
		if claimsToWork(rec, found, repaired+voteWriteMax) {
			return false
		}
		due = min(due, repaired+voteRetryMax)
	default:
		return false
	}
	return meetsWrite && lastProgress(rec, found) <= due
}

// whileVoted returns the statuses with which a node has shown the vote that it has then forgotten.
func whileVoted(rec *record.Record, found monitoring.Finding) (samples []monitoring.Sample) {
	for _, s := range rec.Samples[found.Node] {
		if s.At < found.Since || s.At > found.At || s.Status == nil || s.Status.Vote == nil {
			continue
		}
		if len(samples) > 0 && *s.Status.Vote != *samples[0].Status.Vote {
			break
		}
		samples = append(samples, s)
	}
	return samples
}

// lastProgress returns when a node last applied or committed entries while it showed that vote.
func lastProgress(rec *record.Record, found monitoring.Finding) (at time.Duration) {
	index := func(s monitoring.Sample) uint64 { return cmp.Or(s.Status.Applied, s.Status.Commit) }

	samples := whileVoted(rec, found)
	for i := 1; i < len(samples); i++ {
		if index(samples[i]) > index(samples[i-1]) {
			at = samples[i].At
		}
	}
	return at
}

// claimsToWork reports whether a node still showed that vote after a time, was ready in a role of Raft, and was not about to exit. So a
// node also goes on if no client writes.
func claimsToWork(rec *record.Record, found monitoring.Finding, after time.Duration) bool {
	if rec.Ends == nil { // the run does not tell its exits
		return false
	}

	exitsMeanwhile := slices.ContainsFunc(rec.Ends.Judge(), func(e exits.Judged) bool {
		return e.Node == found.Node && e.IsAllowed() && found.Since <= e.At && e.At <= found.At
	})
	works := func(s monitoring.Sample) bool {
		return s.At > after && !s.Status.Unready && roster.IsOfRaft(s.Status.Role)
	}
	return !exitsMeanwhile && slices.ContainsFunc(whileVoted(rec, found), works)
}
