package launch

import (
	"raftlab/chaos/schedule"
	"raftlab/internal/harness/deployment"
)

// deploymentStream follows the streams of package schedule, so that a deployment changes neither the faults nor the operations of a seed.
const deploymentStream = schedule.WorkloadStream + 1

// patientWorkload has clients that retry each call for a minute.
const patientWorkload = "mixed"

// deploy gives the opener the deployment of --deployment. `seed` counts unless the schedule file has the seed of the run.
func (p *Plan) deploy(seed uint64) (err error) {
	if p.Deployment == "" {
		return nil
	}
	if !p.opener.adapterAddsArgs() {
		return usage("--deployment is only for raftd without a compose project, but --system selects %s", p.System)
	}

	if p.Seed == "" && p.ScheduleFile != "" {
		seed = p.Schedule.Seed
	}
	drawn := deployment.Draw(schedule.Random(seed, deploymentStream), p.Workload == patientWorkload)
	p.opener.deployment, err = deployment.Parse(p.Deployment, drawn)
	if err != nil {
		return usage("--deployment: %w", err)
	}
	return nil
}

// Deployed returns the settings of raftd's deployment, as they were drawn. It is empty for the default deployment.
func (p *Plan) Deployed() string { return p.opener.deployment.String() }
