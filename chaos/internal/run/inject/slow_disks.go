package inject

import (
	"context"
	"errors"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/run/poll"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
)

// A disk that is a little slow stays so while other faults hit its node: see fault.Fault.Bars. This file keeps the heal of either fault from
// undoing the other.

func isSlowDisk(f fault.Record) bool { return f.Fault.Kind.DiskHarm() == fault.SlowSyncs }

// slowAgain slows down the disks of the nodes that a heal has restarted, because a new process starts with a working disk.
func (in *Injector) slowAgain(ctx context.Context, healed *Scheduled) (failed error) {
	ctx, cancel := context.WithTimeout(ctx, fault.ProbeTimeout)
	defer cancel()

	for _, slow := range in.Faults.InForce() {
		if !isSlowDisk(slow) || slow.Number == healed.Number {
			continue
		}
		disk := control.Disk{SyncDelay: slow.Fault.Duration("delay"), Spread: slow.Fault.Word("spread") == "random"}
		both := sets.Except(healed.Nodes, sets.Except(healed.Nodes, slow.Nodes))
		failed = errors.Join(failed, control.Parallel(both, func(node string) (err error) {
			poll.Until(ctx, func() bool { // the disk of a new process may not answer yet
				err = healed.Cluster.(control.Disker).SetDisk(ctx, node, disk)
				return err == nil
			})
			return err
		}))
	}
	return failed
}

// awaitUnshared delays the heal of a slow disk until no fault that the heal would disturb is in force at its nodes.
func (in *Injector) awaitUnshared(ctx context.Context, slow *Scheduled) {
	for {
		end := in.Faults.NextEnd()
		if in.Faults.ReserveForHeal(slow.Record) || !closed(ctx, end) {
			return
		}
	}
}
