package invariants

import (
	"strings"
	"testing"

	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/harness/monitoring"
)

func TestAnInvariantCheckIsUnknownIfNoNodeReportedItsState(t *testing.T) {
	rules := []monitoring.Rule{monitoring.OneLeaderPerTerm, monitoring.CommitMonotonic, monitoring.EqualStateHash}
	seen := monitoring.Observed{Samples: 10, Failed: 2, Compared: 3, Applied: 4, Hashed: 4, Hashes: 4, Commit: 9, Elections: []monitoring.Election{{Term: 1, Node: "n1"}}}
	for _, rule := range rules {
		if c := checkInvariant(rule, seen, ""); c.Verdict != verdict.Pass {
			t.Errorf("the check %s does not pass for a correct run: %+v", rule, c)
		}
		if c := checkInvariant(rule, monitoring.Observed{Samples: 5, Failed: 5}, ""); c.Verdict != verdict.Unknown {
			t.Errorf("no node reported its state, so want UNKNOWN from the check %s, got %+v", rule, c)
		}
		for _, broken := range rules {
			bad := seen
			bad.Findings = []monitoring.Finding{{Rule: broken, Text: "n1 and n2 differ"}}
			want := verdict.Pass
			if broken == rule {
				want = verdict.Fail
			}
			if c := checkInvariant(rule, bad, ""); c.Verdict != want {
				t.Errorf("for a run that violates %s, the check %s returned %+v, want %s", broken, rule, c, want)
			}
		}
	}
}

func TestTheStateHashesOfASingleNodeAreNotCompared(t *testing.T) {
	seen := monitoring.Observed{Samples: 100, Applied: 40, Hashed: 40, Hashes: 40, Commit: 9, Last: map[string]monitoring.Sample{"n1": {}}}
	if c := checkInvariant(monitoring.EqualStateHash, seen, ""); c.Verdict != verdict.Nothing {
		t.Errorf("the cluster has only one node, so want NOTHING, got %+v", c)
	}
	seen.Findings = []monitoring.Finding{{Rule: monitoring.EqualStateHash, Text: "n1 has two hashes at index 7"}}
	if c := checkInvariant(monitoring.EqualStateHash, seen, ""); c.Verdict != verdict.Fail {
		t.Errorf("one node reported two hashes for the same state, so want FAIL, got %+v", c)
	}
}

// If a harness.System reports no values, or always the same values, the nodes seem to agree even if their states differ.
func TestAnInvariantCheckIsUnknownIfNodesReportOnlyConstantValues(t *testing.T) {
	honest := monitoring.Observed{Samples: 100, Compared: 50, Applied: 40, Hashed: 40, Hashes: 40, Commit: 9}
	for name, c := range map[string]struct {
		rule   monitoring.Rule
		change func(*monitoring.Observed)
		want   string
	}{
		"one hash for all states":                          {monitoring.EqualStateHash, func(o *monitoring.Observed) { o.Hashes = 1 }, "the same at 40 applied indexes"},
		"one applied index":                                {monitoring.EqualStateHash, func(o *monitoring.Observed) { o.Applied, o.Hashed, o.Hashes = 1, 1, 1 }, "applied index never changed"},
		"hashes without an applied index":                  {monitoring.EqualStateHash, func(o *monitoring.Observed) { o.Applied, o.Hashed, o.Compared = 0, 0, 0 }, "a state hash, but no applied index"},
		"the same state hash at only two applied indexes":  {monitoring.EqualStateHash, func(o *monitoring.Observed) { o.Hashed, o.Hashes = 2, 1 }, ""},
		"several applied indexes with the same state hash": {monitoring.EqualStateHash, func(o *monitoring.Observed) { o.Hashes = 12 }, ""},
	} {
		seen := honest
		c.change(&seen)
		got := checkInvariant(c.rule, seen, "")
		if (got.Verdict == verdict.Pass) != (c.want == "") || !strings.Contains(got.Reason, c.want) {
			t.Errorf("%s: the invariant check returned %+v; want a reason that contains %q (if empty: want PASS)", name, got, c.want)
		}
	}
}
