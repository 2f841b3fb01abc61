package fault

import (
	"context"
	"maps"

	"raftlab/internal/harness/control"
)

// CPU limits the CPU time of a node, as if other programs kept its machine busy.
const CPU Kind = "cpu"

func init() {
	Register(Type{
		Kind: CPU, Does: "limits the node's CPU time; containers only, but not on Kubernetes",
		Uses: uses(control.LimitCPU),
		Params: []Param{{Name: "cpus", Unit: Ratio, Default: "0.02", Min: "0.01", Max: "16",
			Means: "number of CPUs that the node may use"}},
		Excludes: []Kind{Crash, Rolling, Pause},
		Services: true,
		Impact:   Impact{Limits: true, SlowNodes: always},
		New:      func() Action { return &cpu{before: map[string]uint64{}} },
	})
}

// cpu stores how often the kernel had throttled each node, before and at the end of the fault.
type cpu struct{ before, during map[string]uint64 }

func (c *cpu) Apply(ctx context.Context, i *Injection) error {
	return each(i.Nodes, "limit", func(node string) (err error) {
		if c.before[node], err = i.Cluster.(control.Limiter).Throttled(ctx, node); err != nil {
			return err
		}
		return i.Cluster.(control.Limiter).LimitCPU(ctx, node, i.Fault.Value("cpus"))
	})
}

func (c *cpu) Observe(ctx context.Context, i *Injection) error {
	c.during = maps.Clone(c.before)
	return each(i.Nodes, "read the CPU time of", func(node string) (err error) {
		c.during[node], err = i.Cluster.(control.Limiter).Throttled(ctx, node)
		return err
	})
}

func (*cpu) Heal(ctx context.Context, i *Injection) error {
	return each(i.Nodes, "remove the CPU limit of", func(node string) error { return i.Cluster.(control.Limiter).LimitCPU(ctx, node, 0) })
}

func (c *cpu) Verify(i *Injection, f *Findings) {
	for _, node := range i.Nodes {
		f.MetAt(node, c.during[node] > c.before[node], "the kernel never throttled %s, because it stayed below its CPU limit", node)
		f.Say("the kernel throttled %s %d times at its CPU limit", node, c.during[node]-c.before[node])
	}
}
