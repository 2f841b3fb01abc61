package docker

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/client"

	"raftlab/harness/cluster"
	"raftlab/harness/cluster/links"
	"raftlab/internal/backend/containers"
	"raftlab/internal/backend/tapwire"
	"raftlab/internal/disk/diskfault"
)

// Guard is for the lab's own private copies. It is the agent to which each of their containers hands its network namespace when it starts:
// see containers.Gate. The agent has no network of its own. Sweep removes its container.
type Guard struct {
	engine    *engine
	project   string
	gated     []string // the services that begin with a gate
	container string
	tap       *tapwire.Tap // nil without one

	asking     sync.Mutex
	session    *links.Session
	arrived    []string // see containers.GuardReport
	failedGate error    // lasts, because its container may be restarting at the next report
}

// StartGuard needs a project whose networks exist, and whose `gated` services mount `volume` at containers.GateDir. It adds the networks
// and the names of containers to the rules. The caller must call Close.
func StartGuard(ctx context.Context, a Adoption, volume string, gated []string, rules containers.Guard) (*Guard, error) {
	e, err := connect(ctx)
	if err != nil {
		return nil, err
	}
	g := &Guard{engine: e, project: a.Project, gated: gated}
	if err := g.start(ctx, a, volume, rules); err != nil {
		return nil, errors.Join(late(err), e.close())
	}
	return g, nil
}

func (g *Guard) start(ctx context.Context, a Adoption, volume string, rules containers.Guard) error {
	if err := g.engine.addNetworks(ctx, a.Project, &rules); err != nil {
		return err
	}
	image, err := g.engine.findAgentImage(ctx, a.AgentImage)
	if err != nil {
		return err
	}

	// With userns-remap, only the daemon's user namespace has rights over all containers, and its root doesn't own the volume.
	host := &container.HostConfig{NetworkMode: "none", UsernsMode: "host", ReadonlyRootfs: true,
		CapDrop: []string{"ALL"}, CapAdd: []string{"SYS_ADMIN", "NET_ADMIN", "NET_RAW", "DAC_OVERRIDE"},
		Mounts: []mount.Mount{{Type: mount.TypeVolume, Source: volume, Target: containers.GateDir}}}
	c := &Containers{}
	c.init(g.engine, a.RunID, image, defaultAgentPath)
	g.container, err = c.startAgent(ctx, c.objectName("guard"), c.labels("agent", ""), []string{"wait"}, host)
	if err != nil {
		return fmt.Errorf("start the agent: %w", err)
	}

	const shortID, addedNode = "[0-9a-f]{12}", ownPrefix + `\d+`
	startingWith := func(prefix string) string { return regexp.QuoteMeta(strings.ToLower(prefix)) + "[^.]*" }
	rules.OwnNames = append(rules.OwnNames, shortID, addedNode, startingWith(a.Project), startingWith(c.objectName("")))

	text, _ := json.Marshal(rules) // cannot fail for these fields
	g.session, err = g.engine.converse(ctx, g.container, defaultAgentPath, "guard", string(text))
	return err
}

// addNetworks completes the rules with the networks of a project.
func (e *engine) addNetworks(ctx context.Context, project string, rules *containers.Guard) error {
	list, err := e.api.NetworkList(ctx, client.NetworkListOptions{})
	if err != nil {
		return fmt.Errorf("list the networks: %w", err)
	}

	for _, n := range list.Items {
		isOwn := n.Labels[composeProject] == project
		if isOwn {
			rules.OwnNames = append(rules.OwnNames, `.*\.`+regexp.QuoteMeta(strings.ToLower(n.Name)))
		}
		for _, pool := range n.IPAM.Config {
			if isOwn {
				rules.Subnets = append(rules.Subnets, pool.Subnet)
				rules.Gateways = append(rules.Gateways, gatewayOf(pool))
			}
			if isOwn || n.Name == network.NetworkBridge { // host-gateway is the gateway of the default bridge
				rules.Hosts = append(rules.Hosts, gatewayOf(pool))
			}
		}
	}
	return nil
}

// gatewayOf knows that Docker names no gateway if the user has named only a subnet. It then takes the first address of the pool.
func gatewayOf(pool network.IPAMConfig) netip.Addr {
	first := cmp.Or(pool.IPRange, pool.Subnet).Masked().Addr()
	if first == pool.Subnet.Masked().Addr() {
		first = first.Next()
	}
	return cmp.Or(pool.Gateway, first)
}

// Report returns what the guard has seen so far. It returns an error if a gate has exited before it reached the guard, because that looks
// like an exit of its service.
func (g *Guard) Report(ctx context.Context) (report containers.GuardReport, err error) {
	g.asking.Lock()
	defer g.asking.Unlock()

	ended, err := g.endedBeforeArrival(ctx) // first, because a job may arrive and end at any moment
	if err != nil {
		return report, err
	}
	if err := g.session.Ask(ctx, nil, &report); err != nil {
		return report, fmt.Errorf("the guard of the copy doesn't answer: %w", err)
	}
	g.arrived = report.Arrived

	for service, found := range ended {
		if !slices.Contains(g.arrived, service) {
			var log strings.Builder
			_ = g.engine.log(ctx, found.ID, "", &log)                           // the exit code remains
			first, _, _ := strings.Cut(strings.TrimSpace(log.String()), "\n\n") // the stacks of a Go program follow its error
			g.failedGate = fmt.Errorf("the lab's agent exited with code %d before it could start %s, which is no fault of the project; "+
				"check the limits and the security options of this service: %s", found.State.ExitCode, service, cluster.LastLines(first))
		}
	}
	return report, g.failedGate
}

// endedBeforeArrival returns, by service, the containers that have exited although the last report lacked their gates.
func (g *Guard) endedBeforeArrival(ctx context.Context) (map[string]container.InspectResponse, error) {
	if !slices.ContainsFunc(g.gated, func(service string) bool { return !slices.Contains(g.arrived, service) }) {
		return nil, nil
	}
	all, err := g.engine.containersOf(ctx, g.project)
	if err != nil {
		return nil, err
	}

	ended := map[string]container.InspectResponse{}
	for _, listed := range all {
		service := listed.Labels[composeService]
		hasEnded := listed.State == container.StateExited || listed.State == container.StateRestarting
		if !hasEnded || !slices.Contains(g.gated, service) || slices.Contains(g.arrived, service) {
			continue
		}

		found, err := g.engine.inspect(ctx, listed.ID)
		if err != nil { // a fault has removed it, or the next report finds it
			continue
		}
		state := found.State
		isKilled := state.ExitCode == killedExit && !state.OOMKilled
		lacksDisk := listed.Labels[labelDisk] != "" && state.ExitCode == diskfault.ExitUnsupported
		if state.ExitCode != 0 && state.Error == "" && !isKilled && !lacksDisk { // the others have their own explanations
			ended[service] = found
		}
	}
	return ended, nil
}

// Close ends the guard and the tap. The rules of the guard stay in force.
func (g *Guard) Close(ctx context.Context) error {
	g.closeTap(ctx)
	g.session.Close()
	return g.engine.close()
}
