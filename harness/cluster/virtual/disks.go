package virtual

import (
	"context"
	"fmt"
	"slices"
	"syscall"

	"raftlab/harness"
	"raftlab/harness/cluster/virtual/internal/disk"
	"raftlab/internal/disk/diskfault"
	"raftlab/internal/harness/control"
)

var errNoDisks = fmt.Errorf("%w: disk faults in virtual time affect only Node.FS; store the data there, and set virtual.Backend.Disks",
	harness.ErrUnsupported)

func (c *Cluster) SetDisk(_ context.Context, node string, faults control.Disk) error {
	m, err := c.member(node)
	if err != nil {
		return err
	}
	return m.disk.Set(faults)
}

func (c *Cluster) DiskCounters(_ context.Context, node string) (control.DiskCounters, error) {
	m, err := c.member(node)
	if err != nil {
		return control.DiskCounters{}, err
	}
	return m.disk.Counters(), nil
}

// CutPower lets each node lose its power at its next fsync, or after the time that the lab allows if the node calls none.
func (c *Cluster) CutPower(ctx context.Context, nodes []string, cut control.PowerCut) error {
	if !slices.Contains([]string{"", "none", "some", "all"}, cut.Keep) {
		return fmt.Errorf("virtual: keep %q is unknown; use none, some or all", cut.Keep)
	}
	return c.eachDisk(nodes, func(d *disk.Disk) error { return d.CutPower(ctx, cut, c.backend.SlowDisks) })
}

// eachDisk calls do for the disks of running nodes, at the same time.
func (c *Cluster) eachDisk(nodes []string, do func(*disk.Disk) error) error {
	return control.Parallel(nodes, func(node string) error {
		m, _, err := c.running(node)
		if err != nil {
			return err
		}
		return do(m.disk)
	})
}

// StopAtCall implements control.CallStopper.
func (c *programs) StopAtCall(ctx context.Context, nodes []string, call diskfault.Call, cut control.PowerCut) error {
	return c.eachDisk(nodes, func(d *disk.Disk) error { return d.StopAtCall(ctx, call, cut) })
}

// DamageFiles implements control.FileDamager.
func (c *programs) DamageFiles(ctx context.Context, node string, q diskfault.Damage) error {
	m, _, err := c.running(node)
	if err != nil {
		return err
	}
	return m.disk.Damage(ctx, q, func() error { return c.Kill(ctx, node, syscall.SIGKILL) })
}

// RepairFiles implements control.FileDamager.
func (c *programs) RepairFiles(_ context.Context, node string) error {
	m, err := c.member(node)
	if err != nil {
		return err
	}
	return m.disk.Repair()
}
