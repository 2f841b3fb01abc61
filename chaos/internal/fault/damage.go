package fault

import (
	"context"
	"fmt"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/observe/exits"
	"raftlab/chaos/internal/observe/pending"
	"raftlab/harness"
	"raftlab/internal/disk/diskfault"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/polling"
	"raftlab/internal/sleep"
)

// These faults take data from a node that it has fsynced. See Impact.Forgets.
const (
	CutTail Kind = "cut-tail"
	OldCopy Kind = "old-copy"
)

var fileParam = Param{Name: "file", Unit: Text, Default: anyFile,
	Means: "corrupt one of the files that match this pattern, such as *.wal or snap/db"}

// registerDamage registers the faults that damage files.
func registerDamage() {
	register := func(t Type) {
		t.Impact.Disk = DamagedFiles
		t.Timeout, t.Target, t.Check = restartMax, Follower, checkFiles
		registerDiskFault(t)
	}

	register(Type{
		Kind: BitFlip,
		Does: "flips one bit in a file on a stopped node; " +
			"a node that refuses to start gets its data back, or rejoins as a new node",
		Impact: Impact{Nodes: Ended, Members: Rejoins}, Params: []Param{fileParam}, Draws: []string{"bit-flip follower"},
		Uses: func(f Fault, s harness.System) ([]control.Ability, error) {
			if f.files() == "" && (s == nil || hasMembership(s)) {
				return []control.Ability{control.SimulateDisks}, nil
			}
			return []control.Ability{control.DamageFiles}, nil
		},
		New: func() Action { return &anyBitFlip{} },
	})

	register(Type{
		Kind: CutTail, Does: "truncates a file on a stopped node; a node that refuses to start gets its data back",
		Impact: Impact{Nodes: Ended, Forgets: true}, Uses: uses(control.DamageFiles),
		Draws: []string{"cut-tail follower", "cut-tail leader"},
		Params: []Param{fileParam, {Name: "up-to", Unit: Bytes, Default: "4KiB", Min: "1B", Max: "1GiB",
			Means: "maximum number of bytes to remove"}},
		New: func() Action { return &damage{} },
	})

	register(Type{
		Kind: OldCopy, Does: "replaces a stopped node's files with an older copy; a node that refuses to start gets its data back",
		Impact: Impact{Nodes: Ended, Forgets: true}, Uses: uses(control.DamageFiles),
		Draws: []string{"old-copy follower", "old-copy leader", "old-copy follower file=*"},
		Params: []Param{{Name: "file", Unit: Text, Default: "all",
			Means: "replace only one of the changed files that match this pattern, such as * or *.wal"},
			{Name: "age", Unit: Duration, Default: "1s", Min: "1ms", Max: "20s",
				Means: "how long the node keeps running after the copy is taken"}},
		New: func() Action { return &damage{} },
	})
}

func hasMembership(s harness.System) bool {
	_, has := harness.Capability[harness.Membership](s)
	return has
}

// anyBitFlip lets a node join again if the cluster can do that, and otherwise repairs the file.
type anyBitFlip struct{ Action }

func (b *anyBitFlip) Observe(ctx context.Context, i *Injection) error {
	if o, ok := b.Action.(Observer); ok {
		return o.Observe(ctx, i)
	}
	return nil
}

func (b *anyBitFlip) Prepare(ctx context.Context, i *Injection) error {
	_, resizes := i.Cluster.(control.ResizableCluster)
	wipes := resizes && i.Cluster.Backend() != "compose"
	if wipes && i.Fault.files() == "" && hasMembership(i.System) {
		rejoining := &bitFlip{}
		b.Action = rejoining
		return rejoining.Prepare(ctx, i)
	}
	b.Action = &damage{}
	return nil
}

// Refusal is a time in which a node refused to run with damaged files.
type Refusal struct {
	Node string `json:"node"`
	// Undone is true if the lab put back all files of a node that had been ready, or had called fsync, with the damage. The node
	// may have forgotten votes and entries.
	Undone bool `json:"undone,omitempty"`
}

// damage kills each node, damages its files, and starts it again. The heal repairs the files.
type damage struct {
	endCause map[string]func() // by node: called when its files are whole again

	before, damaged, after disks
	refused                map[string]string // how a node has refused
	worked                 map[string]bool   // a node has been ready, or has called fsync, with the damage
}

func (d *damage) Apply(ctx context.Context, i *Injection) (err error) {
	damager, ok := i.Cluster.(control.FileDamager)
	if !ok {
		return control.Cannot(i.Cluster.Backend(), control.DamageFiles)
	}
	if d.before, err = reachDisks(ctx, i); err != nil {
		return err
	}

	d.damaged = disks{}
	d.endCause = map[string]func(){}
	d.refused = map[string]string{}
	d.worked = map[string]bool{}

	return each(i.Nodes, "damage the files of", func(node string) (err error) {
		q := diskfault.Damage{Kind: diskfault.FlipBit, File: i.Fault.files(), Seed: i.Random.Uint64()}
		switch i.Fault.Kind {
		case CutTail:
			q.Kind = diskfault.CutTail
			q.Bytes = int64(i.Fault.Value("up-to"))
		case OldCopy:
			q.Kind = diskfault.OldCopy
			q.Age = i.Fault.Duration("age")
		}
		if err := damager.DamageFiles(ctx, node, q); err != nil {
			return err
		}

		if d.damaged[node], err = damager.DiskCounters(ctx, node); err != nil {
			return err
		}
		if len(d.done(d.damaged, node).Files) > 0 {
			d.endCause[node] = i.noteCause(exits.Cause{Kind: exits.Damage, Node: node})
		}
		return i.Cluster.Start(ctx, node)
	})
}

// done returns what the disk of a node has damaged, according to one reading of the counters.
func (d *damage) done(read disks, node string) diskfault.Damaged {
	if all := read[node].Damages; len(all) == len(d.before[node].Damages)+1 {
		return all[len(all)-1]
	}
	return diskfault.Damaged{}
}

func (d *damage) Heal(ctx context.Context, i *Injection) error {
	err := each(i.Nodes, "repair the files of", func(node string) error {
		if len(d.done(d.damaged, node).Files) == 0 {
			return nil
		}
		return d.repair(ctx, i, node)
	})
	if err == nil {
		err = startEnded(ctx, i)
	}
	if err == nil {
		d.after, err = reachDisks(ctx, i)
	}
	for n, r := range i.Refusals { // a repair is part of the next start, so only these counters show which kind it was
		after := d.done(d.after, r.Node)
		i.Refusals[n].Undone = d.worked[r.Node] && (after.AllRestored || !after.BitRepaired)
	}
	return err
}

// repair leaves no damage that could end the node later. If a node still refuses after its bit is repaired, it has spread the damage, and
// the second repair restores all files.
func (d *damage) repair(ctx context.Context, i *Injection, node string) error {
	damager := i.Cluster.(control.FileDamager)
	for first := true; ; first = false {
		p, ready, err := awaitStart(ctx, i, node)
		d.worked[node] = d.worked[node] || ready

		// A node may open its port long before it reads its files, and end after the heal. Only a flipped bit can be repaired while
		// it runs.
		if ready && (awaitCatchUp(ctx, i, node) || i.Fault.Kind == BitFlip) {
			if first {
				err = damager.RepairFiles(ctx, node)
			}
			if p, _ = i.Cluster.Probe(ctx, node); p.State != harness.Exited {
				return err
			}
			err = nil
		}
		if ready && p.State != harness.Exited {
			p, err = i.Cluster.Probe(ctx, node)
		}

		switch {
		case err != nil:
			return err
		case p.State == harness.Exited:
			d.refused[node] = fmt.Sprintf("exited with code %d", p.Exit)
		case !first:
			return nil
		default:
			d.refused[node] = fmt.Sprintf("was not ready, or had not caught up, within %v", flippedTime)
			if err := killStuck(ctx, i, node, "neither caught up nor ended with damaged files"); err != nil {
				return err
			}
		}

		i.Refusals = append(i.Refusals, Refusal{Node: node})

		if err := damager.RepairFiles(ctx, node); err != nil {
			return err
		}
		counted, err := damager.DiskCounters(ctx, node)
		if err != nil {
			return err
		}
		d.worked[node] = d.worked[node] || counted.Syncs > d.damaged[node].Syncs // it may have ended before the heal

		isWhole := !first || d.done(disks{node: counted}, node).Inode == 0
		endCause := d.endCause[node] // nil if the injection has failed
		if isWhole && endCause != nil {
			endCause()
		}
		if err := i.Cluster.Start(ctx, node); err != nil || isWhole {
			return err
		}
	}
}

// flippedTime limits the wait for a node to become ready, or to refuse to start.
const flippedTime = 10 * time.Second

// awaitStart waits until a node is ready or has ended, but at most flippedTime.
func awaitStart(ctx context.Context, i *Injection, node string) (p harness.Probe, ready bool, err error) {
	limited, cancel := context.WithTimeout(ctx, flippedTime)
	defer cancel()
	for limited.Err() == nil {
		if p, err = i.Cluster.Probe(ctx, node); err != nil || p.State == harness.Exited {
			return p, false, err
		}
		if endpoint, unknown := i.Cluster.Endpoint(ctx, node); unknown == nil && i.System.Ready(limited, endpoint) == nil {
			return p, true, nil
		}
		sleep.For(limited, 20*time.Millisecond)
	}
	p, err = i.Cluster.Probe(ctx, node)
	return p, false, err
}

// catchUpTime is how long a ready node with damaged files must run if the system reports no index.
const catchUpTime = 2 * time.Second

// awaitCatchUp waits until a node has the entries that the others have applied by now, or has ended. Some nodes notice only at a message
// of the leader that entries are missing. The result is false if the time is over first.
func awaitCatchUp(ctx context.Context, i *Injection, node string) bool {
	ctx, cancel := context.WithTimeout(ctx, flippedTime)
	defer cancel()

	var goal harness.Status
	for began := time.Now(); ctx.Err() == nil; sleep.For(ctx, 50*time.Millisecond) {
		if p, err := i.Cluster.Probe(ctx, node); err != nil || p.State == harness.Exited {
			return err == nil
		}

		statuses, _, _ := polling.InspectAll(ctx, i.Cluster, i.System)
		own, answers := statuses[node]
		delete(statuses, node)
		if pending.Index(goal, goal) == 0 {
			goal = pending.Furthest(statuses)
		}

		hasGoal := pending.Index(goal, goal) > 0
		caughtUp := hasGoal && !pending.IsBehind(own, goal)
		noGoal := !hasGoal && (answers || len(statuses) == 0)
		waitedEnough := time.Since(began) > catchUpTime || len(i.Members) < 2
		if caughtUp || noGoal && waitedEnough {
			return true
		}
	}
	return false
}

func (d *damage) Verify(i *Injection, f *Findings) {
	for _, node := range i.Nodes {
		done := d.done(d.damaged, node)
		after := d.done(d.after, node)
		f.At(node, len(done.Files) > 0, "no file on %s was damaged: none that matches file=%s has content%s",
			node, i.Fault.Word("file"), map[Kind]string{OldCopy: " that has changed"}[i.Fault.Kind])

		switch {
		case len(done.Files) == 0:
			continue
		case i.Fault.Kind == BitFlip:
			f.sayHarm("flipped bit %d of byte %d in %s on %s", done.Bit, done.Offset, done.Files[0], node)
		case i.Fault.Kind == CutTail:
			f.sayHarm("truncated the last %s of %s on %s", humanize.Count(int(done.Bytes), "byte"), done.Files[0], node)
		case len(done.Files) == 1:
			f.sayHarm("rolled back %s on %s by %v", done.Files[0], node, i.Fault.Duration("age"))
		default:
			f.sayHarm("rolled back %s on %s by %v, such as %s",
				humanize.Count(len(done.Files), "file"), node, i.Fault.Duration("age"), done.Files[0])
		}

		how, refused := d.refused[node]
		f.Require(!refused || after.BitRepaired || after.AllRestored, "%s's files were not repaired", node)
		if refused {
			f.sayHarm("%s rejected the damaged files and %s", node, how)
		} else {
			f.sayHarm("%s started with the damaged files", node)
		}
		if after.AllRestored {
			f.Say("the lab restored all its files")
		} else if after.BitRepaired {
			f.Say("the lab repaired the bit")
		}
	}
}
