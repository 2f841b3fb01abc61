package fault

import (
	"context"
	"fmt"
	"slices"

	"raftlab/chaos/internal/fault/operator"
	"raftlab/harness"
)

// memberIDs is the further evidence of a churn for a harness.Membership: a majority of the voters must report each new member with an ID
// that no earlier member had, and must have lost the ID of each removed one.
type memberIDs struct {
	before    harness.Configuration
	byAddress map[string]string // the ID of the latest member there
	strangers []string          // targets that were no members before the fault
}

func (m *memberIDs) read(ctx context.Context, i *Injection) (err error) {
	m.before, err = agreed(ctx, i, "any configuration", func(harness.Configuration) bool { return true })

	m.byAddress = map[string]string{}
	for _, member := range m.before.Members {
		m.byAddress[member.Address] = member.ID
	}
	for _, node := range i.Cluster.Nodes() {
		if slices.Contains(i.Nodes, node.Name) && m.byAddress[node.Address] == "" {
			m.strangers = append(m.strangers, node.Name)
		}
	}
	return err
}

// await waits until a majority reports a change, and returns the ID of its member. The number of voters does not matter, because another
// fault may change the members at the same time.
func (m *memberIDs) await(ctx context.Context, i *Injection, t harness.Task, address string) (id string, err error) {
	if t == harness.RemoveTask {
		id = m.byAddress[address]
		_, err = agreed(ctx, i, "a configuration without the id "+id, func(c harness.Configuration) bool { return !hasID(c, id) })
	} else {
		var now harness.Configuration
		now, err = agreed(ctx, i, "a voter with a new id at "+address, func(c harness.Configuration) bool {
			member, _ := c.At(address)
			return member.Voter && !hasID(m.before, member.ID)
		})
		member, _ := now.At(address)
		id = member.ID
	}
	if err != nil {
		return "", err
	}

	m.byAddress[address] = id
	return id, nil
}

// requireTargets is needed because an adapter also accepts the removal of a node that is no member.
func (m *memberIDs) requireTargets(i *Injection, f *Findings) {
	if !hasMembership(i.System) {
		return
	}

	isKnown := len(m.before.Members) > 0
	f.Require(isKnown, "no majority of the voters reported the same configuration before the fault")
	if isKnown && i.Fault.Kind != Add {
		for _, node := range m.strangers {
			f.At(node, false, "%s was not a member before the fault", node)
		}
	}
}

func hasID(c harness.Configuration, id string) bool {
	return slices.ContainsFunc(c.Members, func(m harness.Configured) bool { return m.ID == id })
}

// agreed waits until a majority of the voters reports a committed configuration that fits. `what` describes it for the error.
func agreed(ctx context.Context, i *Injection, what string, fits func(harness.Configuration) bool) (newest harness.Configuration, err error) {
	silent := 0
	err = poll(ctx, "no majority reported "+what, func() (bool, error) {
		reported, failed := i.operator().Configurations(ctx)
		if ctx.Err() == nil {
			silent = len(failed)
		}

		for _, agreed := range operator.Agreed(reported) {
			if agreed.Index < newest.Index {
				break
			}
			newest = agreed
			if fits(newest) { // without an index, only the change tells the new configuration from the old one
				return true, nil
			}
		}
		return false, nil
	})
	if err != nil {
		err = fmt.Errorf("%w: %d nodes did not respond; the latest configuration of a majority is %s", err, silent, newest)
	}
	return newest, err
}
