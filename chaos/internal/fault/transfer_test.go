package fault

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"raftlab/harness"
)

// handing is a cluster in which n1 leads in term 1, and n3 is down.
type handing struct {
	commanded
	offers  []string
	leader  string
	deposed bool // n2 wins an election during the first offer, which fails
}

func (*handing) Nodes() []harness.Node {
	return []harness.Node{{Name: "n1"}, {Name: "n2"}, {Name: "n3"}}
}
func (*handing) Endpoint(_ context.Context, node string) (string, error) { return node, nil }
func (*handing) Performs(harness.Task) bool                              { return true }

func (h *handing) Inspect(_ context.Context, node string) (harness.Status, error) {
	s := harness.Status{Role: "follower", Term: map[string]uint64{"n1": 1, "n2": 2}[h.leader]}
	if node == h.leader {
		s.Role = "leader"
	}
	return s, nil
}

func (h *handing) Perform(_ context.Context, _ harness.Cluster, _ harness.Task, _, other string) error {
	if h.offers = append(h.offers, other); other == "n2" || h.deposed {
		h.leader = "n2"
	}
	if other != "n2" || h.deposed {
		return errors.New("refused")
	}
	return nil
}

func (h *handing) transfer(t *testing.T, first string) (e Evidence) {
	h.leader = "n1"
	synctest.Test(t, func(t *testing.T) {
		record := Record{Fault: Fault{Kind: Transfer, Target: Leader, Params: map[string]string{"first": first}}, Nodes: []string{"n1"},
			Members: []string{"n1", "n2", "n3"}, Leader: "n1", Term: 1, With: Effect{Down: []string{"n3"}}}
		i := &Injection{Record: record, Cluster: h, System: h, Random: rand.New(rand.NewPCG(1, 1))}
		_ = errors.Join(i.Prepare(t.Context()), i.Inject(t.Context()), i.Observe(t.Context()), i.Heal(t.Context())) // the evidence has them
		e = i.Verify()
	})
	return e
}

func TestATransferOffersALostNodeTheLeadershipOnlyOnRequest(t *testing.T) {
	for first, want := range map[string][]string{"working": {"n2"}, lost: {"n3", "n3", "n3", "n2"}} {
		var h handing
		if e := h.transfer(t, first); e.Outcome != Verified || !slices.Equal(h.offers, want) {
			t.Errorf("first=%s: the offers went to %v, with the evidence %+v", first, h.offers, e)
		}
	}
}

func TestATransferEndsUnprovenWhenAnotherNodeIsElected(t *testing.T) {
	h := handing{deposed: true}
	if e := h.transfer(t, "working"); e.Outcome == Verified || len(h.offers) != 1 {
		t.Errorf("%d offers, with the evidence %+v", len(h.offers), e)
	}
}

func TestATransferThatEndsWithoutALeaderNamesNoSuccessor(t *testing.T) {
	alive := Observations{Before: probes(running), During: probes(running), After: probes(running)}
	e := evidenceOf(Fault{Kind: Transfer, Target: Leader}, &transfer{}, alive)
	if e.Outcome == Verified || !strings.Contains(e.Says, "no leader is known after the transfer") || strings.Contains(e.Says, "in term") {
		t.Errorf("the evidence is %+v, want it to say only that no leader is known", e)
	}
}
