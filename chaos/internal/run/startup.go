package run

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/run/live"
	"raftlab/chaos/internal/run/processes"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/runbook"
)

// startup is the first phase of a run. It sets the observer's cluster, and measures the pace of the first start.
type startup struct {
	test     *Test
	observer *live.Observer
	keeper   *processes.Keeper
	subject  subject
	guard    *confinement
}

// startSystem starts the cluster if the test has none, and waits until the system works. It returns the version of each node, and how
// long the start took. In real time, `took` is zero, because the machine may be to blame, and so it is if the lab has delayed the nodes.
func (s *startup) startSystem(ctx context.Context) (versions map[string]string, took time.Duration, err error) {
	o := s.observer
	system := &startingSystem{System: s.keeper.Joining()}
	if !isApplication(o.System) {
		system.witness = &o.Traffic
	}

	began := time.Now()
	if o.Cluster == nil {
		if err := s.startBackend(ctx, system); err != nil {
			return nil, 0, err
		}
	}

	s.guard.watch(ctx, o.Cluster)
	versions, err = s.subject.start(ctx, system)
	o.Pace.FirstStart = system.unreadyFor()
	if _, isExact := o.Cluster.(control.Exact); isExact && !runbook.IsStaggered(o.System) {
		took = time.Since(began)
	}
	return versions, took, err
}

// preparer is a backend with work that StartTimeout does not limit, such as a pull.
type preparer interface {
	Prepare(context.Context, harness.System) error
}

// startBackend creates the cluster. It returns an error if a fault of the schedule is not possible there.
func (s *startup) startBackend(ctx context.Context, system *startingSystem) (err error) {
	t, o := s.test, s.observer
	if backend, ok := t.Backend.(preparer); ok {
		prepared := o.Console.Waiting(nil, "the node and agent images")
		err = backend.Prepare(ctx, o.System)
		prepared()
	}
	if err != nil {
		return fmt.Errorf("the test could not start: %w", err)
	}

	defer o.Console.Waiting(system.why, "the nodes to be ready")()
	starting, cancel := context.WithTimeout(ctx, t.StartTimeout)
	defer cancel()

	o.Cluster, err = t.Backend.Start(starting, system, t.Nodes, t.Dir)
	switch {
	case err != nil && isInterrupted(ctx):
		return fmt.Errorf("interrupted while the cluster was starting: %w", err)
	case err != nil:
		return fmt.Errorf("the test could not start: %w", err) // the cluster may have run before
	}
	return t.supported(func(f fault.Fault) error { return f.Supports(o.Cluster, o.System) })
}

// fitSchedule removes from t.Schedule the faults that need more nodes than the cluster has. It returns an error if the schedule names a
// target that doesn't exist.
func (t *Test) fitSchedule(o *live.Observer) error {
	nodes := o.Nodes()
	services := control.Services(o.Cluster)

	var cannot []string
	t.Schedule, cannot = t.Schedule.FittedTo(nodes, services...)
	for _, text := range cannot {
		o.Console.Say("skipped: %s", text)
	}
	return cmp.Or(t.Schedule.Avoids(control.Bystanders(o.Cluster), slices.Concat(nodes, services)), t.Schedule.Fits(nodes, services...))
}
