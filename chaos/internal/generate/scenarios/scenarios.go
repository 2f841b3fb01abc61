// Package scenarios is the one catalogue of all that `raftlab run NAME` accepts. `raftlab list`, the manual, the completion and
// `raftlab serve` read it. A scenario is a plan for the fault chain, or a schedule.
//
// The short scenarios are the situations in which implementations of Raft usually go wrong, and the hunt of a cluster begins with them.
// To add one, add it to list.go. To add a longer one with drawn times, add it to schedule.Scenarios.
//
// # What a scenario can miss
//
//   - figure-8: The old leader gets at most 13 writes, of 8 KiB each in figure-8-batches. If a leader sends all of them in one message with
//     its new entry, a wrong commit rule does no harm.
//   - late-requests: A request can be overtaken only if the store has several connections to a peer.
//   - late-replies: A late reply has no effect if its receiver has already given up the call.
//   - The scenarios of snapshots: The lab infers that a snapshot was installed from a large message and from the index in the status. A
//     large batch of entries can look the same.
//   - dead-connection: The lab verifies only that its faults took effect. It does not see whether the store had an idle connection.
package scenarios

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/schedule"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/runbook"
	"raftlab/internal/sets"
)

// Scenario is one situation.
type Scenario struct {
	Name, Subject string
	Does          string
	Source        string // where the rule stands that the scenario tests; empty for a longer one

	plan     string
	rounds   int                // more if the situation depends on who wins an election
	sequels  []string           // further plans, which not each store can follow; they need nothing that the first does not
	lines    string             // a schedule of other faults, in place of a plan
	template *schedule.Scenario // or a schedule whose times are drawn
	// draw returns a schedule whose faults are drawn too.
	draw func(seed uint64, guide runbook.Guide, c Cluster) schedule.Schedule
	// held is a plan that repeats the one-way cut of the lines in virtual time, with fault.HoldsMessages. Dropped packets soon silence
	// TCP in both directions, so they alone would not show a missing CheckQuorum.
	held string

	load  schedule.Load
	mixed bool // the plan needs no exact logs, so some clients keep working
	needs need
	tour  bool // see tours
}

// need is what a situation needs beyond its faults.
type need int

const (
	firstMessage need = 1 << iota // the moment before a leader's first message
	largeEntries                  // the size of the values in its load
)

// All returns the scenarios of a hunt, in its order.
func All() []Scenario { return sets.Filter(list, Scenario.IsHunted) }

// IsHunted reports whether the scenario is one of All.
func (s Scenario) IsHunted() bool { return s.Name != "" && s.template == nil && !s.tour }

// Named returns the scenario with this name.
func Named(name string) (Scenario, bool) {
	return sets.Find(list, func(s Scenario) bool { return s.Name == name })
}

// OfPlans returns a scenario without a name, which executes each plan once.
func OfPlans(plans ...string) Scenario {
	return Scenario{plan: plans[0], sequels: plans[1:]}
}

// WithLoad returns the scenario with other clients.
func (s Scenario) WithLoad(load schedule.Load) Scenario {
	s.load = load
	return s
}

// Runnable returns the whole catalogue, by subject.
func Runnable() []Scenario {
	return slices.SortedStableFunc(slices.Values(list), func(a, b Scenario) int { return strings.Compare(a.Subject, b.Subject) })
}

// Cluster is what decides whether a scenario fits.
type Cluster struct {
	Nodes        int
	Status       bool // the system tells its leader
	Virtual      bool
	Plans        bool                  // the lab can execute a plan at it
	NoFailover   bool                  // see harness.Pace
	Unsized      bool                  // no workload of the system writes registers, whose values the clients can pad
	KeepsCluster bool                  // the clients cannot follow a restore
	Has          func(fault.Kind) bool // the type of fault is possible, promised and selected
}

// Plan is empty if the scenario has no chain of leaders.
func (s Scenario) Plan() chain.Plan {
	plan, _ := chain.Parse(s.plan)
	return plan
}

// Plans returns the plan that must be reached, and then those that the run tries after it.
func (s Scenario) Plans() []string {
	if s.plan == "" {
		return nil
	}
	return append([]string{s.plan}, s.sequels...)
}

// OnlyVirtual reports whether the scenario needs virtual time.
func (s Scenario) OnlyVirtual() bool {
	return s.needs&firstMessage != 0 || s.Plan().Needs(chain.Messages)
}

// Unfit says why the scenario cannot run at a cluster. It is empty if the scenario fits.
func (s Scenario) Unfit(c Cluster) string {
	aimsAtRoles := s.plan != "" || s.Subject == Liveness

	switch {
	case aimsAtRoles && c.Nodes < chain.NodesMin:
		return "needs at least three nodes"
	case aimsAtRoles && !c.Status:
		return "needs a status with role and term"
	case s.Subject == Liveness && c.NoFailover && s.hitsLeader():
		return "needs elections, and the settings say no-failover"
	case s.OnlyVirtual() && !c.Virtual:
		return "needs --backend virtual"
	case s.needs&largeEntries != 0 && c.Unsized:
		return "needs the workload registers, whose values can be large"
	}

	for _, kind := range s.kindsAt(c) {
		switch {
		case c.Has(kind), kind == fault.ClockRate && s.plan != "": // a chain sets the clocks of virtual time itself
		case kind == fault.Leave:
			return "needs the fault leave, with the commands add, remove and member"
		default:
			return fmt.Sprintf("needs the fault %s", kind)
		}
	}
	return ""
}

func (s Scenario) hitsLeader() bool {
	return slices.ContainsFunc(s.Schedule(0, Cluster{}).Events, func(e schedule.Event) bool { return e.Fault.Target == fault.Leader })
}

// AwaitsSnapshot reports whether the situation cannot arise before the status shows a snapshot.
func (s Scenario) AwaitsSnapshot() bool {
	return slices.ContainsFunc(s.Plan(), func(item chain.Item) bool {
		step, _ := item.Step()
		return item.Has(chain.Snapshot) || step.Does == chain.Compact
	})
}

// Kinds returns the types of fault that a system must tolerate to pass the scenario.
func (s Scenario) Kinds() []fault.Kind { return s.kindsAt(Cluster{}) }

func (s Scenario) kindsAt(c Cluster) (kinds []fault.Kind) {
	for _, f := range s.Schedule(0, c).Planned() {
		kinds = sets.With(kinds, f.Kind)
	}
	return kinds
}

// Load returns the clients of the scenario. A chain directs them, so the rate holds only before and after it, unless they are mixed.
func (s Scenario) Load() schedule.Load {
	switch {
	case !s.IsHunted():
		return s.load.Or(schedule.DefaultLoad)
	case s.Subject == Liveness:
		return fewOperations
	case s.mixed: // the chain still gets ten clients
		return schedule.Load{Clients: 15, Keys: 16, Rate: 90}
	}
	return s.load.Or(schedule.Load{Clients: 10, Keys: 16, Rate: 60, Calm: 30})
}

// roundsInRealTime limits the rounds where each election takes its time.
const roundsInRealTime = 2

// ScheduleOn returns one run of any scenario. `cannot` names the random faults that the backend or the system does not support.
func (s Scenario) ScheduleOn(b control.Able, system harness.System, seed uint64, c Cluster) (run schedule.Schedule, cannot []string) {
	if s.template != nil {
		return s.template.ScheduleOn(context.Background(), b, system, seed)
	}

	if s.draw != nil {
		return s.drawn(seed, runbook.GuideOf(system), c), nil
	}

	voter, declares := harness.Capability[control.PreVoter](system)
	if declares && voter.PreVotes() {
		s.sequels = slices.DeleteFunc(slices.Clone(s.sequels), needsRival)
	}
	return s.Schedule(seed, c), nil
}

func (s Scenario) drawn(seed uint64, guide runbook.Guide, c Cluster) schedule.Schedule {
	run := s.draw(seed, guide, c)
	run.Seed = seed
	run.Load = s.Load()
	return run
}

// needsRival reports whether a plan waits for a second candidate in one term, which pre-vote prevents.
func needsRival(plan string) bool {
	return slices.ContainsFunc(OfPlans(plan).Plan(), func(item chain.Item) bool { return item.Has(chain.Rival) })
}

// Schedule returns one run of a scenario of the hunt.
func (s Scenario) Schedule(seed uint64, c Cluster) schedule.Schedule {
	if s.draw != nil {
		return s.drawn(seed, nil, c)
	}

	lines := s.lines
	if s.plan != "" {
		lines = s.chainLines(c)
	} else if c.replacesRemoved() {
		lines = strings.ReplaceAll(lines, " leave ", " remove ")
	}

	run := s.parse(lines)
	if s.held != "" && c.Virtual && c.Plans {
		repetition := OfPlans(s.held).Schedule(seed, c)
		event := repetition.Events[0]
		event.When.Time += run.End
		run.Events = append(run.Events, event)
		run.End += repetition.End
	}

	run.Seed = seed
	run.Load = s.Load()
	return c.CompleteChains(run)
}

// parsed has the schedule for each text of a named scenario. A hunt asks for it many times while it finds out what fits.
var parsed sync.Map

// parse returns a schedule that the caller may change.
func (s Scenario) parse(lines string) schedule.Schedule {
	if known, found := parsed.Load(lines); found {
		return withOwnEvents(known.(schedule.Schedule))
	}

	run, err := schedule.ParseSchedule(strings.NewReader(lines))
	if err != nil {
		panic(fmt.Sprintf("scenario %s: %v", s.Name, err))
	}
	if s.Name != "" { // a hunt draws the others without end
		parsed.Store(lines, withOwnEvents(run))
	}
	return run
}

func withOwnEvents(run schedule.Schedule) schedule.Schedule {
	run.Events = slices.Clone(run.Events)
	for i, e := range run.Events {
		run.Events[i].Fault.Params = maps.Clone(e.Fault.Params)
	}
	return run
}

// chainLines has a line for each plan. A chain lasts as long as it needs, and delays those after it.
func (s Scenario) chainLines(c Cluster) (lines string) {
	rounds := s.rounds
	if !c.Virtual {
		rounds = min(rounds, roundsInRealTime)
	}

	for n, text := range s.Plans() {
		params := "plan=" + text
		if rounds > 0 {
			params += fmt.Sprintf(" rounds=%d", rounds)
		}
		if s.mixed {
			params += " clients=mixed"
		}
		lines += fmt.Sprintf("at %dms chain all %s for 100ms\n", 100*(n+1), params)
	}
	return lines + fmt.Sprintf("end %dms", max(500, 100*(len(s.Plans())+3)))
}

// CompleteChains lets each chain replace the nodes that it removes, if they must not return and the chain leaves that open.
func (c Cluster) CompleteChains(run schedule.Schedule) schedule.Schedule {
	run.Events = slices.Clone(run.Events)
	for i := range run.Events {
		f := &run.Events[i].Fault
		if f.Plan().Needs(chain.Commands) && f.Params["removed"] == "" && c.replacesRemoved() {
			f.Params = maps.Clone(f.Params)
			f.Params["removed"] = "replaced"
		}
	}
	return run
}

// replacesRemoved reports whether a removed node must not return, but an empty one can take its place.
func (c Cluster) replacesRemoved() bool {
	return c.Has != nil && !c.Has(fault.Leave) && c.Has(fault.Replace)
}

// Reached reports whether the situation arose in a run with this load and these faults. The text is the evidence, or says why not.
func (s Scenario) Reached(load schedule.Load, faults []fault.Record) (evidence string, reached bool) {
	if s.needs&largeEntries != 0 && load.ValueSize < s.load.ValueSize {
		return "the run had no values of " + humanize.Size(uint64(s.load.ValueSize)), false
	}
	if len(faults) == 0 {
		return "no fault was injected", false
	}

	if s.plan != "" || s.held != "" { // without its sequels
		faults = faults[:1]
	}
	for _, f := range faults {
		if f.Evidence.Outcome != fault.Verified {
			return f.Evidence.Says, false
		}
	}

	evidence = faults[0].Evidence.Says
	if len(faults) > 1 {
		evidence += fmt.Sprintf("; %s more", humanize.Count(len(faults)-1, "fault"))
	}
	return evidence, true
}
