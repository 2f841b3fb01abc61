package kubernetes

import (
	"context"
	"encoding/json"
	"sync"

	"raftlab/harness/cluster/links"
	"raftlab/internal/disk/diskfault"
	"raftlab/internal/harness/control"
)

// disk injects faults into the disk calls of a node. The agent intercepts the calls with ptrace, because the pods have no simulated
// disks.
type disk struct {
	mu      sync.Mutex
	session *links.Session       // nil if no fault is in force
	before  control.DiskCounters // counters of earlier sessions
	now     control.DiskCounters // sum of `before` and the latest counters of this session
}

// CutPower always returns an error, because the pods have no simulated disks.
func (c *Cluster) CutPower(ctx context.Context, _ []string, _ control.PowerCut) error {
	return c.Abilities().Can(ctx, control.SimulateDisks)
}

// If system calls of the node must fail, SetDisk returns after the first of them has failed. The node may then end. The kubelet then
// restarts the container, and the new process has a disk without faults.
func (c *Cluster) SetDisk(ctx context.Context, name string, faults control.Disk) error {
	n, err := c.node(name)
	if err != nil {
		return err
	}
	n.disk.mu.Lock()
	defer n.disk.mu.Unlock()
	if n.disk.session == nil && faults != (control.Disk{}) {
		if n.disk.session, err = n.agent.Converse(ctx, "trace", n.containerID()); err != nil {
			return err
		}
	}
	if err := n.disk.ask(ctx, diskfault.Request{Set: &faults}); err != nil || faults != (control.Disk{}) || n.disk.session == nil {
		return err
	}
	err = n.disk.session.End(ctx)
	n.disk.forget()
	return err
}

// forget keeps the counters of a session that has ended.
func (d *disk) forget() {
	d.now.HeldNow = 0 // the end of the agent has released all calls
	d.session, d.before = nil, d.now
}

// DiskCounters returns the last known counters if the node has ended, because the agent has then ended too.
func (c *Cluster) DiskCounters(ctx context.Context, name string) (control.DiskCounters, error) {
	n, err := c.node(name)
	if err != nil {
		return control.DiskCounters{}, err
	}
	n.disk.mu.Lock()
	defer n.disk.mu.Unlock()
	err = n.disk.ask(ctx, diskfault.Request{})
	return n.disk.now, err
}

// ask sends a request to the agent. If the agent has ended, ask closes the session.
func (d *disk) ask(ctx context.Context, q diskfault.Request) error {
	if d.session == nil {
		return nil
	}
	question, err := json.Marshal(q)
	if err != nil {
		return err
	}
	var reply diskfault.Reply
	if err := d.session.Ask(ctx, question, &reply); err != nil {
		d.session.Close()
		d.forget()
		return ctx.Err()
	}
	d.now = reply.Counters
	d.now.Held, d.now.Failed = d.now.Held+d.before.Held, d.now.Failed+d.before.Failed
	return reply.Err()
}
