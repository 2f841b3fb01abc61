package raft

// A member that gets a snapshot needs all entries after it. If the leader compacted them during the transfer, it would have to send the
// next snapshot, and so on for as long as clients write (etcd #2698). The leader therefore keeps these entries until the member has
// caught up, within SnapshotTaken.CatchUpBytes.

const (
	// entryBytes is the memory of an Entry without its data.
	entryBytes = 64
	// catchUpSilence is the number of election timeouts without a reply after which the leader keeps no more entries for a member that
	// has its snapshot.
	catchUpSilence = 20
)

// keepForCatchUp returns the last entry that the leader may compact: `first`, or an earlier one.
func (r *Raft) keepForCatchUp(first Index, bytesMax int64) Index {
	if r.role != Leader || bytesMax == 0 {
		return first
	}
	keep := first
	for _, m := range r.Configuration().Members {
		p := r.lead.progress[m.ID]
		if p == nil || !p.catchingUp {
			continue
		}
		has := max(p.match, p.snapshot)
		switch {
		case has >= first:
			p.catchingUp = p.snapshot != 0 // with its snapshot, the member needs only the tail
		case has < r.log.base, p.snapshot == 0 && p.silence > catchUpSilence*r.config.ElectionTicks:
			p.catchingUp = false
		case r.log.memory(has+1, first) > bytesMax:
			p.catchingUp = false
			if r.hears(m.ID) {
				r.outrun++
				r.tracef("%v needs another snapshot: the entries after entry %d exceed %d bytes", m.ID, has, bytesMax)
			}
		default:
			keep = min(keep, has)
		}
	}
	return keep
}

// memory returns the memory of the entries from first to last.
func (l *log) memory(first, last Index) (bytes int64) {
	for _, e := range l.entries[first-l.base-1 : last-l.base] {
		bytes += entryBytes + int64(len(e.Data))
	}
	return bytes
}

// Outrun returns how often this node has compacted entries that a member needed after its snapshot, because they exceeded
// SnapshotTaken.CatchUpBytes.
func (r *Raft) Outrun() uint64 { return r.outrun }
