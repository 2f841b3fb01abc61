package launch

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/scope"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record/promise"
	"raftlab/chaos/internal/run/pace"
	"raftlab/chaos/schedule"
	"raftlab/harness"
	"raftlab/harness/workload"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// This file tells a hunt which runs it can draw from a plan.

// containerRestart is a first guess of swarm.Space.Restart. A hunt then measures it.
const containerRestart = 2 * time.Second

// Space returns the set of runs from which a hunt draws: the cluster sizes, workloads and faults that fit this plan. `only` is the value of
// --faults. `calm` is the result of a run without faults; if it is nil, the space assumes three nodes and a known leader, unless the plan
// says otherwise.
//
// Given `calm`, Space loads the images of a plan in virtual time, which changes the plan; see takeImages.
func (p *Plan) Space(calm *verdict.Result, only string) (*swarm.Space, error) {
	if calm != nil && len(p.virtual.imaged) > 0 { // only the images show which services have volumes
		if err := p.learnImages(); err != nil {
			return nil, err
		}
	}
	system, err := p.openWithClients()
	if err != nil {
		return nil, err
	}
	defer closeSystem(system)

	s := swarm.Subject{Virtual: p.Virtual(), Resizes: !p.Adopted() && p.adapter.folder == nil && !p.ExactNodes, Workloads: p.workloads(),
		Possible: func(f fault.Fault) error { return f.PossibleOn(context.Background(), p.able.of(f), system) }}
	s.NotPromised = p.notPromised
	fixed := p.Asked
	s.Load = schedule.Load{Clients: fixed.Clients, Keys: fixed.Keys, Rate: fixed.Rate, AtLeader: fixed.AtLeader, ValueSize: fixed.ValueSize}
	s.ExactAtLeader = fixed.ExactAtLeader
	s.SmallValues = fixed.ExactValueSize && fixed.ValueSize == 0
	if only != "" {
		s.Only = humanize.SplitList(only, fault.NodeName)
	}

	s.JournalsNames = p.backend.name() == "compose" || p.virtual.lab != nil && len(p.virtual.lab.Machines) > 0
	s.PromisesPosixDisks = slices.Contains(strings.Fields(strings.ReplaceAll(p.Promised, ",", " ")), promise.PosixDisks)
	s.Spares = p.project.spares().nodes
	s.NoFailover = p.Pace.NoFailover
	s.Commands = harness.Commands(system)
	_, s.Leader = harness.Capability[harness.Inspector](system)
	s.Leader = s.Leader || p.Client != "" || p.Described() // only a run shows whether the leader is reported, or can be inferred

	switch {
	case s.Resizes:
		s.Clusters = [][]string{swarm.Names(3), swarm.Names(3), swarm.Names(5), swarm.Names(5), swarm.Names(1)}
	case calm != nil:
		s.Clusters = [][]string{calm.Nodes}
	case p.Virtual() && p.adapter.folder != nil:
		s.Clusters = [][]string{p.NodeNames()}
	case p.Adopted() || p.adapter.folder != nil:
		s.Clusters = [][]string{swarm.Names(cmp.Or(len(p.NodeNames()), 3))}
		s.Nameless = true
	default:
		s.Clusters = [][]string{swarm.Names(p.Nodes)}
	}

	if calm != nil {
		s.Leader = len(calm.Observed.Elections) > 0
		s.Services = calm.Services

		comparesCopies := func(c verdict.Check) bool { return c.Name == verdict.CopiesCheck && c.Verdict == verdict.Pass }
		s.Peeks = calm.Observed.Hashes == 0 && slices.ContainsFunc(calm.Checks, comparesCopies)
	}
	if p.Application() {
		s.Application = p.application().shownBy(calm, p.NodeNames())
		s.Scalings = p.project.scalings()
		s.Workloads = nil
		s.Unseen = calm == nil
	}

	var gaps []scope.Gap
	s.Alternatives, gaps, err = p.drawnSettings()
	if err != nil {
		return nil, err
	}

	space, err := swarm.New(s)
	if errors.Is(err, scope.ErrNothing) || errors.Is(err, swarm.ErrNotPromised) {
		return nil, usage("%w", err)
	} else if err != nil {
		return nil, usage("--faults: %w", err)
	}
	space.Gaps = append(space.Gaps, gaps...)

	bounds := p.Bounds.Or(p.Nodes, p.Pace)
	space.Bound = max(bounds.Leader, bounds.Client)
	space.Brief = p.Virtual() && len(p.virtual.imaged) == 0 // the start of an image would outweigh a brief run
	if !p.Virtual() {
		space.Extension = pace.Extension(p.Pace.Election)
	}
	if _, local := p.backend.(processBackend); !local && !p.Virtual() {
		space.Restart = containerRestart
	}

	others := sets.Except(WorkloadNames(), slices.Concat(namedWorkloads, s.Workloads))
	if len(others) > 0 && !p.Application() {
		why := "the client doesn't support their operations; list a client program's operations in --functions"
		if p.ExactWorkload {
			why = "the settings name the workload " + p.Workload
		}
		space.Gaps = append(space.Gaps, scope.Gap{What: "the workloads " + strings.Join(others, ", "), Why: why})
	}
	return space, nil
}

// PromisesAvailability reports whether the system guarantees availability, so that a stall is a finding of a hunt.
func (p *Plan) PromisesAvailability() bool {
	return !slices.Contains(p.notPromised, swarm.Availability)
}

// workloads returns the workloads whose functions the clients have. The lab can also run other workloads on registers, but these would
// only test the registers again.
func (p *Plan) workloads() []string {
	fitting := []string{p.Workload}
	if p.ExactWorkload || p.Client != "" && p.Functions == "" {
		return fitting
	}
	for _, w := range workload.All() {
		other := *p
		other.Workload = w.Name
		other.ExactWorkload = true
		var unfit error
		other.workload, unfit = other.findWorkload(p.Schedule, p.Asked.Model)
		if w.Name == p.Workload || unfit != nil || other.checkClients() != nil {
			continue
		}
		system, err := other.openWithClients()
		if err != nil {
			continue
		}
		inWorkload := func(f linearizability.Kind) bool { return slices.Contains(w.Functions, f) }
		if w.Apply == nil || slices.ContainsFunc(harness.Kinds(system), inWorkload) {
			fitting = append(fitting, w.Name)
		}
		closeSystem(system)
	}
	return fitting
}
