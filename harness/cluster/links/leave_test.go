package links

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"raftlab/internal/harness/control"
)

// pods is an engine with agents that keep their rules in memory, as nodes with separate network namespaces do.
type pods struct {
	namespace map[string]string
	rules     map[string][]string // by node, such as "10.0.0.2/in"
	opened    bool                // a link without a rule at either end was seen during Remove
	broken    string              // the agent of this node cannot set rules
}

func (p *pods) Namespace(_ context.Context, node string) (string, error) {
	return p.namespace[node], nil
}
func (p *pods) Attach(_ context.Context, node string) (Agent, error) {
	return &podAgent{p, node, p.namespace[node]}, nil
}

type podAgent struct {
	*pods
	node, namespace string
}

func (*podAgent) Converse(context.Context, ...string) (*Session, error) { return nil, nil }

func (a *podAgent) Remove(context.Context) error {
	delete(a.rules, a.node)
	a.opened = a.opened || len(a.rules) == 0
	return nil
}

func (a *podAgent) Run(_ context.Context, args ...string) ([]byte, error) {
	if a.pods.namespace[a.node] != a.namespace {
		return nil, errors.New("the network namespace of the agent is gone")
	}
	switch args[0] {
	case "cut":
		if a.node == a.broken {
			return nil, errors.New("the API server does not answer")
		}
		for _, peer := range args[1:] {
			if peer != "--peer" && !slices.Contains(a.rules[a.node], peer) {
				a.rules[a.node] = append(a.rules[a.node], peer)
			}
		}
	case "heal":
		a.rules[a.node] = slices.DeleteFunc(a.rules[a.node], func(peer string) bool { return slices.Contains(args, peer) })
	}
	rules := []map[string]any{}
	for _, rule := range a.rules[a.node] {
		peer, direction, _ := strings.Cut(rule, "/")
		rules = append(rules, map[string]any{"peer": peer, "direction": direction, "packets": 5})
	}
	return json.Marshal(map[string]any{"rules": rules})
}

// isolated returns a network of two nodes in which n1 has the rules that isolate it.
func isolated(t *testing.T) (*pods, *Network, control.Cut) {
	p := &pods{namespace: map[string]string{}, rules: map[string][]string{}}
	n := New(p)
	for i := 1; i <= 2; i++ {
		name := fmt.Sprintf("n%d", i)
		p.namespace[name] = name
		n.SetAddresses(name, []netip.Addr{netip.AddrFrom4([4]byte{10, 0, 0, byte(i)})})
	}
	cut, err := n.Cut(t.Context(), []control.Link{{From: "n1", To: "n2"}, {From: "n2", To: "n1"}})
	if err != nil || len(p.rules["n1"]) != 2 {
		t.Fatalf("Cut set the rules %v and returned %v, want two rules at n1", p.rules, err)
	}
	return p, n, cut
}

// If the restart of a node fails after Leave, for example because Kubernetes does not evict its pod, the node must not keep rules.
func TestLeaveMovesRulesWithoutOpeningTheLinks(t *testing.T) {
	p, n, cut := isolated(t)
	if err := n.Leave(t.Context(), "n1"); err != nil {
		t.Fatal(err)
	}
	if len(p.rules["n1"]) != 0 || len(p.rules["n2"]) != 2 || p.opened {
		t.Errorf("after Leave the rules are %v, and all links were open meanwhile: %v; want two rules at n2, and links that stay cut", p.rules, p.opened)
	}
	if dropped, err := cut.Dropped(t.Context()); err != nil || dropped[control.Link{From: "n1", To: "n2"}] != 10 {
		t.Errorf("after Leave, Dropped returned %v and the error %v; want the packets of the old and the new rule, 5 each", dropped, err)
	}
	if err := cut.Heal(t.Context()); err != nil || len(p.rules["n1"])+len(p.rules["n2"]) != 0 {
		t.Errorf("Heal returned %v and left the rules %v, want none", err, p.rules)
	}
}

func TestLeaveWorksAfterThePlatformHasReplacedANode(t *testing.T) {
	p, n, _ := isolated(t)
	p.namespace["n1"], p.rules["n1"] = "new", nil
	if err := n.Leave(t.Context(), "n1"); err != nil || len(p.rules["n2"]) != 2 {
		t.Errorf("Leave returned %v, and the rules are %v; want two rules at n2", err, p.rules)
	}
}

// If the agent of n2 fails, for example because the API server does not answer, n1 keeps its rules until the next call of Leave.
func TestAFailedLeaveCanBeRepeatedAndHealed(t *testing.T) {
	for _, repeated := range []bool{false, true} {
		p, n, cut := isolated(t)
		p.broken = "n2"
		if err := n.Leave(t.Context(), "n1"); err == nil || len(p.rules["n1"]) != 2 {
			t.Errorf("the agent of n2 failed, but Leave returned %v, and the rules are %v; want an error, and two rules at n1", err, p.rules)
		}
		p.broken = ""
		if repeated {
			if err := n.Leave(t.Context(), "n1"); err != nil || len(p.rules["n2"]) != 2 {
				t.Errorf("the second call of Leave returned %v, and the rules are %v; want two rules at n2", err, p.rules)
			}
		}
		if err := cut.Heal(t.Context()); err != nil || len(p.rules["n1"])+len(p.rules["n2"]) != 0 {
			t.Errorf("Leave was repeated: %v; Heal returned %v and left the rules %v, want none", repeated, err, p.rules)
		}
	}
}
