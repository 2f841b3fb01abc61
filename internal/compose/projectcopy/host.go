package projectcopy

import (
	"cmp"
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
)

// This file keeps a copy away from the servers on the user's machine, such as the database of a development setup.

// hostNames are the names under which Docker Desktop, Podman, Lima, Rancher Desktop and OrbStack let containers reach the host.
var hostNames = []string{
	"host.docker.internal", "gateway.docker.internal", "kubernetes.docker.internal",
	"docker.for.mac.localhost", "docker.for.mac.host.internal", "docker.for.win.localhost", "docker.for.win.host.internal",
	"host.containers.internal", "host.lima.internal", "host.rancher-desktop.internal", "host.orb.internal",
}

// gateways lead to the host from Docker's default bridge, from Docker Desktop, and from rootless Docker.
var gateways = []string{"host-gateway", "172.17.0.1", "192.168.65.2", "192.168.65.254", "10.0.2.2"}

// hostWord matches a host name or an IPv4 address. A subnet is no destination, so the word includes a usual prefix length.
var hostWord = regexp.MustCompile(`[\d.]+/(1[6-9]|2\d|3[0-2])\b|[a-z\d]([a-z\d.-]*[a-z\d])?`)

// hostAndPort matches a host name or an IPv4 address with a port.
var hostAndPort = regexp.MustCompile(`([a-z\d][a-z\d.-]*):(\d+)\b`)

// RefuseHostAccess returns an error if the settings of a service name the host, unless the project allows this. A copy that keeps the
// published ports reaches its own nodes through the host, so it is refused only for another port.
func RefuseHostAccess(project *types.Project, keepsPorts bool) error {
	addresses := slices.Concat(gateways, ownAddresses(project))

	var refused []string
	var example string
	for _, name := range project.ServiceNames() {
		config := project.Services[name]
		if slices.Contains(AllowedServices(project), name) {
			continue
		}

		forbidden := slices.Concat(HiddenHosts(project, config), aliasesOf(addresses, config), addresses)
		for _, s := range settingsOf(project, config) {
			text := strings.ToLower(s.text)
			words := hostWord.FindAllString(text, -1)
			if keepsPorts {
				words = hostsWithForeignPort(project, text)
			}

			i := slices.IndexFunc(words, func(word string) bool { return slices.Contains(forbidden, word) })
			if i >= 0 {
				example = cmp.Or(example, fmt.Sprintf("%s reaches your machine through %s in %s", name, words[i], s.field))
				refused = append(refused, name)
				break
			}
		}
	}
	if len(refused) == 0 {
		return refuseUnfiltered(project)
	}

	return hostRefusal(project, example+", so the test could change your own data", refused)
}

func hostRefusal(project *types.Project, why string, services []string) error {
	return fmt.Errorf("%s; make that server a service of the project or, if the copy may use it, add this to x-raftlab: %s",
		why, lineThatAllows(project, services))
}

func lineThatAllows(project *types.Project, services []string) string {
	return xraftlab.HostAccess + ": " + strings.Join(slices.Concat(AllowedServices(project), services), ",")
}

// refuseUnfiltered returns an error if the HostGuard cannot block a service that has no access to the host.
func refuseUnfiltered(project *types.Project) error {
	var refused []string
	var example string
	for _, name := range sets.Except(project.ServiceNames(), AllowedServices(project)) {
		starts := new(project.Services[name]).GetScale() > 0
		if network := unfilteredNetwork(project, name); starts && network != "" {
			example = cmp.Or(example, name+" uses "+network)
			refused = append(refused, name)
		}
	}
	if len(refused) == 0 {
		return nil
	}

	return fmt.Errorf("%s, where the lab can't block its connections to your machine; "+
		"remove its network_mode or, if the copy may use your machine's servers, add this to x-raftlab: %s", example, lineThatAllows(project, refused))
}

// unfilteredNetwork names the network of a service if the HostGuard, which matches the copy's bridges and source addresses, cannot tell
// its packets from permitted ones. Otherwise it returns an empty string.
func unfilteredNetwork(project *types.Project, name string) string {
	for range project.Services { // a cycle of services must end too
		mode := project.Services[name].NetworkMode
		if mode == "bridge" || mode == "default" {
			return "Docker's shared bridge"
		}

		owner, isShared := strings.CutPrefix(mode, types.ServicePrefix)
		if !isShared {
			owner = ServiceNamed(project, mode)
		}
		if owner == "" {
			break
		}
		if slices.Contains(AllowedServices(project), owner) {
			return "the network of " + owner
		}
		name = owner
	}
	return ""
}

// HostGuard returns the packet filter for what RefuseHostAccess cannot see, such as a LAN name or an address in a file.
func HostGuard(project *types.Project, keepsPorts bool) (guard containers.HostGuard) {
	for _, text := range slices.Concat(gateways, ownAddresses(project)) {
		if address, err := netip.ParseAddr(text); err == nil {
			guard.Hosts = append(guard.Hosts, address)
		}
	}

	for _, text := range publishedPorts(project) {
		if port, err := strconv.ParseUint(text, 10, 16); err == nil && keepsPorts {
			guard.Ports = append(guard.Ports, uint16(port))
		}
	}
	return guard
}

// NeedsGuard reports whether one of the copy's services has a network of its own, but no access to the host.
func NeedsGuard(project *types.Project, services []string) bool {
	return slices.ContainsFunc(sets.Except(services, AllowedServices(project)), func(name string) bool {
		mode := project.Services[name].NetworkMode
		isShared := strings.HasPrefix(mode, types.ServicePrefix) || ServiceNamed(project, mode) != ""
		return mode != "none" && !isShared
	})
}

// RefuseUnguarded returns the error for a copy whose HostGuard cannot be installed. Its line allows all of the copy's services, and the
// spare nodes, which only a later run may start.
func RefuseUnguarded(project *types.Project, services []string) error {
	for name, config := range project.DisabledServices {
		if slices.Contains(config.Profiles, containers.SpareProfile) {
			services = sets.Union(services, []string{name})
		}
	}

	return fmt.Errorf("the lab can't block the copy's connections to your machine, because its packet filter needs Docker (not Podman), "+
		"bridge networks and nftables; if the copy may use your machine's servers, add this to x-raftlab: %s",
		lineThatAllows(project, sets.Except(services, AllowedServices(project))))
}

// RefuseBlocked returns an error if the HostGuard has blocked a service, because the copy then does not behave like the project. The name
// of a service may be empty.
func RefuseBlocked(project *types.Project, destinations map[string]netip.AddrPort) error {
	var attempts, services []string
	for _, name := range slices.Sorted(maps.Keys(destinations)) {
		attempts = append(attempts, fmt.Sprintf("%s to %v", cmp.Or(name, "a container"), destinations[name]))
		services = append(services, cmp.Or(name, "SERVICE"))
	}
	if len(attempts) == 0 {
		return nil
	}
	return hostRefusal(project, "the lab blocked a connection to your machine (from "+strings.Join(attempts, ", from ")+") to protect your data", services)
}

func publishedPorts(project *types.Project) (published []string) {
	for _, config := range project.AllServices() {
		for _, port := range config.Ports {
			published = append(published, port.Published)
		}
	}
	return published
}

// aliasesOf returns the names that extra_hosts gives to some addresses.
func aliasesOf(addresses []string, config types.ServiceConfig) (names []string) {
	for name, own := range config.ExtraHosts {
		if len(sets.Intersect(own, addresses)) > 0 {
			names = append(names, strings.ToLower(name))
		}
	}
	return names
}

// hostsWithForeignPort returns the hosts that a text names with a port which no service publishes.
func hostsWithForeignPort(project *types.Project, text string) (hosts []string) {
	published := publishedPorts(project)
	for _, match := range hostAndPort.FindAllStringSubmatch(text, -1) {
		if !slices.Contains(published, match[2]) {
			hosts = append(hosts, match[1])
		}
	}
	return hosts
}

// HiddenHosts returns the names of the host that must not resolve to it in the copy of a service. Its image or its files may contain
// them, where RefuseHostAccess cannot look. A name to which the project gives its own meaning is none of them.
func HiddenHosts(project *types.Project, config types.ServiceConfig) []string {
	if slices.Contains(AllowedServices(project), config.Name) {
		return nil
	}

	taken := slices.Collect(maps.Keys(config.ExtraHosts))
	for _, other := range project.Services {
		for _, network := range other.Networks {
			if network != nil {
				taken = append(taken, network.Aliases...)
			}
		}
	}
	return sets.Except(hostNames, taken)
}

// AllowedServices returns the services that may reach the host. Their field of x-raftlab is a list or a text with commas.
func AllowedServices(project *types.Project) []string {
	section, _ := project.Extensions["x-raftlab"].(map[string]any)
	value, isSet := section[xraftlab.HostAccess]
	if !isSet || value == nil {
		return nil
	}
	return strings.FieldsFunc(fmt.Sprint(value), func(r rune) bool { return strings.ContainsRune("[], ", r) })
}

// ownAddresses returns the addresses of this machine. It leaves out loopback, which is the container itself, and the gateways of
// the project's own subnets.
func ownAddresses(project *types.Project) (own []string) {
	isOfProject := func(ip net.IP) bool {
		for _, network := range project.Networks {
			for _, pool := range network.Ipam.Config {
				_, subnet, err := net.ParseCIDR(pool.Subnet)
				if err == nil && subnet.Contains(ip) {
					return true
				}
			}
		}
		return false
	}

	addresses, _ := net.InterfaceAddrs() // the usual gateways remain
	for _, address := range addresses {
		n, ok := address.(*net.IPNet)
		if ok && !n.IP.IsLoopback() && !isOfProject(n.IP) {
			own = append(own, n.IP.String())
		}
	}
	return own
}

// serviceSetting is a text from which a service can learn an address.
type serviceSetting struct{ field, text string }

func settingsOf(project *types.Project, config types.ServiceConfig) (all []serviceSetting) {
	add := func(field string, texts ...string) {
		all = append(all, serviceSetting{field, strings.Join(texts, " ")})
	}

	environment := config.Environment.ToMapping()
	for _, name := range slices.Sorted(maps.Keys(environment)) {
		if !strings.EqualFold(name, "no_proxy") { // it lists hosts, but leads to none
			add("the environment variable "+name, environment[name])
		}
	}
	add("its command", slices.Concat(config.Entrypoint, config.Command)...)
	for _, name := range slices.Sorted(maps.Keys(config.ExtraHosts)) {
		add("extra_hosts", config.ExtraHosts[name]...)
	}
	for _, file := range config.Configs {
		add("the config "+file.Source, project.Configs[file.Source].Content)
	}
	return all
}
