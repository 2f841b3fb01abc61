package fault

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
)

// churned is a cluster with the spare node s1. Only its leader n2 accepts changes.
type churned struct {
	administered
	control.ResizableCluster
	nodes, members []string
	stale          string       // this node never learns of a change
	lacks          harness.Task // the system has no such command
}

var founders = []string{"n1", "n2", "n3"}

func (c *churned) Performs(t harness.Task) bool { return t != c.lacks }

func (c *churned) Abilities() control.Abilities {
	return control.Abilities{Offers: map[control.Ability]control.Offer{control.Kill: {}, control.Resize: {}}}
}

func (c *churned) Nodes() (nodes []harness.Node) {
	for _, name := range c.nodes {
		nodes = append(nodes, harness.Node{Name: name})
	}
	return nodes
}

func (c *churned) Add(context.Context) (harness.Node, error) {
	c.nodes = append(c.nodes, "s1")
	return harness.Node{Name: "s1"}, nil
}

func (c *churned) Drop(_ context.Context, node string) error {
	c.nodes = sets.Except(c.nodes, []string{node})
	return nil
}

func (c *churned) Perform(_ context.Context, _ harness.Cluster, t harness.Task, node, other string) error {
	known := c.members
	if node == c.stale {
		known = founders
	}

	switch {
	case t == c.ignores, t == harness.MemberTask && slices.Contains(known, other):
	case t == harness.MemberTask, node != "n2":
		return errors.New("refused")
	case t == harness.AddTask:
		c.members = sets.Union(c.members, []string{other})
	default:
		c.members = sets.Except(c.members, []string{other})
	}
	return nil
}

func TestCommandsChangeTheMembersAndNoMemberIsDropped(t *testing.T) {
	ignoring := func(t harness.Task) churned { return churned{administered: administered{ignores: t}} }
	for name, c := range map[string]struct {
		kind          Kind
		system        churned
		outcome       Outcome
		members, says string
	}{
		"add":                      {Add, churned{}, Verified, "n1 n2 n3", "s1 left"},
		"add without remove":       {Add, churned{lacks: harness.RemoveTask}, Verified, "n1 n2 n3 s1", "s1 joined"},
		"remove":                   {Remove, churned{}, Verified, "n1 n2 s1", "n3 left"},
		"replace":                  {Replace, churned{}, Verified, "n1 n2 s1", "n3 left"},
		"add does nothing":         {Replace, ignoring(harness.AddTask), Indeterminate, "n1 n2 n3", "add command had no effect"},
		"remove does nothing":      {Remove, ignoring(harness.RemoveTask), Indeterminate, "n1 n2 n3", "remove command had no effect"},
		"a node misses a removal":  {Leave, churned{stale: "n1"}, Verified, "n1 n2 n3", "n1 still listed n3"},
		"a node misses a newcomer": {Add, churned{stale: "n1"}, Verified, "n1 n2 n3", "n1 did not list s1"},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := &c.system
			s.nodes, s.members = slices.Clone(founders), slices.Clone(founders)
			i := &Injection{Record: Record{Fault: Fault{Kind: c.kind, Target: "n3"}, Nodes: []string{"n3"}, Members: founders}, Cluster: s, System: s}
			err := errors.Join(i.Prepare(t.Context()), i.Inject(t.Context()), i.Heal(t.Context()))

			if e := i.Verify(); e.Outcome != c.outcome || !strings.Contains(e.Says, c.says) {
				t.Errorf("%s: got %+v (%v), want %s with %q", name, e, err, c.outcome, c.says)
			}
			if strings.Join(s.members, " ") != c.members || len(sets.Except(s.members, s.nodes)) > 0 {
				t.Errorf("%s: the members are %v, and %v run; want the members %s", name, s.members, s.nodes, c.members)
			}
		})
	}
}
