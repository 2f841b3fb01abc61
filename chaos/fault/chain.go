package fault

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	"raftlab/chaos/internal/chain"
	"raftlab/harness"
)

// Chain lets one short-lived leader follow the other, each with a bare majority. The scenarios for Raft consist of this fault.
const Chain Kind = "chain"

func init() {
	Register(Type{
		Kind: Chain, Does: "lets one short-lived leader follow the other, each with a bare majority that shares one node with the last",
		Impact: Impact{Nodes: Ended}, Target: All, Uses: usesForChain, Timeout: changeTimeout + restartMax,
		Params: []Param{
			{Name: "plan", Unit: Text, Default: "write,write,write", Means: "for each leader, when it is cut off and what else happens"},
			{Name: "rounds", Unit: Number, Default: "1", Min: "1", Max: "100", Means: "how often the plan is executed"},
		},
		Check: func(f Fault) error {
			if f.Target != All {
				return fmt.Errorf("the target must be all, not %s", f.Target)
			}
			_, err := chain.Parse(f.Word("plan"))
			return err
		},
		New: func() Action { return &chained{} },
	})
}

// plan is empty for other faults than Chain.
func (f Fault) plan() chain.Plan {
	if f.Kind != Chain {
		return nil
	}
	plan, _ := chain.Parse(f.Word("plan")) // Check reports the error
	return plan
}

// usesForChain adds up what the faults need that the plan contains.
func usesForChain(f Fault, s harness.System) (all []harness.Ability, lacking error) {
	parts := []Fault{{Kind: Partition}}
	for _, part := range []struct {
		need  chain.Need
		fault Fault
	}{
		{chain.Kills, Fault{Kind: Crash}},
		{chain.Pauses, Fault{Kind: Pause}},
		{chain.PowerCuts, Fault{Kind: PowerCut}},
		{chain.CallStops, Fault{Kind: Crash, Params: map[string]string{"after": "rename"}}},
		{chain.Commands, Fault{Kind: Leave}},
	} {
		if f.plan().Needs(part.need) {
			parts = append(parts, part.fault)
		}
	}

	for _, part := range parts {
		abilities, err := part.Kind.Type().Uses(part, s)
		all = Union(all, abilities)
		if err != nil {
			lacking = err
		}
	}
	return all, lacking
}

// lacksStatus is no part of Uses, because a system gets its client program, and with it a status, only when a run starts.
func (f Fault) lacksStatus(s harness.System) error {
	_, inspects := harness.Capability[harness.Inspector](s)
	_, mayInspect := harness.Capability[harness.LeaderFinder](s)
	if f.Kind != Chain || s == nil || inspects || mayInspect {
		return nil
	}
	return fmt.Errorf("a chain of leaders needs a status, and %s has none: %w", s.Name(), harness.ErrUnsupported)
}

type chained struct {
	chain *chain.Chain // nil if the cluster cannot execute the plan
}

func (c *chained) Apply(_ context.Context, i *Injection) (err error) {
	config := chain.Config{
		Cluster: i.Cluster, System: i.System, Load: i.Load, Nodes: i.Members, Random: i.Random,
		Zero: time.Now().Add(-i.From), Journal: fromCompose(i.Cluster),
		Kill: func(ctx context.Context, node string) error {
			_, err := end(ctx, i, node, syscall.SIGKILL)
			return err
		},
		Readmit: func(ctx context.Context, node string) error { return readmit(ctx, i, node) },
	}
	c.chain, err = chain.New(config, i.Fault.plan())
	return err
}

func (c *chained) Act(ctx context.Context, i *Injection) (err error) {
	i.Chain, err = c.chain.Run(ctx, int(i.Fault.Value("rounds")))
	return err
}

func (c *chained) Heal(ctx context.Context, _ *Injection) error {
	if c.chain == nil {
		return nil
	}
	return c.chain.Heal(ctx)
}

// Verify gives the outcome Unmet if the situation of the plan did not arise. That depends on the store, and is no failure of the lab.
func (c *chained) Verify(i *Injection, f *Findings) {
	if i.Chain == nil {
		return
	}

	evidence, reached := i.Chain.Evidence()
	f.ofCluster(i.Nodes, reached)
	if reached {
		f.Say("%s", evidence)
	} else {
		f.unmet = append(f.unmet, evidence)
	}
}

// readmit adds a node unless the leader lists it. Other nodes may have a configuration that was overwritten, or may be no members.
func readmit(ctx context.Context, i *Injection, node string) error {
	system, _ := harness.Capability[harness.Administrator](i.System)

	return repeat(ctx, func(ctx context.Context, _ int) error {
		if err := startIfEnded(ctx, i.Cluster, node); err != nil { // some stores end a node that was removed
			return err
		}

		statuses, _, _ := harness.InspectAll(ctx, i.Cluster, i.System)
		leader := chain.LatestLeader(statuses)
		if leader == "" {
			return errors.New("no node leads")
		}

		if system.Perform(ctx, i.Cluster, harness.MemberTask, leader, node) == nil {
			return nil
		}
		if err := system.Perform(ctx, i.Cluster, harness.AddTask, leader, node); err != nil {
			return err
		}
		return fmt.Errorf("%s does not list %s after the command add", leader, node) // unless the next try shows otherwise
	})
}
