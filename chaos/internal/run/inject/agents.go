package inject

import (
	"context"
	"slices"
	"sync"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/run/console"
	"raftlab/harness"
	"raftlab/internal/harness/control"
)

// Agents starts the lab agents ahead of the faults that need them, so that these faults are in force on time. An agent is a container beside
// a node that changes the node's network. It ends when the node restarts.
type Agents struct {
	Console *console.Console

	starter  control.AgentStarter // nil if the run starts no agent in advance
	starting sync.WaitGroup
}

// StartFor begins to start the agents if the backend has any, and one of the planned faults needs them.
func (a *Agents) StartFor(c harness.Cluster, planned []fault.Fault) {
	if slices.ContainsFunc(planned, needsAgent) {
		a.starter, _ = c.(control.AgentStarter)
		a.start()
	}
}

// start begins to start the missing agents.
func (a *Agents) start() {
	if a.starter == nil {
		return
	}
	a.starting.Go(func() {
		// An interrupt must not cancel this: the daemon could create a container after the cluster was removed.
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		a.starter.StartAgents(ctx)
	})
}

// Await returns when no agent is starting.
func (a *Agents) Await() {
	if a.starter != nil {
		defer a.Console.Waiting(nil, "the lab agents")()
		a.starting.Wait()
	}
}

// renewFor replaces the agents that restarts have ended, if one of these faults needs them. It leaves this to a later call while another
// restart comes first, because each agent costs about as much CPU time as the start of a node.
func (a *Agents) renewFor(later []*Scheduled) {
	for _, t := range later {
		if isClosed(t.begun) {
			continue
		}

		if slices.ContainsFunc(t.Event.Fault.Planned(), needsAgent) {
			a.start()
			return
		}
		if t.Event.Fault.MayRestart() {
			return
		}
	}
}

// agentAbilities are those for which a backend needs the agents.
var agentAbilities = []control.Ability{control.CutLinks, control.ShapeLinks, control.MixPackets, control.BreakLinks, control.ChangeNames}

func needsAgent(f fault.Fault) bool {
	uses := f.Kind.Type().Uses
	if uses == nil {
		return false
	}
	abilities, _ := uses(f, nil) // there is no error without a system
	return slices.ContainsFunc(abilities, func(a control.Ability) bool { return slices.Contains(agentAbilities, a) })
}
