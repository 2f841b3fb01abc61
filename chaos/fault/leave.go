package fault

import (
	"context"
	"errors"
	"fmt"
	"time"

	"raftlab/harness"
)

// Leave changes the members of a cluster whose nodes the lab cannot create, such as a compose project. Unlike with Remove, the same node
// returns, with its data.
const Leave Kind = "leave"

func init() {
	Register(Type{
		Kind: Leave, Does: "removes a node from the cluster with a command of the system, and adds it again",
		Impact: Impact{Nodes: Removed, Members: Rejoins}, Timeout: changeTimeout, Target: Follower,
		Uses: func(_ Fault, s harness.System) ([]harness.Ability, error) {
			if s != nil && !(harness.Performs(s, harness.RemoveTask) && harness.Performs(s, harness.AddTask)) {
				return nil, fmt.Errorf("%s has no commands remove and add (%s): %w", s.Name(), declareCommands, harness.ErrUnsupported)
			}
			return nil, nil
		},
		Draws: []string{"leave follower", "leave leader"},
		New:   func() Action { return &leave{removedAt: map[string]string{}, addedAt: map[string]string{}} },
	})
}

// leave records, for each target, the node at which a command succeeded.
type leave struct{ removedAt, addedAt map[string]string }

func (l *leave) Apply(ctx context.Context, i *Injection) error {
	return each(i.Nodes, "remove", func(node string) (err error) {
		l.removedAt[node], err = performSomewhere(ctx, i, harness.RemoveTask, node)
		return err
	})
}

// Heal starts the targets before and after their addition, because some systems end a removed node, and some add only a node that runs.
func (l *leave) Heal(ctx context.Context, i *Injection) error {
	if err := startEnded(ctx, i); err != nil {
		return err
	}
	return each(i.Nodes, "add", func(node string) (err error) {
		if l.addedAt[node], err = performSomewhere(ctx, i, harness.AddTask, node); err != nil {
			return err
		}
		return repeat(ctx, func(ctx context.Context, _ int) error {
			if err := startEnded(ctx, i); err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(ctx, time.Second)
			defer cancel()
			return harness.AwaitReady(ctx, i.Cluster, i.System, node)
		})
	})
}

func (l *leave) Verify(i *Injection, f *Findings) {
	for _, node := range i.Nodes {
		f.Require(l.removedAt[node] != "" && l.addedAt[node] != "", "%s was not removed and added again", node)
		if l.removedAt[node] != "" && l.addedAt[node] != "" {
			f.Say("the command remove for %s succeeded at %s, and add at %s", node, l.removedAt[node], l.addedAt[node])
		}
	}
}

// performSomewhere tries a task at all nodes in turn, until it succeeds: some systems accept it only at the leader, and another fault may
// hold a node. The task runs at a target only if it leads.
func performSomewhere(ctx context.Context, i *Injection, t harness.Task, other string) (at string, err error) {
	system, _ := harness.Capability[harness.Administrator](i.System)
	nodes := Except(i.Members, i.Nodes)
	if t == harness.RemoveTask && other == i.Leader {
		nodes = append(nodes, other)
	}
	err = repeat(ctx, func(ctx context.Context, try int) error {
		at = nodes[try%len(nodes)]
		return system.Perform(ctx, i.Cluster, t, at, other)
	})
	if err != nil {
		return "", err
	}
	return at, nil
}

// taskMax limits one try of a task, so that a paused node leaves time to try the others.
const taskMax = 15 * time.Second

// repeat calls `do` until it succeeds, ctx ends, or the error says that a repetition cannot help.
func repeat(ctx context.Context, do func(ctx context.Context, try int) error) (last error) {
	for try := 0; ; try++ {
		limited, cancel := context.WithTimeout(ctx, taskMax)
		err := do(limited, try)
		cancel()
		if err == nil || errors.Is(err, harness.ErrUnsupported) {
			return err
		}
		if last == nil || ctx.Err() == nil { // the end of ctx says nothing about the cause
			last = err
		}
		if pass(ctx, retryPause); ctx.Err() != nil {
			return last
		}
	}
}
