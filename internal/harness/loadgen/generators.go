package loadgen

import (
	"context"
	"time"

	"raftlab/harness/workload"
)

// Application is a generator whose clients are the goroutines of a few programs. They begin their operations together, as after a tick.
type Application interface {
	// ForErrands returns the generator of errands, which must go to one node. The load passes their results to the outer generator.
	ForErrands() workload.Generator
	// InBackground reports whether a client has long operations. It takes no errands, and Load.Started doesn't wait for it.
	InBackground(client int) bool
}

func (l *Load) inBackground(client int) bool {
	application, ok := l.config.Generator.(Application)
	return ok && application.InBackground(client)
}

type loadKey struct{}

// IsStopping reports whether Load.Stop waits for the operation with this context, which should then leave out its pauses.
func IsStopping(ctx context.Context) bool {
	l, ok := ctx.Value(loadKey{}).(*Load)
	return ok && l.stopping.Err() != nil
}

// clientsApart lies between two clients that begin together. Go orders two timers of the same virtual time at random.
const clientsApart = 1009 * time.Nanosecond

// untilTurn returns how long the client waits for its next operation: as long as it likes, or until the next tick of an Application.
func (w *worker) untilTurn(liked time.Duration) time.Duration {
	config := &w.load.config
	if _, ok := config.Generator.(Application); !ok {
		return liked
	}

	tick := config.interval(config.Rate)
	return tick - time.Since(w.load.began)%tick + time.Duration(w.id)*clientsApart
}
