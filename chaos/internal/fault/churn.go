package fault

import (
	"context"
	"fmt"
	"slices"

	"raftlab/chaos/internal/fault/operator"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
)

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
			return abilities, fmt.Errorf("%s has no %s: it lacks the command %s (in Go, a task of harness.Administrator): %w",
				s.Name(), changesMembers, t, harness.ErrUnsupported)
		}
	}
	return abilities, nil
}

// newAction returns the action of the fault's type, or a churn if only the user's commands can change the members.
func (i *Injection) newAction() Action {
	needsNewNodes := slices.Contains([]Kind{Add, Remove, Replace}, i.Fault.Kind)
	if needsNewNodes && !hasMembership(i.System) && harness.Performs(i.System, harness.AddTask) {
		return &churn{}
	}
	return i.Fault.Kind.Type().New()
}

// churn is the action of add, remove and replace for a system with commands. Its steps run in order, and Heal goes on where Apply has
// ended: a change that has failed may still take effect, so only its completion leaves members that the lab knows.
type churn struct {
	steps   []churnStep // those that are not done yet
	changes []*operator.Change
}

type churnStep func(context.Context) error

func (c *churn) Apply(ctx context.Context, i *Injection) error {
	var now, atHeal []churnStep
	switch i.Fault.Kind {
	case Add:
		for range int(i.Fault.Value("count")) {
			newcomer := new(string)
			now = append(now, c.join(i, newcomer)...)
			if harness.Performs(i.System, harness.RemoveTask) {
				atHeal = append(atHeal, c.change(i, harness.RemoveTask, newcomer), drop(i, newcomer))
			}
		}
	case Remove: // the removed nodes run until the heal, and must not disturb the cluster (Ongaro's thesis, §4.2.3)
		for _, node := range i.Nodes {
			now = append(now, c.change(i, harness.RemoveTask, &node))
			atHeal = append(atHeal, drop(i, &node))
		}
		for range i.Nodes {
			atHeal = append(atHeal, c.join(i, new(string))...)
		}
	case Replace:
		for _, node := range i.Nodes {
			now = append(now, c.join(i, new(string))...)
			now = append(now, c.change(i, harness.RemoveTask, &node), drop(i, &node))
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
		node, err := i.Cluster.(control.ResizableCluster).Add(ctx)
		*name = node.Name
		i.exits().NoteNewcomer(node.Name)
		return err
	}
	serve := func(ctx context.Context) error { return awaitAdded(ctx, i, *name) }
	return []churnStep{start, c.change(i, harness.AddTask, name), serve}
}

func (c *churn) change(i *Injection, t harness.Task, node *string) churnStep {
	change := &operator.Change{Task: t}
	c.changes = append(c.changes, change)

	return func(ctx context.Context) error {
		change.Node = *node
		witnesses := sets.Except(control.Names(i.Cluster), []string{*node})
		if i.Fault.Kind == Remove {
			witnesses = sets.Except(witnesses, i.Nodes)
		}
		if err := completeChange(ctx, i, change, witnesses); err != nil {
			return fmt.Errorf("%s %s: %w", t, *node, err)
		}
		return nil
	}
}

func drop(i *Injection, node *string) churnStep {
	return func(ctx context.Context) error { return i.Cluster.(control.ResizableCluster).Drop(ctx, *node) }
}

func (c *churn) Verify(i *Injection, f *Findings) {
	changed := false // a command member that always succeeds shows no change
	for _, change := range c.changes {
		changed = changed || change.Tries > 0
		switch {
		case change.Witness == "":
		case change.Task == harness.AddTask:
			f.Say("%s joined with no data according to %s", change.Node, change.Witness)
		default:
			f.Say("%s left according to %s", change.Node, change.Witness)
		}
		sayDissent(f, change)
	}

	f.Require(len(c.steps) == 0, "the change of the members is not complete")
	f.Require(changed, "the command member showed no change")
	f.ofCluster(i.Nodes, changed && len(c.steps) == 0)
}
