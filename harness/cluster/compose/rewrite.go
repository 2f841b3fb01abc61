package compose

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"go.yaml.in/yaml/v3"

	"raftlab/internal/backend/containers"
	"raftlab/internal/compose/composefile"
	"raftlab/internal/compose/projectcopy"
)

// object is a mapping of a compose file.
type object = map[string]any

// rewrite returns the compose file of the copy, and writes the Dockerfiles that it names.
func (p *privateCopy) rewrite(config string) ([]byte, error) {
	var file object
	if err := yaml.Unmarshal([]byte(config), &file); err != nil {
		return nil, err
	}
	maps.DeleteFunc(file, func(name string, _ any) bool { return name == "name" || strings.HasPrefix(name, "x-") })

	networks := inner(file, "networks")
	for name := range networks {
		n := inner(networks, name)
		// A network with another driver, such as macvlan, leads to other machines.
		maps.DeleteFunc(n, func(field string, _ any) bool {
			return slices.Contains([]string{"name", "external", "driver", "driver_opts"}, field) ||
				field == "ipam" && projectcopy.IsForeign(p.project.Networks[name])
		})
	}

	volumes := inner(file, "volumes")
	kept := p.keptVolumes()
	for name := range volumes {
		if slices.Contains(kept, name) {
			continue
		}
		volumes[name] = object{}
		if options := p.project.Volumes[name].DriverOpts; options["type"] == "tmpfs" {
			volumes[name] = object{"driver_opts": options}
		}
	}
	for _, name := range p.volumes {
		volumes[name] = object{}
	}

	services := inner(file, "services")
	maps.DeleteFunc(services, p.lacks)
	for _, name := range slices.Sorted(maps.Keys(services)) {
		service := inner(services, name)
		p.rewriteService(service, p.project.Services[name])
		if err := p.keepImages(service, p.project.Services[name]); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	}
	return yaml.Marshal(file)
}

// lacks reports whether a service is of another profile, or is left out.
func (p *privateCopy) lacks(service string, _ any) bool {
	_, has := p.project.Services[service]
	return !has
}

// inner returns the mapping in a field. It adds an empty one if there is none.
func inner(outer object, field string) object {
	found, ok := outer[field].(object)
	if !ok {
		found = object{}
		outer[field] = found
	}
	return found
}

// literal keeps compose from taking a text for a variable.
func literal(text string) string { return strings.ReplaceAll(text, "$", "$$") }

func (p *privateCopy) rewriteService(s object, config types.ServiceConfig) {
	// Other drivers of logging hide the log.
	for _, field := range []string{"container_name", "profiles", "logging", "external_links", "volumes", "volume_driver"} {
		delete(s, field)
	}
	if dependencies, has := s["depends_on"].(object); has { // an absent service is one with `required: false`
		maps.DeleteFunc(dependencies, p.lacks)
	}
	dropRights(s, config)
	p.joinCopies(s, config)
	p.rewriteNetworks(s, config)

	labels := object{}
	for name, value := range config.Labels {
		labels[name] = literal(value)
	}
	if !p.isCluster() {
		p.addLabels(labels, config)
	}
	s["labels"] = labels

	if _, kept := p.keptPort(); kept == "" && len(config.Ports) > 0 {
		s["ports"] = p.freePorts(config)
	}

	var mounts []any
	for _, m := range p.mountsOf(config) {
		mounts = append(mounts, p.mount(m))
	}
	if config.ReadOnly && !p.isCluster() {
		mounts = append(mounts, object{"type": types.VolumeTypeVolume, "target": containers.SpareDir})
	}
	if len(mounts) > 0 {
		s["volumes"] = mounts
	}
}

// addLabels tells the tests of an application what only the compose file knows about a service.
func (p *privateCopy) addLabels(labels object, config types.ServiceConfig) {
	if composefile.LooksLikeJob(p.project, config) {
		labels[containers.OnceLabel] = "true"
	}
	if len(config.Expose) > 0 {
		labels[containers.DeclaredLabel] = strings.Join(config.Expose, " ")
	}
	if p.isMovable(config) {
		labels[containers.MovableLabel] = "true"
	}
}

// freePorts returns the field `ports` with which the engine chooses the ports of the machine.
func (p *privateCopy) freePorts(config types.ServiceConfig) []string {
	var ports []string
	for _, port := range config.Ports {
		text := fmt.Sprintf("%d/%s", port.Target, cmp.Or(port.Protocol, "tcp"))
		if p.local {
			text = "127.0.0.1::" + text
		}
		ports = append(ports, text)
	}
	return slices.Compact(slices.Sorted(slices.Values(ports)))
}

// isMovable reports whether a service has addresses of its own, none of which the copy takes from the compose file.
func (p *privateCopy) isMovable(config types.ServiceConfig) bool {
	for name, settings := range config.Networks {
		if settings != nil && settings.Ipv4Address != "" && !projectcopy.IsForeign(p.project.Networks[name]) {
			return false
		}
	}
	return config.NetworkMode == ""
}

func (p *privateCopy) rewriteNetworks(s object, config types.ServiceConfig) {
	for name, settings := range config.Networks {
		if settings != nil && projectcopy.IsForeign(p.project.Networks[name]) {
			joined := inner(inner(s, "networks"), name)
			delete(joined, "ipv4_address")
			delete(joined, "ipv6_address")
		}
	}
	if config.NetworkMode != "" {
		return
	}

	for name := range config.Networks {
		aliases := projectcopy.ServiceNames(p.project, config, name)
		if config.GetScale() == 1 { // otherwise, see Cluster.settle
			aliases = append(aliases, projectcopy.ReplicaNames(p.project, config, name, 1)...)
		}

		joined := inner(inner(s, "networks"), name)
		written, _ := joined["aliases"].([]any) // may have the name of the copy in place of ${COMPOSE_PROJECT_NAME}
		for _, alias := range aliases {
			if alias != config.Name && !slices.Contains(written, any(literal(alias))) {
				written = append(written, literal(alias))
			}
		}
		joined["aliases"] = written
	}
}

// namespaces returns the fields with which a service can join a namespace of the machine or of another container.
func namespaces(config types.ServiceConfig) map[string]string {
	return map[string]string{"network_mode": config.NetworkMode, "pid": config.Pid, "ipc": config.Ipc, "uts": config.Uts}
}

// ownNamespaces returns a limit for each namespace of the machine that a service does not get.
func ownNamespaces(project *types.Project) (limits []string) {
	for name, config := range project.Services {
		for field, value := range namespaces(config) {
			if value == "host" {
				limits = append(limits, fmt.Sprintf("the copy of %s ran without `%s: host`", name, field))
			}
		}
	}
	slices.Sort(limits)
	return limits
}

// joinCopies lets a service share the namespaces and the volumes of a container of the copy, where it names one of the project. In place
// of a namespace of the machine, it gets its own.
func (p *privateCopy) joinCopies(s object, config types.ServiceConfig) {
	for field, value := range namespaces(config) {
		if other := projectcopy.ServiceNamed(p.project, value); other != "" {
			s[field] = types.ServicePrefix + other
		} else if value == "host" {
			delete(s, field)
		}
	}

	var sources []string
	for _, from := range config.VolumesFrom {
		container, mode := projectcopy.WithoutMode(from)
		if other := projectcopy.ServiceNamed(p.project, container); other != "" {
			from = other + mode
		}
		sources = append(sources, strings.TrimPrefix(from, types.ServicePrefix))
	}
	if len(sources) > 0 {
		s["volumes_from"] = sources
	}
}
