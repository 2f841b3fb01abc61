package launch

import (
	"hash/fnv"
	"slices"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/schedule"
	"raftlab/harness/workload"
	"raftlab/internal/harness/deployment"
	"raftlab/internal/harness/mixed"
)

// draw lets the seed choose raftd's deployment and application. `seed` counts unless the schedule file has the seed of the run.
func (p *Plan) draw(seed uint64) error {
	if p.Seed == "" && p.ScheduleFile != "" {
		seed = p.Schedule.Seed
	}
	if err := p.deploy(seed); err != nil {
		return err
	}
	return p.drawApplication(seed)
}

// Redraw draws the deployment and the application again, after the caller has changed the seed of a schedule file.
func (p *Plan) Redraw() error { return p.draw(p.Schedule.Seed) }

// deploy gives the opener the deployment of --deployment.
func (p *Plan) deploy(seed uint64) error {
	if p.Deployment == "" {
		return nil
	}
	if !p.opener.adapterAddsArgs() {
		return usage("--deployment is only for raftd without a compose project, but --system selects %s", p.System)
	}

	random := schedule.Random(seed, p.deploymentStream())
	isPatient := p.Workload == mixed.Name
	drawn := deployment.Draw(random, isPatient)
	drawn.HoldsLevel = p.usesRegisters() && random.IntN(4) == 0 // other workloads check the rules of the latest level
	if p.OldGo != "" {                                          // an older build may lack --lab-limits
		drawn.Limits = deployment.Limits{}
	}

	d, err := deployment.Parse(p.Deployment, drawn)
	refusesRequests := d.Limits.Requests+d.Limits.Watches+d.Limits.Connections > 0
	switch {
	case err != nil:
		return usage("--deployment: %w", err)
	case refusesRequests && !isPatient:
		return usage("--deployment: a limit of requests, watches or connections needs --workload %s, whose clients retry a refusal", mixed.Name)
	}
	p.opener.deployment = d
	return nil
}

// checkRestore refuses a schedule that restores the cluster under clients that can't follow.
func (p *Plan) checkRestore() error {
	restores := slices.ContainsFunc(p.Schedule.Planned(), func(f fault.Fault) bool { return f.Kind == fault.Restore })
	if restores && !p.usesRegisters() {
		return usage("the fault restore needs the workload registers, because the clients of %s hold locks or cursors of the old cluster", p.Workload)
	}
	return nil
}

func (r Request) usesRegisters() bool {
	return r.Workload == "" || r.Workload == workload.Registers.Name
}

// deploymentStream gives each scenario its own stream of random numbers, because the rows of the suite share a seed. All schedule files have
// the same stream, so that a shrunk schedule keeps its deployment.
func (p *Plan) deploymentStream() uint64 {
	name := fnv.New64a()
	if p.ScheduleFile == "" {
		name.Write([]byte(p.Scenario + "/" + p.Workload))
	}
	return name.Sum64()
}

// Deployed returns the settings of raftd's deployment, as they were drawn. It is empty for the default deployment.
func (p *Plan) Deployed() string { return p.opener.deployment.String() }
