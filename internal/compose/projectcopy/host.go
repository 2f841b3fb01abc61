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
	"unicode"

	"github.com/compose-spec/compose-go/v2/types"

	"raftlab/internal/backend/containers"
	"raftlab/internal/backend/egress"
	"raftlab/internal/compose/xraftlab"
	"raftlab/internal/sets"
	"raftlab/internal/text/suggest"
)

// This file reads which servers outside a copy its services may reach, such as the database of a development setup.

// HostAccess is what a project declares about the user's machine, and whatever that reaches.
type HostAccess struct {
	project  *types.Project
	declared egress.Access
}

// addressPattern matches an IPv4 address in which stars may replace digits, such as 10.0.0.*.
var addressPattern = regexp.MustCompile(`^[*.]*\d[\d*.]*$`)

// ReadHostAccess reads the two fields of x-raftlab. It refuses a value that names neither services nor destinations, and a project in which
// the guard could not tell a service from an allowed one.
func ReadHostAccess(project *types.Project) (HostAccess, error) {
	h := HostAccess{project: project}
	allowed, err := wordsOf(project, xraftlab.HostAccess, "services or destinations, such as api,db.example:5432")
	if err != nil {
		return h, err
	}
	optional, err := wordsOf(project, xraftlab.OptionalDestinations, "destinations, such as collector.example:4317")
	if err != nil {
		return h, err
	}

	services := slices.Sorted(maps.Keys(project.AllServices()))
	for _, word := range allowed {
		_, _, noPort := net.SplitHostPort(word)
		to, invalid := egress.ParseDestination(word)
		switch {
		case slices.Contains(services, word):
			h.declared.Services = append(h.declared.Services, word)
		case noPort != nil && !strings.Contains(word, "://"):
			return h, fmt.Errorf("x-raftlab: %s names the service %q, which is not in the project (a destination needs a port); %s",
				xraftlab.HostAccess, word, suggest.Hint(word, services, ""))
		case invalid != nil:
			return h, fmt.Errorf("x-raftlab: %s: %w", xraftlab.HostAccess, invalid)
		case strings.Contains(to.Host, "*") && addressPattern.MatchString(to.Host): // the guard opens only whole addresses
			return h, fmt.Errorf("x-raftlab: %s: %q would allow nothing, because * only matches names; list each address", xraftlab.HostAccess, word)
		default:
			h.declared.Allowed = append(h.declared.Allowed, to)
		}
	}

	for _, word := range optional {
		to, err := egress.ParseDestination(word)
		if err != nil {
			return h, fmt.Errorf("x-raftlab: %s: %w", xraftlab.OptionalDestinations, err)
		}
		h.declared.Optional = append(h.declared.Optional, to)
	}
	return h, h.refuseShared()
}

// wordsOf reads a field of x-raftlab that is a list, or a text with commas.
func wordsOf(project *types.Project, field, wanted string) (words []string, _ error) {
	section, _ := project.Extensions["x-raftlab"].(map[string]any)
	items, isList := section[field].([]any)
	if !isList && section[field] != nil {
		items = []any{section[field]}
	}

	for _, item := range items {
		text, isText := item.(string)
		if !isText {
			return nil, fmt.Errorf("x-raftlab: %s must name %s, but it has %v", field, wanted, item)
		}
		words = append(words, strings.FieldsFunc(text, func(r rune) bool { return r == ',' || unicode.IsSpace(r) })...)
	}
	return words, nil
}

// Rules returns what both backends need to tell an undeclared connection.
func (h HostAccess) Rules() egress.Rules {
	return egress.Rules{Access: h.declared, OwnNames: ownNames(h.project)}
}

// refuseShared returns an error if a service without access uses the network of one with access.
func (h HostAccess) refuseShared() error {
	refused := slices.DeleteFunc(sets.Except(h.project.ServiceNames(), h.declared.Services), func(name string) bool {
		starts := new(h.project.Services[name]).GetScale() > 0
		return !starts || !slices.Contains(h.declared.Services, networkOwner(h.project, name))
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

// IsGuarded is false for a service that may reach anything, or has no network.
func (h HostAccess) IsGuarded(service string) bool {
	owner := networkOwner(h.project, service)
	return !slices.Contains(h.declared.Services, owner) && h.project.Services[owner].NetworkMode != "none"
}

// lineThatAllows also names the services that share a network with one of `services`, which refuseShared would otherwise ask for next.
func (h HostAccess) lineThatAllows(services []string) string {
	all := slices.Clone(h.declared.Services)
	for _, name := range slices.Sorted(maps.Keys(h.project.AllServices())) {
		isNeeded := slices.Contains(services, name) || slices.Contains(services, networkOwner(h.project, name))
		if isNeeded && !slices.Contains(all, name) {
			all = append(all, name)
		}
	}
	return egress.Access{Services: all, Allowed: h.declared.Allowed}.AllowedLine()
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

// Guard returns the rules for containers. A copy that keeps the published ports reaches its own nodes through this machine.
func (h HostAccess) Guard(keepsPorts bool) containers.Guard {
	guard := containers.Guard{Rules: h.Rules()}
	guard.Unguarded = slices.DeleteFunc(h.project.ServiceNames(), h.IsGuarded)

	for _, config := range h.project.Services { // at the port of a service that doesn't start, one of the user's servers may listen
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
