package compose

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"raftlab/harness/cluster/docker"
)

// createCopy creates the containers of a copy with their gates. A gate repeats the command of its image, which Compose may pull or build
// only now: if it is missing, or for another platform. No other command pulls and builds just what `up` would, so createCopy then creates
// the containers twice.
func (c *Cluster) createCopy(ctx context.Context, project resolved, gates map[string][]string) error {
	copied, err := c.loadCopy(ctx)
	if err != nil {
		return err
	}

	expected, err := c.gatesFile(ctx, copied, gates)
	if expected != nil {
		err = c.addOverride(gatesName, expected)
	}
	if err != nil && !errors.As(err, new(docker.ImageMissing)) {
		return err
	}
	if err := c.createInFreeSubnets(ctx, project); err != nil {
		return err
	}

	actual, err := c.gatesFile(ctx, copied, gates)
	if err != nil || bytes.Equal(actual, expected) {
		return err
	}
	if err := c.addOverride(gatesName, actual); err != nil {
		return err
	}
	return c.create(ctx, project)
}

func (c *Cluster) createInFreeSubnets(ctx context.Context, project resolved) error {
	err := c.create(ctx, project)
	switch {
	case poolsExhausted(err):
		return errNoSubnet
	case !subnetTaken(err):
		return err
	case c.options.Application:
		return c.createElsewhere(ctx, project, err)
	}
	return subnetInUse(err) // the client of a cluster may know the addresses of the nodes, so they cannot move
}

// create creates the containers of the project without starting them.
//
// In docker-compose 1, `up --no-start` waits for ever if a service depends on the end of a job (get_deps in Project.up). It also attaches
// to each container, which makes Podman set it up at once. The command `create` does neither, but creates no networks and volumes. So `up`
// creates only these first.
func (c *Cluster) create(ctx context.Context, project resolved) error {
	up := []string{"--project-name", c.project, "up", "--no-start"}
	names := project.names()
	first := slices.IndexFunc(names, func(name string) bool { return len(project.Services[name].DependsOn) == 0 })
	if c.command.old == "" || first < 0 {
		_, err := c.command.run(ctx, up...)
		return err
	}
	_, err := c.command.run(ctx, append(up, "--scale", names[first]+"=0", names[first])...)
	if err == nil {
		_, err = c.command.run(ctx, "--project-name", c.project, "create")
	}
	return err
}

// publishPorts creates those nodes again that clients could not reach. Only a container shows its port, which may come from the image.
func (c *Cluster) publishPorts(ctx context.Context, project resolved, nodes docker.Adoption) error {
	missing, err := docker.MissingPorts(ctx, nodes)
	if err != nil || len(missing) == 0 {
		return err
	}

	services := object{}
	for name, port := range missing {
		services[name] = object{"ports": []string{port}}
	}
	text, err := yaml.Marshal(object{"services": services})
	if err != nil {
		return err
	}

	err = c.addOverride("ports.yaml", text)
	if err != nil {
		return err
	}
	return c.create(ctx, project)
}

// awaitCreations lets Close find all containers after create has failed. Compose creates several at once, and does not wait for the others
// when it is interrupted, or since version 2 when one fails.
func (c *Cluster) awaitCreations(ctx context.Context, project resolved, nodes docker.Adoption) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
	defer cancel()

	var names []string
	for _, service := range project.Services {
		for i := range service.GetScale() {
			names = append(names, strings.Join([]string{c.project, service.Name, strconv.Itoa(i + 1)}, c.command.separator()))
		}
	}
	return docker.ClaimNames(ctx, nodes, names)
}
