package verdict

import (
	"testing"
	"time"

	"raftlab/chaos/fault"
	"raftlab/harness"
)

func TestADiskErrorExcusesALateVoteButNoNodeThatGoesOn(t *testing.T) {
	const s = time.Second
	for name, c := range map[string]struct {
		from, to, worksUntil time.Duration
		isExcused            bool
	}{
		"it stops at the error":            {s, 2 * s, 2 * s, true},
		"it goes on after the error":       {s, 2 * s, 4 * s, false},
		"it ignores errors that last":      {s, 10 * s, 9 * s, false},
		"the vote is older than the error": {8 * s, 9 * s, 8 * s, false},
	} {
		r := Record{samples: map[string][]harness.Sample{}}
		r.Faults = []fault.Record{{Fault: fault.Fault{Kind: fault.DiskError}, Nodes: []string{"n1"}, From: c.from, To: c.to, HealedAt: c.to}}
		for at := s; at <= 10*s; at += s {
			status := &harness.Status{Vote: new("n2"), Applied: uint64(min(at, c.worksUntil))}
			r.samples["n1"] = append(r.samples["n1"], harness.Sample{At: at, Status: status})
		}

		left, warnings := r.withoutExcusedVotes([]harness.Finding{{Since: s, At: 11 * s, Rule: harness.VotePersistent, Node: "n1"}})
		if (len(left) == 0) != c.isExcused || len(left)+len(warnings) != 1 {
			t.Errorf("%s: got the findings %v and the warnings %q", name, left, warnings)
		}
	}
}

func TestACommandExcusesOnlyAVoteThatItHasMetAndWarns(t *testing.T) {
	var r Record
	r.Faults = []fault.Record{{Fault: fault.Fault{Kind: fault.Command}, Nodes: []string{"n1"}, From: 2 * time.Second, HealedAt: 3 * time.Second}}

	for voted, want := range map[time.Duration]int{time.Second: 1, 4 * time.Second: 0} {
		lost := []harness.Finding{{Since: voted, At: time.Minute, Rule: harness.VotePersistent, Node: "n1"}}
		left, warnings := r.withoutExcusedVotes(withoutExplained(lost, r.Faults))
		if len(warnings) != want || len(left) != 1-want {
			t.Errorf("a vote at %v: got the findings %v and the warnings %q", voted, left, warnings)
		}
	}
}
