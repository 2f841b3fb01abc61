package fault

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"raftlab/harness"
	"raftlab/internal/sleep"
)

// Leave changes the members of a cluster whose nodes the lab cannot create, such as a compose project. Unlike with Remove, the same node
// returns, with its data.
const Leave Kind = "leave"

func init() {
	Register(Type{
		Kind: Leave, Does: "removes a node from the cluster with a command of the system, and adds it again",
		Impact: Impact{Nodes: Removed, Members: Rejoins}, Timeout: changeTimeout + ProbeTimeout, Target: Follower,
		Uses: func(_ Fault, s harness.System) ([]harness.Ability, error) {
			if s != nil && !(harness.Performs(s, harness.RemoveTask) && harness.Performs(s, harness.AddTask) &&
				harness.Performs(s, harness.MemberTask)) {
				return nil, fmt.Errorf("%s has no commands remove, add and member (%s): %w",
					s.Name(), declareCommands, harness.ErrUnsupported)
			}
			return nil, nil
		},
		Draws: []string{"leave follower", "leave leader"},
		New:   func() Action { return &leave{removedAt: map[string]string{}, addedAt: map[string]string{}} },
	})
}

// leave records, for each target, the node that has confirmed a change.
type leave struct {
	removedAt, addedAt map[string]string
	tried              []string // the targets for which the command remove has run
}

func (l *leave) Apply(ctx context.Context, i *Injection) error {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	return each(i.Nodes, "remove", func(node string) (err error) {
		l.removedAt[node], err = l.change(ctx, i, harness.RemoveTask, node)
		return err
	})
}

// Heal starts the targets before and after their addition, because some systems end a removed node, and some add only a node that runs.
func (l *leave) Heal(ctx context.Context, i *Injection) error {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout) // leaves time to probe the nodes afterwards
	defer cancel()
	if err := startEnded(ctx, i); err != nil {
		return err
	}
	return each(l.tried, "add", func(node string) (err error) {
		if l.addedAt[node], err = l.change(ctx, i, harness.AddTask, node); err != nil {
			return err
		}
		if l.removedAt[node] == "" { // the removal may still take effect, or the command member may be wrong
			return errors.New("the removal was not confirmed, so the lab cannot tell whether the node is a member")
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
		f.At(node, l.removedAt[node] != "" && l.addedAt[node] != "", "%s was not removed and added again", node)
		if l.removedAt[node] != "" && l.addedAt[node] != "" {
			f.Say("%s was no member according to %s, and is one again according to %s", node, l.removedAt[node], l.addedAt[node])
		}
	}
}

// change removes or adds a node, and returns the node that confirms it. It tries all nodes in turn, because some systems accept a change
// only at the leader, and another fault may hold a node. It asks before each try, because a command that failed may have taken effect.
func (l *leave) change(ctx context.Context, i *Injection, t harness.Task, other string) (witness string, err error) {
	system, _ := harness.Capability[harness.Administrator](i.System)
	witnesses := Except(i.Members, i.Nodes)
	nodes := witnesses
	if t == harness.RemoveTask && other == i.Leader {
		nodes = append([]string{other}, witnesses...)
	}

	var failed error // of the last try; it explains more than a witness that is down
	err = repeat(ctx, func(ctx context.Context, try int) error {
		witness = witnesses[try%len(witnesses)]
		member, err := isMember(ctx, i, witness, other)
		if err != nil || member == (t == harness.AddTask) {
			return err
		}

		l.tried = Union(l.tried, []string{other})
		executor := nodes[try/len(witnesses)%len(nodes)]
		failed = cmp.Or(system.Perform(ctx, i.Cluster, t, executor, other), fmt.Errorf("the command %s had no effect", t))
		if member, err = isMember(ctx, i, witness, other); err == nil && member == (t == harness.AddTask) {
			return nil
		}
		return failed
	})

	switch {
	case err != nil:
		return "", cmp.Or(failed, err)
	case !slices.Contains(l.tried, other):
		return "", fmt.Errorf("the command member at %s failed for %s before the fault", witness, other)
	}
	return witness, nil
}

// isMember asks the node `at`. A failure means "no member" only if the command works at this node before and after it.
func isMember(ctx context.Context, i *Injection, at, other string) (bool, error) {
	system, _ := harness.Capability[harness.Administrator](i.System)
	ask := func(node string) error { return system.Perform(ctx, i.Cluster, harness.MemberTask, at, node) }
	err := ask(at)
	if err == nil && ask(other) == nil {
		return true, nil
	} else if err == nil {
		err = ask(at)
	}
	if err != nil {
		return false, fmt.Errorf("the command member failed at %s for this node itself: %w", at, err)
	}
	return false, nil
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

		sleep.For(ctx, retryPause)
		if ctx.Err() != nil {
			return last
		}
	}
}
