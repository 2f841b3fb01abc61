package run

import (
	"context"

	"raftlab/harness"
	"raftlab/internal/backend/egress"
	"raftlab/internal/harness/control"
)

// confinement follows the guard that keeps the system under test, a private copy of the user's project, from reaching anything outside
// itself. It ends the run if the guard fails.
type confinement struct {
	abort   context.CancelCauseFunc // ends the run
	cluster control.Confined        // nil for other clusters
	stop    func()
}

// watch begins to check the guard, if the backend has one.
func (c *confinement) watch(ctx context.Context, cluster harness.Cluster) {
	c.cluster, _ = cluster.(control.Confined)
	c.stop = func() {}
	_, isSimulated := cluster.(control.Exact) // nothing outside exists there, so no guard can fail
	if c.cluster != nil && !isSimulated {
		c.stop = control.AbortIfUnguarded(ctx, c.cluster, func(err error) { c.abort(guardFailure{err}) })
	}
}

// guardFailure is the cause with which a confinement ends a run.
type guardFailure struct{ error }

// end returns the undeclared attempts of the whole run, or an error if the guard has failed.
func (c *confinement) end(ctx context.Context) (egress.Question, error) {
	if c.cluster == nil {
		return egress.Question{}, nil
	}

	c.stop()
	return c.cluster.Blocked(ctx)
}
