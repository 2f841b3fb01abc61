package projectcopy

import (
	"fmt"
	"maps"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"raftlab/internal/backend/containers"
	"raftlab/internal/compose/xraftlab"
	"raftlab/internal/sets"
	"raftlab/internal/text/suggest"
)

// This file decides which services of a copy may reach servers outside it, such as the database of a development setup.

// HostAccess has the services that may reach the user's machine, and whatever that reaches.
type HostAccess struct {
	project *types.Project
	allowed []string
}

// ReadHostAccess reads the field of x-raftlab, which is a list or a text with commas. It refuses a value that doesn't name services, and a
// project in which the guard could not tell a service from an allowed one.
func ReadHostAccess(project *types.Project) (HostAccess, error) {
	section, _ := project.Extensions["x-raftlab"].(map[string]any)
	items, isList := section[xraftlab.HostAccess].([]any)
	if !isList && section[xraftlab.HostAccess] != nil {
		items = []any{section[xraftlab.HostAccess]}
	}

	h := HostAccess{project: project}
	services := slices.Sorted(maps.Keys(project.AllServices()))
	for _, item := range items {
		text, isText := item.(string)
		if !isText {
			return h, fmt.Errorf("x-raftlab: %s must name services, such as api,worker, but it has %v", xraftlab.HostAccess, item)
		}
		for name := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == ',' || r == ' ' }) {
			if !slices.Contains(services, name) {
				return h, fmt.Errorf("x-raftlab: %s names the service %q, which is not in the project; %s",
					xraftlab.HostAccess, name, suggest.Hint(name, services, ""))
			}
			h.allowed = append(h.allowed, name)
		}
	}
	return h, h.refuseShared()
}

// refuseShared returns an error if a service without access uses the network of one with access.
func (h HostAccess) refuseShared() error {
	refused := slices.DeleteFunc(sets.Except(h.project.ServiceNames(), h.allowed), func(name string) bool {
		starts := new(h.project.Services[name]).GetScale() > 0
		return !starts || !slices.Contains(h.allowed, networkOwner(h.project, name))
	})
	if len(refused) == 0 {
		return nil
	}
	return fmt.Errorf("%s uses the network of %s, where the lab can't block its connections to your machine; "+
		"remove its network_mode or, if the copy may use your machine's servers, add this to x-raftlab: %s",
		refused[0], networkOwner(h.project, refused[0]), h.lineThatAllows(refused))
}

// networkOwner returns the service in whose network namespace a service runs, which is usually the service itself.
func networkOwner(project *types.Project, name string) string {
	for range project.Services { // a cycle of services must end too
		mode := project.Services[name].NetworkMode
		owner, isShared := strings.CutPrefix(mode, types.ServicePrefix)
		if !isShared {
			owner = ServiceNamed(project, mode)
		}
		if owner == "" {
			break
		}
		name = owner
	}
	return name
}

// GuardedAs returns the name under which the guard blocks a service's connections. It is false for one that has access, or no network.
func (h HostAccess) GuardedAs(service string) (_ string, isGuarded bool) {
	owner := networkOwner(h.project, service)
	return owner, !slices.Contains(h.allowed, owner) && h.project.Services[owner].NetworkMode != "none"
}

// lineThatAllows also names the services that share a network with one of `services`, which refuseShared would otherwise ask for next.
func (h HostAccess) lineThatAllows(services []string) string {
	all := slices.Clone(h.allowed)
	for _, name := range slices.Sorted(maps.Keys(h.project.AllServices())) {
		isNeeded := slices.Contains(services, name) || slices.Contains(services, networkOwner(h.project, name))
		if isNeeded && !slices.Contains(all, name) {
			all = append(all, name)
		}
	}
	return xraftlab.HostAccess + ": " + strings.Join(all, ",")
}

// RefuseUnguarded returns the error for a copy whose guard doesn't work. Its line allows all of the copy's services, and the spare nodes,
// which only a later run may start.
func (h HostAccess) RefuseUnguarded(why string) error {
	services := h.project.ServiceNames()
	for name, config := range h.project.DisabledServices {
		if slices.Contains(config.Profiles, containers.SpareProfile) {
			services = append(services, name)
		}
	}
	return fmt.Errorf("the lab can't block the connections that leave the copy (%s); "+
		"if the copy may use your machine's servers and the internet, add this to x-raftlab: %s", why, h.lineThatAllows(services))
}

// RefuseBlocked returns an error if the guard has blocked a service, because the copy then doesn't behave like the project.
func (h HostAccess) RefuseBlocked(all []containers.Blocked) error {
	var attempts, services []string
	for _, b := range all {
		if slices.Contains(services, b.Service) {
			continue
		}
		to := b.Host
		if b.Port != 0 {
			to = net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
		}
		attempts = append(attempts, b.Service+" to "+to)
		services = append(services, b.Service)
	}
	if len(attempts) == 0 {
		return nil
	}

	return fmt.Errorf("the lab blocked a connection that leaves the private copy (from %s) to protect your data; "+
		"make that server a service of the project or, if the copy may use it, add this to x-raftlab: %s",
		strings.Join(attempts, ", from "), h.lineThatAllows(services))
}

// Guard returns the rules that follow from a project. A copy that keeps the published ports reaches its own nodes through this machine.
func Guard(project *types.Project, keepsPorts bool) (guard containers.Guard) {
	for _, config := range project.AllServices() {
		guard.Names = append(guard.Names, hostNamesOf(config)...)
		guard.Generated = append(guard.Generated, replicaNames(project, config))
	}

	for _, config := range project.Services { // at the port of a service that doesn't start, one of the user's servers may listen
		for _, port := range config.Ports {
			published, err := strconv.ParseUint(port.Published, 10, 16)
			if err == nil && keepsPorts {
				guard.Ports = append(guard.Ports, uint16(published))
			}
		}
	}

	own, _ := net.InterfaceAddrs() // the gateways remain
	for _, address := range own {
		if prefix, err := netip.ParsePrefix(address.String()); err == nil && keepsPorts {
			guard.Hosts = append(guard.Hosts, prefix.Addr())
		}
	}
	return guard
}

// replicaNames matches the names that the containers of a service have in the user's project. docker-compose 1 joins them with underscores.
func replicaNames(project *types.Project, config types.ServiceConfig) string {
	return regexp.QuoteMeta(project.Name) + "[-_]" + regexp.QuoteMeta(strings.ToLower(config.Name)) + `[-_]\d+`
}

// hostNamesOf returns the names that a service gives to itself, and to the services to which it links.
func hostNamesOf(config types.ServiceConfig) []string {
	names := []string{config.Name, config.ContainerName, config.Hostname, config.Hostname + "." + config.DomainName}
	for _, network := range config.Networks {
		if network != nil {
			names = append(names, network.Aliases...)
		}
	}
	for _, link := range config.Links {
		_, alias, _ := strings.Cut(link, ":")
		names = append(names, alias)
	}

	for i, name := range names {
		names[i] = strings.ToLower(strings.Trim(name, "."))
	}
	return slices.DeleteFunc(names, func(name string) bool { return name == "" })
}
