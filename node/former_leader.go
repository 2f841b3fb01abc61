package node

import (
	"time"

	"raftlab/raft"
)

// A suspended leader keeps its connections open, so a forwarded request would wait for as long as its caller does, which may be for ever. A
// former leader that runs has answered within two election timeouts (Driver.abandonOrphans). A follower gives up after twice that time.
const (
	formerLeaderTimeouts = 4
	formerLeaderWaitMin  = 2 * time.Second // a state machine can need longer than a short election timeout
)

// requestEnder is a Requester that can make its waiting requests fail.
type requestEnder interface{ EndRequests(except raft.ID) }

// formerLeaders ends the requests that this node has forwarded to earlier leaders. Node.run owns it.
type formerLeaders struct {
	requests      requestEnder // may be nil
	patienceTicks int

	leader raft.ID // zero if none is known
	ticks  int     // since `leader` changed
}

func newFormerLeaders(c *Config) formerLeaders {
	requests, _ := c.Transport.(requestEnder)
	ticks := max(formerLeaderTimeouts*max(c.Raft.ElectionTicks, 10), int(formerLeaderWaitMin/c.TickEvery))
	return formerLeaders{requests: requests, patienceTicks: ticks}
}

func (f *formerLeaders) tick(leader raft.ID) {
	if leader != f.leader {
		f.leader, f.ticks = leader, 0
	}

	f.ticks++
	if f.ticks == f.patienceTicks && f.requests != nil {
		f.requests.EndRequests(leader)
	}
}
