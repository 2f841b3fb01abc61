package swarm

import (
	"slices"
	"testing"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/schedule"
	"raftlab/chaos/verdict"
	"raftlab/harness"
)

const second = time.Second

func proven(number int, kind fault.Kind, from, to time.Duration) fault.Record {
	return fault.Record{Number: number, Fault: fault.Fault{Kind: kind}, Nodes: []string{"n1"}, From: from, InForce: from, To: to, HealedAt: to,
		Quorum: true, Evidence: fault.Evidence{Outcome: fault.Verified}}
}

func reported(at time.Duration, applied, snapshot uint64) harness.Sample {
	return harness.Sample{At: at, Status: &harness.Status{Applied: applied, Snapshot: snapshot}}
}

// The first fault lasts from 1 s to 5 s, and a pause strikes.
func TestAStateCountsOnlyIfTheRecordsOfTheRunShowIt(t *testing.T) {
	cut, command := proven(1, fault.Partition, second, 5*second), proven(1, fault.Command, second, 5*second)
	unproven := command
	unproven.Evidence.Outcome = fault.Indeterminate
	leader := []harness.Sample{reported(0, 10, 0), reported(4*second, 900, 800)}
	samples := func(n1 ...harness.Sample) map[string][]harness.Sample {
		return map[string][]harness.Sample{"n1": append(leader[:1:1], n1...), "n2": leader}
	}
	const justAfter = 5*second + 100*time.Millisecond
	for name, c := range map[string]struct {
		first     fault.Record
		samples   map[string][]harness.Sample
		elections []harness.Election
		at        time.Duration
		want      []State
	}{
		"a command":               {first: command, at: 2 * second, want: []State{InCommand}},
		"a command without proof": {first: unproven, at: 2 * second, want: []State{Plain}},
		"after a command":         {first: command, at: 6 * second, want: []State{Plain}},
		"nothing missed":          {first: cut, samples: samples(), at: 3 * second, want: []State{UnderFault}},
		"much missed":             {first: cut, samples: samples(), at: 4 * second, want: []State{UnderFault, FarBehind}},
		"caught up":               {first: cut, samples: samples(reported(5*second, 900, 0)), at: justAfter, want: []State{Plain}},
		"its own snapshot":        {first: cut, samples: samples(reported(6*second, 900, 850)), at: justAfter, want: []State{CatchingUp}},
		"the leader's snapshot": {first: cut, samples: samples(reported(6*second, 900, 800)), at: justAfter,
			want: []State{CatchingUp, Receiving}},
		"a restart":    {first: proven(1, fault.Crash, second, 5*second), samples: samples(leader[1]), at: justAfter, want: []State{Restarted}},
		"an election":  {first: unproven, elections: []harness.Election{{}, {At: 5 * second}}, at: justAfter, want: []State{Elected}},
		"an old one":   {first: unproven, elections: []harness.Election{{}, {At: 3 * second}}, at: justAfter, want: []State{Plain}},
		"a removal":    {first: proven(1, fault.Leave, second, 5*second), at: second, want: []State{InChange}},
		"being absent": {first: proven(1, fault.Leave, second, 5*second), at: 2 * second, want: []State{Plain}},
	} {
		var r verdict.Result
		r.Faults, r.Observed.Elections = []fault.Record{c.first, proven(2, fault.Pause, c.at, 9*second)}, c.elections
		var got []State
		for _, pair := range Reached(schedule.Schedule{Events: make([]schedule.Event, 2)}, r, c.samples) {
			if pair.Strike == fault.Pause {
				got = append(got, pair.State)
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
