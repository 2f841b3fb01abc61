package launch

import (
	"raftlab/chaos/schedule"
	"raftlab/internal/harness/deployment"
	"raftlab/internal/harness/mixed"
)

// deploymentStream follows the streams of package schedule, so that a deployment changes neither the faults nor the operations of a seed.
const deploymentStream = schedule.WorkloadStream + 1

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

// deploy gives the opener the deployment of --deployment.
func (p *Plan) deploy(seed uint64) (err error) {
	if p.Deployment == "" {
		return nil
	}
	if !p.opener.adapterAddsArgs() {
		return usage("--deployment is only for raftd without a compose project, but --system selects %s", p.System)
	}

	drawn := deployment.Draw(schedule.Random(seed, deploymentStream), p.Workload == mixed.Name)
	p.opener.deployment, err = deployment.Parse(p.Deployment, drawn)
	if err != nil {
		return usage("--deployment: %w", err)
	}
	return nil
}

// Deployed returns the settings of raftd's deployment, as they were drawn. It is empty for the default deployment.
func (p *Plan) Deployed() string { return p.opener.deployment.String() }
