package docker

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"strings"
	"sync"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/client"

	"raftlab/harness/cluster/links"
	"raftlab/internal/backend/containers"
	"raftlab/internal/backend/tapwire"
)

// Guard is for the lab's own private copies. It is the agent to which each of their containers hands its network namespace when it starts:
// see containers.Gate. The agent has no network of its own. Sweep removes its container.
type Guard struct {
	engine    *engine
	container string
	tap       *tapwire.Tap // nil without one

	asking  sync.Mutex
	session *links.Session
}

// StartGuard needs a project whose networks exist, and whose containers mount `volume` at containers.GateDir. It adds the networks and
// the names of containers to the rules. The caller must call Close.
func StartGuard(ctx context.Context, a Adoption, volume string, rules containers.Guard) (*Guard, error) {
	e, err := connect(ctx)
	if err != nil {
		return nil, err
	}
	g := &Guard{engine: e}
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
	rules.Generated = append(rules.Generated, shortID, addedNode, startingWith(a.Project), startingWith(c.objectName("")))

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
			rules.Networks = append(rules.Networks, n.Name)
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

// Report returns what the guard has seen so far.
func (g *Guard) Report(ctx context.Context) (report containers.GuardReport, err error) {
	g.asking.Lock()
	defer g.asking.Unlock()
	err = g.session.Ask(ctx, nil, &report)
	return report, err
}

// Close ends the guard and the tap. The rules of the guard stay in force.
func (g *Guard) Close(ctx context.Context) error {
	g.closeTap(ctx)
	g.session.Close()
	return g.engine.close()
}
