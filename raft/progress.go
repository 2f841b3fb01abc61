package raft

// progress is what a leader knows about another member (Figure 2: nextIndex and matchIndex). A progress has one of three states:
//
//   - probe: the leader does not know the last matching entry of the two logs yet. It sends one append and waits for
//     the reply.
//   - replicate: the leader sends entries without waiting for replies, within the limits on appends in flight. If the
//     member rejects an append, the state becomes probe again.
//   - snapshot: the leader is sending the member a snapshot.
type progress struct {
	match Index // the logs are known to be equal up to this entry; decreases only after MemberRestarted
	next  Index // next entry to send; next > match

	snapshot    Index // last entry covered by the snapshot being sent; zero if there is none
	replicating bool
	probeSent   bool // in state probe: an append is in flight
	inflight    []inflightAppend
	inflightLen int // size of the entries in flight, in bytes
	// window limits the number of appends in flight; zero means no limit. A rejection sets window to one, and each
	// acknowledgement doubles it. The limit prevents many further rejections after the first one.
	window int

	sentCommit Index // the commit index that the member will have when all sent appends have arrived
	silence    int   // ticks since the last reply of the member, or since the leader began to track the member
	diskFull   bool
	catchingUp bool   // the leader has begun to send a snapshot, and the member has not caught up since
	round      uint64 // last round of reads that the member has confirmed
}

// A window above windowMax becomes zero: no limit.
const windowMax = 256

// inflightAppend is an unacknowledged append with entries.
type inflightAppend struct {
	last  Index
	bytes int
}

func (p *progress) probe(next Index) {
	p.replicating, p.probeSent, p.snapshot = false, false, 0
	p.inflight, p.inflightLen = nil, 0
	p.next = max(next, p.match+1)
}

func (p *progress) sendingSnapshot(index Index) {
	p.probe(index + 1)
	p.snapshot, p.catchingUp = index, true
}

func (p *progress) replicate() {
	p.replicating, p.probeSent, p.snapshot = true, false, 0
	p.next = max(p.next, p.match+1)
}

func (p *progress) sent(entries []Entry) {
	if len(entries) == 0 {
		return
	}
	last, size := entries[len(entries)-1].Index, 0
	for i := range entries {
		size += len(entries[i].Data)
	}
	p.next = last + 1
	p.inflight = append(p.inflight, inflightAppend{last, size})
	p.inflightLen += size
}

// acknowledged records that the logs match up to index.
func (p *progress) acknowledged(index Index) {
	p.match = max(p.match, index)
	p.next = max(p.next, p.match+1)
	freed := 0
	for freed < len(p.inflight) && p.inflight[freed].last <= index {
		p.inflightLen -= p.inflight[freed].bytes
		freed++
	}
	p.inflight = p.inflight[freed:]
	if freed > 0 {
		if p.window *= 2; p.window > windowMax {
			p.window = 0
		}
	}
}

func (p *progress) full(c *Config) bool {
	return len(p.inflight) >= c.MaxInflightAppends || p.window > 0 && len(p.inflight) >= p.window || p.inflightLen >= c.MaxInflightBytes
}

// ProgressState is the state of a progress: probe, replicate or snapshot.
type ProgressState string

const (
	StateProbe     ProgressState = "probe"
	StateReplicate ProgressState = "replicate"
	StateSnapshot  ProgressState = "snapshot"
)

func (p *progress) state() ProgressState {
	switch {
	case p.snapshot != 0:
		return StateSnapshot
	case p.replicating:
		return StateReplicate
	}
	return StateProbe
}

// Progress describes the replication from a leader to one other member.
type Progress struct {
	Match, Next Index
	State       ProgressState
	Silence     int  // ticks since the last reply; for a member that has not replied to this leader yet, since the leader began to track it
	Active      bool // Silence is at most an election timeout
	DiskFull    bool
}

// hears reports whether a member has replied to this leader within an election timeout.
func (r *Raft) hears(id ID) bool {
	return id == r.config.ID || r.lead.progress[id].silence <= r.config.ElectionTicks
}

// Progress returns the progress of a member. Progress returns false for the leader itself, for unknown members,
// and on followers.
func (r *Raft) Progress(id ID) (Progress, bool) {
	if r.role != Leader || r.lead.progress[id] == nil {
		return Progress{}, false
	}
	p := r.lead.progress[id]
	return Progress{Match: p.match, Next: p.next, State: p.state(), Silence: p.silence, Active: r.hears(id), DiskFull: p.diskFull}, true
}
