package compose

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"raftlab/harness"
)

// This file keeps the services of a copy away from what is not a part of it.

// serviceNamed returns the service that a text such as container:NAME refers to, or an empty string.
func (p *privateCopy) serviceNamed(text string) string {
	container, named := strings.CutPrefix(text, types.ContainerPrefix)
	for _, name := range p.project.ServiceNames() {
		if named && container != "" && p.project.Services[name].ContainerName == container {
			return name
		}
	}
	return ""
}

// joinCopies lets a service share the network and the volumes of a container of the copy, where it names one of the project.
func (p *privateCopy) joinCopies(s object, config types.ServiceConfig) {
	if other := p.serviceNamed(config.NetworkMode); other != "" {
		s["network_mode"] = types.ServicePrefix + other
	}
	var sources []string
	for _, from := range config.VolumesFrom {
		container, mode := withoutMode(from)
		if other := p.serviceNamed(container); other != "" {
			from = other + mode
		}
		sources = append(sources, strings.TrimPrefix(from, types.ServicePrefix))
	}
	if len(sources) > 0 {
		s["volumes_from"] = sources
	}
}

// withoutMode divides an element of volumes_from.
func withoutMode(from string) (source, mode string) {
	source = strings.TrimSuffix(strings.TrimSuffix(from, ":ro"), ":rw")
	return source, from[len(source):]
}

// reachesOut says how a service could change what is not a part of the copy, and what the user can do. Both are empty if it cannot.
func (p *privateCopy) reachesOut(config types.ServiceConfig) (how, advice string) {
	foreign := func(from string) bool {
		container, _ := withoutMode(from)
		return strings.HasPrefix(from, types.ContainerPrefix) && p.serviceNamed(container) == ""
	}
	const profile = "give the service a profile, which leaves it out"
	switch mode := config.NetworkMode; {
	case mode == "host":
		return "uses the network of the host", "remove network_mode, and reach the other services by their names"
	case foreign(mode):
		return "uses the network of a container outside the project", "write network_mode: service:NAME"
	case !strings.Contains(mode, ":") && !slices.Contains([]string{"", "none", "bridge", "default"}, mode):
		return "joins the network " + mode + " by its network_mode", "name this network in the field networks"
	case slices.ContainsFunc(config.VolumesFrom, foreign):
		return "uses the volumes of a container outside the project", "name a service in volumes_from"
	case config.UseAPISocket:
		return "uses the socket of the engine", profile
	}
	for _, m := range config.Volumes { // :ro does not protect a socket, so it is only the promise of the user
		if m.Type == types.VolumeTypeBind && !m.ReadOnly && isSocket(m.Source) {
			return "mounts the socket " + m.Source, "add :ro if it only reads, as Traefik does, or " + profile
		}
	}
	return "", ""
}

// engineReader returns a service that stays in the copy although it has the socket of the engine, or an empty string. Such a service, as
// Traefik or Ofelia, finds containers by their labels, and so cannot tell the copy from the project or from another copy.
func engineReader(project *types.Project) string {
	for _, name := range project.ServiceNames() {
		for _, m := range project.Services[name].Volumes {
			if m.ReadOnly && slices.Contains([]string{"docker.sock", "podman.sock"}, filepath.Base(m.Source)) {
				return name
			}
		}
	}
	return ""
}

// refuseBeside returns an error if the project runs, and a service of its copy could act on its containers.
func (c command) refuseBeside(ctx context.Context, project *types.Project) error {
	reader := engineReader(project)
	if reader == "" {
		return nil
	}
	running, err := c.running(ctx)
	if err != nil || running == "" {
		return err
	}
	return fmt.Errorf("%s: %w: it has the socket of the engine, so its copy would use the containers of the project %s; stop this project first",
		reader, harness.ErrOption, running)
}

// isSocket also trusts the name, because the socket may exist only on the machine of the engine.
func isSocket(path string) bool {
	info, err := os.Stat(path)
	return strings.HasSuffix(path, ".sock") || err == nil && info.Mode()&fs.ModeSocket != 0
}

// needed reports whether another service depends on this one. The loader of compose also counts links, network_mode and volumes_from.
func (p *privateCopy) needed(name string) bool {
	for _, other := range p.project.Services {
		_, needs := other.DependsOn[name]
		named := func(from string) bool {
			container, _ := withoutMode(from)
			return p.serviceNamed(container) == name
		}
		if needs || named(other.NetworkMode) || slices.ContainsFunc(other.VolumesFrom, named) {
			return true
		}
	}
	return false
}

// leaveOutTools removes the services that reach out of the copy, such as a monitor or an updater. The verdict names them. It refuses a
// service without which the test would mean little: one that the project builds, or that another one needs.
func (p *privateCopy) leaveOutTools() error {
	for _, name := range p.project.ServiceNames() {
		config := p.project.Services[name]
		how, advice := p.reachesOut(config)
		switch {
		case how == "":
		case p.ownImage(config) != "" || p.needed(name) || len(p.project.Services) == 1:
			return fmt.Errorf("%s: %w: it %s, so the test could change your other programs and their data; %s", name, harness.ErrOption,
				how, advice)
		default:
			p.project = p.project.WithServicesDisabled(name)
			p.limits = append(p.limits, fmt.Sprintf("%s was left out, because it %s", name, how))
		}
	}
	return nil
}
