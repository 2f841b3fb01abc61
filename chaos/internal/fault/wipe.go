package fault

import (
	"context"
	"fmt"
	"syscall"

	"raftlab/chaos/internal/observe/exits"
	"raftlab/harness"
	"raftlab/internal/harness/control"
)

// Wipe deletes the data of a node. The node keeps its name and address, and becomes a member with a new id.
const Wipe Kind = "wipe"

func init() {
	Register(Type{
		Kind: Wipe, Does: "kills the node and deletes its data; it rejoins as a new node",
		Impact: Impact{Nodes: Ended, Members: Rejoins}, Uses: usesWipe, Timeout: changeTimeout, Target: Follower,
		Draws: []string{"wipe follower"},
		New:   func() Action { return &wiping{} },
	})
}

// usesWipe names no ability if the system is the obstacle, since a compose project would ask for spare nodes that do not help.
func usesWipe(f Fault, s harness.System) ([]control.Ability, error) {
	if s != nil && !hasMembership(s) {
		return nil, fmt.Errorf("%s has no %s under the same name (harness.Membership): %w", s.Name(), changesMembers, harness.ErrUnsupported)
	}
	return usesMembers(f, s)
}

// wiping is a churn that begins at the heal.
type wiping struct {
	churn
	killed map[string]harness.Probe // by node: state of the process after the kill, before its data was deleted
}

func (w *wiping) Apply(ctx context.Context, i *Injection) error {
	w.killed = map[string]harness.Probe{}
	return each(i.Nodes, "wipe", func(node string) (err error) {
		// Wiping replaces the container, so read the exit code first.
		if w.killed[node], err = end(ctx, i, node, syscall.SIGKILL); err != nil {
			return err
		}
		return i.Cluster.(control.ResizableCluster).Wipe(ctx, node)
	})
}

// Heal removes each wiped node from the configuration, and adds it as a new node at the same address.
func (w *wiping) Heal(ctx context.Context, i *Injection) error {
	if w.changes == nil {
		for _, node := range i.Nodes {
			w.steps = append(w.steps, w.restart(i, node))
			w.steps = append(w.steps, w.admit(i, &node)...)
		}
	}
	return w.advance(ctx, 0)
}

// restart returns the step that removes the old member and starts the node.
func (w *wiping) restart(i *Injection, node string) churnStep {
	remove := w.change(i, harness.RemoveTask, &node)

	return func(ctx context.Context) error {
		p, err := i.Cluster.Probe(ctx, node)
		if err != nil || p.State != harness.Exited { // a removal could hit the new member
			return err
		}
		if err := remove(ctx); err != nil {
			return err
		}

		i.exits().NoteMember(node) // the new process has another id
		i.noteCause(exits.Cause{Kind: exits.Joining, Node: node})
		return i.Cluster.Start(ctx, node)
	}
}

func (w *wiping) Verify(i *Injection, f *Findings) {
	w.churn.Verify(i, f)
	for _, node := range i.Nodes {
		killed := w.killed[node]
		f.Require(killed.State == harness.Exited && killed.Exit == killedExit,
			"%s was not killed by SIGKILL before its data was deleted", node)
		f.Require(i.Seen.During[node].State == harness.Exited, "%s did not exit during the fault", node)
		f.Require(another(i.Seen.Before[node], i.Seen.After[node]), "%s was not restarted", node)
	}
}
