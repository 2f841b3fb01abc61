package fault

import (
	"context"
	"fmt"
	"slices"
	"time"

	"raftlab/chaos/internal/fault/operator"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
)

// The membership faults change the Raft configuration, as an operator would. After the heal, the cluster has as many members as
// before the fault. Each new node has an id, a name and an address that no earlier node had. On Kubernetes, a new node can have
// the name and the address of a removed node.
const (
	Add     Kind = "add"
	Remove  Kind = "remove"
	Replace Kind = "replace"
)

// changeTimeout is the time limit for each injection and each heal. During this time, new nodes start, catch up and become
// voters, one after the other. On Kubernetes, the end of a pod takes some seconds.
const changeTimeout = time.Minute

const changesMembers = "way to add and remove members"

func init() {
	Register(Type{
		Kind: Add, Does: "adds new nodes to the cluster, and removes them again",
		Impact: Impact{Members: Joins}, Uses: usesMembers, Timeout: changeTimeout, Target: All, Draws: []string{"add all"},
		Params: []Param{{Name: "count", Unit: Number, Default: "1", Min: "1", Max: "10",
			Means: "number of new nodes, added one at a time"}},
		Check: func(f Fault) error {
			if f.Target != All {
				return fmt.Errorf("the lab names new nodes itself; write add count=1 instead of add %s", f.Target)
			}
			return nil
		},
		New: func() Action { return &churn{} },
	})

	Register(Type{
		Kind: Remove, Does: "removes running nodes from the cluster; new nodes take their place",
		Impact: Impact{Nodes: Removed, Members: Leaves}, Uses: usesMembers, Timeout: changeTimeout, Target: Follower,
		Draws: []string{"remove follower", "remove leader"},
		New:   func() Action { return &churn{} },
	})

	Register(Type{
		Kind: Replace, Does: "adds a new node for each target, and then removes the target",
		Impact: Impact{Nodes: Ended, Members: Leaves}, Uses: usesMembers, Timeout: changeTimeout, Target: Follower,
		Draws: []string{"replace follower", "replace leader"},
		New:   func() Action { return &churn{} },
	})
}

// usesMembers is for the faults that need new nodes. The system changes its members through an adapter, or with the user's commands.
func usesMembers(f Fault, s harness.System) ([]control.Ability, error) {
	abilities := []control.Ability{control.Kill, control.Resize}
	if s == nil || hasMembership(s) {
		return abilities, nil
	}

	tasks := []harness.Task{harness.AddTask, harness.MemberTask}
	if f.Kind != Add {
		tasks = append(tasks, harness.RemoveTask)
	}
	for _, t := range tasks {
		if !harness.Performs(s, t) {
			return abilities, fmt.Errorf("%s has no %s: it lacks the %s command (in Go, a task of harness.Administrator): %w",
				s.Name(), changesMembers, t, harness.ErrUnsupported)
		}
	}
	return abilities, nil
}

// churn is the action of add, remove and replace. Its steps run in order, and Heal goes on where Apply has ended: a change that has failed
// may still take effect, so only its completion leaves members that the lab knows.
type churn struct {
	steps   []churnStep // those that are not done yet
	changes []*memberChange
	nodes   []harness.Node // all that were in the cluster during the fault, also the dropped ones
	ids     memberIDs
}

type churnStep func(context.Context) error

// memberChange is a change with its evidence.
type memberChange struct {
	operator.Change
	id string // of the member that has joined or left, if the system has IDs
}

func (c *churn) Prepare(ctx context.Context, i *Injection) error {
	c.nodes = i.Cluster.Nodes()
	if !hasMembership(i.System) {
		return nil
	}
	return c.ids.read(ctx, i)
}

func (c *churn) Apply(ctx context.Context, i *Injection) error {
	var now, atHeal []churnStep
	switch i.Fault.Kind {
	case Add:
		for range int(i.Fault.Value("count")) {
			newcomer := new(string)
			now = append(now, c.join(i, newcomer)...)
			if hasMembership(i.System) || harness.Performs(i.System, harness.RemoveTask) {
				atHeal = append(atHeal, c.retire(i, newcomer)...)
			}
		}
	case Remove: // the removed nodes run until the heal, and must not disturb the cluster (Ongaro's thesis, §4.2.3)
		for _, node := range i.Nodes {
			now = append(now, c.change(i, harness.RemoveTask, &node))
			atHeal = append(atHeal, drop(i, &node))
			if dropsFirst(i) { // the node may have joined again
				again := &operator.Change{Task: harness.RemoveTask, Node: node}
				atHeal = append(atHeal, func(ctx context.Context) error { return c.complete(ctx, i, again) })
			}
		}
		for range i.Nodes {
			atHeal = append(atHeal, c.join(i, new(string))...)
		}
	case Replace:
		for _, node := range i.Nodes {
			now = append(now, c.join(i, new(string))...)
			now = append(now, c.retire(i, &node)...)
		}
	}

	c.steps = slices.Concat(now, atHeal)
	return c.advance(ctx, len(atHeal))
}

func (c *churn) Heal(ctx context.Context, i *Injection) error {
	i.operator().Audit(ctx, i.Nodes...) // before they are dropped
	return c.advance(ctx, 0)
}

// advance executes steps until only `left` of them remain.
func (c *churn) advance(ctx context.Context, left int) error {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout-ProbeTimeout) // leaves time to probe the nodes afterwards
	defer cancel()

	for len(c.steps) > left {
		if err := c.steps[0](ctx); err != nil {
			return err
		}
		c.steps = c.steps[1:]
	}
	return nil
}

// join returns the steps that start an empty node and add it. The first one sets its name.
func (c *churn) join(i *Injection, name *string) []churnStep {
	start := func(ctx context.Context) error {
		if *name != "" { // an earlier try has created the node, but could not start it
			return startIfEnded(ctx, i, *name)
		}

		node, err := i.Cluster.(control.ResizableCluster).Add(ctx)
		*name = node.Name
		c.nodes = append(c.nodes, node)
		i.exits().NoteNewcomer(node.Name)
		return err
	}
	return slices.Concat([]churnStep{start}, c.admit(i, name))
}

// admit returns the steps that add an empty node that runs.
func (c *churn) admit(i *Injection, node *string) []churnStep {
	change := c.change(i, harness.AddTask, node)
	add := func(ctx context.Context) error {
		defer superviseJoin(ctx, i, *node)()
		return change(ctx)
	}
	serve := func(ctx context.Context) error { return awaitAdded(ctx, i, *node) }
	return []churnStep{add, serve}
}

// retire returns the steps that remove a node and end it.
func (c *churn) retire(i *Injection, node *string) []churnStep {
	remove := c.change(i, harness.RemoveTask, node)
	if dropsFirst(i) {
		return []churnStep{drop(i, node), remove}
	}
	return []churnStep{remove, drop(i, node)}
}

// dropsFirst reports whether a node must end before its removal, because the platform would restart it, and it could join again. The
// user's commands name a node of the cluster, so only an adapter can remove one that is gone.
func dropsFirst(i *Injection) bool {
	_, restarts := i.Cluster.(control.Restarter)
	hasCommands := harness.Performs(i.System, harness.RemoveTask) || harness.Performs(i.System, harness.MemberTask)
	return restarts && !hasCommands
}

func drop(i *Injection, node *string) churnStep {
	return func(ctx context.Context) error { return i.Cluster.(control.ResizableCluster).Drop(ctx, *node) }
}

// change returns the step that adds or removes a node, and keeps the evidence.
func (c *churn) change(i *Injection, t harness.Task, node *string) churnStep {
	change := &memberChange{Task: t, IsEmpty: t == harness.AddTask}
	c.changes = append(c.changes, change)

	return func(ctx context.Context) error {
		change.Node = *node
		err := c.complete(ctx, i, &change.Change)
		if err == nil && hasMembership(i.System) {
			change.id, err = c.ids.await(ctx, i, t, change.Address)
		}
		return err
	}
}

func (c *churn) complete(ctx context.Context, i *Injection, change *operator.Change) error {
	change.Address = c.addressOf(change.Node)
	if hasMembership(i.System) { // the node may have joined or left by itself, but an adapter accepts the command nevertheless
		change.TriesMin = 1
	}

	witnesses := sets.Without(control.Names(i.Cluster), change.Node)
	if i.Fault.Kind != Add && i.Fault.Kind != Replace { // the other targets are removed or down
		witnesses = sets.Except(witnesses, i.Nodes)
	}

	err := completeChange(ctx, i, change, witnesses)
	if err != nil {
		return fmt.Errorf("%s %s: %w", change.Task, change.Node, err)
	}
	return nil
}

// addressOf returns the address of the latest node with this name.
func (c *churn) addressOf(name string) string {
	for _, node := range slices.Backward(c.nodes) {
		if node.Name == name {
			return node.Address
		}
	}
	return ""
}

func (c *churn) Verify(i *Injection, f *Findings) {
	changed := false // a command member that always succeeds shows no change
	for _, change := range c.changes {
		changed = changed || change.Tries > 0
		change.say(f)
	}

	f.Require(len(c.steps) == 0, "the membership change did not complete")
	f.Require(i.Seen.Behind == "", "%s", i.Seen.Behind)
	f.Require(changed, "the member command showed no change")
	f.ofCluster(i.Nodes, changed && len(c.steps) == 0)
	c.ids.requireTargets(i, f)
}

func (c *memberChange) say(f *Findings) {
	joined := c.Task == harness.AddTask
	switch {
	case c.Witness == "":
	case joined && c.id != "":
		f.Say("%s joined with id %s", c.Node, c.id)
	case joined:
		f.Say("%s joined with no data according to %s", c.Node, c.Witness)
	case c.id != "":
		f.Say("%s (id %s) left the cluster", c.Node, c.id)
	default:
		f.Say("%s left according to %s", c.Node, c.Witness)
	}
	sayDissent(f, &c.Change)
}
