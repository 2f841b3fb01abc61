package raft

import "slices"

// Clone returns a copy that shares no mutable state with r.
func (r *Raft) Clone() *Raft {
	c := *r
	c.log.entries = slices.Clip(r.log.entries)
	r.log.entries = slices.Clip(r.log.entries) // otherwise r and its copy would append to the same array
	c.configurations = slices.Clone(r.configurations)
	c.forwarded = slices.Clone(r.forwarded)
	c.messages, c.msgsAfterPersist, c.reads = slices.Clone(r.messages), slices.Clone(r.msgsAfterPersist), slices.Clone(r.reads)
	if r.candidate != nil {
		candidate := *r.candidate
		candidate.granted, candidate.refused = slices.Clone(candidate.granted), slices.Clone(candidate.refused)
		candidate.unconfirmed = slices.Clone(candidate.unconfirmed)
		c.candidate = &candidate
	}
	if r.lead != nil {
		lead := *r.lead
		lead.reads.asked, lead.reads.waiting = slices.Clone(lead.reads.asked), slices.Clone(lead.reads.waiting)
		lead.progress = make(map[ID]*progress, len(r.lead.progress))
		for id, p := range r.lead.progress {
			copied := *p
			copied.inflight = slices.Clone(p.inflight)
			lead.progress[id] = &copied
		}
		c.lead = &lead
	}
	return &c
}

// Normalize sets the timers and the random state of a node to fixed values. States that differ only in these values are then
// equal, so the model checker explores only one of them. After Normalize, a follower is one tick before its election timeout,
// and a leader has just begun to count which members reply. `random` determines the keys of the reads that a follower forwards
// to the leader afterwards.
func (r *Raft) Normalize(random uint64) {
	r.random, r.timeout, r.elapsed = random, r.config.ElectionTicks+1, r.config.ElectionTicks
	if r.lead == nil {
		return
	}
	r.elapsed, r.lead.stalledTicks, r.lead.transferTicks = 0, 0, 0
	for _, p := range r.lead.progress {
		p.silence, p.window, p.inflight, p.inflightLen, p.catchingUp = 1, 0, nil, 0, false
	}
}
