package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/polling"
)

// Snapshot is the one command with a meaning that concerns no other node.
const Snapshot harness.Task = "snapshot"

// Operator acts for one fault. Its functions may be nil. Send uses none of them.
type Operator struct {
	Cluster harness.Cluster
	System  harness.System
	Log     *Log
	Fault   int
	TryMax  time.Duration // for one answer, and again for its effect

	// Patience returns how long a stall must last until the judge can decide.
	Patience func() time.Duration
	// Statuses asks the nodes that can take part. By default, the operator asks all.
	Statuses func(context.Context) map[string]harness.Status
	// Meanwhile is called during each wait. It must let clients write, unless they do so by themselves.
	Meanwhile func(context.Context)
	// Depose takes the leadership from a node, for a store that cannot transfer it.
	Depose func(ctx context.Context, leader string)

	changed harness.Node // the node of Complete, which may have left the cluster
}

// Send sends a command once, and records it.
func (o Operator) Send(ctx context.Context, r Request) error {
	_, err := o.send(ctx, Command{Request: r})
	return err
}

func (o Operator) send(ctx context.Context, c Command) (position int, err error) {
	c.Fault = o.Fault
	return o.Log.call(c, func() error { return o.perform(ctx, c.Request) })
}

// perform prefers the user's command to the adapter of the system.
func (o Operator) perform(ctx context.Context, r Request) error {
	ctx, cancel := context.WithTimeout(ctx, o.TryMax)
	defer cancel()

	switch {
	case r.Other == "" && slices.Contains(harness.Commands(o.System), string(r.Name)):
		system, _ := harness.Capability[harness.Commander](o.System)
		return system.RunCommand(ctx, o.Cluster, r.At, string(r.Name))
	case r.Other != "" && harness.Performs(o.System, r.Name):
		system, _ := harness.Capability[harness.Administrator](o.System)
		return system.Perform(ctx, o.Cluster, r.Name, r.At, r.Other)
	}
	return o.performByAdapter(ctx, r)
}

func (o Operator) performByAdapter(ctx context.Context, r Request) error {
	endpoint, err := o.Cluster.Endpoint(ctx, r.At)
	if err != nil {
		return err
	}
	if system, ok := harness.Capability[harness.Transferrer](o.System); ok && r.Name == harness.TransferTask {
		return system.Transfer(ctx, endpoint)
	}
	if system, ok := harness.Capability[harness.Snapshotter](o.System); ok && r.Name == Snapshot {
		return system.Snapshot(ctx, endpoint)
	}

	system, hasAdapter := harness.Capability[harness.Membership](o.System)
	nodes := append(slices.Clone(o.Cluster.Nodes()), o.changed)
	n := slices.IndexFunc(nodes, func(n harness.Node) bool { return n.Name == r.Other })
	switch {
	case !hasAdapter || n < 0 || nodes[n].Address == "":
	case r.Name == harness.AddTask:
		return system.Admit(ctx, endpoint, nodes[n])
	case r.Name == harness.RemoveTask:
		return system.Expel(ctx, endpoint, nodes[n].Address)
	case r.Name == harness.MemberTask:
		configuration, err := system.Configuration(ctx, endpoint)
		if member, _ := configuration.At(nodes[n].Address); !member.Voter {
			return cmp.Or(err, errors.New("no voter"))
		}
		return nil
	}
	return fmt.Errorf("%w: %s has no command %s", harness.ErrUnsupported, o.System.Name(), r.Name)
}

// IsVoter asks a witness, and tells the roster. A failure means "no" only if the command works for the witness itself before and after it.
func (o Operator) IsVoter(ctx context.Context, witness, node string) (bool, error) {
	asked := o.Log.Now()
	votes, err := o.isVoterLike(ctx, witness, node, witness)
	if err == nil {
		o.Log.noteAnswer(witness, node, votes, control.Interval{From: asked, To: o.Log.Now()})
	}
	return votes, err
}

// isVoterLike tests the command with a node that the witness should know as a voter.
func (o Operator) isVoterLike(ctx context.Context, witness, node, voter string) (bool, error) {
	ask := func(about string) error {
		return o.perform(ctx, Request{Name: harness.MemberTask, At: witness, Other: about})
	}

	for range 2 {
		if ask(node) == nil {
			return true, nil
		}
		if err := ask(voter); err != nil {
			return false, fmt.Errorf("the member command failed on %s for %s itself: %w", witness, voter, err)
		}
	}
	return false, nil
}

// statuses is empty for a store without a status.
func (o Operator) statuses(ctx context.Context) map[string]harness.Status {
	if o.Statuses != nil {
		return o.Statuses(ctx)
	}
	if _, inspects := harness.Capability[harness.Inspector](o.System); !inspects {
		return nil
	}

	seen, _, _ := polling.InspectAll(ctx, o.Cluster, o.System)
	return seen
}

// statusMax is the time that the monitor also gives a node for its status.
const statusMax = 500 * time.Millisecond

// status is nil if the node does not answer.
func (o Operator) status(ctx context.Context, node string) *harness.Status {
	inspector, inspects := harness.Capability[harness.Inspector](o.System)
	if !inspects {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, statusMax)
	defer cancel()
	endpoint, err := o.Cluster.Endpoint(ctx, node)
	if err != nil {
		return nil
	}
	status, err := inspector.Inspect(ctx, endpoint)
	if err != nil {
		return nil
	}
	return &status
}

// LatestLeader returns the node with the highest term among those that claim to lead.
func LatestLeader(s map[string]harness.Status) (leader string) {
	for _, node := range slices.Sorted(maps.Keys(s)) {
		if s[node].Role == "leader" && s[node].Term > s[leader].Term {
			leader = node
		}
	}
	return leader
}
