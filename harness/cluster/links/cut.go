package links

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"

	"raftlab/internal/harness/control"
)

// cut is the result of one call of Network.Cut. Network.mu guards the fields.
type cut struct {
	network *Network
	links   map[control.Link]uint64 // for each link: how many packets its rule had dropped before this cut
	healed  []control.Link
}

// Cut drops every packet on these links until the returned cut is healed. A cut of one direction soon stops both directions
// of a TCP connection, because it also drops the acknowledgements for the other direction.
func (n *Network) Cut(ctx context.Context, links []control.Link) (control.Cut, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if err := n.check(links); err != nil {
		return nil, err
	}

	before := map[control.Link]uint64{}
	if len(n.owner) > 0 {
		var err error
		if before, err = n.dropped(ctx); err != nil {
			return nil, err
		}
	}
	running, err := n.running(ctx)
	if err != nil {
		return nil, err
	}

	// Record the cut before apply sets the rules, so that Heal can remove the cut even if apply fails at some nodes.
	made := &cut{network: n, links: map[control.Link]uint64{}}
	var fresh []control.Link
	for _, link := range links {
		if n.holders[link] == nil {
			n.holders[link] = map[*cut]bool{}
			fresh = append(fresh, link)
		}
		n.holders[link][made] = true
		made.links[link] = before[link]
	}

	plan := owners(fresh, running)
	for owner, links := range plan {
		for _, link := range links {
			n.owner[link] = owner
		}
	}
	return made, n.apply(ctx, plan, running)
}

// owners chooses at which end of each link the rule is set. To use few agents, it repeatedly chooses the running node with the
// most remaining links. For example, if n1 is isolated, n1 gets all rules. If neither end of a link runs, the sender gets the
// rule when it starts.
func owners(links []control.Link, running map[string]bool) map[string][]control.Link {
	plan := map[string][]control.Link{}
	left := slices.Clone(links)
	for len(left) > 0 {
		count := map[string]int{}
		for _, link := range left {
			count[link.From]++
			count[link.To]++
		}

		best := ""
		for _, node := range slices.Sorted(maps.Keys(count)) {
			if running[node] && (best == "" || count[node] > count[best]) {
				best = node
			}
		}
		if best == "" {
			for _, link := range left {
				plan[link.From] = append(plan[link.From], link)
			}
			return plan
		}

		left = slices.DeleteFunc(left, func(link control.Link) bool {
			mine := link.From == best || link.To == best
			if mine {
				plan[best] = append(plan[best], link)
			}
			return mine
		})
	}
	return plan
}

// apply sets the rules in the network namespaces of the running nodes. For a node that does not run, the method
// Return sets the rules when the node starts.
func (n *Network) apply(ctx context.Context, plan map[string][]control.Link, running map[string]bool) error {
	var mu sync.Mutex // guards n.agents
	owners := slices.DeleteFunc(slices.Collect(maps.Keys(plan)), func(node string) bool { return !running[node] })
	return control.Parallel(owners, func(node string) error {
		peers := n.peers(node, plan[node])
		if len(peers) == 0 { // the other ends have never run, so they have no address
			return nil
		}
		a, err := n.agentFor(ctx, node, &mu)
		if err == nil {
			_, err = a.Run(ctx, append([]string{"cut"}, peers...)...)
		}
		return n.unlessEnded(ctx, node, err)
	})
}

// unlessEnded drops the error of an agent whose node has just ended. Return sets its rules at the next start.
func (n *Network) unlessEnded(ctx context.Context, node string, err error) error {
	if err == nil {
		return nil
	}
	if namespace, unknown := n.engine.Namespace(ctx, node); unknown == nil && namespace == "" {
		return nil
	}
	return err
}

// Heal removes the rules that no other cut needs, and checks that they are gone.
func (m *cut) Heal(ctx context.Context) error {
	n := m.network
	n.mu.Lock()
	defer n.mu.Unlock()
	open := map[string][]control.Link{}
	for link := range m.links {
		if len(n.holders[link]) == 1 {
			open[n.owner[link]] = append(open[n.owner[link]], link)
		}
	}
	if err := n.open(ctx, open); err != nil {
		return err // the cut stays recorded, so that Heal can be called again
	}
	for link := range m.links {
		delete(n.holders[link], m)
		if len(n.holders[link]) == 0 {
			n.forget(link)
		}
		m.healed = append(m.healed, link)
	}
	clear(m.links)
	return nil
}

func (n *Network) forget(link control.Link) {
	delete(n.holders, link)
	delete(n.owner, link)
	delete(n.carried, link)
}

// open removes the rules that cut these links. The keys of the map are the nodes at which the rules are set.
func (n *Network) open(ctx context.Context, links map[string][]control.Link) error {
	var mu sync.Mutex
	return control.Parallel(slices.Collect(maps.Keys(links)), func(node string) error {
		mu.Lock()
		a := n.agents[node]
		mu.Unlock()
		if a == nil {
			return nil // the node has not run since the cut, so it has no rules
		}

		namespace, err := n.engine.Namespace(ctx, node)
		if err == nil && namespace != a.namespace {
			// The node has restarted in a new network namespace. The old namespace and its rules disappear with the old agent.
			mu.Lock()
			delete(n.agents, node)
			mu.Unlock()
			return a.Remove(ctx)
		}

		if _, err := a.Run(ctx, append([]string{"heal"}, n.peers(node, links[node])...)...); err != nil {
			return err
		}
		left, err := n.links(ctx, node, a)
		for _, link := range links[node] {
			if _, there := left[link]; there && err == nil {
				err = fmt.Errorf("links: heal: the rule for %s → %s at %s is still there", link.From, link.To, node)
			}
		}
		return err
	})
}

func (n *Network) Restore(ctx context.Context) error {
	n.mu.Lock()
	all := map[*cut]bool{}
	for _, holders := range n.holders {
		maps.Copy(all, holders)
	}
	n.mu.Unlock()
	var errs []error
	for m := range all {
		errs = append(errs, m.Heal(ctx))
	}
	return errors.Join(errs...)
}

// Dropped reads the counters of the kernel. The result contains a healed link only if its rule still exists by mistake.
func (m *cut) Dropped(ctx context.Context) (map[control.Link]uint64, error) {
	n := m.network
	n.mu.Lock()
	defer n.mu.Unlock()
	all, err := n.dropped(ctx)
	if err != nil {
		return nil, err
	}
	mine := map[control.Link]uint64{}
	for link, before := range m.links {
		if packets, found := all[link]; found {
			mine[link] = packets - min(before, packets)
		}
	}
	for _, link := range m.healed {
		if packets, found := all[link]; found && n.holders[link] == nil {
			mine[link] = packets
		}
	}
	return mine, nil
}

// dropped counts the dropped packets of each link. If the platform has restarted a node by itself, the node has a new network
// namespace without rules. The result then omits the links of these rules. The caller must hold n.mu.
func (n *Network) dropped(ctx context.Context) (map[control.Link]uint64, error) {
	var mu sync.Mutex
	dropped := maps.Clone(n.carried)
	gone := map[string]bool{} // nodes that lost their rules, because they have a new network namespace
	err := control.Parallel(slices.Collect(maps.Keys(n.agents)), func(node string) error {
		counted, err := n.links(ctx, node, n.agents[node])
		now, unknown := n.engine.Namespace(ctx, node)
		moved := unknown == nil && now != n.agents[node].namespace

		mu.Lock()
		defer mu.Unlock()
		if err == nil && moved && now != "" { // the agent still reads the rules of the old namespace
			for link := range counted {
				delete(dropped, link)
			}
			return nil
		}
		gone[node] = err != nil && moved
		if gone[node] {
			counted, err = n.agents[node].last, nil
		}
		for link, packets := range counted {
			dropped[link] += packets
			if gone[node] {
				n.carried[link] += packets
			}
		}
		return err
	})

	maps.DeleteFunc(n.agents, func(node string, _ *attached) bool { return gone[node] })
	return dropped, err
}

func (n *Network) links(ctx context.Context, node string, a *attached) (map[control.Link]uint64, error) {
	counters, err := readCounters(ctx, a)
	if err != nil {
		return nil, err
	}
	links := map[control.Link]uint64{}
	for _, rule := range counters.Rules {
		link, err := n.linkOf(node, rule.Peer, rule.Direction)
		if err != nil {
			return nil, err
		}
		links[link] += rule.Packets
	}
	a.last = links
	return links, nil
}

// Leave moves the rules for the cut links of a node to the other ends, so that the links stay cut while the node restarts.
// The caller must call Leave before the restart, because the restart deletes the rules in the node's network namespace. Leave also
// removes the node's agent, because the node may keep its namespace if the restart fails.
func (n *Network) Leave(ctx context.Context, node string) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if mine := n.owned(node); len(mine) > 0 {
		running, err := n.running(ctx)
		if err != nil {
			return err
		}

		running[node] = false
		plan := map[string][]control.Link{}
		for _, link := range mine {
			other := link.To
			if other == node {
				other = link.From
			}
			if running[other] { // otherwise, the method Return sets the rule when the node starts again
				plan[other] = append(plan[other], link)
			}
		}

		if err := n.apply(ctx, plan, running); err != nil {
			return errors.Join(err, n.open(ctx, plan)) // the node still has its rules, and the next call of Leave moves them
		}
		for other, links := range plan {
			for _, link := range links {
				n.owner[link] = other
			}
		}
	}

	old := n.agents[node]
	if old == nil {
		return nil
	}
	counted, err := n.links(ctx, node, old)
	if err != nil {
		if now, unknown := n.engine.Namespace(ctx, node); unknown != nil || now == old.namespace {
			return err
		}
		counted = old.last // the rules have disappeared with their network namespace
	}

	if err := old.Remove(ctx); err != nil {
		return err
	}
	for link, packets := range counted {
		n.carried[link] += packets
	}
	delete(n.agents, node)
	return nil
}

// owned returns the links whose rules are in the namespace of a node.
func (n *Network) owned(node string) (links []control.Link) {
	for link, owner := range n.owner {
		if owner == node {
			links = append(links, link)
		}
	}
	return links
}

// Return restores the cuts and the shaping of a node's links after the node has restarted, perhaps with new addresses.
func (n *Network) Return(ctx context.Context, node string, addresses []netip.Addr) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !slices.Equal(addresses, n.Addresses(node)) {
		if err := n.readdress(ctx, node, addresses); err != nil {
			return err
		}
	}
	return errors.Join(n.apply(ctx, map[string][]control.Link{node: n.owned(node)}, map[string]bool{node: true}), n.reshape(ctx, node))
}

// readdress recreates all rules after the addresses of a node have changed. All rules must be recreated, because rules
// contain addresses, and another node may have had the new addresses before.
func (n *Network) readdress(ctx context.Context, node string, addresses []netip.Addr) (err error) {
	// Read the packet counters first. After the change, the addresses in the old rules would identify the wrong nodes.
	if n.carried, err = n.dropped(ctx); err != nil {
		return err
	}
	err = control.Parallel(slices.Collect(maps.Keys(n.agents)), func(owner string) error {
		_, err := n.agents[owner].Run(ctx, "heal")
		n.agents[owner].last = nil
		return err
	})
	if err != nil {
		return err
	}
	n.move(node, addresses)
	running, err := n.running(ctx)
	if err != nil {
		return err
	}
	plan := map[string][]control.Link{}
	for link, owner := range n.owner {
		plan[owner] = append(plan[owner], link)
	}
	return errors.Join(n.apply(ctx, plan, running), n.redirect(ctx, node))
}
