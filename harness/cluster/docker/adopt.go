package docker

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"path"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/sorted"
	"raftlab/internal/text/suggest"
)

// Docker compose sets these labels on the containers that it creates. All versions of docker compose use the same labels.
const (
	composeProject = "com.docker.compose.project"
	composeService = "com.docker.compose.service"
	composeNumber  = "com.docker.compose.container-number"
	composeVersion = "com.docker.compose.version"
	composeOneOff  = "com.docker.compose.oneoff" // "True" for containers of `docker compose run`
	// composeHook marks the container of a hook such as pre_start: HookLabel in pkg/api/labels.go of Compose 5.
	composeHook = "com.docker.compose.hook"
)

// isReplica reports whether a container runs its service. Hooks and `docker compose run` have the label of the service too.
//
// So has each container of an image that Compose 2 has built, such as an agent. That image has the project, the service and the version, but
// no number (getImageBuildLabels in pkg/compose/build.go).
func isReplica(labels map[string]string) bool {
	onlyFromImage := labels[composeVersion] != "" && labels[composeNumber] == ""
	return !onlyFromImage && labels[composeOneOff] != "True" && labels[composeHook] == ""
}

// Adoption selects the containers of a compose project that become nodes. The other containers become services: see
// control.Accompanied.
type Adoption struct {
	Project string
	// Services are names or patterns such as db*. If a service has several containers, each container is a node, such as
	// db-1 and db-2. An empty list selects all services.
	Services []string
	// If Raftd is true, Services is empty, and the project has raftd nodes, only they are nodes.
	Raftd bool
	// Port is the port for clients inside the container. If Port is zero, clients use the only port that the container
	// publishes or exposes.
	Port int
	// Ports contains the ports of nodes with other ports, by name or pattern. A name has precedence over a pattern.
	Ports      map[string]int
	RunID      string // required: the value of the label raftlab.run on the agents
	AgentImage string // required: the image that contains the agent
	AgentPath  string // default /raftlab-agent
	// If Lasting is true, faults stay active until a call of HealAll, even after the lab process has ended. A node then needs no port
	// for clients.
	Lasting bool
	// If Portless is true, a node needs no port for clients either. Its address then has the port 0.
	Portless bool
	// If partial is true, an element of Services may match no container.
	partial bool
}

// ErrNoContainers means that a compose project does not exist.
var ErrNoContainers = errors.New("has no containers")

// Adopt returns the containers of a compose project as nodes, including stopped containers. Adopt also finds the faults
// that an earlier lab process has injected with the same RunID. The caller must call Detach at the end.
func Adopt(ctx context.Context, a Adoption) (*Containers, error) {
	e, err := connect(ctx)
	if err != nil {
		return nil, err
	}
	c := e.containersFor(a, cmp.Or(a.AgentPath, defaultAgentPath))
	c.project = a.Project
	c.borrowed = a.Project != ProjectName(a.RunID)
	if a.Lasting {
		c.owner = ""
		c.Keep()
	}
	c.agentImage, err = e.agentImageOf(ctx, a)
	if err == nil {
		err = c.findWay(ctx, a)
	}
	if err == nil {
		err = c.adoptAll(ctx, a)
	}
	if err == nil {
		err = c.findAgents(ctx)
	}
	if err != nil {
		return nil, errors.Join(err, c.Detach())
	}
	return c, nil
}

// findWay decides how clients reach the containers of the project.
func (c *Containers) findWay(ctx context.Context, a Adoption) (err error) {
	c.self, err = c.engine.findSelf(ctx)
	if err != nil || a.partial {
		return err
	}
	c.addressable = c.self.container != "" || c.engine.addressable(ctx)

	// A firewall may admit only the ports of a project that the user runs.
	if a.Project == ProjectName(a.RunID) && !a.Lasting {
		if err := c.checkDistant(ctx); err != nil {
			return err
		}
	}
	return c.joinProject(ctx, a.Project)
}

// Select returns the services that match an element of a.Services. If an element matches no service, Select returns an error.
func (a Adoption) Select(services []string) (map[string]bool, error) {
	chosen := map[string]bool{}
	for _, pattern := range a.Services {
		matched := false
		for _, service := range services {
			ok, err := path.Match(pattern, service)
			if err != nil {
				return nil, fmt.Errorf("docker: %q is not a valid pattern for service names: %w", pattern, err)
			}
			matched, chosen[service] = matched || ok, chosen[service] || ok
		}
		if !matched && !a.partial {
			return nil, fmt.Errorf("docker: %w: service %q is not in the compose project%s; %s",
				control.ErrOption, pattern, strings.TrimRight(" "+a.Project, " "), suggest.Hint(pattern, services, ""))
		}
	}
	return chosen, nil
}

func (c *Containers) adoptAll(ctx context.Context, a Adoption) error {
	containers, err := c.engine.containersOf(ctx, a.Project)
	if err != nil {
		return err
	}
	// A dev container may be a service of the project, and no fault must hit the lab.
	containers = slices.DeleteFunc(containers, func(found container.Summary) bool { return found.ID == c.self.container })

	for _, found := range containers {
		_ = c.engine.renewImage(ctx, found.Image) // at worst, a later run builds it again
	}

	count := map[string]int{} // number of containers of each service
	for _, found := range containers {
		if isReplica(found.Labels) {
			count[found.Labels[composeService]]++
		}
	}
	services := slices.Sorted(maps.Keys(count))
	if len(services) == 0 {
		return missing(a.Project)
	}

	chosen, err := a.Select(services)
	if err != nil {
		return err
	}

	var raftd []container.InspectResponse
	if a.Raftd {
		raftd, err = c.engine.raftdNodes(ctx, containers)
		if err != nil {
			return err
		}
	}

	ids, isNode := map[string]string{}, map[string]bool{} // by name of the node or service
	for _, found := range containers {
		service := found.Labels[composeService]
		if !isReplica(found.Labels) {
			continue
		}
		name := service
		if count[service] > 1 {
			name += "-" + found.Labels[composeNumber]
		}
		isRaftd := slices.ContainsFunc(raftd, func(node container.InspectResponse) bool { return node.ID == found.ID })
		byDefault := len(a.Services) == 0 && (len(raftd) == 0 || isRaftd)
		ids[name] = found.ID
		isNode[name] = byDefault || chosen[service]
	}

	names := slices.SortedFunc(maps.Keys(ids), func(a, b string) int { // n2 comes before n10
		return cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b))
	})
	var portless error
	for _, name := range names {
		err := c.adopt(ctx, ids[name], name, a, isNode[name])
		if errors.Is(err, errNoPort) && len(a.Services) > 0 { // such as a worker: it gets faults, but no clients, and is no voter
			portless = err
			err = c.adopt(ctx, ids[name], name, a, false)
		}
		// Lasting is true for raftlab fault, which has no flag --nodes.
		if errors.Is(err, control.ErrOption) && len(a.Services) == 0 && !a.Lasting && !a.Portless {
			err = fmt.Errorf("%w; if %s is not a node, list the nodes with --nodes", err, name)
		}
		if err != nil {
			return err
		}
	}

	if len(c.Nodes()) == 0 {
		return portless
	}
	return nil
}

var errNoPort = errors.New("it neither publishes nor exposes a port; select the client port with --port")

func (c *Containers) adopt(ctx context.Context, id, name string, a Adoption, isNode bool) error {
	found, err := c.engine.inspect(ctx, id)
	if err != nil {
		return fmt.Errorf("docker: %s: %w", name, err)
	}
	n := &node{name: name, container: id, port: a.Port, own: c.owns(found.Config.Labels)}
	if err := checkNetwork(found); err != nil && !a.partial {
		return fmt.Errorf("docker: %s: %w", name, err)
	}

	// If this run did not start the project, the assertions may be from an earlier run.
	if found.Config.Labels[composeProject] != ProjectName(c.runID) {
		if n.old, err = c.engine.assertions(ctx, id); err != nil {
			return fmt.Errorf("docker: read the assertions of %s: %w", name, late(err))
		}
		n.old = n.old[:bytes.LastIndexByte(n.old, '\n')+1] // drop an incomplete last line, which the node may be writing
	}

	if !isNode {
		c.adoptService(n, found, a.Lasting)
		return nil
	}

	if !a.partial {
		if n.port, err = clientPort(found, a.portOf(name, found.Config.Labels[composeService])); err == nil && !c.addressable {
			err = c.engine.checkPublished(found, n.port)
		}
		if err != nil && !a.Lasting && !a.Portless {
			return fmt.Errorf("docker: %s: %w: %w", name, control.ErrOption, err)
		}
	}

	n.diskAgent = found.Config.Labels[labelDisk]
	n.policy.RestartPolicy = found.HostConfig.RestartPolicy
	c.known[name] = n
	c.SetAddresses(name, addressesOf(found))

	host := name
	if name != found.Config.Labels[composeService] { // the service has several containers, so only the container's own name is unique
		host = strings.TrimPrefix(found.Name, "/")
	}
	address := fmt.Sprintf("%s:%d", host, n.port)
	if !a.Portless { // a survey reads the selected port from the address
		_, raftd := raftdIn(found)
		address = cmp.Or(raftd.Advertised(found.Config.Hostname), address)
	}
	c.Put(harness.Node{Name: name, Address: address})
	return nil
}

// adoptService adds a container that is no node. The faults of an earlier lab process may have stopped it if `lasting` is true.
func (c *Containers) adoptService(n *node, found container.InspectResponse, lasting bool) {
	c.known[n.name] = n
	n.unlogged = found.HostConfig.LogConfig.Type == "none"
	n.policy.RestartPolicy = found.HostConfig.RestartPolicy
	addresses := addressesOf(found)
	switch {
	case len(addresses) > 0 || lasting:
		c.SetAddresses(n.name, addresses)
		c.services = append(c.services, n.name)
	case found.State.Running && !found.State.Restarting:
		c.bystanders[n.name] = control.Bystander{Why: "it has no network of its own (network_mode)", Ran: true}
	default:
		c.bystanders[n.name] = control.Bystander{Why: "it did not run when the test began",
			Ran: found.State.Status != container.StateCreated}
	}
}

// Bystanders returns the containers of the compose project that had no address when the lab adopted the project, such as finished jobs.
func (c *Containers) Bystanders() map[string]control.Bystander { return maps.Clone(c.bystanders) }

// Services returns the containers of the compose project that are not nodes, but that ran when the lab adopted the project.
func (c *Containers) Services() []string { return slices.Clone(c.services) }

func (a Adoption) portOf(name, service string) int {
	if port := cmp.Or(a.Ports[name], a.Ports[service]); port != 0 {
		return port
	}
	for pattern, port := range sorted.All(a.Ports) {
		if match, _ := path.Match(pattern, service); match { // an invalid pattern matches nothing
			return port
		}
	}
	return a.Port
}

// clientPort returns `selected`, the port that the user has given. If `selected` is zero, clientPort returns the only TCP port that the
// container publishes. If the container publishes no port, clientPort returns the only TCP port that it exposes.
func clientPort(found container.InspectResponse, selected int) (int, error) {
	var published, exposed []int
	for port := range found.Config.ExposedPorts {
		if port.Proto() == "tcp" {
			exposed = append(exposed, int(port.Num()))
		}
	}
	for port, bindings := range found.HostConfig.PortBindings {
		if port.Proto() == "tcp" && len(bindings) > 0 {
			published = append(published, int(port.Num()))
		}
	}

	if selected != 0 {
		slices.Sort(published)
		if len(published) > 0 && !slices.Contains(append(exposed, published...), selected) {
			return 0, fmt.Errorf("--port %d is not one of its ports %v; if this port is correct, add it to `expose` in the compose file",
				selected, published)
		}
		return selected, nil // the ports that an image exposes do not show which port the program uses
	}

	for _, ports := range [][]int{published, exposed} {
		slices.Sort(ports)
		switch len(ports) {
		case 0:
		case 1:
			return ports[0], nil
		default:
			return 0, fmt.Errorf("it has several ports, %v; select the client port with --port", ports)
		}
	}
	return 0, errNoPort
}

// checkPublished returns an error if the container does not publish the port.
func (e *engine) checkPublished(found container.InspectResponse, selected int) error {
	for port, bindings := range found.HostConfig.PortBindings {
		if int(port.Num()) != selected || port.Proto() != "tcp" || len(bindings) == 0 {
			continue
		}
		host := e.publishedHost()
		isRemote := host != "localhost" && !net.ParseIP(host).IsLoopback()
		if isRemote && len(bindings) == 1 && bindings[0].HostIP.IsLoopback() {
			return fmt.Errorf("port %d is published only on the loopback interface of %s, the Docker host; remove %v from `ports`",
				selected, host, bindings[0].HostIP)
		}
		return nil
	}
	return fmt.Errorf("port %d %w, and this machine can't reach container addresses, "+
		"as with Docker Desktop, rootless Docker or a remote daemon; "+
		"add `ports: [\"%[1]d\"]` to each node in the compose file", selected, errUnpublished)
}

var errUnpublished = errors.New("is not published")

// addressesOf returns the addresses of a container on all its networks. A stopped container has no addresses.
func addressesOf(found container.InspectResponse) (all []netip.Addr) {
	if found.NetworkSettings == nil {
		return nil
	}
	for _, n := range found.NetworkSettings.Networks {
		for _, ip := range []netip.Addr{n.IPAddress, n.GlobalIPv6Address} {
			if ip.IsValid() {
				all = append(all, ip)
			}
		}
	}
	slices.SortFunc(all, netip.Addr.Compare) // IPv4 first
	return all
}

// findAgents takes over the agents that an earlier lab process with the same run id has left behind.
func (c *Containers) findAgents(ctx context.Context) error {
	filters := client.Filters{}.Add("label", labelRun+"="+c.runID).Add("label", labelRole+"=agent")
	list, err := c.engine.api.ContainerList(ctx, client.ContainerListOptions{All: true, Filters: filters})
	if err != nil {
		return fmt.Errorf("docker: list agents: %w", err)
	}
	for _, found := range list.Items {
		if found.Labels[labelNode] == "" { // an agent that changes the clock of a node; see processAgent
			continue
		}
		if err := c.Adopt(ctx, found.Labels[labelNode], found.Labels[labelNamespace], c.engine.agent(found.ID, c.agentPath)); err != nil {
			return err
		}
	}
	return nil
}

// Detach closes the connection to the engine. Detach changes neither nodes nor network rules.
func (c *Containers) Detach() error {
	c.mu.RLock()
	for _, n := range c.known {
		n.residents.evict()
	}
	c.mu.RUnlock()

	return errors.Join(c.leaveNetworks(), c.engine.close())
}
