package watch

import (
	"context"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/internal/backend/containers"
)

// This file watches the services beside a cluster, of which only the health checks count. It uses a Watch of its own, without a system.

// Healthy returns those containers that the Docker daemon calls healthy.
func Healthy(ctx context.Context, inside containers.Containers, names []string) (healthy []string, err error) {
	for _, name := range names {
		state, err := inside.State(ctx, name)
		if err != nil {
			return nil, err
		}
		if state.Healthy {
			healthy = append(healthy, name)
		}
	}
	return healthy, nil
}

// AwaitHealthy waits until containers that were healthy before the faults are so again. The clock of the run began at `zero`.
func AwaitHealthy(ctx context.Context, inside containers.Containers, names []string, timeLimit time.Duration,
	zero time.Time) *application.Record {
	w := newWatch(inside, nil, nil, names, timeLimit, nil)
	now := time.Now()
	r, decided := w.waiter.await(ctx, wait{since: now, deadline: now.Add(timeLimit)})
	if decided {
		w.findings.conclude(r)
	}
	return w.Stop(ctx, zero)
}
