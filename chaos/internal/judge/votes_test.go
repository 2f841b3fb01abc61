package judge

import (
	"context"
	"maps"
	"slices"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/observe/exits"
	"raftlab/chaos/internal/record"
	"raftlab/harness"
	"raftlab/internal/harness/monitoring"
)

// unexcused returns the findings that fail a run, and its warnings.
func unexcused(r record.Record, findings []monitoring.Finding) ([]monitoring.Finding, []string) {
	r.Observed.Findings = findings
	result := Run(context.Background(), r)
	return result.Observed.Findings, slices.Collect(maps.Keys(result.WarningKinds))
}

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
		r := record.Record{Samples: map[string][]monitoring.Sample{}}
		r.Faults = []fault.Record{{Fault: fault.Fault{Kind: fault.DiskError}, Nodes: []string{"n1"}, From: c.from, To: c.to, HealedAt: c.to}}
		for at := s; at <= 10*s; at += s {
			status := &harness.Status{Vote: new("n2"), Applied: uint64(min(at, c.worksUntil))}
			r.Samples["n1"] = append(r.Samples["n1"], monitoring.Sample{At: at, Status: status})
		}

		left, warnings := unexcused(r, []monitoring.Finding{{Since: s, At: 11 * s, Rule: monitoring.VotePersistent, Node: "n1"}})
		if (len(left) == 0) != c.isExcused || len(left)+len(warnings) != 1 {
			t.Errorf("%s: got the findings %v and the warnings %q", name, left, warnings)
		}
	}
}

// The disk fails from 1 s to 2 s, and no client writes.
func TestADiskErrorExcusesNoIdleNodeThatClaimsToWork(t *testing.T) {
	const s = time.Second
	noExit := &exits.Record{}
	slowExit := &exits.Record{
		Causes: []exits.Cause{{Kind: exits.DiskError, Node: "n1", From: s, To: 2 * s}},
		Exits:  []exits.Exit{{Node: "n1", At: 7 * s, Code: 1}},
	}

	for name, c := range map[string]struct {
		status    harness.Status
		until     time.Duration
		ends      *exits.Record
		isExcused bool
	}{
		"it goes on":           {harness.Status{Role: "follower"}, 6 * s, noExit, false},
		"it is killed in time": {harness.Status{Role: "follower"}, 5 * s, noExit, true},
		"it exits slowly":      {harness.Status{Role: "follower"}, 6 * s, slowExit, true},
		"it may have exited":   {harness.Status{Role: "follower"}, 6 * s, nil, true},
		"it is not ready":      {harness.Status{Role: "follower", Unready: true}, 6 * s, noExit, true},
		"it has stopped":       {harness.Status{Role: "error"}, 6 * s, noExit, true},
	} {
		r := record.Record{Ends: c.ends, Samples: map[string][]monitoring.Sample{}}
		r.Faults = []fault.Record{{Fault: fault.Fault{Kind: fault.DiskError}, Nodes: []string{"n1"}, From: s, To: 2 * s, HealedAt: 2 * s}}
		c.status.Vote = new("n2")
		for at := s; at <= c.until; at += s {
			r.Samples["n1"] = append(r.Samples["n1"], monitoring.Sample{At: at, Status: &c.status})
		}

		left, _ := unexcused(r, []monitoring.Finding{{Since: s, At: 11 * s, Rule: monitoring.VotePersistent, Node: "n1"}})
		if (len(left) == 0) != c.isExcused {
			t.Errorf("%s: got the findings %v", name, left)
		}
	}
}

func TestACommandExcusesOnlyAVoteThatItHasMetAndWarns(t *testing.T) {
	var r record.Record
	r.Faults = []fault.Record{{Fault: fault.Fault{Kind: fault.Command}, Nodes: []string{"n1"}, From: 2 * time.Second, HealedAt: 3 * time.Second}}

	for voted, want := range map[time.Duration]int{time.Second: 1, 4 * time.Second: 0} {
		lost := []monitoring.Finding{{Since: voted, At: time.Minute, Rule: monitoring.VotePersistent, Node: "n1"}}
		left, warnings := unexcused(r, lost)
		if len(warnings) != want || len(left) != 1-want {
			t.Errorf("a vote at %v: got the findings %v and the warnings %q", voted, left, warnings)
		}
	}
}
