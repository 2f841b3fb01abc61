package fault

import (
	"context"
	"errors"
	"maps"
	"slices"

	"raftlab/chaos/internal/observe/exits"
	"raftlab/harness"
	"raftlab/internal/harness/control"
)

// bitFlip cuts the power of a node, flips a bit in the log of the node, and starts the node again. If the node refuses to start,
// bitFlip deletes its data, and the node joins as a new node.
type bitFlip struct {
	wiping
	before, after disks          // counters of the simulated disks before and after the power cut
	refused       map[string]int // exit codes of nodes that refused to start
}

func (b *bitFlip) Apply(ctx context.Context, i *Injection) (err error) {
	disker := i.Cluster.(control.Disker)
	if b.before, err = reachDisks(ctx, i); err != nil {
		return err
	}

	b.after, b.refused = disks{}, map[string]int{}
	damaged := "" // any file
	if s, ok := harness.Capability[harness.LogNamer](i.System); ok {
		damaged = s.LogSuffix()
	}

	return each(i.Nodes, "flip a bit in the log of", func(node string) error {
		cut := control.PowerCut{Keep: "all", Seed: i.Random.Uint64(), Flip: 1, In: damaged}
		if err := disker.CutPower(ctx, []string{node}, cut); err != nil {
			return err
		}

		counted, err := disker.DiskCounters(ctx, node)
		if err != nil {
			return err
		}
		b.after[node] = counted

		defer i.exits().Begin(exits.Cause{Kind: exits.Damage, Node: node})()
		if err := i.Cluster.Start(ctx, node); err != nil {
			return err
		}
		return b.await(ctx, i, node)
	})
}

// await waits until a node is ready or has refused to start, and deletes the data of a node that has refused.
func (b *bitFlip) await(ctx context.Context, i *Injection, node string) error {
	p, _, err := awaitStart(ctx, i, node)
	if err != nil || p.State != harness.Exited {
		return err
	}
	b.refused[node] = p.Exit
	return i.Cluster.(control.ResizableCluster).Wipe(ctx, node)
}

func (b *bitFlip) Heal(ctx context.Context, i *Injection) error {
	refused := *i
	refused.Nodes = slices.Sorted(maps.Keys(b.refused))
	err := b.wiping.Heal(ctx, &refused)
	i.Rejoined = refused.Rejoined
	return errors.Join(err, startEnded(ctx, i))
}

func (b *bitFlip) Verify(i *Injection, f *Findings) {
	for _, node := range i.Nodes {
		before, after := b.before[node], b.after[node]
		f.At(node, after.Flipped == before.Flipped+1, "no bit was flipped on %s", node)
		if len(after.Flips) > 0 {
			last := after.Flips[len(after.Flips)-1]
			f.Say("flipped bit %d of byte %d in %s on %s", last.Bit, last.Offset, last.File, node)
		}
		if exit, refused := b.refused[node]; refused {
			f.Require(exit != killedExit, "%s did not refuse to start: it was killed by SIGKILL", node)
			f.Say("%s refused to start (exit code %d) and rejoined as a new node", node, exit)
		} else {
			f.Say("%s started with the corrupted log", node)
		}
	}
}
