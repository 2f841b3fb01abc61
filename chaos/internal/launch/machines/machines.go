// Package machines turns the services of a compose project into machines for virtual time. A machine runs the image of its service, or
// a Go program without the image.
//
// Nothing in a project is dropped silently. Each field of a service is honoured, or becomes an obstacle or a limit. The table in fields.go
// decides which.
//
//   - An obstacle is a reason why virtual time can't run the project. It refuses the run.
//   - A limit is a difference from containers that the run goes on with. The verdict lists it.
//   - A twin is an extra machine with the image of a service, in which the load or an invariant runs.
//
// Start with [Read]. Its reader collects the obstacles and limits, and a node is one service while it is being read. The methods of a node
// change only that node, the reader, and the machine that they are given.
package machines

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/compose-spec/compose-go/v2/types"

	"raftlab/chaos/internal/launch/dockerfile"
	"raftlab/chaos/internal/launch/images"
	"raftlab/internal/backend/containers"
	"raftlab/internal/backend/egress"
	"raftlab/internal/compose/composefile"
	"raftlab/internal/compose/projectcopy"
	"raftlab/internal/virtual/machine"
)

// Options say what the lab knows beyond the project.
type Options struct {
	Nodes []string // names of services
	// OnlyNodes leaves out the other services.
	OnlyNodes bool
	// Application says that the nodes need no port. Loads has its services with a load, and Executes those in which other commands run.
	Application     bool
	Loads, Executes []string
	// Provided has, by service, the files of the folder Dir that its commands name. They appear in its working directory.
	Provided map[string][]string
	Dir      string
	// Go returns the package of a service, and the names under which a command may start it. The first is used if the project names none.
	// Without a package, the service runs from its image.
	Go func(service string) (pkg string, programs []string)
	// Images has the images that Result.Imaged names. Without them, Read returns only what the compose file shows.
	Images map[string]images.Image
	// Port returns the port for clients that the user has selected, or 0.
	Port func(node, service string) int
}

// Result is a project in virtual time.
type Result struct {
	Machines     []machine.Machine
	Twins        map[string]machine.Machine
	Subnet       netip.Prefix
	Egress       egress.Rules
	Imaged       []string // services whose images the run needs
	FromContexts []string // the files of this machine that Go programs get in place of their images
	LeftOut      []string // see Options.OnlyNodes
	Limits       []string // a sentence for each difference from containers
	Obstacles    []string // a sentence for each reason why virtual time cannot run the project; it begins with the services

	Tools []projectcopy.Omission // for the caller, which takes them out of the project
}

// Read returns the machines of a project, with all limits and all obstacles.
func Read(project *types.Project, o Options) Result {
	r := &reader{project: project, Options: o, obstacles: map[string][]string{}}
	result := Result{Twins: map[string]machine.Machine{}, Subnet: subnetOf(project)}
	var nodes []*node
	for _, name := range project.ServiceNames() {
		switch service := project.Services[name]; {
		case service.GetScale() == 0:
		case r.runs(name):
			n := &node{reader: r, ServiceConfig: service}
			n.pkg, n.Programs = o.Go(name)
			nodes = append(nodes, n)
		default:
			result.LeftOut = append(result.LeftOut, name)
		}
	}

	for _, n := range nodes {
		result.Machines = append(result.Machines, n.machines()...)
		result.FromContexts = append(result.FromContexts, n.image.Taken()...)
		hasLoad := slices.Contains(o.Loads, n.Name)
		if hasLoad || n.pkg == "" && slices.Contains(o.Executes, n.Name) { // only the run shows whether the service is a job
			result.Twins[n.Name] = n.twin()
		}
		if hasLoad || n.pkg == "" {
			result.Imaged = append(result.Imaged, n.Name)
		}
	}

	access, err := projectcopy.ReadHostAccess(project)
	if err != nil {
		result.Obstacles = append(result.Obstacles, err.Error())
	}
	result.Egress = access.Rules()

	r.compare(nodes)
	r.checkAddresses(result.Machines)
	if len(result.LeftOut) > 0 {
		r.limit("virtual time left out the services that aren't nodes: %s", strings.Join(result.LeftOut, ", "))
	}
	if len(r.ignored) > 0 {
		slices.Sort(r.ignored)
		r.limit("virtual time ignored these settings of the services: %s", strings.Join(slices.Compact(r.ignored), ", "))
	}

	result.Limits = r.limits
	for _, why := range slices.Sorted(maps.Keys(r.obstacles)) {
		result.Obstacles = append(result.Obstacles, strings.Join(r.obstacles[why], ", ")+": "+why)
	}
	if !slices.ContainsFunc(result.Machines, func(m machine.Machine) bool { return !m.Beside }) {
		result.Obstacles = append(result.Obstacles, "no service that is a node has a container with a port")
	}
	return result
}

type reader struct {
	Options
	project   *types.Project
	obstacles map[string][]string // the services that have each obstacle
	limits    []string
	ignored   []string // names of fields
}

func (r *reader) runs(service string) bool { return !r.OnlyNodes || slices.Contains(r.Nodes, service) }

func (r *reader) limit(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(r.limits, text) {
		r.limits = append(r.limits, text)
	}
}

// node is a service that runs.
type node struct {
	*reader
	types.ServiceConfig
	image *dockerfile.Image // empty if neither the image nor a Dockerfile is at hand

	// Only for a Go program.
	pkg      string
	Programs []string
	origin   string // names the image, or the context of its build
	recipe   string // the Dockerfile, the target and the arguments of its build
	program  string // the name that the command gives the program; empty if it gives none
}

func (n *node) refuse(format string, args ...any) {
	if why := fmt.Sprintf(format, args...); !slices.Contains(n.obstacles[why], n.Name) {
		n.obstacles[why] = append(n.obstacles[why], n.Name)
	}
}

// Containers returns the names that the containers of a service have as nodes, such as db-1 and db-2: see adoptAll in package docker.
func Containers(s types.ServiceConfig) (names []string) {
	if s.GetScale() == 1 {
		return []string{s.Name}
	}
	for i := range s.GetScale() {
		names = append(names, fmt.Sprintf("%s-%d", s.Name, i+1))
	}
	return names
}

func (n *node) machines() (all []machine.Machine) {
	n.checkFields()
	if n.pkg == "" {
		n.takeImage()
	} else {
		n.readImage()
	}
	if n.WorkingDir != "" && !path.IsAbs(n.WorkingDir) {
		n.refuse("working_dir %s must be an absolute path", n.WorkingDir)
	}

	for i, name := range Containers(n.ServiceConfig) {
		m := machine.Machine{
			Name: name, Service: n.Name, Hostname: n.Hostname, Aliases: n.aliases(i + 1), IP: n.address(), Hosts: n.extraHosts(),
			WorkDir: cmp.Or(n.WorkingDir, n.image.WorkDir), Env: n.variables(), Published: n.published(),
			Exposed: containers.TCPPorts(slices.Concat(n.Expose, n.image.Expose)), Declared: containers.TCPPorts(n.Expose),
			Once: composefile.LooksLikeJob(n.project, n.ServiceConfig),
		}
		for _, network := range slices.Sorted(maps.Keys(n.Networks)) {
			m.DNSNames = slices.Concat(m.DNSNames, projectcopy.ServiceNames(n.project, n.ServiceConfig, network),
				projectcopy.ReplicaNames(n.project, n.ServiceConfig, network, i+1))
		}
		n.setRole(&m)
		n.order(&m)
		if n.pkg == "" {
			n.contain(&m)
		} else {
			n.compile(&m)
		}
		all = append(all, m)
	}
	return all
}

// compile completes the machine of a Go program.
func (n *node) compile(m *machine.Machine) {
	m.HealthEvery = n.healthEvery()
	if n.Application { // its test expects that a service comes back
		m.Restart = n.restart()
	}
	n.commandLine(m)
	n.addFiles(m)
	n.checkProgram(*m)
	if slices.Contains(n.Executes, n.Name) {
		n.refuse("x-raftlab has a command for it, but a service in `go` runs without its image; remove it from `go`")
	}
}

// aliases returns the other names of a container in the network. Compose names a container PROJECT-SERVICE-NUMBER, and docker-compose 1
// has underscores there.
func (n *node) aliases(number int) (names []string) {
	if n.GetScale() > 1 {
		names = append(names, n.Name)
	}
	if n.ContainerName != "" {
		names = append(names, n.ContainerName)
	} else if own := []string{n.project.Name, n.Name, strconv.Itoa(number)}; n.GetScale() > 1 || n.mentioned(own) {
		names = append(names, strings.Join(own, "-"), strings.Join(own, "_"))
	}

	for _, name := range slices.Sorted(maps.Keys(n.Networks)) {
		if network := n.Networks[name]; network != nil {
			names = append(names, network.Aliases...)
		}
		if long := n.Name + "." + n.project.Networks[name].Name; n.mentioned([]string{long}) { // Docker's name server knows this name too
			names = append(names, long)
		}
	}

	for _, other := range n.project.ServiceNames() {
		for _, link := range n.project.Services[other].Links {
			if service, alias, has := strings.Cut(link, ":"); has && service == n.Name && !slices.Contains(names, alias) {
				names = append(names, alias)
			}
		}
	}
	return names
}

// mentioned reports whether a service uses the name of a container. Otherwise only the name server knows it: see Machine.DNSNames.
func (r *reader) mentioned(parts []string) bool {
	for _, s := range r.project.Services {
		text := strings.Join(slices.Concat(s.Entrypoint, s.Command, s.Environment.ToMapping().Values()), " ")
		if strings.Contains(text, strings.Join(parts, "-")) || strings.Contains(text, strings.Join(parts, "_")) {
			return true
		}
	}
	return false
}

func (n *node) variables() (pairs []string) {
	all := types.Mapping(n.image.Env).Clone()
	for name, value := range n.Environment {
		if value != nil {
			all[name] = *value
		} else { // the shell has no such variable, and compose removes that of the image
			delete(all, name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		pairs = append(pairs, name+"="+all[name])
	}
	return pairs
}

// setRole decides whether a container is a node. As in containers, a service without a port is none.
func (n *node) setRole(m *machine.Machine) {
	switch {
	case !slices.Contains(n.Nodes, n.Name):
		m.Beside = true
	case n.Application:
		if len(m.Published) > 0 {
			m.Port = m.Published[0]
		}
	default:
		m.Port = n.port(m.Name)
		m.Beside = m.Port == 0 && n.pkg == "" && n.Images != nil
		if m.Beside {
			n.limit("%s has no port, so it has no clients, and gets faults only by its name (--port selects one)", m.Name)
		}
	}
}

// published returns the TCP ports that the service publishes, as its containers see them.
func (n *node) published() (ports []int) {
	for _, published := range n.Ports {
		if published.Protocol != "udp" {
			ports = append(ports, int(published.Target))
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(ports)))
}

// port returns the port at which clients reach a container: the selected one, or the only published one, or the only exposed one.
func (n *node) port(container string) int {
	if selected := n.Port(container, n.Name); selected != 0 {
		return selected
	}
	ports := n.published()
	for _, exposed := range [][]string{n.Expose, n.image.Expose} { // the service says more about this node than its image
		if len(ports) == 0 {
			ports = containers.TCPPorts(exposed)
		}
	}

	ports = slices.Compact(slices.Sorted(slices.Values(ports)))
	if len(ports) == 1 {
		return ports[0]
	}
	if len(ports) > 1 || n.pkg != "" {
		n.refuse("it has no port or several, so select the client port with the field port in x-raftlab")
	}
	return 0
}

// order applies depends_on.
func (n *node) order(m *machine.Machine) {
	for _, name := range slices.Sorted(maps.Keys(n.DependsOn)) {
		dependency := n.DependsOn[name]
		other, active := n.project.Services[name]
		switch isNode := n.runs(name); {
		case !active:
		case isNode && dependency.Condition == types.ServiceConditionCompletedSuccessfully:
			m.AfterSuccess = append(m.AfterSuccess, Containers(other)...)
		case dependency.Condition == types.ServiceConditionCompletedSuccessfully:
			n.refuse("depends_on waits for %s to complete, but virtual time runs only the nodes; mount its result instead", name)
		case !isNode && dependency.Condition == types.ServiceConditionHealthy && dependency.Required:
			n.refuse("depends_on waits for %s to be healthy, but virtual time runs only the nodes; remove the condition", name)
		case !isNode:
			n.limit("the nodes began without %s, although depends_on names it", name)
		case dependency.Condition == types.ServiceConditionHealthy:
			m.AfterHealthy = append(m.AfterHealthy, Containers(other)...)
		default:
			m.After = append(m.After, Containers(other)...)
		}
	}
}

// usualHealthInterval is the default of Docker: https://docs.docker.com/reference/dockerfile/#healthcheck
const usualHealthInterval = 30 * time.Second

// healthEvery returns the interval of the health check, or 0 if there is none.
func (n *node) healthEvery() time.Duration {
	var test []string
	var interval time.Duration
	if own := n.image.Health; own != nil {
		test = own.Test
		interval = own.Interval
	}
	if check := n.HealthCheck; check != nil {
		if check.Disable {
			return 0
		}
		if len(check.Test) > 0 {
			test = check.Test
		}
		if check.Interval != nil {
			interval = time.Duration(*check.Interval)
		}
	}

	disabled := len(test) > 0 && test[0] == "NONE"
	absent := len(test) == 0 && n.HealthCheck == nil
	if disabled || absent {
		return 0
	}
	n.limit("no healthcheck ran in virtual time: a node counted as healthy at the first check after it had opened its port")
	return cmp.Or(interval, usualHealthInterval)
}

// compare finds what makes the services more than machines in one network, with a disk for each Go program.
func (r *reader) compare(nodes []*node) {
	byPackage := map[string][]*node{}
	for i, n := range nodes {
		if n.pkg != "" {
			n.checkSharing()
			n.compareProgram(byPackage[n.pkg])
			byPackage[n.pkg] = append(byPackage[n.pkg], n)
		}
		for _, other := range nodes[:i] {
			shared := func(network string) bool {
				_, has := other.Networks[network]
				return has
			}
			if n.NetworkMode+other.NetworkMode == "" && !slices.ContainsFunc(slices.Collect(maps.Keys(n.Networks)), shared) {
				r.limit("virtual time connected services that share none of their networks")
			}
		}
	}
}

// compareProgram finds what makes the service another program than the earlier ones with its package.
func (n *node) compareProgram(earlier []*node) {
	const advice = "but `go` gives both one package; name the package of each service, as in go: {db: ./cmd/db}"
	firstNamed := slices.IndexFunc(earlier, func(other *node) bool { return other.program != "" })
	for i, other := range earlier {
		switch {
		case n.origin != other.origin && n.program != "" && n.program == other.program:
			n.limit("all nodes ran one build of %s, although their images differ", n.program)
		case n.origin != other.origin && i == 0:
			n.refuse("it runs %s, and %s runs %s, %s", n.origin, other.Name, other.origin, advice)
		case n.program != "" && n.program != other.program && i == firstNamed:
			n.refuse("it starts %s, and %s starts %s, %s", n.program, other.Name, other.program, advice)
		case n.recipe != other.recipe:
			n.limit("all nodes ran one program, although their builds differ in dockerfile, target or args")
		}
	}
}
