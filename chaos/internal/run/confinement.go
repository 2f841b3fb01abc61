package run

import (
	"context"

	"raftlab/harness"
	"raftlab/internal/harness/control"
)

// confinement ends a run as soon as the system under test, a private copy of the user's project, tries to reach something outside of
// itself. The backend blocks such an attempt.
type confinement struct {
	abort   context.CancelCauseFunc // ends the run
	cluster control.Confined        // nil for other clusters
	stop    func()
}

// watch begins to look for attempts, if the backend can block them.
func (c *confinement) watch(ctx context.Context, cluster harness.Cluster) {
	if confined, ok := cluster.(control.Confined); ok {
		c.cluster = confined
		c.stop = control.AbortIfBlocked(ctx, confined, c.abort)
	}
}

// end returns an error if the cluster has blocked an attempt at any time, or can't tell.
func (c *confinement) end(ctx context.Context) error {
	if c.cluster == nil {
		return nil
	}
	c.stop()
	return c.cluster.Blocked(ctx)
}
