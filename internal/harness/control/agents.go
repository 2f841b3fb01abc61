package control

import "context"

// AgentStarter is a cluster that changes the links of a node through an agent, whose start takes seconds.
type AgentStarter interface {
	// StartAgents returns when each running node has its agent. A restart ends the agent of a node. If an agent can't start, the fault that
	// needs it tries again, and reports the error.
	StartAgents(ctx context.Context)
}
