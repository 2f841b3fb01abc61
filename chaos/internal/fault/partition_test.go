package fault

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"raftlab/internal/harness/control"
)

// isolated returns a partition that cuts n1 off from four other nodes. Its rules have dropped packets to n1 only from the nodes
// in `senders`.
func isolated(senders ...string) *partition {
	p := &partition{links: isolate(Fault{}, []string{"n1"}, all5), dropped: map[control.Link]uint64{}}
	for _, link := range p.links {
		p.dropped[link] = 0
	}
	for _, other := range senders {
		p.dropped[control.Link{From: other, To: "n1"}] = 7
	}
	return p
}

func TestAPartitionNeedsARuleForEachLinkAndDroppedPackets(t *testing.T) {
	without := func(p *partition, links ...control.Link) *partition {
		for _, link := range links {
			delete(p.dropped, link)
		}
		return p
	}
	for name, c := range map[string]struct {
		seen *partition
		want Outcome
		says string
	}{
		"dropped packets from all four nodes":      {isolated("n2", "n3", "n4", "n5"), Verified, "28 packets dropped by 8 rules"},
		"dropped packets from three of four nodes": {isolated("n2", "n3", "n5"), Verified, "21 packets dropped by 8 rules"},
		"dropped packets from one of four nodes":   {isolated("n2"), Verified, "7 packets dropped by 8 rules"},
		"no dropped packets":                       {isolated(), Indeterminate, "the rules between n1 and n2 n3 n4 n5 dropped nothing"},
		"a link without a rule": {without(isolated("n2", "n3", "n4", "n5"), control.Link{From: "n1", To: "n4"}), Indeterminate,
			"no drop rule was found for n1 → n4"},
		"a partition without links": {&partition{}, Indeterminate, "the links to block are unknown"},
	} {
		e := evidenceOf(Fault{Kind: Partition}, c.seen, Observations{Before: probes(running), During: probes(running), After: probes(running)})
		if e.Outcome != c.want || !strings.Contains(e.Says, c.says) {
			t.Errorf("%s: the outcome is %s with the evidence %q; want %s and evidence that contains %q", name, e.Outcome, e.Says, c.want, c.says)
		}
	}
}

// The replicas of PostgreSQL, for example, exchange messages only with the primary.
func TestAPartitionOfAStoreWhoseReplicasTalkOnlyToThePrimaryIsProven(t *testing.T) {
	const primary = "n1"
	for _, c := range []struct {
		nodes  string
		silent bool // the rules drop nothing
		want   Outcome
	}{
		{"n2", false, Verified}, {"n2 n3", false, Verified}, {"n1", false, Verified}, {"n1 n2", false, Verified},
		{"n2", true, Indeterminate}, {"n1 n2", true, Indeterminate},
	} {
		nodes := strings.Fields(c.nodes)
		seen := &partition{links: isolate(Fault{}, nodes, all5), dropped: map[control.Link]uint64{}}
		for _, link := range seen.links {
			seen.dropped[link] = 0
			if !c.silent && (link.From == primary || link.To == primary) {
				seen.dropped[link] = 7
			}
		}
		f := &Findings{}
		seen.Verify(&Injection{Record: Record{Fault: Fault{Kind: Partition}, Nodes: nodes, Leader: primary}}, f)
		if e := f.evidence(); e.Outcome != c.want {
			t.Errorf("the nodes %s are isolated, and the primary is %s: the outcome is %s (%s), want %s", c.nodes, primary, e.Outcome, e.Says, c.want)
		}
	}
}

func bridgeWith(parts, node string, members []string) []control.Link {
	return bridge(Fault{Kind: Bridge, Params: map[string]string{"parts": parts}}, []string{node}, members)
}

func TestRingAndBridgePartitionsNeedDroppedPacketsOnMostLinks(t *testing.T) {
	for name, links := range map[string][]control.Link{"ring": ring(Fault{}, nil, all5), "bridge": bridgeWith("2", "n3", all5), "parts": bridgeWith("4", "n3", all5)} {
		dropped := make(map[control.Link]uint64)
		for _, link := range links {
			dropped[link] = 0
		}
		want := len(links)/4 + 1 // more than half of the pairs; each pair has two links
		for pairs := 0; pairs <= want; pairs++ {
			seen := &partition{links: links, dropped: dropped}
			e := evidenceOf(Fault{Kind: Ring}, seen, Observations{Before: probes(running), During: probes(running), After: probes(running)})
			if (e.Outcome == Verified) != (pairs == want) || pairs < want && !strings.Contains(e.Says, "dropped nothing") {
				t.Errorf("%s: with dropped packets between %d of %d pairs of nodes, the outcome is %s with the evidence %q; want installed only from %d pairs", name, pairs, len(links)/2, e.Outcome, e.Says, want)
			}
			for _, link := range links {
				if dropped[link] == 0 && dropped[control.Link{From: link.To, To: link.From}] == 0 {
					dropped[link] = 3
					break
				}
			}
		}
	}
}

// In a ring every node reaches a majority, but no node reaches all others. With a bridge only the target reaches all others.
func TestEachNodeOfARingPartitionReachesAMajority(t *testing.T) {
	for n := 4; n <= 9; n++ {
		all := view(n, 0).Members
		e := Effect{Cut: ring(Fault{}, nil, all)}
		for _, m := range all {
			if reach := e.reach(m, all); 2*reach <= n || reach == n {
				t.Errorf("in a ring of %d nodes, %s reaches %d nodes; want a majority, but not all", n, m, reach)
			}
		}
		e = Effect{Cut: bridgeWith("2", "n2", all)}
		for _, m := range all {
			if reach := e.reach(m, all); (reach == n) != (m == "n2") || 2*reach < n {
				t.Errorf("in a cluster of %d nodes with the bridge n2, %s reaches %d nodes; want all nodes for n2, and otherwise fewer", n, m, reach)
			}
		}
		e = Effect{Cut: bridgeWith(fmt.Sprint(n), "n2", all)}
		for _, m := range all {
			if e.Loses(m, all) == (m == "n2") || m != "n2" && e.reach(m, all) != 2 {
				t.Errorf("%d nodes are connected only through the bridge n2, and %s reaches %d nodes; want all nodes for n2, and otherwise 2", n, m, e.reach(m, all))
			}
		}
	}
}

func TestTheTargetLeaderMinorityLeavesAMajority(t *testing.T) {
	partners := make(map[string]bool)
	for seed := range uint64(100) {
		got, err := LeaderMinority.Resolve(view(5, 2), rand.New(rand.NewPCG(seed, 2)))
		if err != nil || len(got) != 2 || got[0] != "n2" && got[1] != "n2" || got[0] >= got[1] {
			t.Fatalf("seed %d: leader-minority selected %v, %v; want the leader n2 and one other node, sorted", seed, got, err)
		}
		partners[got[0]], partners[got[1]] = true, true
	}
	if len(partners) != 5 {
		t.Errorf("with 100 seeds, leader-minority selected only the nodes %v, want all five", partners)
	}
	for n, want := range map[int]int{3: 1, 4: 1, 5: 2, 9: 2} {
		if got, err := LeaderMinority.Resolve(view(n, 1), rand.New(rand.NewPCG(1, 2))); err != nil || len(got) != want {
			t.Errorf("in a cluster of %d nodes, leader-minority selected %v, %v; want %d nodes", n, got, err, want)
		}
	}
	if _, err := LeaderMinority.Resolve(view(5, 0), rand.New(rand.NewPCG(1, 2))); err == nil {
		t.Error("a target was selected although there is no leader")
	}
}

var all5 = []string{"n1", "n2", "n3", "n4", "n5"}
