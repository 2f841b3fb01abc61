package clients

import (
	"context"
	"time"

	"raftlab/harness"
	"raftlab/harness/workload"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// prover is an adapter that the user has described, such as one for HTTP. It can send a few operations, its trial, to find out whether the
// description fits the store.
type prover interface {
	Prove(ctx context.Context, c harness.Cluster, patience time.Duration, history control.Recording) bool
}

// ProveAdapter reports whether the adapter fits. No fault may come before, because the lab could not tell its effect from a wrong description.
func (d *Driver) ProveAdapter(ctx context.Context, patience time.Duration) bool {
	adapter, isDescribed := harness.Capability[prover](d.Observer.System)
	if !isDescribed {
		return true
	}

	var history control.Recording
	if d.Workload.Name == workload.Registers.Name { // no other checker knows the operations of a trial
		history = d.recordTrial
	}
	return adapter.Prove(ctx, d.Observer.Cluster, patience, history)
}

// recordTrial sends an operation of the trial, and records it as that of one more client. It adds a written key to Driver.TrialKeys.
func (d *Driver) recordTrial(node string, op linearizability.Operation, send func() linearizability.Result) {
	op.Client = d.Count
	op.Node = node
	op.Phase = control.TrialPhase
	called, err := d.Observer.History.Invoke(op)
	result := send()
	if err == nil {
		_, _ = d.Observer.History.Return(called.ID, result) // the check "records" reports a history that is not whole
	}

	if op.Kind != linearizability.Get && result.Outcome == linearizability.OK {
		d.TrialKeys = sets.With(d.TrialKeys, op.Key)
	}
}
