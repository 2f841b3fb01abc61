package active

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/schedule"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
)

var five = []string{"n1", "n2", "n3", "n4", "n5"}

func placed(t *testing.T, b *Faults, text, leader string, members ...string) (fault.Record, error) {
	t.Helper()
	f, err := fault.ParseFault(text)
	if err != nil {
		t.Fatal(err)
	}
	i := fault.Injection{Record: fault.Record{Number: len(b.inForce) + 1, Fault: f, Leader: leader}, Random: schedule.Random(1, schedule.TargetStream)}
	err = b.Activate(fault.View{Members: members, Leader: leader}, &i)
	return i.Record, err
}

func TestAFaultWaitsWhileOtherFaultsLeaveItNoTarget(t *testing.T) {
	six := append(slices.Clone(five), "n6")
	for name, c := range map[string]struct {
		first, second, leader string // faults `first` and `second`, and the node that leads when `second` begins; n1 leads when `first` begins
		members               []string
		waits                 string // part of the error if the fault `second` must wait; empty if it can begin at once
	}{
		"the leader is stopped":                                  {"pause n1", "crash leader", "n1", five, "would have no effect there"},
		"another node leads already":                             {"pause n1", "crash leader", "n2", five, ""},
		"two of five nodes are down":                             {"crash n2,n3", "pause minority", "n1", five, "selects no node"},
		"one of five nodes is down":                              {"crash n2", "pause minority", "n1", five, ""},
		"no node leads":                                          {"crash n1", "pause follower", "", five, "there is no leader"},
		"a membership change without a majority":                 {"partition n2,n3", "wipe follower", "n1", five, "no quorum to commit"},
		"a membership change with a majority":                    {"partition n2", "wipe follower", "n1", five, ""},
		"a membership change that only adds nodes":               {"partition n2,n3", "add all", "n1", five, ""},
		"the leader is a node that the first fault added":        {"add all", "crash leader", "n6", six, "at n6"},
		"a follower beside a node that the first fault added":    {"add all", "crash follower", "n1", six, ""},
		"all nodes, one of them added by the first fault":        {"add all", "crash all", "n1", six, ""},
		"a delay for a leader that is being replaced":            {"replace n1", "delay leader", "n1", five, "at n1"},
		"duplicates on all links while a node is being replaced": {"replace n5", "duplicate all", "n1", five, ""},
		"a partition of a leader that clients cannot reach":      {"client-cut n1", "partition leader", "n1", five, "would have no effect there"},
		"clients cut off from a paused leader":                   {"pause n1", "client-cut leader", "n1", five, "would have no effect there"},
		"clients cut off from the new leader":                    {"partition n1", "client-cut leader", "n2", five, ""},
		"a power cut while lossy links prevent most disk writes": {"loss all", "power-cut all", "n1", five, "would have no effect there"},
		"clients cut off from a leader with a majority":          {"ring all", "client-cut leader", "n1", five, ""},
	} {
		for seed := range uint64(20) {
			var b Faults
			if _, err := placed(t, &b, c.first, "n1", five...); err != nil {
				t.Fatalf("%s: the first fault cannot begin: %v", name, err)
			}
			w, err := placed(t, &b, c.second, c.leader, c.members...)
			if c.waits != "" && (!errors.Is(err, ErrNotNow) || !strings.Contains(err.Error(), c.waits)) {
				t.Errorf("%s, seed %d: want an error that contains %q, because the second fault must wait; got the nodes %v and the error %v", name, seed, c.waits, w.Nodes, err)
			}
			if leaves := strings.HasPrefix(c.first, "replace"); leaves && c.waits == "" && (slices.Contains(w.Members, "n5") || slices.Contains(w.Nodes, "n5")) {
				t.Errorf("%s: n5 is being replaced, so %q must ignore n5, but its members are %v and its targets are %v", name, c.second, w.Members, w.Nodes)
			}
			if c.waits == "" && (err != nil || slices.Contains(w.Nodes, "n6") || len(b.inForce) != 2) {
				t.Errorf("%s, seed %d: the second fault must begin at once; error %v, nodes %v", name, seed, err, w.Nodes)
			}
		}
	}
	var alone Faults
	if _, err := placed(t, &alone, "crash leader", "", five...); err == nil || errors.Is(err, ErrNotNow) {
		t.Errorf("without a leader and without other faults, `crash leader` must fail at once instead of waiting; got the error %v", err)
	}
	if len(alone.inForce) != 0 {
		t.Error("the fault found no target, but is listed as in force")
	}
}

func TestFaultsAtAnUnknownLeaderHitAllNodesInTurn(t *testing.T) {
	for seed := range uint64(20) {
		var b Faults
		var hit []string
		for number := range len(five) {
			i := fault.Injection{Record: fault.Record{Number: number, Fault: fault.Fault{Kind: fault.Partition, Target: fault.Leader}}, Random: schedule.Random(seed+uint64(number), schedule.TargetStream)}
			if err := b.Activate(fault.View{Members: five, LeaderHidden: true}, &i); err != nil {
				t.Fatal(err)
			}
			hit = sets.Union(hit, i.Nodes)
			b.End(i.Record)
		}
		if len(hit) != len(five) {
			t.Errorf("seed %d: five faults with the target leader hit only %v, want all five nodes", seed, hit)
		}
	}
}

func TestAWaitingFaultIsWokenWhenAnActiveFaultEnds(t *testing.T) {
	b := Faults{inForce: []fault.Record{{Number: 1}, {Number: 2}}}
	end := b.NextEnd()
	select {
	case <-end:
		t.Fatal("the channel was closed before a fault ended")
	default:
	}
	b.End(fault.Record{Number: 2})
	<-end
	if next := b.NextEnd(); next == end {
		t.Error("NextEnd returned the closed channel of a fault that has ended")
	}
}

func TestTheLabWaitsForAnElectionOnlyIfAnotherNodeCanWin(t *testing.T) {
	for name, c := range map[string]struct {
		first, second string // two faults that begin one after the other while n1 leads
		ends          bool   // the fault `first` has ended before ElectionDue is called
		want          bool
	}{
		"the leader is isolated":              {"delay all", "partition n1", false, true},
		"a follower is isolated":              {"delay all", "partition n2", false, false},
		"two faults leave no node a majority": {"crash n2,n3", "partition n4", false, false},
		"no group of nodes keeps a majority":  {"partition n1,n2", "crash n3", false, false},
		"the leader reaches one node only":    {"ring all", "pause n2", false, true},
		"the leader reaches all nodes again":  {"ring all", "pause n2", true, false},
	} {
		var b Faults
		if _, err := placed(t, &b, c.first, "n1", five...); err != nil {
			t.Fatal(err)
		}
		w, err := placed(t, &b, c.second, "n1", five...)
		if err != nil {
			t.Fatal(err)
		}
		if c.ends {
			b.End(fault.Record{Number: 1})
		}
		if got := b.ElectionDue(w); got != c.want {
			t.Errorf("%s: ElectionDue returned %v, want %v", name, got, c.want)
		}
	}
}

// The kernel may kill a node long after the fault `memory` has begun.
func TestALeaderThatTheKernelKillsLaterCountsAsDown(t *testing.T) {
	for _, noFailover := range []bool{false, true} {
		b := Faults{NoFailover: noFailover}
		w, err := placed(t, &b, "memory leader", "n1", five...)
		if err != nil || w.HitLeader || !w.Quorum {
			t.Fatalf("want HitLeader=false and Quorum=true until the kernel kills a node; got %+v (error %v)", w, err)
		}
		w.Effect.Down = []string{"n1"}
		b.Combine(&fault.Injection{Record: w}, false)
		if now := b.InForce()[0]; !now.HitLeader || now.Quorum == noFailover || now.Effect.Quorum(five) == noFailover {
			t.Errorf("with noFailover=%v, the record of the killed leader is %+v; want HitLeader=true and Quorum=%v", noFailover, now, !noFailover)
		}
	}
}

func TestOnlyTheNodeThatWasCutOffGetsNewTimeAtTheHeal(t *testing.T) {
	var b Faults
	cut := fault.Effect{Cut: []control.Link{{From: "n1", To: "n2"}}}
	b.over = []fault.Record{{Number: 1, Nodes: []string{"n1"}, Effect: cut, From: time.Second, To: time.Minute, HealedAt: time.Minute}}

	for node, want := range map[string]time.Duration{"n1": time.Minute, "n2": 0} {
		if got := b.ReconnectedAt(node); got != want {
			t.Errorf("the wait of %s counts from %v, want %v", node, got, want)
		}
	}
}

func TestAFaultIsNotNamedAfterALeaderThatIsNotKnown(t *testing.T) {
	var b Faults
	f := fault.Injection{Fault: fault.Fault{Kind: fault.Crash, Target: fault.Leader}, Random: schedule.Random(1, schedule.TargetStream)}
	if err := b.Activate(fault.View{Members: five, LeaderHidden: true}, &f); err != nil || f.Name() != "crash "+f.Nodes[0] {
		t.Errorf("the fault at %v is called %q, with the error %v", f.Nodes, f.Name(), err)
	}
}
