package report

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/harness"
	"raftlab/internal/harness/monitoring"
	"raftlab/linearizability"
)

func TestATimeInWhichNoClientTriedIsNoOutage(t *testing.T) {
	var ops []linearizability.Operation
	for n, outcome := range []linearizability.Outcome{linearizability.OK, linearizability.OK, linearizability.Failed, linearizability.OK} {
		op := linearizability.Operation{Call: time.Duration(n) * 10 * second}
		op.Return = op.Call + time.Millisecond
		op.Outcome = outcome
		ops = append(ops, op)
	}

	if got := WholeRun(ops).LongestGap; got != time.Millisecond {
		t.Errorf("got %v, want the length of one operation", got)
	}
}

func TestTheTopTheChartAndTheTableHaveTheSameOutage(t *testing.T) {
	r := passing(t)
	r.Gaps = nil
	r.Faults = []fault.Record{{Number: 1, Text: "crash all", From: second, InForce: second, To: 2 * second, HealedAt: 5 * second}}
	r.History.Operations = nil
	for at := time.Duration(0); at < 9*second; at += 100 * ms {
		op := linearizability.Operation{Kind: linearizability.Put, Call: at, Return: at + 10*ms}
		op.Outcome = linearizability.OK
		if second <= at && at < 6*second {
			op.Outcome = linearizability.Failed
		}
		r.History.Operations = append(r.History.Operations, op)
	}
	r.Served = WholeRun(r.History.Operations)

	contains(t, rendered(t, r), "<dt>longest outage</dt><dd>5.01 s</dd>", "no write succeeded for 5.01 s", "kill all</th><td>5.01 s</td>",
		fmt.Sprintf(`data-b="%v" class="shade"`, millis(5*second)))
}

func TestThePageShowsTheFaultsOfAChainAndNotItsPlan(t *testing.T) {
	for _, count := range []int{2, faultsWithLabelMax + 1} {
		kill := fault.Record{Text: "crash n5", Nodes: []string{"n5"}, From: 8900 * ms, To: 9900 * ms, Place: chain.Place{Round: 1}}
		kill.Evidence.Outcome = fault.Verified
		r := violating(t)
		r.Faults = []fault.Record{{
			Fault: fault.Fault{Kind: fault.Chain}, Nodes: r.Nodes, To: 11 * second,
			Chain: &chain.Record{}, Parts: slices.Repeat([]fault.Record{kill}, count),
		}}

		contains(t, rendered(t, r), fmt.Sprintf("<dd>%d of %d</dd>", count, count), "n5 did not respond (kill)")
		chart := string(r.Timeline())
		if strings.Contains(chart, "chain") || strings.Count(chart, `class="fault"`) != count {
			t.Errorf("the chart must have %d bars, and not name the chain", count)
		}
	}
}

func TestANodeThatIsDownHasOneBarHoweverSeldomItIsAsked(t *testing.T) {
	follows := &harness.Status{Role: "follower"}
	r := Run{Samples: map[string][]monitoring.Sample{"n1": {{Status: follows}, {At: 2 * second}, {At: 4 * second}, {At: 6 * second, Status: follows}}}}

	lane := r.lane("n1")
	if len(lane) != 3 || lane[1] != (Stretch{To: 6 * second}) {
		t.Errorf("got %+v", lane)
	}
}

func TestAFaultIsShadedFromTheTimeAtWhichItIsInForce(t *testing.T) {
	r := passing(t)
	r.Faults[0].InForce = r.Faults[0].From + second

	shade := regexp.MustCompile(`data-a="([^"]*)" data-b="[^"]*" class="shade"`).FindStringSubmatch(string(r.Timeline()))
	if shade == nil || shade[1] != fmt.Sprint(millis(r.Faults[0].InForce)) {
		t.Errorf("got %q, want a shade from %v", shade, r.Faults[0].InForce)
	}
}

func TestThePageOfAnOldRunCallsRaftdByItsName(t *testing.T) {
	old := passing(t)
	old.System = "raftkv"
	old.Options = map[string]any{"system": old.System}
	r, err := Read(writeRun(t, old))
	if err != nil {
		t.Fatal(err)
	}

	page := rendered(t, r)
	if strings.Contains(page, "raftkv") || !strings.Contains(page, "nodes of raftd") {
		t.Error("the page must say raftd, and never raftkv")
	}
}

func TestTheBarsOfAFaultBeginWhenItIsInForceAndAnAddMarksItsNewNode(t *testing.T) {
	add, err := fault.ParseFault("add count=1")
	if err != nil {
		t.Fatal(err)
	}
	var r Run
	r.Nodes = []string{"n1", "n2", "n3", "n4"}
	r.Faults = []fault.Record{{
		Number: 1, Fault: add, Nodes: r.Nodes[:3], Joined: map[string]time.Duration{"n4": 7 * time.Second},
		From: time.Second, InForce: 7 * time.Second, To: 9 * time.Second, Evidence: fault.Evidence{Outcome: fault.Verified},
	}}

	chart := string(r.Timeline())
	bars := regexp.MustCompile(`data-a="([^"]*)" data-b="[^"]*" class="(fault|hit)"`).FindAllStringSubmatch(chart, -1)
	if len(bars) != 2 || bars[0][1] != "7000" || bars[1][1] != bars[0][1] {
		t.Errorf("want a bar and one underline from 7 s, got %q", bars)
	}
	if !strings.Contains(chart, "#1 add 1 new node → n4") {
		t.Errorf("the label is wrong:\n%s", chart)
	}
}
