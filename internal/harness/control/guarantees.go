package control

import "time"

// Guarantees are the limits that a store documents for each of its nodes. They are far stricter than the bounds that the lab allows any
// store, and never rise during a run.
type Guarantees struct {
	// ServesWithin is the time after which a node that is connected to a majority serves every request. A planned handover, or the loss of
	// a follower, fails no request at the other nodes.
	ServesWithin time.Duration `json:"serves_within_ns"`
	// NoticesSilenceWithin is added to ServesWithin after a node has restarted without closing its connections, as after a power cut.
	NoticesSilenceWithin time.Duration `json:"notices_silence_within_ns"`
	// ExpiresWithin is how late a key may expire while the cluster commits writes. Each election may add as much again.
	ExpiresWithin time.Duration `json:"expires_within_ns"`
}

// Guarantor is a system with Guarantees. It returns nil if they may not hold for this cluster. Its clients set
// linearizability.Marks on their failures.
type Guarantor interface {
	Guarantees() *Guarantees
}

// PreVoter is a system that may declare that its nodes ask for pre-votes before they begin a term (Raft thesis, §9.6).
type PreVoter interface {
	PreVotes() bool
}
