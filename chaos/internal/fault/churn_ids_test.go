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
	"time"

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

func TestTheEvidenceTellsOfATargetThatHasEndedUnlessItWasRemoved(t *testing.T) {
	f := checkTargets([]string{"n1"}, Observations{Before: probes(running), After: probes(killed)})
	if e := f.evidence(); !strings.Contains(e.Says, "n1 had exited") {
		t.Errorf("for a member that was killed, the evidence is %+v", e)
	}
	f = checkTargets([]string{"n1"}, Observations{Before: probes(running), After: probes(killed), Gone: []string{"n1"}})
	if e := f.evidence(); e.Outcome != Verified || e.Says != "" {
		t.Errorf("for a removed node that was killed, the evidence is %+v; want the outcome installed", e)
	}
}

func TestInvalidParametersOfAddAreRefused(t *testing.T) {
	for text, want := range map[string]string{
		"add n1":            "write add count=1",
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
	ended string   // this node is killed
}

func (c *reusing) Probe(_ context.Context, node string) (harness.Probe, error) {
	if node == c.ended {
		return killed, nil
	}
	return running, nil
}

func (c *reusing) Start(context.Context, string) error {
	c.ended = ""
	return nil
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

var _ control.Restarter = restarting{}

func (restarting) Grace(string) time.Duration { return 0 }

func (restarting) Restart(context.Context, string, syscall.Signal) (p harness.Probe, err error) {
	return p, err
}

// members is a store in which all nodes report the same configuration.
type members struct {
	harness.System
	*budget
	mu  sync.Mutex
	now harness.Configuration

	spoil    func(*harness.Configured) // changes each new member; may be nil
	expelled func(address string)      // may be nil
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
	added := harness.Configured{ID: fmt.Sprint(m.now.Index), Address: n.Address, Voter: true}
	if m.spoil != nil {
		m.spoil(&added)
	}
	m.now.Members = append(slices.Clone(m.now.Members), added)
	return nil
}

func (m *members) Expel(_ context.Context, _, address string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := m.spend(); err != nil {
		return err
	}
	if m.expelled != nil {
		m.expelled(address)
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
					isOutside := func(n harness.Node) bool {
						member, _ := m.now.At(n.Address)
						return !member.Voter
					}
					if err != nil || len(c.nodes) != 3 || slices.ContainsFunc(c.nodes, isOutside) || m.now.Voters() != 3 {
						t.Errorf("%s, nodes restart: %v, %d changes succeeded before the first error: the last heal returned %v, and left the nodes %v and the members %s; want three nodes, which are the members",
							kind, restarts, first, err, control.Names(c), m.now)
					}
				}
			}
		}
	})
}

// threeMembers returns the injection of a fault at n1, in a cluster that accepts all changes.
func threeMembers(kind Kind) (*Injection, *reusing, *members) {
	possible := budget(1000)
	c := &reusing{budget: &possible, nodes: []harness.Node{place("n1"), place("n2"), place("n3")}, free: []string{"n4"}}
	m := &members{budget: &possible, now: configuration(5, "a@n1", "b@n2", "c@n3")}
	return &Injection{Cluster: c, System: m, Record: Record{Fault: Fault{Kind: kind}, Nodes: []string{"n1"}}}, c, m
}

func churnEvidence(ctx context.Context, i *Injection) (Evidence, error) {
	c := &churn{}
	err := errors.Join(c.Prepare(ctx, i), c.Apply(ctx, i), c.Heal(ctx, i))

	f := &Findings{}
	c.Verify(i, f)
	return f.evidence(), err
}

func TestTheEvidenceOfAChurnNeedsNewIDs(t *testing.T) {
	for name, c := range map[string]struct {
		kind   Kind
		change func(*members)
		want   Outcome
		says   string // in the evidence or the error
	}{
		"add":     {Add, func(*members) {}, Verified, "n4 joined with id 6, n4 (id 6) left"},
		"remove":  {Remove, func(*members) {}, Verified, "n1 (id a) left the cluster, n4 joined with id 7"},
		"replace": {Replace, func(*members) {}, Verified, "n4 joined with id 6, n1 (id a) left the cluster"},
		"another fault has added a member": {
			Replace, func(m *members) { m.now = configuration(5, "a@n1", "b@n2", "c@n3", "x@n9") }, Verified, "n4 joined with id 6"},
		"the new node has an old id": {
			Add, func(m *members) { m.spoil = func(c *harness.Configured) { c.ID = "a" } }, Indeterminate, "a voter with a new id at n4:1"},
		"the new node stays a learner": {
			Replace, func(m *members) { m.spoil = func(c *harness.Configured) { c.Voter = false } }, Indeterminate, "add command had no effect"},
		"the target is no member": {
			Remove, func(m *members) { m.now = configuration(5, "b@n2", "c@n3") }, Indeterminate, "n1 was not a member before"},
	} {
		synctest.Test(t, func(t *testing.T) {
			i, _, m := threeMembers(c.kind)
			c.change(m)

			e, err := churnEvidence(t.Context(), i)
			if e.Outcome != c.want || !strings.Contains(fmt.Sprint(e.Says, err), c.says) {
				t.Errorf("%s: got %+v (%v), want %s with %q", name, e, err, c.want, c.says)
			}
		})
	}
}

func TestOnlyANodeThatWouldRestartEndsBeforeItsLastRemoval(t *testing.T) {
	for _, kind := range []Kind{Add, Remove, Replace} {
		for _, restarts := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				i, c, m := threeMembers(kind)
				if restarts {
					i.Cluster = restarting{c}
				}
				hadEnded := false
				m.expelled = func(address string) {
					hadEnded = !slices.ContainsFunc(c.nodes, func(n harness.Node) bool { return n.Address == address })
				}

				e, err := churnEvidence(t.Context(), i)
				if err != nil || e.Outcome != Verified || hadEnded != restarts {
					t.Errorf("%s, nodes restart: %t: the node had ended before its last removal: %t; got %+v (%v)", kind, restarts, hadEnded, e, err)
				}
			})
		}
	}
}

func TestAWipeNeedsAKillARestartAndANewID(t *testing.T) {
	died := Observations{Before: probes(running), During: probes(killed), After: probes(reborn)}
	alive := Observations{Before: probes(running), During: probes(running), After: probes(running)}
	for name, c := range map[string]struct {
		end  harness.Probe
		seen Observations
		id   string
		want Outcome
		says string // in the evidence or the error
	}{
		"wipe":                        {killed, died, "d", Verified, "n1 (id a) left the cluster, n1 joined with id d"},
		"the node has its old id":     {killed, died, "a", Indeterminate, "a voter with a new id at n1:1"},
		"the process has not ended":   {killed, alive, "d", Indeterminate, "did not exit"},
		"the process ended by itself": {harness.Probe{State: harness.Exited, Exit: 1}, died, "d", Indeterminate, "not killed by SIGKILL"},
	} {
		synctest.Test(t, func(t *testing.T) {
			i, cluster, m := threeMembers(Wipe)
			cluster.ended = "n1"
			m.spoil = func(member *harness.Configured) { member.ID = c.id }
			w := &wiping{killed: probes(c.end)}
			i.action = w
			i.Seen = c.seen

			err := errors.Join(w.Prepare(t.Context(), i), w.Heal(t.Context(), i))
			if e := i.Verify(); e.Outcome != c.want || !strings.Contains(fmt.Sprint(e.Says, err), c.says) {
				t.Errorf("%s: got %+v (%v), want %s with %q", name, e, err, c.want, c.says)
			}
		})
	}
}
