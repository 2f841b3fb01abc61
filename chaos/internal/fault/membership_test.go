package fault

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"

	"raftlab/harness"
	"raftlab/internal/harness/control"
)

// configuration returns a configuration of voters. Each word describes one voter in the format id@node.
func configuration(index uint64, words ...string) harness.Configuration {
	c := harness.Configuration{Index: index, Committed: true}
	for _, word := range words {
		id, node, _ := strings.Cut(word, "@")
		c.Members = append(c.Members, harness.Configured{ID: id, Address: node + ":1", Voter: true})
	}
	return c
}

func place(node string) harness.Node { return harness.Node{Name: node, Address: node + ":1"} }

func TestAMembershipFaultNeedsConfigurationsFromAMajorityAsEvidence(t *testing.T) {
	three := configuration(5, "a@n1", "b@n2", "c@n3")
	alive := Observations{Before: probes(running), During: probes(running), After: probes(running)}
	gone := Observations{Before: probes(running), During: probes(running), After: probes(killed), Gone: []string{"n1"}}
	died := Observations{Before: probes(running), During: probes(killed), After: probes(reborn)}
	change := func(during, after harness.Configuration, newcomers ...harness.Node) membershipFault {
		return membershipFault{before: three, during: during, after: after, newcomers: newcomers,
			nodes: map[string]harness.Node{"n1": place("n1"), "n2": place("n2"), "n3": place("n3")}}
	}
	grown := configuration(8, "a@n1", "b@n2", "c@n3", "d@n4")
	shrunk := configuration(7, "b@n2", "c@n3")
	replaced := configuration(9, "b@n2", "c@n3", "d@n4")
	rejoined := configuration(9, "b@n2", "c@n3", "d@n1")
	blank := harness.Configuration{}
	others := func(c harness.Configuration) harness.Configuration { // adds a member, as another fault could do at the same time
		c.Members = append(slices.Clone(c.Members), configuration(0, "x@n9").Members...)
		return c
	}
	learner := configuration(9, "b@n2", "c@n3", "d@n4")
	learner.Members[2].Voter = false
	n4 := place("n4")
	for _, c := range []struct {
		name   string
		action Action
		seen   Observations
		want   Outcome
		says   string
	}{
		{"add", &adding{membershipFault: change(grown, configuration(10, "a@n1", "b@n2", "c@n3")), joined: []harness.Node{n4}}, alive, Verified, "n4 joined with id d"},
		{"add without a new node", &adding{membershipFault: change(three, three)}, alive, Indeterminate, "0 nodes joined, not 1"},
		{"add of a node that did not become a member", &adding{membershipFault: change(three, configuration(10, "a@n1", "b@n2", "c@n3")), joined: []harness.Node{n4}}, alive, Indeterminate, "n4 is not a voter"},
		{"add of a node that the heal did not remove", &adding{membershipFault: change(grown, grown), joined: []harness.Node{n4}}, alive, Indeterminate, "n4 is still a member"},
		{"add of a node with the id of an old member", &adding{membershipFault: change(configuration(8, "a@n1", "b@n2", "c@n3", "a@n4"), configuration(10, "a@n1", "b@n2", "c@n3")), joined: []harness.Node{n4}}, alive, Indeterminate, "which a member had before"},
		{"add without a configuration from a majority", &adding{membershipFault: change(blank, three), joined: []harness.Node{n4}}, alive, Indeterminate, "no majority of the voters reported the same configuration during"},

		{"add while another fault adds a node, and removes it first", &adding{membershipFault: change(others(grown), configuration(10, "a@n1", "b@n2", "c@n3")), joined: []harness.Node{n4}}, alive, Verified, "n4 joined with id d"},
		{"add while another fault adds a node, and removes it later", &adding{membershipFault: change(grown, others(configuration(10, "a@n1", "b@n2", "c@n3"))), joined: []harness.Node{n4}}, alive, Verified, "n4 joined with id d"},
		{"add without a new node, while another fault adds a node", &adding{membershipFault: change(others(three), three)}, alive, Indeterminate, "0 nodes joined, not 1"},

		{"remove", &removing{change(shrunk, replaced, n4)}, gone, Verified, "n1 with id a left the cluster"},
		{"remove that left the node in the configuration", &removing{change(three, replaced, n4)}, gone, Indeterminate, "n1 with id a is still a member in the configuration during"},
		{"remove that ended the process", &removing{change(shrunk, replaced, n4)}, Observations{Before: probes(running), During: probes(killed), After: probes(killed), Gone: []string{"n1"}}, Indeterminate, "ended when it was removed"},
		{"remove without a new node after the heal", &removing{change(shrunk, shrunk)}, gone, Indeterminate, "0 nodes joined, not 1"},

		{"replace", &replacing{membershipFault: change(replaced, replaced, n4)}, gone, Verified, "n1 with id a left the cluster, n4 joined with id d, configuration index 5 → 9, now with 3 voters"},
		{"replace that did not remove the old member", &replacing{membershipFault: change(grown, grown, n4)}, alive, Indeterminate, "is still a member"},
		{"replace by a learner", &replacing{membershipFault: change(learner, learner, n4)}, gone, Indeterminate, "n4 is not a voter"},
		{"replace without a new node", &replacing{membershipFault: change(replaced, replaced)}, gone, Indeterminate, "0 nodes joined, not 1"},
		{"replace that changed nothing", &replacing{membershipFault: change(three, three, n4)}, alive, Indeterminate, "still has index 5"},

		{"wipe", &wiping{killed: probes(killed), membershipFault: change(three, rejoined)}, died, Verified, "n1 joined with id d, n1 with id a left the cluster"},
		{"wipe after which the node has its old id", &wiping{killed: probes(killed), membershipFault: change(three, configuration(9, "a@n1", "b@n2", "c@n3"))}, died, Indeterminate, "n1 has id a, which a member had before"},
		{"wipe that did not end the process", &wiping{killed: probes(killed), membershipFault: change(three, rejoined)}, alive, Indeterminate, "had not ended"},
		{"wipe of a process that had ended by itself", &wiping{killed: probes(harness.Probe{State: harness.Exited, Exit: 1}), membershipFault: change(three, rejoined)}, died, Indeterminate, "not ended by SIGKILL"},
		{"wipe of a node that was not a member", &wiping{killed: probes(killed), membershipFault: membershipFault{before: shrunk, during: shrunk, after: configuration(9, "b@n2", "c@n3"), nodes: map[string]harness.Node{"n1": place("n1")}}}, died, Indeterminate, "n1 was not a member before"},
	} {
		t.Run(c.name, func(t *testing.T) {
			e := evidenceOf(Fault{Kind: Add, Target: All}, c.action, c.seen)
			if e.Outcome != c.want || !strings.Contains(e.Says, c.says) {
				t.Errorf("the outcome is %s with the evidence %q and the missing observations %q; want %s and evidence that contains %q", e.Outcome, e.Says, e.Missing, c.want, c.says)
			}
		})
	}
}

func TestAMembershipFaultIgnoresChangesByOtherFaults(t *testing.T) {
	now := configuration(9, "b@n2", "c@n3", "d@n4", "x@n9")
	now.Members[3].Voter = false
	for name, c := range map[string]struct {
		change
		fits bool
	}{
		"no change is expected":                 {change{}, true},
		"one node joined":                       {change{came: []harness.Node{place("n4")}}, true},
		"only one of two nodes joined":          {change{came: []harness.Node{place("n4"), place("n5")}}, false},
		"the node joined only as a learner":     {change{came: []harness.Node{place("n9")}}, false},
		"one node left":                         {change{left: []harness.Node{place("n1")}}, true},
		"only one of two nodes left":            {change{left: []harness.Node{place("n1"), place("n2")}}, false},
		"no member has the old id":              {change{oldIDs: []string{"a"}}, true},
		"a member still has one of two old ids": {change{oldIDs: []string{"a", "b"}}, false},
	} {
		if c.change.made(now) != c.fits {
			t.Errorf("%s: made returned %v, want %v", name, !c.fits, c.fits)
		}
	}
}

func TestTheEvidenceTellsOfATargetThatHasEndedUnlessItWasRemoved(t *testing.T) {
	f := checkTargets([]string{"n1"}, Observations{Before: probes(running), After: probes(killed)})
	if e := f.evidence(); !strings.Contains(e.Says, "n1 had ended") {
		t.Errorf("for a member that was killed, the evidence is %+v", e)
	}
	f = checkTargets([]string{"n1"}, Observations{Before: probes(running), After: probes(killed), Gone: []string{"n1"}})
	if e := f.evidence(); e.Outcome != Verified || e.Says != "" {
		t.Errorf("for a removed node that was killed, the evidence is %+v; want the outcome installed", e)
	}
}

func TestInvalidParametersOfAddAreRefused(t *testing.T) {
	for text, want := range map[string]string{
		"add n1":            "target must be all",
		"add all count=0":   "must be from 1 to 10",
		"add all count=two": "whole number",
	} {
		if _, err := ParseFault(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("ParseFault(%q) returned the error %v; want an error that contains %q", text, err, want)
		}
	}
}

// budget is the number of changes that succeed. All later changes fail.
type budget int

func (b *budget) spend() error {
	if *b == 0 {
		return errors.New("no change is possible")
	}
	*b--
	return nil
}

// reusing is a cluster in which a new node gets the name of a removed node, as on Kubernetes.
type reusing struct {
	harness.Cluster
	*budget
	nodes []harness.Node
	free  []string // names for new nodes
}

func (c *reusing) Nodes() []harness.Node                                   { return slices.Clone(c.nodes) }
func (c *reusing) Endpoint(_ context.Context, node string) (string, error) { return node, nil }
func (c *reusing) Wipe(context.Context, string) error                      { return nil }
func (c *reusing) Former() []string                                        { return c.free }

func (c *reusing) Add(context.Context) (harness.Node, error) {
	if err := c.spend(); err != nil {
		return harness.Node{}, err
	}
	added := place(c.free[0])
	c.nodes, c.free = append(c.nodes, added), c.free[1:]
	return added, nil
}

func (c *reusing) Drop(_ context.Context, node string) error {
	if err := c.spend(); err != nil {
		return err
	}
	c.nodes = slices.DeleteFunc(c.nodes, func(n harness.Node) bool { return n.Name == node })
	c.free = append(c.free, node)
	return nil
}

// restarting is a cluster in which ended processes start again, as on Kubernetes.
type restarting struct{ *reusing }

func (restarting) Restart(context.Context, string, syscall.Signal) (p harness.Probe, err error) {
	return p, err
}

// members is a store in which all nodes report the same configuration.
type members struct {
	harness.System
	*budget
	mu  sync.Mutex
	now harness.Configuration
}

func (m *members) Ready(context.Context, string) error { return nil }

func (m *members) Configuration(context.Context, string) (harness.Configuration, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.now, nil
}

func (m *members) Admit(_ context.Context, _ string, n harness.Node) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, member := m.now.At(n.Address); member {
		return nil
	}
	if err := m.spend(); err != nil {
		return err
	}
	m.now.Index++
	m.now.Members = append(slices.Clone(m.now.Members), harness.Configured{ID: fmt.Sprint(m.now.Index), Address: n.Address, Voter: true})
	return nil
}

func (m *members) Expel(_ context.Context, _, address string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := m.spend(); err != nil {
		return err
	}
	m.now.Index++
	m.now.Members = slices.DeleteFunc(slices.Clone(m.now.Members), func(c harness.Configured) bool { return c.Address == address })
	return nil
}

// The loop lets the changes fail from the first one on, then from the second one on, and so on, until nothing fails. After the first
// heal, changes are possible again.
func TestAMembershipFaultKeepsTheSizeOfTheClusterEvenIfItsHealIsRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, kind := range []Kind{Add, Remove, Replace} {
			for _, restarts := range []bool{false, true} {
				for first, failed := 0, true; failed; first++ {
					possible := budget(first)
					c := &reusing{budget: &possible, nodes: []harness.Node{place("n1"), place("n2"), place("n3")}, free: []string{"n4", "n5"}}
					m := &members{budget: &possible, now: configuration(5, "a@n1", "b@n2", "c@n3")}
					i := &Injection{Cluster: c, System: m, Record: Record{Fault: Fault{Kind: kind}, Nodes: []string{"n1", "n2"}}}
					if restarts {
						i.Cluster = restarting{c}
					}
					within := func(step func(context.Context, *Injection) error) error {
						ctx, cancel := context.WithTimeout(t.Context(), changeTimeout)
						defer cancel()
						return step(ctx, i)
					}
					a := kind.Type().New()
					err := within(a.(Preparer).Prepare)
					failed = errors.Join(within(a.Apply), within(a.Heal)) != nil
					possible = 100
					if failed {
						err = errors.Join(err, within(a.Heal))
					}
					if err != nil || len(c.nodes) != 3 || !(change{came: c.nodes}).made(m.now) || m.now.Voters() != 3 {
						t.Errorf("%s, nodes restart: %v, %d changes succeeded before the first error: the last heal returned %v, and left the nodes %v and the members %s; want three nodes, which are the members",
							kind, restarts, first, err, control.Names(c), m.now)
					}
				}
			}
		}
	})
}
