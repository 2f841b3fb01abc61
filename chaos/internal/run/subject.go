package run

import (
	"context"
	"time"

	"raftlab/internal/harness/loadgen"
)

// subject is what a run tests: a cluster of equal nodes with clients, or an application. The run injects and heals the faults of its
// schedule in the same way for both, and calls these methods in this order.
type subject interface {
	// start waits until the system works. The backend has started it.
	start(ctx context.Context, system *startingSystem) error
	// warmUp starts the load, and waits until faults may begin.
	warmUp(ctx context.Context, config loadgen.LoadConfig) error
	// untilBroken returns a context that ends when further faults would only blur a failure.
	untilBroken(ctx context.Context) (context.Context, context.CancelFunc)

	// spared returns the nodes that a fault hits only if it names them.
	spared() []string
	// strike precedes each injection. outlast follows at its planned end, and may keep the fault longer.
	strike(t *scheduledFault)
	outlast(ctx context.Context, t *scheduledFault)
	// recover follows each heal, whose error is `healed`. It waits for the recovery, unless t.Unsettled says that another fault is due.
	recover(ctx context.Context, t *scheduledFault, healed error)

	// extend follows the last fault. It may add further ones to the schedule, and reports whether it has.
	extend(ctx context.Context) bool
	// endSchedule returns a schedule that repeats the run. The schedule began with these nodes.
	endSchedule(ctx context.Context, began time.Duration, nodes []string) string
	// settle looks at the healed system a last time.
	settle(ctx context.Context)
	// stop adds to the record what is known. The run calls it in any case, before it stops the load and closes the cluster.
	stop(ctx context.Context)
}
