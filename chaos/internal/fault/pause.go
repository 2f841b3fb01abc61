package fault

import (
	"context"
	"math"

	"raftlab/harness"
	"raftlab/internal/harness/control"
)

// Pause stops the process of a node and continues it later.
const Pause Kind = "pause"

func init() {
	Register(Type{
		Kind:   Pause,
		Does:   "pauses the process and resumes it later",
		Impact: Impact{Nodes: Paused}, Services: true,
		Uses:  uses(control.Pause),
		Draws: []string{"pause leader", "pause follower"},
		New:   func() Action { return &pause{} },
	})
}

type pause struct {
	stopped     map[string]harness.Probe // by node: state of the process when all of its threads had stopped
	onlyNetwork bool                     // the code of the nodes continues: see control.NetworkPauser
}

func (p *pause) Apply(ctx context.Context, i *Injection) error {
	p.stopped = make(map[string]harness.Probe)
	if c, ok := i.Cluster.(control.NetworkPauser); ok {
		p.onlyNetwork = c.PausesOnlyNetwork()
	}
	return each(i.Nodes, "pause", func(node string) error {
		err := i.Cluster.(control.Pauser).Pause(ctx, node)
		if err == nil {
			p.stopped[node], err = awaitStopped(ctx, i.Cluster, node)
		}
		return err
	})
}

func (*pause) Heal(ctx context.Context, i *Injection) error {
	return each(i.Nodes, "resume", func(node string) error {
		if p, err := i.Cluster.Probe(ctx, node); err == nil && p.State != harness.Paused {
			return nil
		}
		return i.Cluster.(control.Pauser).Resume(ctx, node)
	})
}

func (p *pause) Verify(i *Injection, f *Findings) {
	for _, node := range i.Nodes {
		before, during, after := i.Seen.Before[node], i.Seen.During[node], i.Seen.After[node]
		f.At(node, during.State == harness.Paused, "%s was not paused during the fault", node)
		if stopped, known := p.stopped[node]; known && during.State == harness.Paused {
			f.Require(during.Ran == stopped.Ran, "%s ran while it was paused: its threads were scheduled %d times", node, during.Ran-stopped.Ran)
		}
		f.Require(after.Same(before) || after.State == harness.Exited, "%s is a different process after the fault (%s)", node, succession(before, after))
		if p.onlyNetwork {
			f.Say("%s's network was paused, but its code kept running", node)
		} else {
			f.Say("%s was paused", node)
			f.identify(" and kept pid %d", before.PID)
		}
	}
}

// awaitStopped waits until all threads of a process have stopped. The state of the process is not enough, because the kernel
// reports "stopped" when only the first thread has stopped.
func awaitStopped(ctx context.Context, c harness.Cluster, node string) (now harness.Probe, err error) {
	before := harness.Probe{Ran: math.MaxUint64}
	err = poll(ctx, "some threads are still running", func() (stopped bool, err error) {
		now, err = c.Probe(ctx, node)
		stopped, before = now.Ran == before.Ran, now
		return stopped, err
	})
	return now, err
}
