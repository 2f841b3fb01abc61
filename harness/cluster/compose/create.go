package compose

import (
	"context"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"
)

// create creates the containers of the project without starting them.
//
// In docker-compose 1, `up --no-start` waits for ever if a service depends on the end of a job (get_deps in Project.up). Its command
// `create` does not wait, but creates no networks and volumes. So `up` creates these first, with a service that depends on nothing.
func (c *Cluster) create(ctx context.Context, project resolved) error {
	up := []string{"--project-name", c.project, "up", "--no-start"}
	names := project.names()
	first := slices.IndexFunc(names, func(name string) bool { return len(project.Services[name].DependsOn) == 0 })
	if c.command.old == "" || first < 0 || !project.awaitsJob() {
		_, err := c.command.run(ctx, up...)
		return err
	}
	_, err := c.command.run(ctx, append(up, names[first])...)
	if err == nil {
		_, err = c.command.run(ctx, "--project-name", c.project, "create")
	}
	return err
}

func (p resolved) awaitsJob() bool {
	for _, service := range p.Services {
		for _, dependency := range service.DependsOn {
			if dependency.Condition == types.ServiceConditionCompletedSuccessfully {
				return true
			}
		}
	}
	return false
}
