package run_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"raftlab/chaos"
	"raftlab/chaos/internal/fault"
	"raftlab/harness"
	"raftlab/harness/systems/raftkv"
	"raftlab/internal/harness/control"
	"raftlab/internal/virtual/bubble/enter"
)

// The test replaces the leader and wipes a follower. Each fault makes a node join with a new id, which is the
// evidence for the fault.
func TestReplacingOrWipingANodeLeavesEvidence(t *testing.T) {
	x := virtualTest(t, raftd(t), "seed 1\nat 100ms replace leader for 3s\nat 4s wipe follower for 1500ms\nend 7s")
	var resized cluster
	result := judgedWith(t, x, func(_ *chaos.Test, c cluster) { resized = c })
	if result.Verdict != chaos.Pass {
		t.Errorf("the verdict is %s (%s), want PASS", result.Verdict, result.Reason)
	}
	if left, now := resized.Former(), control.Names(resized); len(left) != 1 || left[0] != "n1" || len(now) != 5 {
		t.Errorf("after the replacement of n1, the former nodes are %v and the current nodes %v; want only n1 as former node, and five current nodes", left, now)
	}
}

// withoutMembership hides the methods that add and remove nodes.
type withoutMembership struct {
	harness.System
	harness.Inspector
}

// failingAdds is a cluster to which no node can be added.
type failingAdds struct{ cluster }

func (failingAdds) Add(context.Context) (harness.Node, error) {
	return harness.Node{}, errors.New("no address is left")
}

func TestAFailedMembershipChangeMakesTheRunUnknown(t *testing.T) {
	for name, c := range map[string]struct {
		spoil   func(*chaos.Test, cluster)
		outcome fault.Outcome
		want    string
	}{
		"unsupported": {func(x *chaos.Test, _ cluster) { x.System = withoutMembership{x.System, x.System.(harness.Inspector)} }, fault.Skipped, "raftd has no way to add and remove members"},
		"failed":      {func(x *chaos.Test, c cluster) { x.Cluster = failingAdds{c} }, fault.Indeterminate, "no address is left"},
	} {
		t.Run(name, func(t *testing.T) {
			x := virtualTest(t, raftd(t), "seed 1\nat 100ms replace follower for 1s\nend 2s")
			result := judgedWith(t, x, c.spoil)
			proven := verdictOf(t, result, "every fault proven")
			if result.Verdict != chaos.Unknown || result.Faults[0].Evidence.Outcome != c.outcome || !strings.Contains(proven.Reason, c.want) {
				t.Errorf("want the verdict UNKNOWN because of the fault, got %s; outcome of the fault: %s; reason: %s", result.Verdict, result.Faults[0].Evidence.Outcome, proven.Reason)
			}
		})
	}
}

// reworded is raftd with an adapter that changes each configuration.
type reworded struct {
	*raftkv.System
	change func(*harness.Configuration)
}

func (s reworded) Configuration(ctx context.Context, endpoint string) (harness.Configuration, error) {
	c, err := s.System.Configuration(ctx, endpoint)
	s.change(&c)
	return c, err
}

func TestMembersChangeInAStoreThatKnowsNoIndexOfItsConfiguration(t *testing.T) {
	x := virtualTest(t, raftd(t), "seed 1\nat 100ms replace leader for 3s\nat 4s add all for 2s\nend 7s")
	x.System = reworded{x.System.(*raftkv.System), func(c *harness.Configuration) { *c = harness.Configuration{Members: c.Members} }}

	result := judged(t, x)

	if result.Verdict != chaos.Pass {
		t.Errorf("the verdict is %s (%s), want PASS", result.Verdict, result.Reason)
	}
}

// withBrokenTasks is raftd with tasks that always fail.
type withBrokenTasks struct {
	withoutMembership
	*harness.Connector
}

func (withBrokenTasks) Performs(harness.Task) bool { return true }

func (withBrokenTasks) Perform(context.Context, harness.Cluster, harness.Task, string, string) error {
	return errors.New("404 page not found")
}

func TestAnAdapterThatCannotTellTheMembersIsRefusedBeforeTheFirstFault(t *testing.T) {
	withEachMember := func(change func(*harness.Configured)) func(*raftkv.System) harness.System {
		return func(s *raftkv.System) harness.System {
			return reworded{s, func(c *harness.Configuration) {
				for i := range c.Members {
					change(&c.Members[i])
				}
			}}
		}
	}

	for want, adapter := range map[string]func(*raftkv.System) harness.System{
		"at the Address": withEachMember(func(m *harness.Configured) { m.Address += "1" }),
		"no ID":          withEachMember(func(m *harness.Configured) { m.ID = "" }),
		"also Committed": func(s *raftkv.System) harness.System {
			return reworded{s, func(c *harness.Configuration) { c.Committed = false }}
		},
		"404 page not found": func(s *raftkv.System) harness.System { return withBrokenTasks{withoutMembership{s, s}, &s.Connector} },
	} {
		t.Run(want, func(t *testing.T) {
			x := virtualTest(t, raftd(t), "seed 1\nat 100ms replace follower for 1s\nend 2s")
			x.System = adapter(x.System.(*raftkv.System))

			var recorded *chaos.Recorded
			var err error
			enter.Bubble(t.Context(), func(ctx context.Context) { recorded, err = x.Record(ctx) })
			if !errors.Is(err, control.ErrOption) || !strings.Contains(err.Error(), want) {
				t.Fatalf("the run has ended with the error %v, want a refusal", err)
			}

			result, _ := recorded.Judge(t.Context())
			if len(result.Faults) > 0 {
				t.Errorf("the lab has injected %d faults", len(result.Faults))
			}
		})
	}
}
