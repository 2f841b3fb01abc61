package record

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/internal/harness/control"
)

var three = []string{"n1", "n2", "n3"}

func crashOf(node string, from, to time.Duration, outcome fault.Outcome) fault.Record {
	f := fault.Record{Fault: fault.Fault{Kind: fault.Crash, Target: fault.Target(node)}, Nodes: []string{node}, From: from, To: to}
	f.Evidence.Outcome = outcome
	f.SetEffects(three, fault.Effect{})
	return f
}

// planOf returns a plan from 10 to 90.
func planOf(spans []chain.Span, parts ...fault.Record) fault.Record {
	for i := range parts {
		parts[i].Place.Round = 1
	}
	return fault.Record{Fault: fault.Fault{Kind: fault.Chain}, Members: three, From: 10, To: 90, Parts: parts, Chain: &chain.Record{Spans: spans}}
}

func targetsOf(faults []fault.Record) (nodes []string) {
	for _, f := range faults {
		nodes = append(nodes, f.Nodes...)
	}
	return nodes
}

func TestLinesAndPlansFillTheSameLists(t *testing.T) {
	plan := planOf(nil, crashOf("n1", 50, 60, fault.Verified), crashOf("n2", 20, 30, fault.Unmet))
	timeline := TimelineOf(plan, crashOf("n3", 40, 45, fault.Verified), crashOf("n4", 95, 95, fault.Skipped))

	if got := targetsOf(timeline.Listed); !slices.Equal(got, []string{"n2", "n1", "n3", "n4"}) || timeline.Verified() != 2 {
		t.Errorf("%q are listed, and %d verified", got, timeline.Verified())
	}
	if got := targetsOf(timeline.Injections); !slices.Equal(got, []string{"n2", "n3", "n1"}) {
		t.Errorf("%q are injected", got)
	}
}

func TestASpanTakesThePlaceOfTheFaultsOfItsPlan(t *testing.T) {
	span := chain.Span{Interval: control.Interval{From: 39, To: 60}, Voters: three, Down: []string{"n2"}}
	plan := planOf([]chain.Span{span}, crashOf("n1", 20, 60, fault.Verified))

	var got []string
	for _, s := range States(TimelineOf(plan).Effects) {
		got = append(got, fmt.Sprintf("%d-%d %v directed=%t", s.From, s.To, s.Lost.Down, s.IsDirected))
	}
	want := []string{"10-20 [] directed=true", "20-40 [n1] directed=true", "40-60 [n2] directed=false", "60-90 [] directed=true"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestEachTargetOfALeaveIsDownUntilItHasRejoined(t *testing.T) {
	f := fault.Record{Fault: fault.Fault{Kind: fault.Leave}, Nodes: []string{"n1", "n2"}, From: 10, To: 20, HealedAt: 90}
	f.SetEffects(three, fault.Effect{})
	f.Rejoined = map[string]time.Duration{"n1": 30}

	var got []string
	for _, s := range States(TimelineOf(f).Effects) {
		got = append(got, fmt.Sprintf("%d-%d %v", s.From, s.To, s.Lost.Down))
	}
	if want := []string{"10-30 [n1 n2]", "30-90 [n2]"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
