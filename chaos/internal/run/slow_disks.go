package run

import (
	"context"
	"errors"
	"slices"

	"raftlab/chaos/internal/fault"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
)

// A disk that is a little slow stays so while other faults hit its node: see fault.Fault.Bars.

// slowAgain slows down the disks that the heal of a fault has reset, because a new process starts with a working disk.
func (p *run) slowAgain(ctx context.Context, healed fault.Record) error {
	if !healed.Fault.MayRestart() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, fault.ProbeTimeout)
	defer cancel()

	var failed error
	for _, slow := range p.active.now() {
		if slow.Fault.Kind.DiskHarm() != fault.SlowSyncs || slow.Number == healed.Number {
			continue
		}
		disk := control.Disk{SyncDelay: slow.Fault.Duration("delay"), Spread: slow.Fault.Word("spread") == "random"}
		nodes := sets.Except(healed.Nodes, sets.Except(healed.Nodes, slow.Nodes))
		failed = errors.Join(failed, control.Parallel(nodes, func(node string) (err error) {
			p.awaitCondition(ctx, func() bool { // the disk of a new process may not answer yet
				err = p.Cluster.(control.Disker).SetDisk(ctx, node, disk)
				return err == nil
			})
			return err
		}))
	}
	return failed
}

// awaitUnshared waits until no fault that the heal of f would disturb is in force at its nodes. From then on, such faults wait for the heal.
func (a *activeFaults) awaitUnshared(ctx context.Context, f fault.Record) {
	shares := func(o fault.Record) bool {
		return o.Number != f.Number && o.Fault.Kind.Excludes(f.Fault.Kind) && len(sets.Except(o.Nodes, f.Nodes)) < len(o.Nodes)
	}

	for {
		end := a.nextEnd()
		a.mu.Lock()
		shared := slices.ContainsFunc(a.inForce, shares)
		if !shared {
			a.unshared = append(a.unshared, f.Number)
		}
		a.mu.Unlock()
		if !shared || !closed(ctx, end) {
			return
		}
	}
}
