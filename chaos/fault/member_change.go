package fault

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/harness"
)

// memberChange adds or removes one node with the user's commands.
type memberChange struct {
	task harness.Task
	node string

	tried   bool     // the command has run
	witness string   // the node that has confirmed the change
	dissent []string // nodes that showed the change before the command ran, although another node did not
}

// complete returns when a witness shows the change after a successful command. One witness alone may be behind, or show a change that is
// not committed. So after commands that failed, which may still have taken effect, all witnesses that answer must show it.
//
// It tries all nodes in turn, because some systems accept a change only at the leader, and another fault may hold a node.
func (c *memberChange) complete(ctx context.Context, i *Injection, witnesses []string) error {
	if len(witnesses) == 0 {
		return fmt.Errorf("no other node can confirm the change: %w", harness.ErrUnsupported)
	}
	system, _ := harness.Capability[harness.Administrator](i.System)
	executors := witnesses
	if c.task == harness.RemoveTask && c.node == i.Leader {
		executors = append([]string{c.node}, witnesses...)
	}

	var (
		witness   string
		showing   []string // the witnesses that have shown the change since the last command
		succeeded bool
		commands  int
		failed    error // of the last command; it explains more than a witness that is down
	)
	shows := func(ctx context.Context) (bool, error) {
		member, err := isMember(ctx, i, witness, c.node)
		return err == nil && member == (c.task == harness.AddTask), err
	}

	err := repeat(ctx, func(ctx context.Context, try int) error {
		witness = witnesses[try%len(witnesses)]
		shown, err := shows(ctx)
		if err != nil {
			return err
		}

		if !shown {
			if !c.tried {
				c.dissent = showing
			}
			c.tried = true
			showing = nil

			err := system.Perform(ctx, i.Cluster, c.task, executors[commands%len(executors)], c.node)
			commands++
			succeeded = succeeded || err == nil
			failed = cmp.Or(err, fmt.Errorf("the command %s had no effect according to %s", c.task, witness))
			if shown, _ = shows(ctx); !shown {
				return failed
			}
		}

		allWereAsked := slices.Contains(showing, witness)
		if allWereAsked || succeeded && !slices.Contains(c.dissent, witness) {
			return nil
		}
		showing = append(showing, witness)
		return fmt.Errorf("only %s showed the change", humanize.List(showing))
	})

	switch {
	case err != nil:
		return cmp.Or(failed, err)
	case c.task == harness.RemoveTask && !c.tried: // a new node may join by itself, but none leaves by itself
		return fmt.Errorf("the command member at %s failed for %s before the fault", witness, c.node)
	}
	c.witness = witness
	return nil
}

func (c *memberChange) sayDissent(f *Findings) {
	if len(c.dissent) == 0 {
		return
	}

	view := "did not list"
	if c.task == harness.AddTask {
		view = "still listed"
	}
	f.Say("the nodes disagreed about the members: %s %s %s before the command %s", humanize.List(c.dissent), view, c.node, c.task)
}

// awaitAdded waits until an added node is ready. It starts the node again, because some systems end a node that is no member.
func awaitAdded(ctx context.Context, i *Injection, node string) error {
	return repeat(ctx, func(ctx context.Context, _ int) error {
		if err := startIfEnded(ctx, i.Cluster, node); err != nil {
			return err
		}

		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		return harness.AwaitReady(ctx, i.Cluster, i.System, node)
	})
}
