package fault

import (
	"cmp"
	"context"
	"fmt"
	"syscall"
	"time"

	"raftlab/chaos/internal/chain"
	"raftlab/harness"
)

// Chain lets one short-lived leader follow the other, each with a bare majority. The scenarios for Raft consist of this fault.
const Chain Kind = "chain"

const byNewNode = "replaced"

func init() {
	Register(Type{
		Kind: Chain, Does: "lets one short-lived leader follow the other, each with a bare majority that shares one node with the last",
		Impact: Impact{Nodes: Ended}, Target: All, Uses: usesForChain, Timeout: changeTimeout + restartMax,
		Params: []Param{
			{Name: "plan", Unit: Text, Default: "write,write,write", Means: "for each leader, when it is cut off and what else happens; or single steps"},
			{Name: "rounds", Unit: Number, Default: "1", Min: "1", Max: "100", Means: "how often the plan is executed"},
			{Name: "removed", Unit: Word, Default: "returns", Words: []string{"returns", byNewNode},
				Means: "whether a removed node is added again with its data, or an empty node takes its place; raftd always gets an empty one"},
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

// replacesRemoved is also true for a system whose adapter changes the members, because harness.Membership admits only new nodes.
func (f Fault) replacesRemoved(s harness.System) bool {
	hasOnlyAdapter := s != nil && hasMembership(s) && !harness.Performs(s, harness.AddTask)
	return f.Word("removed") == byNewNode || hasOnlyAdapter
}

// usesForChain adds up what the faults need that the plan contains.
func usesForChain(f Fault, s harness.System) (all []harness.Ability, lacking error) {
	change := Leave
	if f.replacesRemoved(s) {
		change = Replace
	}

	parts := []Fault{{Kind: Partition}}
	for _, part := range []struct {
		need  chain.Need
		fault Fault
	}{
		{chain.Kills, Fault{Kind: Crash}},
		{chain.Pauses, Fault{Kind: Pause}},
		{chain.PowerCuts, Fault{Kind: PowerCut}},
		{chain.CallStops, Fault{Kind: Crash, Params: map[string]string{"after": "rename"}}},
		{chain.Commands, Fault{Kind: change}},
		{chain.NewNodes, Fault{Kind: Replace}},
		{chain.Transfers, Fault{Kind: Transfer}},
		{chain.Successors, Fault{Kind: Transfer, Params: map[string]string{"first": lost}}},
		{chain.OneWayCuts, Fault{Kind: OneWay}},
		{chain.DiskHangs, Fault{Kind: DiskHang}},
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
	if f.plan().Needs(chain.Learners) && s != nil && !harness.Performs(s, harness.LearnerTask) {
		lacking = fmt.Errorf("%s has no command learner (%s): %w", s.Name(), declareCommands, harness.ErrUnsupported)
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
		Patience: i.Patience, ReplacesRemoved: i.Fault.replacesRemoved(i.System),
	}
	if i.Past != nil {
		for _, earlier := range i.Past() {
			config.Earlier = cmp.Or(earlier.Chain, config.Earlier)
		}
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
