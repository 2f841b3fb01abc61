package fault

import (
	"context"
	"errors"
	"time"

	"raftlab/chaos/internal/fault/chain"
	"raftlab/harness"
	"raftlab/internal/backend/containers"
)

// This file has what only the programs in virtual time offer, and only chains use.

var trapFaults = map[Kind]containers.TrapFault{
	Crash: containers.KillAfter, PowerCut: containers.CutPowerAfter, DiskError: containers.ReturnError, DiskHang: containers.Hang,
}

// armTrap lets the disk of the target apply the fault at one of its next calls.
func (i *Injection) armTrap() (err error) {
	trap := containers.Trap{
		Fault: trapFaults[i.Fault.Kind], Nth: i.order.Nth, Seed: i.Random.Uint64(), Journal: i.journalsNames(),
		AnyCall:      i.order.At == chain.Call || i.order.At == chain.Rare,
		SkipsRoutine: i.order.At == chain.Snapshot || i.order.At == chain.Rare,
		Staged:       i.order.AwaitsDue(),
	}
	i.trap, err = i.Cluster.(containers.Simulated).Arm(i.Nodes[0], trap)
	return err
}

// outlastsProcess reports whether a step changes a clock that the lab provides, so that the process may stop or restart meanwhile.
func outlastsProcess(c harness.Cluster, step chain.Step) bool {
	_, isSimulated := c.(containers.Simulated)
	return isSimulated && (step.Does == chain.Fast || Kind(step.Does) == ClockSkew)
}

// simulatedClock is ClockRate for one node whose clocks the lab provides. It outlasts the restarts of the node.
type simulatedClock struct {
	since, until  time.Time // by the lab's clock
	first, latest time.Time // by the node's
}

func (c *simulatedClock) Apply(_ context.Context, i *Injection) (err error) {
	clocks := i.Cluster.(containers.Simulated)
	c.since = time.Now()
	c.first, err = clocks.ReadClock(i.Nodes[0])
	return errors.Join(err, clocks.SetClockRate(i.Nodes[0], int(i.Fault.Value("rate"))))
}

func (c *simulatedClock) Heal(_ context.Context, i *Injection) (err error) {
	clocks := i.Cluster.(containers.Simulated)
	c.until = time.Now()
	c.latest, err = clocks.ReadClock(i.Nodes[0])
	return errors.Join(err, clocks.SetClockRate(i.Nodes[0], 1))
}

func (c *simulatedClock) Verify(i *Injection, f *Findings) {
	node := i.Nodes[0]
	lasted := c.until.Sub(c.since)
	shown := c.latest.Sub(c.first)

	f.MetAt(node, lasted > 0, "the fault was too short to measure the speed of %s's clock", node)
	f.Require(shown == lasted*time.Duration(i.Fault.Value("rate")), "%s's clock did not run at the requested rate", node)
	f.Say("%s's clock advanced by %v in %v", node, round(shown), round(lasted))
}

// leadOf returns how far a simulatedClock has left the clocks of a node ahead.
func leadOf(c harness.Cluster, node string) time.Duration {
	clocks, isSimulated := c.(containers.Simulated)
	if !isSimulated {
		return 0
	}

	shown, err := clocks.ReadClock(node)
	if err != nil {
		return 0
	}
	return time.Until(shown)
}
