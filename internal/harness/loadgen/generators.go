package loadgen

import (
	"time"

	"raftlab/harness/workload"
)

// Together is a generator whose clients begin their operations together, as the goroutines of a program do after a tick.
type Together interface{ Together() }

// Errands is a generator with operations that can't serve as errands, because they don't go to one node.
type Errands interface {
	// ForErrands returns the generator that chooses errands. The load passes their results to the outer one.
	ForErrands() workload.Generator
}

// clientsApart lies between two clients that begin together. Go orders two timers of the same virtual time at random.
const clientsApart = 1009 * time.Nanosecond

// untilTurn returns how long the client waits for its next operation: as long as it likes, or until the next tick.
func (w *worker) untilTurn(liked time.Duration) time.Duration {
	config := &w.load.config
	if _, ok := config.Generator.(Together); !ok {
		return liked
	}

	tick := config.interval(config.Rate)
	return tick - time.Since(w.load.began)%tick + time.Duration(w.id)*clientsApart
}
