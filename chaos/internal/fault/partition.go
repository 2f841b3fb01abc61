package fault

import (
	"context"
	"errors"
	"slices"
	"strings"

	"raftlab/chaos/internal/humanize"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
)

// Partitions cut links between nodes. An isolated node cannot reach the services that are not nodes either, such as a separate etcd.
// Clients can still reach all nodes, so they can observe stale replies of an isolated leader.
const (
	Partition Kind = "partition"
	OneWay    Kind = "one-way"
	Bridge    Kind = "bridge"
	Ring      Kind = "ring"
)

// Mechanism is a way to cut a link. It matters most if only one direction is cut.
type Mechanism string

const (
	// DropsPackets drops the acknowledgements of TCP too, so the opposite direction of a connection soon stands still.
	DropsPackets Mechanism = "drops-packets"
	// StopsRelay is the cut of a backend whose nodes connect through a proxy of the lab, which then passes no bytes in this direction.
	StopsRelay Mechanism = "stops-relay"
	// HoldsMessages keeps what nodes send until the heal. They can still connect, and the opposite direction works on.
	HoldsMessages Mechanism = "holds-messages"
)

func init() {
	cuts := usesLinks(control.CutLinks)
	action := func() Action { return &partition{} }

	Register(Type{
		Kind: Partition, Does: "isolates the targets from all other nodes and services, but not from each other",
		Impact: Impact{Nodes: Isolated, Cut: isolate}, Uses: cuts, New: action, Services: true, Check: checkFrom,
		Params: []Param{fromParam},
		Draws:  []string{"partition leader", "partition leader-minority", "partition half", "partition follower"},
	})

	Register(Type{
		Kind: OneWay, Does: "blocks one direction between the target and all other nodes and services",
		Impact: Impact{Nodes: Isolated, Cut: oneWay}, Uses: cuts, New: action, Services: true, Check: checkFrom,
		Params: []Param{{Name: "direction", Unit: Word, Default: "out", Words: []string{"out", "in"},
			Means: "out: the targets cannot send; in: they cannot receive"}, fromParam},
		Draws: []string{"one-way leader", "one-way leader direction=in", "one-way follower direction=in"},
	})

	// Random schedules use only bridges with two groups. With more groups, the target may be the only node that reaches a majority.
	// If its log is outdated, no node can then win an election (Omni-Paxos, EuroSys 2023).
	Register(Type{
		Kind: Bridge, Does: "splits the other nodes into groups that reach each other only through the target",
		Impact: Impact{Cut: bridge}, Uses: cuts, New: action, Target: One, Draws: []string{"bridge follower"},
		Params: []Param{{Name: "parts", Unit: Number, Default: "2", Min: "2", Max: "99",
			Means: "number of groups; if each group is one node, only the target reaches a majority"}},
	})

	Register(Type{
		Kind: Ring, Does: "lets each node reach a different majority; needs at least four nodes",
		Impact: Impact{Cut: ring}, Uses: cuts, New: action, Target: All, Draws: []string{"ring all"},
	})
}

// partition cuts the links that the Impact of its fault type selects.
type partition struct {
	links []control.Link
	cut   control.Cut // nil until Apply has cut the links

	dropped map[control.Link]uint64 // by link: packets that were dropped before the heal
	left    map[control.Link]uint64 // like dropped, but only for rules that the heal did not remove
}

func (p *partition) Prepare(_ context.Context, i *Injection) error {
	p.links = i.Fault.effect(i.Nodes, i.Members, i.Services).Cut

	switch {
	case i.order.Gate != nil:
		i.Mechanism = HoldsMessages
	case i.Seen.Relayed:
		i.Mechanism = StopsRelay
	default:
		i.Mechanism = DropsPackets
	}
	return nil
}

func (p *partition) Apply(ctx context.Context, i *Injection) (err error) {
	if err := i.Fault.Fits(i.Nodes, i.Members, i.Services...); err != nil {
		return err
	}

	cut := i.order.Gate
	if cut == nil {
		cut = i.Cluster.(control.Networker).Cut
	}
	p.cut, err = cut(ctx, p.links)
	return err
}

func (p *partition) Observe(ctx context.Context, _ *Injection) (err error) {
	if p.cut != nil {
		p.dropped, err = p.cut.Dropped(ctx)
	}
	return err
}

func (p *partition) Heal(ctx context.Context, _ *Injection) error {
	if p.cut == nil {
		return nil
	}
	healed := p.cut.Heal(ctx)
	var counted error
	p.left, counted = p.cut.Dropped(ctx)
	return errors.Join(healed, counted)
}

// Verify requires dropped packets only between some pairs of nodes, because the followers of some systems exchange messages only with
// the leader. An isolated node needs one such pair, unless it is a follower that was isolated together with its leader. Other
// partitions need them between most pairs.
func (p *partition) Verify(i *Injection, f *Findings) {
	f.Require(len(p.links) > 0, "the links to block are unknown")
	var total uint64
	var without []control.Link
	for _, packets := range p.dropped {
		total += packets
	}
	for _, link := range p.links {
		if _, found := p.dropped[link]; !found && i.keepsRule(link) {
			without = append(without, link)
		}
	}
	f.Require(len(without) == 0, "no drop rule was found for %s", arrows(without))
	for _, node := range i.Nodes {
		p.verifyAt(i, f, node)
	}
	if i.Fault.Kind.Type().Impact.Nodes != Isolated {
		dropping, silent := p.droppedPairs("")
		f.Met(dropping > len(silent), "the rules for %s dropped nothing", arrows(silent))
	}
	f.Require(len(p.left) == 0, "%s not removed by the heal", humanize.Count(len(p.left), "rule"))
	f.Dropped(total)
	if i.order.Gate != nil {
		f.Say("%s held", humanize.Count(int(total), "message"))
		return
	}
	f.Say("%s %s dropped by %s", humanize.Thousands(total), dropUnit(i.Seen.Relayed), humanize.Count(len(p.dropped), "rule"))
}

func (p *partition) verifyAt(i *Injection, f *Findings, node string) {
	dropping, silent := p.droppedPairs(node)
	switch {
	case i.Fault.Kind == Bridge: // the target is the node that keeps all its links
		_, probed := i.Seen.During[node]
		f.At(node, probed && dropping+len(silent) == 0, "%s was not seen to keep its links", node)
	case dropping+len(silent) == 0:
		f.At(node, false, "none of %s's links was blocked", node)
	case i.Fault.Kind == Ring, node != i.Leader && slices.Contains(i.Nodes, i.Leader) && !slices.Contains(i.Services, node):
		installed := !slices.ContainsFunc(silent, func(l control.Link) bool {
			_, found := p.dropped[l]
			return !found
		})
		f.MetAt(node, installed, "the rules on %s were not found", node)
	case i.order.Gate != nil:
		f.MetAt(node, dropping > 0, "no message was sent between %s and %s", node, others(node, silent))
	default:
		f.MetAt(node, dropping > 0, "the rules between %s and %s dropped nothing", node, others(node, silent))
	}
}

// droppedPairs counts the pairs of nodes between which packets were dropped, and returns one link for each pair without dropped
// packets. If a node is given, droppedPairs looks only at pairs that contain this node.
func (p *partition) droppedPairs(node string) (dropping int, silent []control.Link) {
	var seen []control.Link
	for _, link := range p.links {
		back := control.Link{From: link.To, To: link.From}
		elsewhere := node != "" && link.From != node && link.To != node
		if elsewhere || slices.Contains(seen, back) {
			continue
		}

		seen = append(seen, link)
		if p.dropped[link]+p.dropped[back] > 0 {
			dropping++
		} else {
			silent = append(silent, link)
		}
	}
	return dropping, silent
}

func others(node string, links []control.Link) string {
	var names []string
	for _, link := range links {
		if link.From == node {
			names = append(names, link.To)
		} else {
			names = append(names, link.From)
		}
	}
	return strings.Join(names, " ")
}

func arrows(links []control.Link) string {
	var all []string
	for _, link := range links {
		all = append(all, link.From+" → "+link.To)
	}
	return strings.Join(all, ", ")
}

// isolate returns every link between a target and another node, in both directions.
func isolate(_ Fault, nodes, members []string) []control.Link {
	return links(members, func(i, j int) bool { return slices.Contains(nodes, members[i]) != slices.Contains(nodes, members[j]) })
}

// oneWay returns the links between targets and other nodes in the direction that the fault names.
func oneWay(f Fault, nodes, members []string) []control.Link {
	return slices.DeleteFunc(isolate(f, nodes, members), func(l control.Link) bool {
		return slices.Contains(nodes, l.From) != (f.Word("direction") == "out")
	})
}

// bridge divides the nodes that are not targets into groups of about the same size, and returns the links between these groups.
func bridge(f Fault, nodes, members []string) []control.Link {
	rest := sets.Except(members, nodes)
	parts := min(int(f.Value("parts")), len(rest))
	return links(rest, func(i, j int) bool { return i*parts/len(rest) != j*parts/len(rest) })
}

// ring leaves each node only the links to its nearest neighbours. With them, the node just reaches a majority.
func ring(_ Fault, _, members []string) []control.Link {
	n := len(members)
	side := (n/2 + 1) / 2
	return links(members, func(i, j int) bool { return min((j-i+n)%n, (i-j+n)%n) > side })
}

// links returns every link for which cut(i, j) is true. Here i is the index of the sender in `nodes`, and j the index of the
// receiver.
func links(nodes []string, cut func(i, j int) bool) []control.Link {
	var all []control.Link
	for i, from := range nodes {
		for j, to := range nodes {
			if i != j && cut(i, j) {
				all = append(all, control.Link{From: from, To: to})
			}
		}
	}
	return all
}
