package clusterhunt

import (
	"maps"
	"testing"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/schedule"
)

func TestTheFaultsOfAChainCountByTheirTypes(t *testing.T) {
	part := func(kind fault.Kind, outcome fault.Outcome) fault.Record {
		return fault.Record{Number: 1, Fault: fault.Fault{Kind: kind}, Place: chain.Place{Round: 1}, Evidence: fault.Evidence{Outcome: outcome}}
	}
	whole := fault.Record{Number: 1, Fault: fault.Fault{Kind: fault.Chain}}
	whole.Parts = []fault.Record{part(fault.Pause, fault.Verified), part(fault.Partition, fault.Unmet)}

	var o hunt.Outcome
	o.Verdict = verdict.Pass
	o.Faults = []fault.Record{whole}
	o.Run.Events = []schedule.Event{{Fault: whole.Fault}}

	d := drawing{State: &hunt.State{Summary: summary.Summary{Faults: map[string]summary.Injections{}}}}
	d.addFaults(&o)
	want := map[string]summary.Injections{"pause": {Proven: 1}, "partition": {Unproven: 1}}
	if !maps.Equal(d.Summary.Faults, want) {
		t.Errorf("got %v, want %v", d.Summary.Faults, want)
	}
}
