package run

import (
	"context"
	"slices"
	"sync"

	"raftlab/chaos/internal/fault"
	"raftlab/internal/harness/control"
)

// agents starts the agents of the nodes ahead of the faults that need them, so that these faults are in force on time.
type agents struct {
	starter  control.AgentStarter // nil if the run starts no agent in advance
	starting sync.WaitGroup
}

// start begins to start the missing agents.
func (a *agents) start() {
	if a.starter == nil {
		return
	}
	a.starting.Go(func() {
		// An interrupt must not cancel this: the daemon could create a container after the cluster was removed.
		ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
		defer cancel()
		a.starter.StartAgents(ctx)
	})
}

// await returns when no agent is starting. `waiting` reports a long wait.
func (a *agents) await(waiting func(what string, why func() string) (end func())) {
	if a.starter != nil {
		defer waiting("the lab agents", nil)()
		a.starting.Wait()
	}
}

// renewFor replaces the agents that restarts have ended, if one of these faults needs them. It leaves this to a later call while another
// restart comes first, because each agent costs about as much CPU time as the start of a node.
func (a *agents) renewFor(later []*scheduledFault) {
	for _, t := range later {
		select {
		case <-t.begun:
			continue
		default:
		}

		if slices.ContainsFunc(t.event.Fault.Planned(), needsAgent) {
			a.start()
			return
		}
		if t.event.Fault.MayRestart() {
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
