package compose

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"raftlab/harness/cluster/docker"
)

// Running returns the name of the project that Start would test as it is, or an empty string if Start would start a copy.
func Running(ctx context.Context, o Options) (string, error) {
	ctx, cancel := resolving(ctx)
	defer cancel()
	if o.Project != "" {
		return o.Project, nil
	}
	c, err := open(ctx, o)
	if err != nil {
		return "", err
	}
	return c.running(ctx)
}

// Exclusive says why two runs cannot test the project at the same time, or returns an empty string if they can. Each run starts its own
// copy under a new name, so only what the files fix for the whole machine is in the way, or a project that runs already.
func Exclusive(ctx context.Context, o Options) (why string, err error) {
	ctx, cancel := resolving(ctx)
	defer cancel()

	project, c := o.Project, command{}
	if project == "" {
		if c, err = open(ctx, o); err == nil && !o.Application {
			project, err = c.running(ctx)
		}
	}
	if err != nil {
		return "", err
	} else if project != "" {
		return fmt.Sprintf("the project %s runs already, so there is only one copy", project), nil
	}

	// The default names of networks and volumes begin with the name of the project.
	c.source.Env = append(slices.Clone(c.source.Env), "COMPOSE_PROJECT_NAME="+anyCopy)
	p, err := c.resolve(ctx)
	if err != nil {
		return "", err
	}

	if reader := engineReader(p.Project); o.Application && reader != "" {
		return reader + " has the socket of the engine, so it would find the containers of another copy", nil
	}
	if subnets := fixedSubnets(p.Project); o.Application && len(subnets) > 0 { // files may have its addresses, so it moves only if it must
		return fmt.Sprintf("the project has the fixed subnet %v", subnets[0]), nil
	} else if o.Application {
		return "", nil
	}
	return p.fixed(), nil
}

// anyCopy is a name of a project that no user's name for a network or volume begins with.
const anyCopy = "raftlab-any-copy"

// fixed names the first thing that two copies of the project cannot both have, or returns an empty string.
func (p resolved) fixed() string {
	for _, name := range p.names() {
		if p.Services[name].ContainerName != "" {
			return name + " has a container_name"
		}
		for _, port := range p.Services[name].Ports {
			if port.Published != "" && port.Published != "0" {
				return fmt.Sprintf("%s publishes the fixed port %s", name, port.Published)
			}
		}
	}

	used := p.WithoutUnnecessaryResources()
	for _, name := range used.NetworkNames() {
		network := used.Networks[name]
		if bool(network.External) || !strings.HasPrefix(network.Name, anyCopy) {
			return "the network " + name + " has a fixed name"
		} else if len(network.Ipam.Config) > 0 && network.Ipam.Config[0].Subnet != "" {
			return "the network " + name + " has a fixed subnet"
		}
	}

	for _, name := range p.VolumeNames() { // docker-compose 1 also creates volumes that no service uses
		if volume := p.Volumes[name]; bool(volume.External) || !strings.HasPrefix(volume.Name, anyCopy) {
			return "the volume " + name + " has a fixed name"
		}
	}
	return ""
}

// running returns the name of the project if one of its containers runs.
func (c command) running(ctx context.Context) (string, error) {
	if onlyCopies(ctx) {
		return "", nil
	}
	ids, err := c.run(ctx, "ps", "--quiet")
	if err != nil {
		if _, invalid := c.accepted(ctx); invalid != nil {
			return "", invalid
		}
		return "", err
	}
	return docker.RunningProject(ctx, strings.Fields(ids))
}

// onlyCopies reports whether all compose projects of the engine are certainly copies that runs have started. The engine says so much
// faster than compose lists the containers of a project.
func onlyCopies(ctx context.Context) bool {
	projects, err := docker.Projects(ctx, "")
	if err != nil || len(projects) == 0 {
		return err == nil
	}
	runs, err := docker.Runs(ctx)
	for _, run := range runs {
		projects = slices.DeleteFunc(projects, func(name string) bool { return name == docker.ProjectName(run) })
	}
	return err == nil && len(projects) == 0
}
