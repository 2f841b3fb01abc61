package compose

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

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
		if c, err = open(ctx, o); err == nil {
			project, err = c.running(ctx)
		}
	}
	if err != nil {
		return "", err
	} else if project != "" {
		return fmt.Sprintf("the project %s runs already, so there is only one copy", project), nil
	}
	// Compose 2 prints the default names of networks and volumes too. They begin with the name of the project.
	c.env = append(slices.Clone(c.env), "COMPOSE_PROJECT_NAME="+anyCopy)
	text, err := c.config(ctx)
	if err != nil {
		return "", err
	}
	return fixedIn(text)
}

// anyCopy is a name of a project that no user's name for a network or volume begins with.
const anyCopy = "raftlab-any-copy"

// fixedIn names the first thing in the output of `docker compose config` that two copies of a project cannot both have.
func fixedIn(config string) (string, error) {
	type object struct {
		Name     string
		External any
		IPAM     struct{ Config []struct{ Subnet string } }
	}
	var p struct {
		Services map[string]struct {
			ContainerName string `yaml:"container_name"`
			Ports         []hostPort
		}
		Networks, Volumes map[string]object
	}
	if err := yaml.Unmarshal([]byte(config), &p); err != nil {
		return "", fmt.Errorf("compose: read the project: %w", err)
	}
	var found []string
	for _, name := range slices.Sorted(maps.Keys(p.Services)) {
		if p.Services[name].ContainerName != "" {
			found = append(found, name+" has a container_name")
		}
		for _, port := range p.Services[name].Ports {
			if port != "" && port != "0" {
				found = append(found, fmt.Sprintf("%s publishes the fixed port %s", name, port))
			}
		}
	}
	for i, objects := range []map[string]object{p.Networks, p.Volumes} {
		for _, name := range slices.Sorted(maps.Keys(objects)) {
			o, title := objects[name], []string{"the network ", "the volume "}[i]+name
			if o.External != nil && o.External != false || o.Name != "" && !strings.HasPrefix(o.Name, anyCopy) {
				found = append(found, title+" has a fixed name")
			} else if len(o.IPAM.Config) > 0 && o.IPAM.Config[0].Subnet != "" {
				found = append(found, title+" has a fixed subnet")
			}
		}
	}
	return append(found, "")[0], nil
}

// hostPort is the port of the machine at which a service publishes a port, or empty if the engine chooses it. Compose 1 prints a port as
// [[IP:]HOST:]PORT/PROTOCOL or as a mapping, and newer versions as a mapping.
type hostPort string

func (p *hostPort) UnmarshalYAML(node *yaml.Node) error {
	var long struct{ Published string }
	if node.Kind != yaml.ScalarNode {
		if err := node.Decode(&long); err != nil {
			return err
		}
	} else if parts := strings.Split(node.Value, ":"); len(parts) > 1 {
		long.Published = parts[len(parts)-2]
	}
	*p = hostPort(long.Published)
	return nil
}

// running returns the name of the project if one of its containers runs.
func (c command) running(ctx context.Context) (string, error) {
	if onlyCopies(ctx) {
		return "", nil
	}
	ids, err := c.run(ctx, "ps", "--quiet")
	if err != nil {
		if _, invalid := c.resolve(ctx); invalid != nil {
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
