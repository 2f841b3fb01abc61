// Package duty works out when each node of a run was required to serve clients. All liveness checks share this model.
//
//	model := duty.Of(rec, exits, unhealed)
//	model.Times(duty.Progress)          // when the rule of progress demanded nothing of the cluster
//	model.Owed(duty.Functions)          // when each function had to work
//	model.HadToServe("n2", interval)    // whether a node had to keep its documented guarantees
//
// Every node has to serve at all times, except in the periods that the model lists. Each period has a [Cause], such as a lost quorum or
// idle clients, and is computed once, from the record alone. Checks differ only in their limits: the set of causes that they accept, and
// the time that they allow for a recovery. raftd's guarantees are this model with the strictest limits.
//
// A period must never hide the stall that a check is looking for, so each follows three rules:
//
//   - Its length is declared, or measured from the same kind of event.
//   - It covers what the lab is doing, never the time in which the lab waits for the store.
//   - It covers only the nodes that the lab acts on, and ends as soon as they are seen to work.
//
// A plan is a scripted sequence of faults from package chain. A span is a part of a plan in which the lab leaves the cluster alone and
// requires progress; the rest of the plan is directed. A storm is a burst of random faults. An autopilot is a store's own, automatic
// management of its membership or leadership.
//
// Start with [Of], which names the function behind each cause. A model does not change after that.
package duty

import (
	"cmp"
	"slices"
	"sort"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/intervals"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/chaos/internal/record/logs"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
)

// Cause is a set of reasons why nodes may not have served.
type Cause uint32

const (
	// What the lab did.
	Stopping     Cause = 1 << iota // it was already ending the run
	NotForwarded                   // it did not forward the connections of clients
	Staged                         // a plan controlled clients and messages
	Stormy                         // a plan injected random faults back to back
	Idle                           // the schedule stopped the clients
	Burst                          // a fault began before the store could recover from another
	Pinned                         // no client was free to try all nodes
	Commanded                      // a command was running
	Unhealed                       // a heal had failed

	// What the faults left of the cluster.
	Scheduled     // a line of the schedule was in force
	Injected      // a single fault was in force, also inside of a plan
	Affected      // a fault, a plan or an exit had an effect
	NoQuorum      // the faults alone left no majority
	Leaderless    // no node could lead, for lack of a majority or of a failover
	Restarting    // no node could lead without those that were still starting
	LackedANode   // a fault hit a store that may need every node
	Slowed        // a majority or the leader was very slow, or hard to reach
	Died          // a node had exited unexpectedly
	Deadlocked    // random faults hit a change between two voters and one
	Unpromised    // the store does not guarantee availability during these faults
	UnknownVoters // an autopilot may have changed the voters unseen
	TooFewVoters  // the store reported too few connected voters that were ready

	// Only a store with guarantees has these.
	Unsettled // the warm-up, or a fault that may have caused an election
	Apart     // the node was outside of a fully connected majority

	Directed      = Staged | Stormy
	ShortOfVoters = UnknownVoters | TooFewVoters
)

// Each of these sets has the causes that one kind of check tolerates.
const (
	// Progress is for the cluster as a whole, which must serve whenever a majority is connected.
	Progress = Stopping | Leaderless | NotForwarded | Directed | Idle | Burst | Deadlocked | ShortOfVoters
	// Outages is for the measured time until a write succeeds again.
	Outages = NoQuorum | Directed | Idle | NotForwarded
	// Functions is for each function that has worked before, which must work while no fault has an effect.
	Functions = Progress | Unhealed | Affected
	// SingleNodes is for the warning of a node that stops serving, which also looks inside of plans.
	SingleNodes = Injected | Died | NotForwarded | Stopping | Unhealed
	// Healed is for the comparison of a healed node with its past and its peers.
	Healed = Progress | Scheduled | Died | Slowed | Unhealed | Commanded
	// guaranteed is for each request at each node: see HadToServe.
	guaranteed = Progress | Unhealed | Died | Unsettled | Apart
)

// NoticedWithin is how soon the monitor notices that no node is the leader.
const NoticedWithin = time.Second

// Model says when the nodes of one run had to serve.
type Model struct {
	Timeline record.Timeline
	// States says which nodes were down or isolated. A node that has exited unexpectedly counts as down from then on.
	States       []record.State
	Load, Writes Load
	// HoldsElections is true if the store is known to replace a lost leader.
	HoldsElections bool
	// Handovers are the planned changes of the leader, which must fail no request of a store with guarantees.
	Handovers []fault.Record

	rec     *record.Record
	exits   []logs.Exit
	periods []period
	relief  map[string][]control.Interval // by node: the merged times in which its guarantees did not hold
}

// period is a time in which nodes did not have to serve.
type period struct {
	control.Interval
	cause   Cause
	serving []string // the nodes that had to serve all the same
}

// Of returns the model of a run with these unexpected exits, and these times after a failed heal.
func Of(rec *record.Record, exits []logs.Exit, unhealed []control.Interval) *Model {
	m := &Model{rec: rec, exits: exits, Timeline: rec.Timeline(), Load: loadOf(rec.History.Operations), HoldsElections: holdsElections(rec)}
	m.Writes = m.Load.Only(liveness.IsWrite)
	ofFaults := record.States(m.Timeline.Effects)

	effects := slices.Clone(m.Timeline.Effects)
	for _, exit := range exits { // the lab does not rely on such a node again
		dead := control.Interval{From: cmp.Or(exit.At, rec.LastAnswer(exit.Node)), To: intervals.Always.To / 2}
		effects = append(effects, record.Effect{Interval: dead, Voters: rec.Nodes, Lost: fault.Effect{Down: []string{exit.Node}}})
		m.add(Died, dead)
	}
	m.States = record.States(effects)
	for _, s := range m.States {
		m.add(Affected, s.Interval)
	}

	m.add(Stopping, afterEnd(rec)...)
	m.add(NotForwarded, rec.Interruptions...)
	m.addDirected()
	m.add(Idle, idle(rec)...)
	m.add(Burst, bursts(rec)...)
	m.add(Pinned, pinnedTimes(rec)...)
	for _, c := range rec.Commands.Commands {
		m.add(Commanded, control.Interval{From: c.From, To: c.To + NoticedWithin})
	}
	m.add(Unhealed, unhealed...)

	m.add(Scheduled, record.TimesOf(rec.Faults, anyFault)...)
	m.add(Injected, record.TimesOf(m.Timeline.Injections, anyFault)...)
	m.add(NoQuorum, withoutMajority(ofFaults)...)
	m.add(Leaderless, append(withoutMajority(m.States), m.withoutFailover()...)...)
	m.add(Restarting, m.withoutStartedMajority()...)
	m.add(LackedANode, m.lackedANode()...)
	m.add(Slowed, slices.Concat(withoutMajority(m.StatesAtWorst()), slowLeaders(rec), starved(rec), saturated(rec))...)
	m.add(Deadlocked, m.deadlocked()...)
	m.add(Unpromised, unpromised(rec, ofFaults)...)
	m.add(UnknownVoters, m.votersUnknown()...)
	m.add(TooFewVoters, m.saidToLackVoters()...)

	if rec.Guarantees != nil {
		m.addGuarantees()
	}
	return m
}

// Without returns the model without one fault, because a fault does not explain the failure of its own commands. The fault stays if its
// effects outlast it.
func (m *Model) Without(number int) *Model {
	others := sets.Filter(m.rec.Faults, func(f fault.Record) bool { return f.Number != number || f.Unhealed || f.Evidence.Waits })
	return Of(m.rec.WithFaults(others), m.exits, m.Times(Unhealed))
}

func (m *Model) add(cause Cause, times ...control.Interval) {
	for _, during := range intervals.Merged(slices.Clone(times)) {
		m.periods = append(m.periods, period{Interval: during, cause: cause})
	}
}

// Times returns the merged times in which any of the causes was present.
func (m *Model) Times(causes Cause) (times []control.Interval) {
	for _, p := range m.periods {
		if p.cause&causes != 0 {
			times = append(times, p.Interval)
		}
	}
	return intervals.Merged(times)
}

// Owed returns the times in which service was required, because none of the causes was present.
func (m *Model) Owed(causes Cause) []control.Interval {
	return intervals.Outside(intervals.Always, m.Times(causes))
}

// StateAt returns the state of the cluster at a time. Between faults, the members are those that the next one has found.
func (m *Model) StateAt(at time.Duration) record.State {
	i := sort.Search(len(m.States), func(i int) bool { return m.States[i].To > at })
	switch {
	case i == len(m.States):
		return record.State{Voters: m.rec.Nodes}
	case at < m.States[i].From:
		return record.State{Voters: m.States[i].Voters, Learners: m.States[i].Learners}
	}
	return m.States[i]
}

func anyFault(fault.Record) bool { return true }
