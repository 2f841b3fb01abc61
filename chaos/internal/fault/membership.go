package fault

import (
	"context"
	"fmt"
	"slices"
	"syscall"
	"time"

	"raftlab/chaos/internal/fault/operator"
	"raftlab/chaos/internal/humanize"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/membership"
	"raftlab/internal/sets"
)

// The membership faults change the Raft configuration, as an operator would. After the heal, the cluster has as many members as
// before the fault. Each new node has an id, a name and an address that no earlier node had. A wiped node also gets a new id, but
// keeps its name and address. On Kubernetes, a new node can have the name and the address of a removed node.
const (
	Add     Kind = "add"
	Remove  Kind = "remove"
	Replace Kind = "replace"
	Wipe    Kind = "wipe"
)

// changeTimeout is the time limit for each injection and each heal. During this time, new nodes start, catch up and become
// voters, one after the other. On Kubernetes, the end of a pod takes some seconds.
const changeTimeout = time.Minute

const changesMembers = "way to add and remove members"

func init() {
	Register(Type{
		Kind: Add, Does: "adds new nodes to the cluster, and removes them again",
		Impact: Impact{Members: Joins}, Uses: usesMembers, Timeout: changeTimeout, Target: All, Draws: []string{"add all"},
		Params: []Param{{Name: "count", Unit: Number, Default: "1", Min: "1", Max: "10",
			Means: "number of new nodes, added one after the other"}},
		Check: func(f Fault) error {
			if f.Target != All {
				return fmt.Errorf("the target must be all, not %s", f.Target)
			}
			return nil
		},
		New: func() Action { return &adding{} },
	})

	Register(Type{
		Kind: Remove, Does: "removes nodes from the cluster while they run; new nodes take their place",
		Impact: Impact{Nodes: Removed, Members: Leaves}, Uses: usesMembers, Timeout: changeTimeout, Target: Follower,
		Draws: []string{"remove follower", "remove leader"},
		New:   func() Action { return &removing{} },
	})

	Register(Type{
		Kind: Replace, Does: "adds a new node for each target, and then removes the target",
		Impact: Impact{Nodes: Ended, Members: Leaves}, Uses: usesMembers, Timeout: changeTimeout, Target: Follower,
		Draws: []string{"replace follower", "replace leader"},
		New:   func() Action { return &replacing{} },
	})

	Register(Type{
		Kind: Wipe, Does: "kills the node and deletes its data; it joins again as a new node",
		Impact: Impact{Nodes: Ended, Members: Rejoins}, Uses: usesWipe, Timeout: changeTimeout, Target: Follower,
		Draws: []string{"wipe follower"},
		New:   func() Action { return &wiping{} },
	})
}

// usesWipe names no ability if the system is the obstacle, since a compose project would ask for spare nodes that do not help.
func usesWipe(f Fault, s harness.System) ([]control.Ability, error) {
	if s != nil && !hasMembership(s) {
		return nil, fmt.Errorf("%s has no %s under the same name (harness.Membership): %w", s.Name(), changesMembers, harness.ErrUnsupported)
	}
	return usesMembers(f, s)
}

type adding struct {
	membershipFault
	joined []harness.Node // the added nodes, for Verify; Heal removes them from `newcomers`
}

func (a *adding) Apply(ctx context.Context, i *Injection) (err error) {
	for range int(i.Fault.Value("count")) {
		err = a.grow(ctx, i)
		a.joined = slices.Clone(a.newcomers)
		if err != nil {
			return err
		}
	}
	a.during, err = agreed(ctx, i, change{came: a.joined})
	return err
}

func (a *adding) Heal(ctx context.Context, i *Injection) (err error) {
	i.operator().Audit(ctx, sets.Except(control.Names(i.Cluster), i.Members)...)
	if err = a.withdraw(ctx, i, 0); err != nil {
		return err
	}
	a.after, err = agreed(ctx, i, change{left: a.joined})
	return err
}

func (a *adding) Verify(i *Injection, f *Findings) {
	if !a.reported(f) {
		return
	}
	a.requireNew(f, int(i.Fault.Value("count")), a.joined, "during", a.during)
	for _, node := range a.joined {
		_, found := a.after.At(node.Address)
		f.Require(!found, "%s is still a member after the heal", node.Name)
	}
	f.Say("the cluster had %s until the heal removed the new ones", humanize.Count(a.during.Voters(), "voter"))
	a.requireChange(f)
	f.ofCluster(i.Nodes, len(a.joined) > 0)
}

type removing struct{ membershipFault }

// Apply does not stop the processes of the removed nodes. The run thus tests that a removed node neither answers clients nor
// disturbs the cluster (Ongaro's thesis, §4.2.3).
func (r *removing) Apply(ctx context.Context, i *Injection) (err error) {
	if err = each(i.Nodes, "remove", func(node string) error { return membership.Expel(ctx, i.Cluster, i.operator().Recorded(), node) }); err == nil {
		r.during, err = agreed(ctx, i, change{oldIDs: r.ids(i.Nodes)})
	}
	return err
}

// A repeated Heal keeps the nodes that the first call added. On Kubernetes, such a node can have the name of a removed target.
func (r *removing) Heal(ctx context.Context, i *Injection) error {
	i.operator().Audit(ctx, i.Nodes...)
	err := each(i.Nodes, "remove", func(node string) error {
		if slices.ContainsFunc(r.newcomers, func(n harness.Node) bool { return n.Name == node }) {
			return nil
		}
		return membership.Shrink(ctx, i.Cluster, i.operator().Recorded(), r.nodes[node])
	})
	for _, node := range r.newcomers {
		if err == nil {
			err = membership.Admit(ctx, i.Cluster, i.operator().Recorded(), node.Name) // the earlier call may have failed before the node was a voter
		}
	}
	for err == nil && len(r.newcomers) < len(i.Nodes) {
		err = r.grow(ctx, i)
	}
	if err == nil {
		r.after, err = agreed(ctx, i, change{came: r.newcomers, oldIDs: r.ids(i.Nodes)})
	}
	return err
}

func (r *removing) Verify(i *Injection, f *Findings) {
	if !r.reported(f) {
		return
	}
	r.requireGone(f, i.Nodes, "during", r.during)
	_, restarts := i.Cluster.(control.Restarter) // a removed node of a StatefulSet restarts, and joins again as a new node
	for _, node := range i.Nodes {
		f.Require(restarts || i.Seen.During[node].State == harness.Running, "%s ended when it was removed", node)
		f.Say("%s with id %s left the cluster", node, r.id(node))
	}
	r.requireNew(f, len(i.Nodes), r.newcomers, "after", r.after)
	r.requireChange(f)
}

type replacing struct {
	membershipFault
	replaced   []string // targets that a new node has replaced
	unfinished []string // the target that could not be removed; empty if there is none
}

func (r *replacing) Apply(ctx context.Context, i *Injection) (err error) {
	for _, node := range i.Nodes {
		if err = r.grow(ctx, i); err != nil {
			return err
		}
		r.replaced = append(r.replaced, node)
		if err = membership.Shrink(ctx, i.Cluster, i.operator().Recorded(), r.nodes[node]); err != nil {
			r.unfinished = []string{node}
			return err
		}
	}
	r.during, err = agreed(ctx, i, change{came: r.newcomers, oldIDs: r.ids(i.Nodes)})
	return err
}

// Heal completes a removal that has failed. If a new node has not joined, its target stays a member, and Heal removes the new node.
func (r *replacing) Heal(ctx context.Context, i *Injection) error {
	err := each(r.unfinished, "remove", func(node string) error {
		return membership.Shrink(ctx, i.Cluster, i.operator().Recorded(), r.nodes[node])
	})
	if err == nil {
		r.unfinished = nil
		err = r.withdraw(ctx, i, len(r.replaced))
	}
	if err == nil {
		r.after, err = agreed(ctx, i, change{came: r.newcomers, oldIDs: r.ids(r.replaced)})
	}
	return err
}

func (r *replacing) Verify(i *Injection, f *Findings) {
	if !r.reported(f) {
		return
	}
	r.requireGone(f, i.Nodes, "during", r.during)
	r.requireGone(f, i.Nodes, "after", r.after)
	for _, node := range i.Nodes {
		f.Say("%s with id %s left the cluster", node, r.id(node))
	}
	r.requireNew(f, len(i.Nodes), r.newcomers, "during", r.during)
	r.requireChange(f)
}

type wiping struct {
	membershipFault
	killed map[string]harness.Probe // by node: state of the process after the kill, before its data was deleted
}

func (w *wiping) Apply(ctx context.Context, i *Injection) error {
	w.killed = map[string]harness.Probe{}
	return each(i.Nodes, "wipe", func(node string) (err error) {
		// Wiping replaces the container, so read the exit code first.
		if w.killed[node], err = end(ctx, i, node, syscall.SIGKILL); err != nil {
			return err
		}
		return i.Cluster.(control.ResizableCluster).Wipe(ctx, node)
	})
}

// Heal removes each wiped node from the configuration, and adds it as a new node at the same address.
func (w *wiping) Heal(ctx context.Context, i *Injection) error {
	var back []harness.Node
	err := each(i.Nodes, "add again", func(node string) error {
		back = append(back, w.nodes[node])
		now, err := agreed(ctx, i, change{})
		if err != nil {
			return err
		}

		p, err := i.Cluster.Probe(ctx, node)
		if err == nil && p.State == harness.Exited {
			if has(now, w.id(node)) {
				err = membership.Expel(ctx, i.Cluster, i.operator().Recorded(), node)
			}
			if err == nil {
				i.exits().NoteMember(node) // the new process has another id
				err = i.Cluster.Start(ctx, node)
			}
		}
		if err != nil {
			return err
		}
		return membership.Admit(ctx, i.Cluster, i.operator().Recorded(), node)
	})

	if err == nil {
		w.after, err = agreed(ctx, i, change{came: back, oldIDs: w.ids(i.Nodes)})
	}
	return err
}

func (w *wiping) Verify(i *Injection, f *Findings) {
	if !w.reported(f) {
		return
	}
	for _, node := range i.Nodes {
		killed := w.killed[node]
		f.Require(killed.State == harness.Exited && killed.Exit == killedExit,
			"%s was not ended by SIGKILL before its data were deleted", node)
		f.Require(i.Seen.During[node].State == harness.Exited, "%s had not ended during the fault", node)
		f.Require(another(i.Seen.Before[node], i.Seen.After[node]), "%s was not restarted", node)
		w.requireNew(f, 1, []harness.Node{w.nodes[node]}, "after", w.after)
		f.Say("%s with id %s left the cluster", node, w.id(node))
	}
	w.requireGone(f, i.Nodes, "after", w.after)
	w.requireChange(f)
}

// membershipFault stores the configurations that a majority of the voters reported before, during and after a change.
type membershipFault struct {
	before, during, after harness.Configuration   // without members if no majority reported a configuration
	nodes                 map[string]harness.Node // by name: the nodes before the fault
	newcomers             []harness.Node          // nodes that the fault has added
}

func (r *membershipFault) Prepare(ctx context.Context, i *Injection) (err error) {
	r.nodes = map[string]harness.Node{}
	for _, node := range i.Cluster.Nodes() {
		r.nodes[node.Name] = node
	}
	r.before, err = agreed(ctx, i, change{})
	return err
}

// Observe reads the configuration again. If another fault prevents a majority from answering, Observe keeps the configuration
// that Apply has read.
func (r *membershipFault) Observe(ctx context.Context, i *Injection) error {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	reported, err := agreed(ctx, i, change{})
	if reported.Index > r.during.Index {
		r.during = reported
	}
	return err
}

// change describes the expected result of a membership change: the nodes that must be voters, and the nodes that must no longer
// be members. The number of voters does not matter, because another fault may add or remove members at the same time.
type change struct {
	came   []harness.Node
	left   []harness.Node
	oldIDs []string // ids of members that must have left
}

func (c change) made(now harness.Configuration) bool {
	return !slices.ContainsFunc(c.came, func(n harness.Node) bool { m, found := now.At(n.Address); return !found || !m.Voter }) &&
		!slices.ContainsFunc(c.left, func(n harness.Node) bool { _, found := now.At(n.Address); return found }) &&
		!slices.ContainsFunc(c.oldIDs, func(id string) bool { return has(now, id) })
}

func (r *membershipFault) id(node string) string {
	m, _ := r.before.At(r.nodes[node].Address)
	return m.ID
}

func (r *membershipFault) ids(nodes []string) (all []string) {
	for _, node := range nodes {
		all = append(all, r.id(node))
	}
	return all
}

func has(c harness.Configuration, id string) bool {
	return slices.ContainsFunc(c.Members, func(m harness.Configured) bool { return m.ID == id })
}

// agreed waits until a majority of the voters reports a committed configuration in which the change is complete. If agreed
// returns an error, it also returns the last configuration that a majority reported.
func agreed(ctx context.Context, i *Injection, c change) (newest harness.Configuration, err error) {
	why := ""
	err = poll(ctx, "no majority has reported the expected configuration", func() (bool, error) {
		all, failed, err := membership.Configurations(ctx, i.Cluster, i.System)
		if err != nil {
			return false, err
		}

		for _, agreed := range operator.Agreed(all) {
			if agreed.Index < newest.Index {
				break
			}
			newest = agreed
			if c.made(newest) { // without an index, only the change tells the new configuration from the old one
				return true, nil
			}
		}

		why = fmt.Sprintf("%d nodes reported a configuration, %d did not; the latest configuration of a majority is %s",
			len(all), len(failed), newest)
		return false, nil
	})
	if err != nil && why != "" {
		err = fmt.Errorf("%w: %s", err, why)
	}
	return newest, err
}

// grow starts a node and adds it to the cluster. grow records the node even if the cluster refuses it, so that Heal can remove
// the node.
func (r *membershipFault) grow(ctx context.Context, i *Injection) error {
	node, err := membership.Grow(ctx, i.Cluster, i.operator().Recorded())
	if node.Name != "" {
		r.newcomers = append(r.newcomers, node)
	}
	return err
}

// withdraw removes the nodes that grow has added, except the first `leave` of them.
func (r *membershipFault) withdraw(ctx context.Context, i *Injection, leave int) error {
	for len(r.newcomers) > leave {
		last := len(r.newcomers) - 1
		if err := membership.Shrink(ctx, i.Cluster, i.operator().Recorded(), r.newcomers[last]); err != nil {
			return err
		}
		r.newcomers = r.newcomers[:last]
	}
	return nil
}

func (r *membershipFault) reported(f *Findings) bool {
	before, during, after := len(r.before.Members) > 0, len(r.during.Members) > 0, len(r.after.Members) > 0
	f.Require(before, "no majority of the voters reported the same configuration before the fault")
	f.Require(during, "no majority of the voters reported the same configuration during the fault")
	f.Require(after, "no majority of the voters reported the same configuration after the fault")
	return before && during && after
}

// requireNew requires that the given number of new nodes joined as voters, with ids that no earlier member had.
func (r *membershipFault) requireNew(f *Findings, count int, joined []harness.Node, when string, c harness.Configuration) {
	f.Require(len(joined) == count, "%d nodes joined, not %d", len(joined), count)
	for _, node := range joined {
		m, found := c.At(node.Address)
		f.Require(found && m.Voter, "%s is not a voter in the configuration %s the fault", node.Name, when)
		f.Require(!found || !has(r.before, m.ID), "%s has id %s, which a member had before", node.Name, m.ID)
		if found {
			f.Say("%s joined with id %s", node.Name, m.ID)
		}
	}
}

func (r *membershipFault) requireGone(f *Findings, nodes []string, when string, c harness.Configuration) {
	for _, node := range nodes {
		id := r.id(node)
		f.Require(id != "", "%s was not a member before the fault", node)
		f.At(node, id == "" || !has(c, id), "%s with id %s is still a member in the configuration %s the fault", node, id, when)
	}
}

func (r *membershipFault) requireChange(f *Findings) {
	if r.before.Index == 0 && r.after.Index == 0 { // the store knows no index, so its members are the evidence
		f.Say("the configuration now has %s", humanize.Count(r.after.Voters(), "voter"))
		return
	}
	f.Require(r.after.Index > r.before.Index, "the configuration did not change: it still has index %d", r.before.Index)
	f.Say("configuration index %d → %d, now with %s", r.before.Index, r.after.Index, humanize.Count(r.after.Voters(), "voter"))
}
