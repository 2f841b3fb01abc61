package endurance

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/polling"
	"raftlab/internal/sets"
	"raftlab/internal/testenv"
)

// grow adds nodes until the cluster has n nodes.
func (w *cluster) grow(n int) {
	w.t.Helper()
	for len(w.Nodes()) < n {
		added, err := w.Add(patient(w.t))
		w.must(err)
		w.askOthers(added, func(ctx context.Context, endpoint string) error { return w.system.Admit(ctx, endpoint, added) })
		w.must(polling.AwaitReady(patient(w.t), w, w.system, added.Name))
		w.awaitAgreement(added.Address, true)
		w.awaitServed(20)
	}
}

// shrink removes nodes until the cluster has n nodes: first the leader, then followers.
func (w *cluster) shrink(n int) {
	w.t.Helper()
	for leader := true; len(w.Nodes()) > n; leader = false {
		led, _, err := polling.AwaitLeader(patient(w.t), w, w.system)
		w.must(err)
		node := led
		for _, other := range control.Names(w) {
			if !leader && other != led {
				node = other
			}
		}
		w.remove(node)
	}
}

func (w *cluster) remove(node string) {
	w.t.Helper()
	i := slices.IndexFunc(w.Nodes(), func(p harness.Node) bool { return p.Name == node })
	removed := w.Nodes()[i]
	w.askOthers(removed, func(ctx context.Context, endpoint string) error {
		return w.system.Expel(ctx, endpoint, removed.Address)
	})
	w.must(w.Drop(patient(w.t), node))
	w.awaitAgreement(removed.Address, false)
	w.awaitServed(20)
}

// askOthers repeats the change of a member at the other nodes, until one accepts it.
func (w *cluster) askOthers(changed harness.Node, send func(ctx context.Context, endpoint string) error) {
	w.t.Helper()
	w.eventually(patience, func() (bool, string) {
		var failures []error
		for _, other := range sets.Except(control.Names(w), []string{changed.Name}) {
			endpoint, err := w.Endpoint(patient(w.t), other)
			w.must(err)
			err = send(patient(w.t), endpoint)
			if err == nil {
				return true, ""
			}
			failures = append(failures, err)
		}
		return false, fmt.Sprint(failures)
	})
}

// awaitAgreement waits until every node reports a committed configuration in which all nodes are voters. If `in` is true,
// `address` must be in this configuration; otherwise it must not.
func (w *cluster) awaitAgreement(address string, in bool) {
	w.t.Helper()
	w.eventually(patience, func() (bool, string) {
		reported, failed := polling.AskAll(patient(w.t), w, control.Names(w), w.system.Configuration)
		if len(failed) > 0 {
			return false, fmt.Sprint(failed)
		}
		for node, c := range reported {
			if _, found := c.At(address); found != in || !c.Committed || c.Voters() != len(w.Nodes()) {
				return false, fmt.Sprintf("%s reports the configuration %s (committed: %t); want a committed configuration with %d voters (%s must be a member: %t)", node, c, c.Committed, len(w.Nodes()), address, in)
			}
		}
		return true, ""
	})
}

func TestAClusterGrowsAndShrinksUnderLoad(t *testing.T) {
	testenv.Long(t)
	w := start(t, config{nodes: 1, clients: 8, rate: 400})
	w.awaitServed(20)
	for _, size := range []int{5, 3, 5} {
		w.grow(size)
		w.shrink(size)
		t.Logf("%d nodes: %v", size, control.Names(w))
	}
	_, observed := w.settle()
	if len(observed.Elections) < 2 {
		t.Errorf("the monitor observed %d elections, want at least 2: the first one, and one after the leader was removed", len(observed.Elections))
	}
}

func TestEveryNodeIsReplacedUnderLoad(t *testing.T) {
	testenv.Long(t)
	w := start(t, config{nodes: 3, clients: 8, rate: 400})
	w.awaitServed(20)
	leaders := 0
	for _, old := range control.Names(w) {
		led, _, err := polling.AwaitLeader(patient(t), w, w.system)
		w.must(err)
		if led == old {
			leaders++
		}
		w.grow(4)
		w.remove(old)
	}
	if names := control.Names(w); !slices.Equal(names, []string{"n4", "n5", "n6"}) {
		t.Errorf("after all nodes were replaced, the nodes are %v; want n4, n5 and n6", names)
	}
	if leaders == 0 {
		t.Error("none of the replaced nodes was the leader; want at least one")
	}
	w.settle()
}
