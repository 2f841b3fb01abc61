package founding

import (
	"errors"
	"strings"
	"testing"
)

func TestANodeWaitsForTheReasonThatItNames(t *testing.T) {
	searching := func(address string) Report { return Report{Address: address, Number: "1", Nodes: []string{address}} }
	for name, c := range map[string]struct {
		options Options
		asked   string
		answer  Report
		err     error
		want    string
	}{
		"a node that does not answer":      {list("b"), "b", Report{}, errors.New("b is down"), "b is down"},
		"a node that names no others":      {list("b"), "b", Report{Address: "b", Number: "1"}, nil, "b has not yet agreed"},
		"another node at the same address": {list(), "a", searching("a"), nil, "another node responds at a"},
		"one name that leads here":         {Options{Names: []string{"kv"}}, "kv", Report{Address: "a", Number: "2"}, nil, "or set --bootstrap-expect"},
		"a node that has not agreed":       {list("b"), "b", searching("b"), nil, "b has not yet agreed"},
	} {
		c.options.Address, c.options.Number = "a", "2"
		s := New(c.options)
		s.Hear(c.asked, c.answer, c.err)
		if verdict, err := s.Decide(); verdict != Wait || err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: the verdict is %v with the reason %v, want %q", name, verdict, err, c.want)
		}
	}
}

// Only a scaled StatefulSet loses a name. Before the search chose a founder, it has told no other node what it knows.
func TestTheSearchGoesOnWithoutANodeThatIsGone(t *testing.T) {
	for _, agreed := range []bool{false, true} {
		o := list("b", "c")
		o.Address, o.Number = "a", "1"
		s := New(o)
		if agreed {
			s.Hear("c", Report{Address: "c", Number: "3", Nodes: []string{"c"}}, nil)
			s.Hear("b", Report{Address: "b", Number: "2", Nodes: []string{"b"}}, nil)
			s.Decide()
		}
		s.Hear("c", Report{}, errors.New("no such pod"))
		s.SetNames([]string{"b"})
		s.Hear("b", Report{Address: "b", Number: "2", Choice: "1", Nodes: []string{"a", "b"}}, nil)
		verdict, err := s.Decide()
		if waits := verdict == Wait && strings.Contains(err.Error(), "found c before"); waits != agreed || !agreed && verdict != Found {
			t.Errorf("with an agreement: %v, the verdict is %v with the reason %v", agreed, verdict, err)
		}
	}
}

// Node a was the only voter when its directory was copied. It had removed b, which still runs, has missed its removal, and has no leader.
func TestANodeOnACopyIgnoresANodeThatItHadRemoved(t *testing.T) {
	for expelled, want := range map[string]Verdict{"2": Found, "3": Wait} {
		s := New(Options{Address: "a", Names: []string{"b"}, Cluster: "c1", Expelled: []string{expelled}})
		s.Hear("b", Report{Address: "b", ID: "2", Cluster: "c1"}, nil)
		if verdict, err := s.Decide(); verdict != want {
			t.Errorf("if the copy has removed node %s, the verdict is %v with the reason %v, want %v", expelled, verdict, err, want)
		}
	}
}

// While node a waits on an old copy of its data, the others start with the data of another cluster.
func TestANodeOnACopyDoesNotLeadBesideAnotherCluster(t *testing.T) {
	s := New(Options{Address: "a", Names: []string{"b"}, Cluster: "c1"})
	s.Hear("b", Report{Address: "b", ID: "2", Cluster: "c2"}, nil)
	if verdict, err := s.Decide(); verdict != Wait || !strings.Contains(err.Error(), "b belongs to cluster c2") {
		t.Errorf("the verdict is %v with the reason %v, want a wait that names the other cluster", verdict, err)
	}
}

// A cluster of one node needs no other answer, even if the node cannot reach itself at the address that it advertises.
func TestASingleNodeFoundsItsClusterAtOnce(t *testing.T) {
	s := New(Options{Address: "a", Number: "2", Listed: true})
	s.Hear("a", Report{}, errors.New("no route to a"))
	if verdict, err := s.Decide(); verdict != Found {
		t.Errorf("the verdict is %v with the reason %v, want a new cluster", verdict, err)
	}
}
