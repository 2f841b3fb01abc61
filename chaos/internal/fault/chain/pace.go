package chain

import (
	"cmp"
	"time"

	"raftlab/harness"
)

const (
	// unmeasured stands for the duration of an election until the chain has seen one. It only limits waits that usually end earlier.
	unmeasured = 3 * time.Second
	// stallMin is the time that the lab gives any store for its first election.
	stallMin = 30 * time.Second
)

// pace scales the chain's time limits to the duration of an election in this store. It keeps its measurement in Record.Election.
type pace struct {
	system  harness.System
	journal *journal
}

// elections returns the duration of n elections.
func (p *pace) elections(n time.Duration) time.Duration {
	return n * cmp.Or(p.journal.Election, p.declared().Election, unmeasured)
}

// electionMax is the time after which the chain gives up on an election.
func (p *pace) electionMax() time.Duration {
	return max(stallMin, p.elections(5)) + p.declared().Recovery
}

// declared returns what the user has declared about the store's timing.
func (p *pace) declared() harness.Pace {
	if pacer, ok := harness.Capability[harness.Pacer](p.system); ok {
		return pacer.Pace()
	}
	return harness.Pace{}
}

// noteFailover records how long an election took, if it is the first measurement. If a later one could replace it, each long wait would
// allow a longer one.
func (p *pace) noteFailover(took time.Duration) {
	p.journal.Election = cmp.Or(p.journal.Election, took)
}
