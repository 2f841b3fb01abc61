package fault

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/humanize"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
)

// Chain executes a plan: a row of short-lived leaders, of actions, or a storm. The scenarios for Raft consist of this fault.
const Chain Kind = "chain"

const (
	byNewNode    = "replaced"
	mixedClients = "mixed"
)

func init() {
	Register(Type{
		Kind: Chain, Does: "executes a plan: short-lived leaders with bare majorities, faults and commands in a fixed order, or overlapping faults at given times",
		Impact: Impact{Nodes: Ended, Directs: true}, Target: All, Uses: usesOfPlan, Timeout: changeTimeout + restartMax,
		Params: []Param{
			{Name: "plan", Unit: Text, Default: "write,write,write", Means: "its items: what happens under each leader, or actions such as kill:b"},
			{Name: "rounds", Unit: Number, Default: "1", Min: "1", Max: "100", Means: "how many times to execute the plan"},
			{Name: "removed", Unit: Word, Default: "returns", Words: []string{"returns", byNewNode},
				Means: "whether a removed node rejoins with its data, or an empty node takes its place; raftd always gets an empty one"},
			{Name: "clients", Unit: Word, Default: "directed", Words: []string{"directed", mixedClients},
				Means: "whether the clients send only what the plan needs, or a third of them keeps working throughout"},
			namesParam,
		},
		Check: func(f Fault) error {
			if f.Target != All {
				return fmt.Errorf("a plan picks its own nodes; omit the target %s", f.Target)
			}
			_, err := recentPlans.parse(f.Word("plan"))
			return err
		},
		New: func() Action { return &chained{} },
	})
}

// replacesRemoved is also true for a system whose adapter changes the members, because harness.Membership admits only new nodes.
func (f Fault) replacesRemoved(s harness.System) bool {
	hasOnlyAdapter := s != nil && hasMembership(s) && !harness.Performs(s, harness.AddTask)
	return f.Word("removed") == byNewNode || hasOnlyAdapter
}

// usesOfPlan adds up what the faults of a plan need.
func usesOfPlan(f Fault, s harness.System) (all []control.Ability, lacking error) {
	if f.replacesRemoved(s) {
		f = f.with("removed", byNewNode)
	}

	plan := f.Plan()
	for _, step := range plan.Actions() {
		part, disturbs := f.faultOf(step)
		if !disturbs || part.Kind.Type().Uses == nil || step.Does == chain.Fast { // virtual time has the clocks for this word
			continue
		}
		if part.Kind == Transfer && plan.Needs(chain.Successors) {
			part = part.with("first", lost)
		}

		abilities, err := part.Kind.Type().Uses(part, s)
		all = sets.Union(all, abilities)
		lacking = cmp.Or(err, lacking)
		if step.AtDisk() {
			all = sets.With(all, control.StopAtCalls)
		}
	}

	if plan.Needs(chain.Learners) && s != nil && !harness.Performs(s, harness.LearnerTask) {
		lacking = fmt.Errorf("%s has no learner command (%s): %w", s.Name(), declareCommands, harness.ErrUnsupported)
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
	return fmt.Errorf("forcing a leader change needs a status, and %s has none: %w", s.Name(), harness.ErrUnsupported)
}

type chained struct {
	chain *chain.Chain // nil if the cluster cannot execute the plan
	stage stage
}

func (c *chained) Apply(_ context.Context, i *Injection) (err error) {
	c.stage = stage{whole: i, zero: time.Now().Add(-i.From)}
	config := chain.Config{
		Cluster: i.Cluster, System: i.System, Load: i.Load, Nodes: i.Members, Random: i.Random,
		Zero: c.stage.zero, Inject: c.stage.inject, Announce: c.stage.announce, IsLocal: c.stage.isLocal, Operator: i.operator(),
		Monitor: i.Monitor, Patience: i.Patience, IsOverdue: i.IsOverdue, ReplacesRemoved: i.Fault.replacesRemoved(i.System),
		MixedClients: i.Fault.Word("clients") == mixedClients,
	}
	if i.Past != nil {
		for _, earlier := range i.Past() {
			config.Earlier = cmp.Or(earlier.Chain, config.Earlier)
		}
	}

	c.chain, err = chain.New(config, i.Fault.Plan())
	return err
}

func (c *chained) Act(ctx context.Context, i *Injection) (err error) {
	i.Chain, err = c.chain.Run(ctx, int(i.Fault.Value("rounds")))
	i.Parts = c.stage.records() // the judge may read the record before the heal
	return err
}

func (c *chained) Heal(ctx context.Context, i *Injection) error {
	if c.chain == nil {
		return nil
	}

	err := c.chain.Heal(ctx)
	i.Parts = c.stage.records()
	return err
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
	verifyParts(i.Record, c.stage.cutsAtGate(), f)
}

// verifyParts requires the evidence of each fault of a chain. A brief one may meet nothing, but not all of one type. Beside a proven
// fault, a cut that had no chance only goes uncounted. That needs the gate, which sees each message: a silent rule may be broken.
func verifyParts(whole Record, atGate bool, f *Findings) {
	var proven, reported []Kind
	for _, part := range whole.Parts {
		f.waits = f.waits || part.Evidence.Waits
		if part.Evidence.Outcome == Verified {
			proven = append(proven, part.Fault.Kind)
		}
	}

	isStorm := whole.Fault.Plan().HasStorm() // it aims at no situation, so one proven fault suffices
	if isStorm && len(proven) == 0 {
		f.unmet = append(f.unmet, "none of the random faults had an effect")
	}

	for _, part := range whole.Parts {
		kind := part.Fault.Kind
		problem := humanize.Fault(part.Name()) + ": " + part.Evidence.Says

		switch {
		case part.Evidence.Outcome == Verified, isCommand(part.Place.Word):
		case part.Evidence.Outcome != Unmet:
			f.missing = sets.With(f.missing, problem)
		case isStorm && len(proven) > 0:
		case atGate && len(proven) > 0 && isCutWithoutChance(part):
		case !slices.Contains(proven, kind) && !slices.Contains(reported, kind):
			f.unmet = append(f.unmet, problem)
			reported = append(reported, kind)
		}
	}
}

// heartbeatMax is how long the links of a running node may be silent.
const heartbeatMax = time.Second

// isCutWithoutChance reports whether the plan has ended a cut before a message was due.
func isCutWithoutChance(part Record) bool {
	return part.Fault.Kind.Type().Impact.Cut != nil && part.To-part.From < heartbeatMax
}
