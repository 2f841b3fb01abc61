// Package scenarios has the situations in which implementations of Raft usually go wrong. The hunt of a cluster begins with this list,
// and `raftlab run NAME` runs one of them. Most are a plan for the fault chain.
package scenarios

import (
	"fmt"
	"slices"
	"strings"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/chain"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/schedule"
)

// Scenario is one situation.
type Scenario struct {
	Name, Subject string
	Does          string
	Source        string // where the rule stands that the scenario tests

	plan    string
	rounds  int      // more if the situation depends on who wins an election
	sequels []string // further plans, which not each store can follow; they need nothing that the first does not
	exact   bool     // the plan runs anywhere, but its situation needs the moment before a leader's first message
	sized   bool     // its situation needs the size of its values
	lines   string   // a schedule of other faults, in place of a plan
	load    schedule.Load
}

// All returns the scenarios in the order in which a hunt runs them.
func All() []Scenario { return slices.Clone(list) }

// Named returns the scenario with this name.
func Named(name string) (Scenario, bool) {
	n := slices.IndexFunc(list, func(s Scenario) bool { return s.Name == name })
	if n < 0 {
		return Scenario{}, false
	}
	return list[n], true
}

// Runnable returns the name and the description of each scenario that `raftlab run` accepts.
func Runnable() (all []Scenario) {
	for _, s := range schedule.Scenarios {
		all = append(all, Scenario{Name: s.Name, Does: s.Shows})
	}
	return append(all, list...)
}

// Cluster is what decides whether a scenario fits.
type Cluster struct {
	Nodes   int
	Status  bool // the system tells its leader
	Virtual bool
	Unsized bool                  // no workload of the system writes registers, whose values the clients can pad
	Has     func(fault.Kind) bool // the type of fault is possible, promised and selected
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
func (s Scenario) OnlyVirtual() bool { return s.exact || s.Plan().Needs(chain.Messages) }

// Unfit says why the scenario cannot run at a cluster. It is empty if the scenario fits.
func (s Scenario) Unfit(c Cluster) string {
	switch {
	case s.plan != "" && c.Nodes < chain.NodesMin:
		return "needs at least three nodes"
	case s.plan != "" && !c.Status:
		return "needs the function status, with the role and the term of a node"
	case s.OnlyVirtual() && !c.Virtual:
		return "needs --backend virtual, which delivers single messages"
	case s.sized && c.Unsized:
		return "needs the workload registers, whose values can be large"
	}

	for _, kind := range s.Kinds() {
		switch {
		case c.Has(kind):
		case kind == fault.Leave:
			return "needs the fault leave, with the commands add, remove and member"
		default:
			return fmt.Sprintf("needs the fault %s", kind)
		}
	}
	return ""
}

// Kinds returns the types of fault that a system must tolerate to pass the scenario.
func (s Scenario) Kinds() (kinds []fault.Kind) {
	for _, e := range s.Schedule(0, Cluster{}).Events {
		kinds = fault.Union(kinds, KindsOf(e.Fault))
	}
	return kinds
}

// KindsOf returns the types of fault of which a chain consists. For any other fault, it is its own type.
func KindsOf(f fault.Fault) []fault.Kind {
	if f.Kind != fault.Chain {
		return []fault.Kind{f.Kind}
	}

	plan, _ := chain.Parse(f.Word("plan")) // ParseFault has checked it
	kinds := []fault.Kind{fault.Partition}
	add := func(kind fault.Kind, need chain.Need) {
		if plan.Needs(need) {
			kinds = append(kinds, kind)
		}
	}
	add(fault.Crash, chain.Kills)
	add(fault.Pause, chain.Pauses)
	add(fault.PowerCut, chain.PowerCuts|chain.CallStops) // both need the lab's disks
	add(fault.Leave, chain.Commands)
	return kinds
}

// Load returns the clients of the scenario. A chain directs them, so the rate holds only before and after it.
func (s Scenario) Load() schedule.Load {
	return s.load.Or(schedule.Load{Clients: 10, Keys: 16, Rate: 60, Calm: 30})
}

// roundsInRealTime limits the rounds where each election takes its time.
const roundsInRealTime = 2

// Schedule returns one run of the scenario.
func (s Scenario) Schedule(seed uint64, c Cluster) schedule.Schedule {
	lines := s.lines
	if s.plan != "" {
		rounds := s.rounds
		if !c.Virtual {
			rounds = min(rounds, roundsInRealTime)
		}
		for n, plan := range s.Plans() {
			lines += fmt.Sprintf("at %dms chain all plan=%s rounds=%d for 100ms\n", 100*(n+1), plan, rounds)
		}
		lines += "end 500ms"
	}

	run, err := schedule.ParseSchedule(strings.NewReader(lines))
	if err != nil {
		panic(fmt.Sprintf("scenario %s: %v", s.Name, err))
	}
	run.Seed = seed
	run.Load = s.Load()
	return run
}

// Reached reports whether the situation arose in a run with this load and these faults. The text is the evidence, or says why not.
func (s Scenario) Reached(load schedule.Load, faults []fault.Record) (evidence string, reached bool) {
	if s.sized && load.ValueSize < s.load.ValueSize {
		return "the run had no values of " + humanize.Size(uint64(s.load.ValueSize)), false
	}
	if len(faults) == 0 {
		return "no fault was injected", false
	}

	if faults[0].Fault.Kind == fault.Chain { // without its sequels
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
