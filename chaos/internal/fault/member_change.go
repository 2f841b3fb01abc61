package fault

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"raftlab/chaos/internal/fault/operator"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/observe/exits"
	"raftlab/harness"
	"raftlab/internal/harness/polling"
	"raftlab/internal/harness/runbook"
	"raftlab/internal/sets"
	"raftlab/internal/sleep"
)

// operator sends the commands of the fault.
func (i *Injection) operator() operator.Operator {
	if i.Commands == nil {
		i.Commands = operator.NewLog(time.Now().Add(-i.From))
	}
	return operator.Operator{Cluster: i.Cluster, System: i.System, Log: i.Commands, Fault: i.Number, TryMax: taskMax, Patience: i.Patience}
}

// completeChange adds or removes one node with the user's commands, or through the adapter.
func completeChange(ctx context.Context, i *Injection, c *operator.Change, witnesses []string) error {
	if len(witnesses) == 0 {
		return fmt.Errorf("no other node can confirm the change: %w", harness.ErrUnsupported)
	}

	// A store may have a smallest size, and the rule of progress judges an add that the heal needs.
	c.Routine = c.Task == harness.RemoveTask && slices.Equal(i.Nodes, []string{c.Node}) && i.Fault.Kind != Replace
	err := i.operator().Complete(ctx, c, i.silentLast(witnesses))
	if err == nil && c.Task == harness.AddTask {
		i.exits().NoteMember(c.Node)
	}

	if err == nil && c.Task == harness.RemoveTask && c.Tries == 0 { // a new node may join by itself, but none leaves by itself
		err = fmt.Errorf("the member command on %s failed for %s before the fault", c.Witness, c.Node)
		c.Witness = ""
	}
	return err
}

// silentLast moves the witnesses to the end that gave no status at the monitor's last look. A question to a node that hangs delays the first
// command by half a minute. The targets count as down meanwhile, so the judge would excuse a stall.
func (i *Injection) silentLast(witnesses []string) []string {
	if i.Monitor == nil {
		return witnesses
	}

	last := i.Monitor.Observed().Last
	answering := sets.Filter(witnesses, func(node string) bool { return last[node].Status != nil })
	return append(answering, sets.Except(witnesses, answering)...)
}

func sayDissent(f *Findings, c *operator.Change) {
	if len(c.Dissent) == 0 {
		return
	}

	view := "did not list"
	if c.Task == harness.AddTask {
		view = "still listed"
	}
	f.Say("the nodes disagreed about membership: %s %s %s before the %s command", humanize.List(c.Dissent), view, c.Node, c.Task)
}

// awaitAdded waits until an added node is ready. It starts the node again, because some systems end a node that is no member.
func awaitAdded(ctx context.Context, i *Injection, node string) error {
	return repeat(ctx, func(ctx context.Context, _ int) error {
		if i.exits().Last(ctx, node).Verdict == exits.Crashed { // the run has failed, and the node may never be ready
			return nil
		}

		if p, err := i.Cluster.Probe(ctx, node); err == nil && p.State == harness.Exited {
			delete(i.Rejoined, node)
		}
		if err := startIfEnded(ctx, i, node); err != nil {
			return err
		}
		i.noteVoter(node)

		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		return polling.AwaitReady(ctx, i.Cluster, i.System, node)
	})
}

// noteVoter keeps the first time at which a node is known to be a running voter, in Record.Rejoined or Record.Joined.
func (i *Injection) noteVoter(node string) {
	since := &i.Joined
	if i.Fault.Kind.Type().Impact.Members == Rejoins {
		since = &i.Rejoined
	}

	times := map[string]time.Duration{node: i.operator().Log.Now()} // a new map, because copies of the record share the old one
	maps.Copy(times, *since)
	*since = times
}

// superviseEvery has odd nanoseconds, so that nothing else happens at the same moment, and a seed repeats the run.
const superviseEvery = time.Second + 613

// superviseJoin restarts a node of raftd that gives up at its join timeout, as its guide says, until the call of the result. The cluster can
// only add a node that runs.
func superviseJoin(ctx context.Context, i *Injection, node string) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var supervising sync.WaitGroup
	supervising.Go(func() {
		for runbook.GuideOf(i.System) != nil && sleep.For(ctx, superviseEvery) {
			exit := i.exits().Last(ctx, node)
			if exit.IsAllowed() && exit.Cause.Kind == exits.Joining {
				_ = startIfEnded(context.WithoutCancel(ctx), i, node) // the command that adds the node then fails too
			}
		}
	})

	return func() {
		cancel()
		supervising.Wait()
	}
}
