package audit

import (
	"context"
	"fmt"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/observe/pending"
	"raftlab/chaos/internal/run/console"
	"raftlab/chaos/internal/run/poll"
)

// Many scenarios close with a restart of all nodes, to show what is on their disks. But a restart also repairs a node that has exited or is
// stuck, and the run would then pass. So such a fault has the parameter if=recovered, and is skipped unless each node runs and catches up.

// AwaitsRecovery reports whether a fault has this parameter.
func AwaitsRecovery(f fault.Fault) bool { return f.Params["if"] == "recovered" }

// AwaitRecovered waits until all nodes have recovered, and audits the cluster. Call it before a fault with if=recovered, and pass that
// fault's number. An error says why the fault must be skipped.
func (a *Auditor) AwaitRecovered(ctx context.Context, number int) error {
	bound := a.Pace.Bounds().Converge
	defer a.Observer.Waiting("all nodes to recover before fault #%d, at most %v", number, bound)()

	lacks := a.unrecovered(ctx, bound)
	if lacks == "" && a.Faults.None() {
		a.Audit(ctx, true)
		lacks = a.unrecovered(ctx, bound) // a node may have exited during the audit
	}

	if lacks == "" || ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return fmt.Errorf("not all nodes had recovered within %v: %s", bound, lacks)
}

// unrecovered waits until each node runs and has what the furthest node had at the first look. Otherwise it says what is lacking.
func (a *Auditor) unrecovered(ctx context.Context, limit time.Duration) (lacks string) {
	var tracker pending.Tracker
	poll.Sparingly(ctx, limit, func() bool {
		lacks = a.Keeper.NotRunning(ctx)
		if lacks == "" && a.Observer.HasMonitor() {
			a.Observer.Inspect(ctx, &tracker)
			lacks = console.Waits(tracker.Pending(pending.Demand{Nodes: a.Observer.Members()}))
		}
		return lacks == ""
	})
	return lacks
}
