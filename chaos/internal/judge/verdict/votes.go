package verdict

import (
	"cmp"
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/observe/exits"
	"raftlab/chaos/internal/observe/roster"
	"raftlab/internal/harness/monitoring"
)

// A status may show a vote before it is on the disk. This file says when a fault excuses the loss of a vote.

const (
	voteWriteMax = 3 * time.Second // in which a node must have written a vote, or have stopped
	voteRetryMax = time.Second     // the same, once a disk that returned errors works again
	syncsPerVote = 10              // the fsyncs for which the write of a vote may have to wait
)

// mayBeRestored reports whether the fault `command` has met a forgotten vote.
func (j *judge) mayBeRestored(s sighting) bool {
	return slices.ContainsFunc(j.injections(), func(f fault.Record) bool { return meetsVote(f, *s.finding) && f.Fault.Kind == fault.Command })
}

func (j *judge) mayBeUnwritten(s sighting) bool {
	return slices.ContainsFunc(j.injections(), func(f fault.Record) bool { return meetsVote(f, *s.finding) && j.delaysVote(f, *s.finding) })
}

func (j *judge) hasLostFiles(s sighting) bool {
	return slices.ContainsFunc(j.injections(), func(f fault.Record) bool {
		return losesFiles(f) && meetsVote(f, *s.finding)
	})
}

func losesFiles(f fault.Record) bool {
	impact := f.Fault.Kind.Type().Impact
	return impact.Forgets || impact.Disk == fault.DamagedFiles || f.Fault.Kind == fault.Wipe
}

// meetsVote reports whether a finding is a forgotten vote, and its node had a fault between that vote and its loss.
func meetsVote(f fault.Record, found monitoring.Finding) bool {
	isAboutVote := found.Rule == monitoring.VotePersistent && slices.Contains(f.Nodes, found.Node)
	return isAboutVote && f.From <= found.At && (f.HealedAt == 0 || found.Since <= f.HealedAt)
}

// delaysVote reports whether a fault has met the write of a vote, and the node has not gone on without that write.
func (r *judge) delaysVote(f fault.Record, found monitoring.Finding) bool {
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
		if r.claimsToWork(found, repaired+voteWriteMax) {
			return false
		}
		due = min(due, repaired+voteRetryMax)
	default:
		return false
	}
	return meetsWrite && r.lastProgress(found) <= due
}

// whileVoted returns the statuses with which a node has shown the vote that it has then forgotten.
func (r *judge) whileVoted(found monitoring.Finding) (samples []monitoring.Sample) {
	for _, s := range r.Samples[found.Node] {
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
func (r *judge) lastProgress(found monitoring.Finding) (at time.Duration) {
	index := func(s monitoring.Sample) uint64 { return cmp.Or(s.Status.Applied, s.Status.Commit) }

	samples := r.whileVoted(found)
	for i := 1; i < len(samples); i++ {
		if index(samples[i]) > index(samples[i-1]) {
			at = samples[i].At
		}
	}
	return at
}

// claimsToWork reports whether a node still showed that vote after a time, was ready in a role of Raft, and was not about to exit. So a
// node also goes on if no client writes.
func (r *judge) claimsToWork(found monitoring.Finding, after time.Duration) bool {
	if r.Ends == nil { // the run does not tell its exits
		return false
	}

	exitsMeanwhile := slices.ContainsFunc(r.Ends.Judge(), func(e exits.Judged) bool {
		return e.Node == found.Node && e.IsAllowed() && found.Since <= e.At && e.At <= found.At
	})
	works := func(s monitoring.Sample) bool {
		return s.At > after && !s.Status.Unready && roster.IsOfRaft(s.Status.Role)
	}
	return !exitsMeanwhile && slices.ContainsFunc(r.whileVoted(found), works)
}
