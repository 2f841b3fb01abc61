// Package links serves the lab. Users begin at package chaos/chaostest.
//
// It cuts and shapes the links between nodes with separate network namespaces. An agent (chaos/agent) sets
// packet filter rules in the network namespace of a node, and the kernel counts the dropped packets.
package links

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
)

// AgentUnsupported is the exit code of the agent if the kernel or the container lacks what a command needs.
const AgentUnsupported = 3

// Engine runs agents. Its methods must be safe for concurrent use.
type Engine interface {
	// Namespace identifies the network namespace of a node. If the node does not run, Namespace returns an empty string.
	Namespace(ctx context.Context, node string) (string, error)
	// Attach returns an agent in the network namespace of a running node.
	Attach(ctx context.Context, node string) (Agent, error)
}

// Agent runs commands of chaos/agent in one network namespace.
type Agent interface {
	// Run returns the output of a command. The error wraps harness.ErrUnsupported if the kernel or the container lacks what
	// the command needs.
	Run(ctx context.Context, args ...string) ([]byte, error)
	// Converse starts a command that reads requests from its standard input. The command ends when its standard input is
	// closed.
	Converse(ctx context.Context, args ...string) (*Session, error)
	// Remove removes the agent, and succeeds even if the agent no longer exists. If the platform cannot remove agents, Remove
	// removes only the agent's rules.
	Remove(ctx context.Context) error
}

// Network manages the links between nodes. Each method that changes links holds mu until it returns, because concurrent changes
// would overwrite each other.
type Network struct {
	engine Engine

	known     sync.RWMutex
	addresses map[string][]netip.Addr // all IPv4 and IPv6 addresses of each node, including removed nodes

	mu sync.Mutex
	// holders contains the active cuts of each link. A link has only one rule, which Heal removes when the last cut of this
	// link is healed.
	holders map[control.Link]map[*cut]bool
	// owner is the node that has the rule for a link. A rule at one end of a link is enough, so a single agent can isolate
	// a node.
	owner   map[control.Link]string
	agents  map[string]*attached
	carried map[control.Link]uint64 // number of packets that removed rules had dropped
	shapes  []*shaping
	shaped  int  // number of the latest call of Shape
	keep    bool // see Keep
}

type attached struct {
	Agent
	namespace string
	last      map[control.Link]uint64 // packets that the agent's rules had dropped when they were last read
}

var (
	_ control.Networker = (*Network)(nil)
	_ control.Shaper    = (*Network)(nil)
)

func New(engine Engine) *Network {
	n := &Network{engine: engine, addresses: map[string][]netip.Addr{}, agents: map[string]*attached{}}
	n.forgetAll()
	return n
}

// Keep makes all later faults last until HealAll, even if the lab process ends before.
func (n *Network) Keep() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.keep = true
	n.shaped = rand.IntN(shapedMax / 2) // an earlier lab process may have left faults with other numbers
}

// shapedMax is the largest number of a shaping that `agent shape` accepts.
const shapedMax = 1 << 15

func (n *Network) forgetAll() {
	n.holders = map[control.Link]map[*cut]bool{}
	n.owner, n.carried = map[control.Link]string{}, map[control.Link]uint64{}
}

// SetAddresses adds a node with its addresses. The list may be empty if the node does not run.
func (n *Network) SetAddresses(node string, addresses []netip.Addr) {
	n.known.Lock()
	defer n.known.Unlock()
	n.addresses[node] = addresses
}

// Addresses returns the addresses that a node had at its last start.
func (n *Network) Addresses(node string) []netip.Addr {
	n.known.RLock()
	defer n.known.RUnlock()
	return n.addresses[node]
}

func (n *Network) names() []string {
	n.known.RLock()
	defer n.known.RUnlock()
	return slices.Sorted(maps.Keys(n.addresses))
}

// move sets the addresses of a node, and removes them from other nodes that had them before.
func (n *Network) move(node string, addresses []netip.Addr) {
	n.known.Lock()
	defer n.known.Unlock()
	for other, old := range n.addresses {
		n.addresses[other] = sets.Except(old, addresses)
	}
	n.addresses[node] = addresses
}

func (n *Network) check(links []control.Link) error {
	names := n.names()
	for _, link := range links {
		if !slices.Contains(names, link.From) || !slices.Contains(names, link.To) || link.From == link.To {
			return fmt.Errorf("links: there is no link from %q to %q", link.From, link.To)
		}
	}
	return nil
}

func (n *Network) running(ctx context.Context) (map[string]bool, error) {
	var mu sync.Mutex
	running := map[string]bool{}
	err := control.Parallel(n.names(), func(node string) error {
		namespace, err := n.engine.Namespace(ctx, node)
		mu.Lock()
		defer mu.Unlock()
		running[node] = namespace != ""
		return err
	})
	return running, err
}

// agentFor returns an agent in the current namespace of a node. mu guards n.agents.
func (n *Network) agentFor(ctx context.Context, node string, mu *sync.Mutex) (*attached, error) {
	namespace, err := n.engine.Namespace(ctx, node)
	if err != nil {
		return nil, err
	}
	if namespace == "" {
		return nil, fmt.Errorf("links: %s is not running, so it has no network to change", node)
	}

	mu.Lock()
	have := n.agents[node]
	mu.Unlock()
	if have != nil {
		if have.namespace == namespace {
			return have, nil
		}
		if err := have.Remove(ctx); err != nil {
			return nil, err
		}
	}

	agent, err := n.engine.Attach(ctx, node)
	if err != nil {
		return nil, err
	}
	a := &attached{Agent: agent, namespace: namespace}
	mu.Lock()
	defer mu.Unlock()
	n.agents[node] = a
	return a, nil
}

// Adopt takes over an agent and its rules, which an earlier lab process has left at a node. `namespace` is the network namespace
// of the agent. If the agent does not answer or its node no longer uses this namespace, Adopt removes the agent and its rules.
func (n *Network) Adopt(ctx context.Context, node, namespace string, agent Agent) error {
	now, err := n.engine.Namespace(ctx, node)
	read, unread := readCounters(ctx, agent)
	if err != nil || unread != nil || now == "" || now != namespace {
		_ = RestoreAt(ctx, agent.Run) // fails if the agent has ended
		return agent.Remove(ctx)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.agents[node] = &attached{Agent: agent, namespace: namespace}
	for _, rule := range read.Rules {
		if link, err := n.linkOf(node, rule.Peer, rule.Direction); err == nil {
			n.owner[link], n.holders[link] = node, map[*cut]bool{nil: true}
		}
	}
	return nil
}

// Remember saves the current counters of all rules. Later results then include these packets even if a network namespace
// disappears without notice.
func (n *Network) Remember(ctx context.Context) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.owner) == 0 {
		return nil
	}
	_, err := n.dropped(ctx)
	return err
}

// Rules returns the number of packets that the rules have dropped on each link.
func (n *Network) Rules(ctx context.Context) (map[control.Link]uint64, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.dropped(ctx)
}

// HealAll removes every rule and every agent, including those that Adopt has taken over.
func (n *Network) HealAll(ctx context.Context) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	var errs []error
	for node, a := range n.agents {
		err := RestoreAt(ctx, a.Run)
		if err == nil {
			err = a.Remove(ctx)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("links: heal %s: %w", node, err))
			continue
		}
		delete(n.agents, node)
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	n.forgetAll()
	return nil
}

// RestoreAt removes all faults in the network namespace of an agent. The function `run` runs commands of this agent.
func RestoreAt(ctx context.Context, run func(context.Context, ...string) ([]byte, error)) error {
	_, err := run(ctx, "restore")
	return err
}

// Kept returns what the faults of Network.Keep have done on each link so far, also those of earlier lab processes.
func (n *Network) Kept(ctx context.Context) (map[control.Link]control.Passed, error) {
	n.mu.Lock()
	defer n.mu.Unlock()

	all := map[control.Link]control.Passed{}
	var errs []error
	for node, a := range n.agents {
		var read map[string][]peerPassed
		out, err := a.Run(ctx, "kept")
		if err == nil {
			err = json.Unmarshal(out, &read)
		}

		for name, counted := range read {
			for _, p := range counted {
				// An error means that the user has removed the node since then.
				if link, err := n.linkOf(node, p.Peer, p.Direction); err == nil {
					if strings.HasPrefix(name, namesPrefix) {
						link.From = control.NameServers
					}
					all[link] = all[link].Add(p.total())
				}
			}
		}
		errs = append(errs, err)
	}
	return all, errors.Join(errs...)
}

// Listening returns the TCP ports on which each running node accepts connections from other hosts. After an error, it still has those of
// the other nodes.
func (n *Network) Listening(ctx context.Context) (map[string][]int, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	running, err := n.running(ctx)
	if err != nil {
		return nil, err
	}

	var mu sync.Mutex // guards n.agents and all
	all := map[string][]int{}
	return all, control.Parallel(slices.DeleteFunc(n.names(), func(node string) bool { return !running[node] }), func(node string) error {
		a, err := n.agentFor(ctx, node, &mu)
		if err != nil {
			return err
		}
		var ports []int
		out, err := a.Run(ctx, "ports")
		if err == nil {
			err = json.Unmarshal(out, &ports)
		}
		mu.Lock()
		defer mu.Unlock()
		all[node] = ports
		return err
	})
}

// counters is the output of `agent counters`.
type counters struct {
	Rules []struct {
		Peer      netip.Addr `json:"peer"`
		Direction string     `json:"direction"`
		Packets   uint64     `json:"packets"`
	} `json:"rules"`
}

func readCounters(ctx context.Context, a Agent) (counters, error) {
	var read counters
	out, err := a.Run(ctx, "counters")
	if err != nil {
		return read, err
	}
	if err := json.Unmarshal(out, &read); err != nil {
		return read, fmt.Errorf("links: decode the output of `agent counters`: %w: %q", err, out)
	}
	return read, nil
}

// peers returns the command-line arguments that describe these links to the agent of node.
func (n *Network) peers(node string, links []control.Link) []string {
	var args []string
	for _, link := range links {
		peer, direction := link.From, "in"
		if link.From == node {
			peer, direction = link.To, "out"
		}
		addresses := n.Addresses(peer)
		if peer == control.ClientSide || peer == control.NameServers {
			addresses = anyone
		}
		for _, ip := range addresses {
			args = append(args, "--peer", ip.String()+"/"+direction)
		}
	}
	return args
}

// anyone stands for all addresses outside of the cluster, from which clients connect.
var anyone = []netip.Addr{netip.IPv4Unspecified(), netip.IPv6Unspecified()}

// linkOf returns the link that a rule at a node cuts or shapes.
func (n *Network) linkOf(node string, address netip.Addr, direction string) (control.Link, error) {
	for _, name := range append(n.names(), control.ClientSide) {
		switch {
		case name == control.ClientSide && !address.IsUnspecified(),
			name != control.ClientSide && !slices.Contains(n.Addresses(name), address):
		case direction == "in":
			return control.Link{From: name, To: node}, nil
		default:
			return control.Link{From: node, To: name}, nil
		}
	}
	return control.Link{}, fmt.Errorf("links: a rule at %s contains the address %s, which belongs to no node", node, address)
}
