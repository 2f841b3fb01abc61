package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/polling"
	"raftlab/internal/sleep"
)

// Configurations returns the configuration of each node, and the error of each node that did not answer. The system must be a
// harness.Membership.
func (o Operator) Configurations(ctx context.Context) (reported map[string]harness.Configuration, failed map[string]error) {
	ctx, cancel := context.WithTimeout(ctx, polling.InspectTimeout)
	defer cancel()

	system, _ := harness.Capability[harness.Membership](o.System)
	return polling.AskAll(ctx, o.Cluster, control.Names(o.Cluster), system.Configuration)
}

// Agreed returns the configurations that a majority of their voters reports, the latest first. A configuration with an index must be
// committed. One without is known by its members.
func Agreed(reported map[string]harness.Configuration) (agreed []harness.Configuration) {
	reports := map[string]int{}
	for _, node := range slices.Sorted(maps.Keys(reported)) {
		c := reported[node]
		if len(c.Members) == 0 || c.Index > 0 && !c.Committed {
			continue
		}

		key := identity(c)
		reports[key]++
		if reports[key] == c.Voters()/2+1 {
			agreed = append(agreed, c)
		}
	}

	slices.SortStableFunc(agreed, func(a, b harness.Configuration) int { return cmp.Compare(b.Index, a.Index) })
	return agreed
}

func identity(c harness.Configuration) string {
	if c.Index > 0 {
		return fmt.Sprint(c.Index)
	}
	c.Members = slices.SortedFunc(slices.Values(c.Members), func(a, b harness.Configured) int { return strings.Compare(a.ID, b.ID) })
	return c.String()
}

const (
	// adapterCheckMax is the time in which a cluster that already serves clients must tell its members.
	adapterCheckMax   = 15 * time.Second
	adapterCheckPause = 200 * time.Millisecond
)

// CheckAdapter returns an error unless the adapter can tell the members of the healthy cluster. Without that, each change of the members
// would wait for its whole time limit, and then have no evidence. `wipes` says that a node will lose its data.
func (o Operator) CheckAdapter(ctx context.Context, wipes bool) error {
	ctx, cancel := context.WithTimeout(ctx, adapterCheckMax)
	defer cancel()
	o.TryMax = questionMax

	check := o.checkMemberTask
	if _, lists := harness.Capability[harness.Membership](o.System); lists {
		check = func(ctx context.Context) error { return o.checkConfiguration(ctx, wipes) }
	}

	err := check(ctx)
	for err != nil && !errors.Is(err, harness.ErrUnsupported) && sleep.For(ctx, adapterCheckPause) {
		latest := check(ctx)
		if latest == nil || ctx.Err() == nil { // the end of ctx says nothing about the cause
			err = latest
		}
	}
	return err
}

// checkMemberTask needs only one witness, because in some stores only the leader answers.
func (o Operator) checkMemberTask(ctx context.Context) (first error) {
	for _, node := range control.Names(o.Cluster) {
		err := o.perform(ctx, Request{Name: harness.MemberTask, At: node, Other: node})
		if err == nil || errors.Is(err, harness.ErrUnsupported) {
			return err
		}
		first = cmp.Or(first, fmt.Errorf("the member task must succeed for a voter, but fails at each node for that node itself; %s: %w", node, err))
	}
	return first
}

func (o Operator) checkConfiguration(ctx context.Context, wipes bool) error {
	reported, failed := o.Configurations(ctx)
	agreed := Agreed(reported)
	if len(agreed) == 0 {
		first := o.Cluster.Nodes()[0].Name
		reply := cmp.Or(failed[first], fmt.Errorf("%+v", reported[first].Members))
		return fmt.Errorf("the Configuration method must return the same Members at most voters, and with an Index also Committed; %s: %w",
			first, reply)
	}

	c := agreed[0]
	for _, node := range o.Cluster.Nodes() {
		member, isListed := c.At(node.Address)
		switch {
		case !isListed || !member.Voter:
			continue
		case member.ID == "":
			return fmt.Errorf("%w: the Configuration method gives %s no ID", harness.ErrUnsupported, node.Name)
		case wipes && (member.ID == node.Name || member.ID == node.Address):
			return fmt.Errorf("%w: a wiped node must return with a new ID, but %s has the ID %s", harness.ErrUnsupported, node.Name, member.ID)
		}
		return nil
	}
	return fmt.Errorf("the Configuration method must list a Voter at the Address of each node, such as %s, but returns %s",
		o.Cluster.Nodes()[0].Address, c)
}
