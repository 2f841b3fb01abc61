package fault

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func view(n, leader int) View {
	var v View
	for i := 1; i <= n; i++ {
		v.Members = append(v.Members, fmt.Sprintf("n%d", i))
	}
	if leader > 0 {
		v.Leader = v.Members[leader-1]
	}
	return v
}

func TestEachTargetWordSelectsTheRightNumberOfNodes(t *testing.T) {
	for _, c := range []struct {
		target Target
		n      int
		want   int
	}{
		{One, 3, 1}, {One, 5, 1},
		{Minority, 3, 1}, {Minority, 4, 1}, {Minority, 5, 2}, {Minority, 7, 3},
		{Half, 3, 1}, {Half, 4, 2}, {Half, 5, 2},
		{Majority, 3, 2}, {Majority, 4, 3}, {Majority, 5, 3},
		{Leader, 3, 1}, {Leader, 5, 1}, {Follower, 3, 1}, {Follower, 5, 1}, {All, 3, 3}, {All, 5, 5},
		{"n1,n3", 3, 2}, {"n2", 3, 1},
	} {
		for seed := range uint64(50) {
			v := view(c.n, 2)
			got, err := c.target.Resolve(v, rand.New(rand.NewPCG(seed, 2)))
			if err != nil || len(got) != c.want {
				t.Fatalf("the target %s in a cluster of %d members selected, with seed %d, the members %v, %v; want %d members", c.target, c.n, seed, got, err, c.want)
			}
			if !slices.IsSortedFunc(got, strings.Compare) || len(slices.Compact(slices.Clone(got))) != len(got) {
				t.Fatalf("the target %s with seed %d selected %v; want sorted names, each only once", c.target, seed, got)
			}
			if c.target == Leader && got[0] != v.Leader || c.target == Follower && got[0] == v.Leader {
				t.Fatalf("the target %s with seed %d selected %v, although the leader is %s", c.target, seed, got, v.Leader)
			}
		}
	}
}

func TestATargetThatSelectsNoNodeIsAnError(t *testing.T) {
	for _, c := range []struct {
		target Target
		v      View
	}{
		{Minority, view(1, 1)}, {Minority, view(2, 1)}, {One, view(0, 0)}, {All, view(0, 0)}, {Follower, view(1, 1)},
		{Leader, view(3, 0)}, {Follower, view(3, 0)}, {"n4", view(3, 1)}, {"leadr", view(3, 1)},
	} {
		got, err := c.target.Resolve(c.v, rand.New(rand.NewPCG(1, 2)))
		if !errors.Is(err, ErrTarget) || len(got) != 0 {
			t.Errorf("the target %s in the cluster %v selected %v (error %v); want the error %v", c.target, c.v, got, err, ErrTarget)
		}
	}
}

func TestLeaderSelectsAllNodesInTurnIfTheSystemHidesItsLeader(t *testing.T) {
	v := view(3, 0)
	for _, target := range []Target{Leader, Follower} {
		if _, err := target.Resolve(v, rand.New(rand.NewPCG(1, 2))); err == nil || !strings.Contains(err.Error(), "there is no leader") {
			t.Errorf("without a leader, the target %s returned the error %v; want an error with \"there is no leader\"", target, err)
		}
		for seed := range uint64(50) {
			hidden := v
			hidden.LeaderHidden, hidden.Hits = true, map[string]int{}
			for range hidden.Members {
				nodes, err := target.Resolve(hidden, rand.New(rand.NewPCG(seed, 2)))
				if err != nil || len(nodes) != 1 {
					t.Fatalf("the system hides its leader, and the target %s selected %v, %v; want one node", target, nodes, err)
				}
				hidden.Hits[nodes[0]]++
			}
			if len(hidden.Hits) != 3 {
				t.Fatalf("with seed %d, three faults with the target %s hit only %v, want all three nodes", seed, target, hidden.Hits)
			}
		}
	}
}

func TestTheSeedDeterminesTheSelectedFollower(t *testing.T) {
	hit := make(map[string]bool)
	for seed := range uint64(100) {
		first, _ := Follower.Resolve(view(5, 1), rand.New(rand.NewPCG(seed, 2)))
		again, _ := Follower.Resolve(view(5, 1), rand.New(rand.NewPCG(seed, 2)))
		if !slices.Equal(first, again) {
			t.Fatalf("with seed %d, the target follower selected %v and then %v; want the same node both times", seed, first, again)
		}
		hit[first[0]] = true
	}
	if len(hit) != 4 {
		t.Errorf("with 100 seeds, the target follower selected only %v, want all four followers", hit)
	}
}

// A target such as minority must leave a majority of nodes without a fault.
func TestARandomTargetAvoidsNodesWithAnActiveFault(t *testing.T) {
	v := view(5, 1)
	v.Lost, v.Barred = []string{"n2"}, map[string]string{"n3": "fault #1 (crash one) is in force"}
	for _, c := range []struct {
		target Target
		want   int
		among  string
	}{{One, 1, "n1 n4 n5"}, {Follower, 1, "n4 n5"}, {Minority, 1, "n1 n4 n5"}, {Leader, 1, "n1"}, {LeaderMinority, 1, "n1"}, {"n2", 1, "n2"}} {
		for seed := range uint64(50) {
			got, err := c.target.Resolve(v, rand.New(rand.NewPCG(seed, 2)))
			if err != nil || len(got) != c.want || !strings.Contains(c.among, got[0]) {
				t.Fatalf("target %s, seed %d: selected %v, %v; want %d of the nodes %s", c.target, seed, got, err, c.want, c.among)
			}
		}
	}
	for _, target := range []Target{"n3", "n1,n3", All} {
		if got, err := target.Resolve(v, rand.New(rand.NewPCG(1, 2))); !errors.Is(err, ErrTarget) || !strings.Contains(err.Error(), "fault #1 (crash one) is in force at n3") {
			t.Errorf("a fault is in force at n3, but the target %s returned %v, %v; want an error that names this fault", target, got, err)
		}
	}
	v.Lost = []string{"n2", "n4"}
	if got, err := Minority.Resolve(v, rand.New(rand.NewPCG(1, 2))); err == nil {
		t.Errorf("minority selected %v, although faults already affect two of five nodes", got)
	}
}

func TestTheErrorForAnUnknownFaultOrTargetListsTheKnownNames(t *testing.T) {
	for _, c := range []struct{ fault, want string }{
		{"kil leader", `unknown fault "kil"; did you mean kill?`},
		{"crsh leader", `unknown fault "crsh"; use kill, `},
		{"restart db", `unknown fault "restart"; write kill`},
		{"all", "raftlab run everything"},
		{"member", "write add, remove or replace"},
		{"none", "raftlab run no-faults"},
		{"strobe_skews leader", "partition, pause"},
		{"", `unknown fault ""`},
		{"crash leadr", "did you mean leader?"},
		{"crash who?", "one, minority, half, majority, leader, follower, leader-minority, all, same, other, nodes such as n1,n3"},
		{"crash", "fault kill: name a target, such as kill leader"},
		{"crash n1,n1", "twice"},
		{"crash n1, n2", "one, minority"},
		{"crash n1 n2", `"n2" is not name=value`},
		{"pause n1 force=9", `unknown parameter "force": this fault has no parameters`},
		{"delay all delay=-5ms", "delay=-5ms is not a duration such as 200ms"},
		{"delay all jitter=90ms", "jitter=90ms must not be longer than delay=50ms"},
		{"delay all delay=10h", "delay=10h must be from 0.1ms to 1m"},
		{"disk-slow all delay=10h", "delay=10h must be from 1ms to 1m"},
		{"bandwidth all rate=0", "rate=0 must be from 100B to 10GiB"},
		{"cpu leader cpus=1000", "cpus=1000 must be from 0.01 to 16"},
		{"bridge n1 parts=1000", "parts=1000 must be from 2 to 99"},
		{"upgrade all mixed=10h", "mixed=10h must be from 0s to 10m"},
		{"clock-jump n1 by=-2h", "by=-2h must be from 300ms to 1h, forward or back"},
		{"loss all loss=30", "loss=30 is not a percentage from 0% to 100%"},
		{"loss all loss=100%", "loss=100% must be from 0.1% to 99%"},
		{"crash n1 during=snapshot signal=TERM", "during=snapshot needs signal=KILL"},
		{"one-way n1 dir=in", `unknown parameter "dir"; did you mean direction?`},
		{"one-way n1 direction=up", "direction=up is not one of out, in"},
		{"one-way n1 direction=in direction=out", "direction is given twice"},
	} {
		_, err := ParseFault(c.fault)
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("ParseFault(%q) returned the error %v; want an error that contains %q", c.fault, err, c.want)
		}
	}
}

func TestIsolatingNodesCutsOnlyTheirLinksToOtherNodes(t *testing.T) {
	links := isolate(Fault{}, []string{"n1", "n2"}, []string{"n1", "n2", "n3", "n4"})
	if len(links) != 8 {
		t.Fatalf("to isolate two of four nodes, isolate returned %d links, want 4 in each direction: %v", len(links), links)
	}
	for _, l := range links {
		if l == (isolate(Fault{}, []string{"n1"}, []string{"n1", "n2"})[0]) {
			t.Errorf("the fault cuts the link %v between two targets", l)
		}
	}
}

func TestATargetPatternSelectsMatchingNodes(t *testing.T) {
	nodes := []string{"db1", "db2", "proxy"}
	for text, want := range map[string]string{"db*": "db1 db2", "proxy": "proxy", "db2,proxy": "db2 proxy", "cache": ""} {
		target, err := ParseTarget(text)
		if err != nil {
			t.Fatal(err)
		}
		got, err := target.Resolve(View{Members: nodes}, rand.New(rand.NewPCG(1, 1)))
		if strings.Join(got, " ") != want || (err == nil) != (want != "") {
			t.Errorf("target %s selected %q, %v; want %q", text, got, err, want)
		}
	}
}

func TestAMachineThatIsTurnedOffEndsAllItsNodes(t *testing.T) {
	v := view(5, 1)
	v.Machines = map[string]string{"n1": "a", "n2": "b", "n3": "c", "n4": "a", "n5": ""}
	for _, c := range []struct{ nodes, want string }{{"n1", "n1 n4"}, {"n4", "n1 n4"}, {"n2", "n2"}, {"n5", "n5"}, {"n3 n4", "n1 n3 n4"}} {
		if got, err := v.WithNeighbors(strings.Fields(c.nodes)); err != nil || strings.Join(got, " ") != c.want {
			t.Errorf("if a fault turns off the machines of %s, WithNeighbors returned %v, %v; want %s", c.nodes, got, err, c.want)
		}
	}
	v.Barred = map[string]string{"n4": "fault #1 (pause one) is in force"}
	if got, err := v.WithNeighbors([]string{"n1"}); !errors.Is(err, ErrTarget) {
		t.Errorf("WithNeighbors returned %v, %v for n1; want an error, because a fault is in force at n4 on the same machine", got, err)
	}
}
