package compose

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"raftlab/harness/cluster/docker"
	"raftlab/internal/compose/projectcopy"
	"raftlab/internal/harness/control"
)

// This file decides whether a copy can run beside its project, and beside other copies.

// Exclusive says why two runs cannot test the project at the same time, or returns an empty string if they can.
func Exclusive(ctx context.Context, o Options) (why string, err error) {
	if o.Project != "" {
		return fmt.Sprintf("the project %s is already running, so there is only one copy", o.Project), nil
	}

	ctx, cancel := resolving(ctx)
	defer cancel()
	c, err := open(ctx, o)
	if err != nil {
		return "", err
	}
	project, err := c.resolve(ctx)
	if err != nil {
		return "", err
	}
	return newCopy(project.Project, o).exclusive(), nil
}

func (p *privateCopy) exclusive() string {
	if subnets := fixedSubnets(p.project); len(subnets) > 0 { // files may have its addresses, so it moves only if it must
		return fmt.Sprintf("the project has the fixed subnet %v", subnets[0])
	}
	return p.rivalry()
}

// rivalry says why the copy would use the containers of its project or of another copy, or returns an empty string.
func (p *privateCopy) rivalry() string {
	if reader := engineReader(p.project); reader != "" {
		return reader + " mounts the Docker socket, through which it sees all containers"
	}
	if publisher, port := p.keptPort(); port != "" {
		return fmt.Sprintf("%s publishes the fixed port %s, and the nodes' settings contain a host address", publisher, port)
	}
	return ""
}

// engineReader returns a service that stays in the copy although it has the socket of the engine, or an empty string. Traefik
// finds containers by their labels, and so cannot tell the copy from the project or from another copy.
func engineReader(project *types.Project) string {
	for _, name := range project.ServiceNames() {
		for _, m := range project.Services[name].Volumes {
			if m.ReadOnly && projectcopy.IsEngineSocket(m.Source) {
				return name
			}
		}
	}
	return ""
}

// machineAddress matches the names by which a client or a container reaches the published ports.
var machineAddress = regexp.MustCompile(`\b(localhost|127\.0\.0\.1|172\.17\.0\.1|host\.(docker|containers)\.internal|host-gateway)\b`)

// keptPort returns a fixed port if the copy keeps the published ports of the project. It does so for nodes that may advertise them, as
// Kafka and Redis Cluster do. With other ports, the clients and the peers would follow these addresses out of the copy.
func (p *privateCopy) keptPort() (service, port string) {
	if !p.isCluster() {
		return "", ""
	}

	advertises := false
	for _, name := range slices.Backward(p.project.ServiceNames()) {
		s := p.project.Services[name]
		settings := slices.Concat(s.Entrypoint, s.Command, s.Environment.ToMapping().Values(), s.ExtraHosts.AsList(":"))
		advertises = advertises || p.isNode(name) && slices.ContainsFunc(settings, machineAddress.MatchString)
		for _, published := range s.Ports {
			if published.Published != "" && published.Published != "0" {
				service, port = name, published.Published
			}
		}
	}
	if !advertises {
		return "", ""
	}
	return service, port
}

// keepsPorts reports whether the nodes of the copy reach each other through the host.
func (p *privateCopy) keepsPorts() bool {
	_, port := p.keptPort()
	return port != ""
}

// refuseBeside returns an error if the project runs, and its copy could act on its containers.
func (c command) refuseBeside(ctx context.Context, p *privateCopy) error {
	why := p.rivalry()
	if why == "" {
		return nil
	}
	running, err := c.running(ctx)
	if err != nil || running == "" {
		return err
	}
	return fmt.Errorf("compose: %w: %s, so a copy would use the containers of the project %s; stop this project first",
		control.ErrOption, why, running)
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
	projects, err := docker.Projects(ctx)
	if err != nil || len(projects) == 0 {
		return err == nil
	}
	runs, err := docker.Runs(ctx)
	for _, run := range runs {
		projects = slices.DeleteFunc(projects, func(name string) bool { return name == docker.ProjectName(run) })
	}
	return err == nil && len(projects) == 0
}
