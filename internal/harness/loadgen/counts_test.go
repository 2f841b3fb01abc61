package loadgen

import (
	"testing"
	"time"

	"raftlab/linearizability"
)

func TestOnlySeveralRefusalsWithoutASuccessShowThatANodeRefusesReads(t *testing.T) {
	read := func(outcome linearizability.Outcome, took time.Duration, starting bool) linearizability.Operation {
		return linearizability.Operation{Kind: linearizability.Get, Node: "n1", Phase: "warm up", Return: took,
			Result: linearizability.Result{Outcome: outcome, Starting: starting}}
	}
	refusal := read(linearizability.Failed, time.Millisecond, false)
	starting := read(linearizability.Failed, time.Millisecond, true)
	unanswered := read(linearizability.Failed, time.Second, false)
	success := read(linearizability.OK, time.Millisecond, false)
	for name, row := range map[string]struct {
		ops  []linearizability.Operation
		want bool
	}{
		"three refusals":                              {[]linearizability.Operation{refusal, refusal, refusal}, true},
		"one refusal":                                 {[]linearizability.Operation{refusal}, false},
		"three refusals and a success":                {[]linearizability.Operation{refusal, refusal, refusal, success}, false},
		"one read while the client program starts":    {[]linearizability.Operation{starting}, false},
		"three reads while the client program starts": {[]linearizability.Operation{starting, starting, starting}, false},
		"three reads without an answer":               {[]linearizability.Operation{unanswered, unanswered, unanswered}, false},
	} {
		counts := tally{timeout: time.Second}
		for _, op := range row.ops {
			other := success
			other.Node = "n2" // shows that the cluster has a leader
			counts.add(other)
			counts.add(op)
		}
		if _, refused, _ := counts.answers("warm up", linearizability.Get); refused > 0 != row.want {
			t.Errorf("%s: answers counted %d nodes that refuse reads, want at least one: %t", name, refused, row.want)
		}
	}
}

func TestLeadersThatTakeTurnsDoNotServeTogether(t *testing.T) {
	for turn, want := range map[time.Duration]bool{10 * time.Millisecond: true, 400 * time.Millisecond: false} {
		counts := tally{timeout: time.Second}
		for i := range 20 {
			counts.add(linearizability.Operation{Kind: linearizability.Get, Node: []string{"n1", "n2"}[i%2], Return: time.Duration(i) * turn,
				Result: linearizability.Result{Outcome: linearizability.OK}})
		}

		together, _ := counts.serving(linearizability.Get)
		if together != want {
			t.Errorf("two nodes serve in turns of %v: together is %t, want %t", turn, together, want)
		}
	}
}
