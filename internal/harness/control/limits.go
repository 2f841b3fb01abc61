package control

import "time"

// Lenient is a Cluster that is in some ways kinder than real machines.
type Lenient interface {
	// Limits returns one sentence for each such way on which the run has depended so far. A PASS names them.
	Limits() []string
}

// Retransmitter is a Cluster whose connections do not notice the heal of a cut. Like TCP, they wait for a timer that has grown during
// the cut. The lab does not expect the links to work before then.
type Retransmitter interface {
	// Retransmitted returns the time by which the nodes have sent again what the healed cuts have dropped. It may be in the past.
	Retransmitted() time.Time
}

// Exact is a Cluster that controls all that its nodes can observe, so that a seed repeats a run.
type Exact interface {
	// Fingerprint is equal for two runs in which the nodes have done the same. Call it after Close.
	Fingerprint() string
	// Broken returns why the cluster could not continue a node, or nil. The run then says nothing about the system.
	Broken() error
}
