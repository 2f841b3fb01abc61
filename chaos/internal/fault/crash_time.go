package fault

import (
	"context"
	"time"
)

// exitDater is a backend that knows when the last process of a node exited. Docker confirms a kill only after it has taken down the
// container's network, and by then the other nodes may have elected a new leader.
type exitDater interface {
	ExitedAt(ctx context.Context, node string) (time.Time, error)
}

// lastExit returns the time at which the last of these nodes exited, or zero if the backend can't tell.
func lastExit(ctx context.Context, cluster any, nodes []string) (last time.Time) {
	dater, knows := cluster.(exitDater)
	if !knows {
		return time.Time{}
	}

	for _, node := range nodes {
		exited, err := dater.ExitedAt(ctx, node)
		if err != nil {
			return time.Time{} // the fault is then dated by its confirmation
		}
		if exited.After(last) {
			last = exited
		}
	}
	return last
}

// InForceSince returns the time from which the fault has been in force. Call it when Inject has returned, with the time of the history.
func (i *Injection) InForceSince(now time.Duration) time.Duration {
	if i.exited.IsZero() {
		return now
	}
	return min(max(now-time.Since(i.exited), i.From), now) // the daemon may have another clock
}
