package launch

import (
	"time"

	"raftlab/chaos/schedule"
	"raftlab/internal/harness/mixed"
)

// This file sets up the workload mixed, which has its own load whatever the scenario.

// applicationStream follows the stream of the scenario operator.
const applicationStream = schedule.WorkloadStream + 2

var mixedLoad = schedule.Load{Clients: mixed.Clients, Keys: 4, Rate: mixed.Clients / mixed.Turn.Seconds(), AtLeader: mixed.AtLeader}

// standardTimeout returns the default of --operation-timeout. Zero leaves it to the run.
func (r *Request) standardTimeout() time.Duration {
	if r.Workload == mixed.Name {
		return mixed.Patience
	}
	return 0
}

// drawApplication gives the opener and the workload the roles of the clients. Elsewhere than with raftd in virtual time, the workload
// refuses to start.
func (p *Plan) drawApplication(seed uint64) error {
	if p.Workload != mixed.Name || !p.opener.adapterAddsArgs() || !p.Virtual() || p.Client != "" {
		return nil
	}
	if p.Clients < mixed.Clients {
		return usage("--clients %d: the roles of the workload %s need at least %d", p.Clients, mixed.Name, mixed.Clients)
	}

	p.opener.mixed = mixed.Draw(schedule.Random(seed, applicationStream), p.opener.deployment)
	p.workload.New = p.opener.mixed.Generator
	return nil
}
