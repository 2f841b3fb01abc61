package clusterhunt

import (
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/hunt/known"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
)

// roundsOfTwoSteps returns rounds of one second each, in which a third step begins only at the end.
func roundsOfTwoSteps(plans ...string) (records []fault.Record) {
	for i, plan := range plans {
		var r fault.Record
		r.Fault = fault.Fault{Kind: fault.Chain, Params: map[string]string{"plan": plan}}
		r.From = time.Duration(i) * time.Second
		r.To = r.From + time.Second
		r.Chain = &chain.Record{Rounds: []chain.Round{{}}}
		r.Members = []string{"n1", "n2", "n3"}

		round := &r.Chain.Rounds[0]
		for n, item := range strings.Split(plan, ",") {
			round.Met = append(round.Met, true)
			round.Began = append(round.Began, []time.Duration{r.From, r.From, r.To}[n])
			word, _, isStep := strings.Cut(item, ":")
			if isStep {
				round.Steps = append(round.Steps, chain.Event{At: round.Began[n], What: chain.Word(word), Node: "n2"})
			} else {
				round.Reigns = append(round.Reigns, chain.Reign{From: round.Began[n], Majority: r.Members[:2]})
			}
		}
		r.Parts = record.PartsFromEvents(r)
		records = append(records, r)
	}
	return records
}

const inSecondRound = 1500 * time.Millisecond

func TestTheTitleAndThePromiseComeFromTheFailedRound(t *testing.T) {
	for _, c := range []struct{ plan, title, promise string }{
		{"cut:a,transfer:b,power:b", "in a run with partition, transfer", ""},
		{"kill:b@vote-1,serve:all", "in a run with kill", ""},
		{"pause:b,serve:all", "in a run with pause", ""},
		{"power:b,serve:all", "in a run with power-cut", "durability"},
		{"write,serve:all", "under forced leader changes", ""},
	} {
		var o hunt.Outcome
		o.Nodes = []string{"n1", "n2", "n3"}
		o.Faults = roundsOfTwoSteps("power:b,heal:b", c.plan)
		var v Variant
		v.Faults = []string{string(fault.Chain)}

		v.describeRound(&o, inSecondRound)
		if !strings.HasSuffix(v.Subject(), c.title) || v.Promise != c.promise {
			t.Errorf("%s: got %q, and the promise %q", c.plan, v.Subject(), v.Promise)
		}
	}
}

func TestAKnownFindingNeedsOnlyTheDiskDamageOfEarlierRounds(t *testing.T) {
	for earlier, want := range map[string]known.Faults{
		"pause:b,kill:b@vote-1": {fault.Partition, fault.Transfer},
		"pause:b,power:b":       {fault.Partition, fault.PowerCut, fault.Transfer},
	} {
		got := known.Suspected(roundsOfTwoSteps(earlier, "cut:a,transfer:b,power:b"), inSecondRound)
		if !slices.Equal(got, want) {
			t.Errorf("after %s: got %v, want %v", earlier, got, want)
		}
	}
}

func TestAKnownPanicNeedsNoFaultThatCameAfterIt(t *testing.T) {
	var o hunt.Outcome
	o.Verdict = verdict.Fail
	o.Checks = []verdict.Check{{Name: verdict.PanicsCheck, Verdict: verdict.Fail}}
	o.Bugs = []verdict.Bug{{Kind: "panic boom", Node: "n1", Line: "panic: boom"}}
	o.Moments = []verdict.Moment{{Check: verdict.PanicsCheck, At: inSecondRound}}
	o.Faults = roundsOfTwoSteps("cut:b", "cut:a", "power:b")

	var v Variant
	v.noteFaults(&o, failure.Of(o.Result))
	got := v.Needs[verdict.PanicsCheck+": panic boom"]
	if len(got) != 1 || slices.Contains(got[0], fault.PowerCut) {
		t.Errorf("got %v", v.Needs)
	}
}

func TestAKnownFindingHidesNoBugOfALaterRound(t *testing.T) {
	var run verdict.Result
	run.Faults = roundsOfTwoSteps("pause:b,power:b", "cut:a,transfer:b")
	symptom := failure.Symptom{Check: verdict.Check{Name: "linearizable"}, Moment: verdict.Moment{At: inSecondRound}}

	for _, c := range []struct {
		faults known.Faults
		want   bool
	}{
		{known.Faults{fault.Pause}, false},
		{known.Faults{fault.PowerCut}, false},
		{known.Faults{fault.Transfer}, true},
		{known.Suspected(run.Faults, inSecondRound), true},
	} {
		got := known.Finding{Check: "linearizable", Faults: c.faults}.Covers(symptom, run)
		if got != c.want {
			t.Errorf("a finding with the faults %v accepts the symptom: %t", c.faults, got)
		}
	}
}
