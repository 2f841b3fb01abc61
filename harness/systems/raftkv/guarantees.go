package raftkv

import (
	"time"

	"raftlab/harness"
	"raftlab/internal/harness/control"
)

// This file has the time limits of "Availability" in node/API.md. They grow with the election timeout and on slow machines, but no flag
// switches them off.

// defaultElection is the default of raftd's flag --election.
const defaultElection = 500 * time.Millisecond

func (s *System) electionTimeout() time.Duration {
	timeout, _ := time.ParseDuration(s.flags.value("election")) // raftd refuses an invalid one
	return max(timeout, defaultElection)
}

// slowness returns how much longer a recovery may take on the machines of the deployment. It needs a dozen fsyncs and round trips in a
// row, and a node may first have to receive a few of the largest values.
func (s *System) slowness() time.Duration {
	const steps, largeValues = 12, 8
	h := s.deployment.Hardware

	longer := steps * (h.SyncTime + 2*h.Latency)
	if h.Bandwidth > 0 { // the links of clients delay no recovery
		longer += largeValues * time.Duration(s.deployment.ValueSize) * time.Second / time.Duration(h.Bandwidth)
	}
	return longer
}

// servesWithin is 4 s by default.
func (s *System) servesWithin() time.Duration { return 8*s.electionTimeout() + s.slowness() }

// Pace returns how long raftd needs on a busy machine to replace a lost leader, and to become ready after a start. Both are declared, so the
// lab never raises a time limit for raftd.
func (s *System) Pace() harness.Pace {
	return harness.Pace{Election: 4 * s.electionTimeout(), Recovery: s.servesWithin()}
}

// Guarantees returns those of node/API.md. Only a cluster that the lab has started has them, because the flags of any other are unknown.
func (s *System) Guarantees() *control.Guarantees {
	if !s.isOwnCluster() {
		return nil
	}
	return &control.Guarantees{
		ServesWithin:         s.servesWithin(),
		NoticesSilenceWithin: 5 * time.Second,
		ExpiresWithin:        time.Second + s.slowness(),
	}
}
