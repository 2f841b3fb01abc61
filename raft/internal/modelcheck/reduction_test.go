package modelcheck

import (
	"strings"
	"testing"
	"time"

	"raftlab/internal/testenv"
	"raftlab/raft"
	"raftlab/raft/rafttest"
)

// doc.go describes the reductions. A search with them must reach the same combinations of node states, elected
// leaders and committed entries as a search without them.
func TestSearchWithReductionsReachesTheSameStates(t *testing.T) {
	for _, b := range []Bounds{
		{Members: 2, Terms: 2, Crashes: 1},
		{Members: 3, Terms: 1, Commands: 1},
		{Members: 2, Terms: 1, Commands: 1, Heartbeats: 1, StepDowns: 1},
		{Members: 2, Terms: 1, Changes: 1},
	} {
		reduced, plain := b.reached(t, false), b.reached(t, true)
		for p := range plain {
			if !reduced[p] {
				t.Errorf("%v: the search with reductions did not reach every combination of node states", b)
				break
			}
		}
		if len(reduced) != len(plain) {
			t.Errorf("%v: the search reached %d combinations of node states with reductions and %d without; want equal numbers", b, len(reduced), len(plain))
		}
		t.Logf("%v: %d combinations of node states", b, len(plain))
	}
}

// reached runs a complete search and returns the hashes of all reached states. The hash of a state covers the nodes,
// the leaders of all terms and the committed entries, but not the messages.
func (b Bounds) reached(t *testing.T, plain bool) map[uint64]bool {
	found := map[uint64]bool{}
	result, err := Search(Options{Bounds: b, plain: plain, each: func(w *world, s *state) {
		least := ^uint64(0)
		for p := range w.renamings {
			sum := w.histories.sum(s.history, p)
			for i := range w.bounds.size() {
				sum += w.members.sum(s.members[i], p)
			}
			least = min(least, sum)
		}
		found[least] = true
	}})
	if err != nil || !result.Complete {
		t.Fatalf("%v: the search did not complete: %v, error %v", b, result, err)
	}
	t.Logf("without reductions: %v; %v", plain, result)
	return found
}

func TestSearchFindsPlantedBugs(t *testing.T) {
	testenv.Long(t)
	forgetVote := func(d raft.PersistentState) raft.PersistentState { d.HardState.Vote = 0; return d }
	loseLast := func(d raft.PersistentState) raft.PersistentState {
		if n := len(d.Entries); n > 1 {
			d.Entries = d.Entries[:n-1]
		}
		return d
	}
	for _, c := range []struct {
		name, want string
		bounds     Bounds
		order      Order
	}{
		{"a disk that forgets votes", "election safety", Bounds{Members: 3, Terms: 1, Crashes: 1, faultyDisk: forgetVote}, BreadthFirst},
		{"a disk that forgets votes, searched depth first", "election safety", Bounds{Members: 3, Terms: 1, Crashes: 1, faultyDisk: forgetVote}, DepthFirst},
		{"a disk that forgets votes, searched by random walks", "election safety", Bounds{Members: 3, Terms: 2, Commands: 1, Crashes: 2, faultyDisk: forgetVote}, Walks},
		{"a node on an older copy that returns to an old term", "elected twice", Bounds{Members: 3, Terms: 1, Restores: 1, keepTerm: true}, BreadthFirst},
		{"a copied disk that is trusted", "", Bounds{Members: 3, Terms: 1, Restores: 1, trustCopy: true}, BreadthFirst},
		{"a disk that forgets an entry", "", Bounds{Members: 3, Terms: 2, Crashes: 1, faultyDisk: loseLast}, BreadthFirst},
	} {
		result, err := Search(Options{Bounds: c.bounds, Order: c.order, Seed: 1})
		if err != nil {
			t.Fatal(err)
		}
		v := result.Violation
		if v == nil || !strings.Contains(v.Err.Error(), c.want) {
			t.Errorf("the search found no violation, or the wrong one, with %s: %+v, %+v", c.name, result, v)
			continue
		}
		t.Logf("%s: %v in %d steps; %v\n%s", c.name, v.Err, v.Steps, result, v.Script)
	}
}

func TestErrorNamesEveryInvalidBound(t *testing.T) {
	_, err := Search(Options{Bounds: Bounds{Members: 6, Crashes: -1}})
	for _, want := range []string{"members 6 must be between 1 and 5", "terms 0", "crashes -1"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Search returned the error %v; want an error that contains %q", err, want)
		}
	}
}

// Package raft panics if an invariant is violated. The search must report this panic and must not panic itself.
func TestSearchReportsAPanicAsAViolation(t *testing.T) {
	w := newWorld(Bounds{Members: 3, Terms: 1})
	root, err := w.root()
	if err != nil {
		t.Fatal(err)
	}
	m := w.members.values[root.members[0]]
	hear := func(leader raft.ID) outcome {
		hears := raft.Message{Type: raft.MsgAppend, Cluster: rafttest.Cluster, From: leader, To: 1, Term: 1, Index: 1, LogTerm: 1}
		return w.bounds.execute(m, action{kind: deliver, torn: whole}, letter{Message: hears})
	}
	o := hear(2)
	if o.after == nil || o.broken != nil {
		t.Fatalf("n1 did not accept the first leader of the term: %+v", o)
	}
	m = o.after
	if o := hear(3); o.broken == nil || !strings.Contains(o.broken.Error(), "election safety") {
		t.Errorf("the search did not report a second leader in the same term: %+v", o)
	}
}

// withCrashes adds crashes at later and later points of a write, until a crash is impossible. Here, every crash ends in
// the same violation, so withCrashes must stop at the first one.
func TestWithCrashesReturnsAfterAViolation(t *testing.T) {
	w := newWorld(Bounds{Members: 3, Terms: 1, Crashes: 1})
	root, err := w.root()
	if err != nil {
		t.Fatal(err)
	}
	hear := func(leader raft.ID) action {
		m := raft.Message{Type: raft.MsgAppend, Cluster: rafttest.Cluster, From: leader, To: 1, Term: 1, Index: 1, LogTerm: 1}
		return action{kind: deliver, torn: whole, arg: w.messages.add(letter{Message: m})}
	}
	follows := root
	follows.members[0] = w.effect(root.members[0], hear(2)).after
	listed := make(chan []action, 1)
	go func() { listed <- w.withCrashes(&follows, nil, hear(3)) }()
	select {
	case list := <-listed:
		if len(list) != 2 || w.effect(follows.members[0], list[0]).broken == nil {
			t.Errorf("withCrashes returned %d actions, want 2 (the delivery from the second leader with and without a crash): %v", len(list), list)
		}
	case <-time.After(10 * time.Second):
		t.Fatal("withCrashes did not return within 10 seconds")
	}
}
