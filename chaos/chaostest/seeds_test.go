package chaostest

import (
	"strings"
	"testing"

	"raftlab/chaos"
)

func failingChild(seed uint64, check string) child {
	r := chaos.Result{Checks: []chaos.Check{{Name: check, Verdict: chaos.Fail}}}
	r.Verdict = chaos.Fail
	return child{seed: seed, want: chaos.Pass, out: "out", results: []chaos.Result{r}}
}

func TestARunThatEndsAfterTheSearchKeepsItsViolation(t *testing.T) {
	var s search
	if needless := s.addLate(failingChild(1, "no panic in any log")); needless != "" || !s.failure.failed {
		t.Errorf("an interrupted run with a panic must be the failure of the search, but %q is removed", needless)
	}
	same, other := s.addLate(failingChild(2, "no panic in any log")), s.addLate(failingChild(3, "linearizable"))
	if said := strings.Join(s.seen.others, "\n"); same == "" || other != "" || !strings.Contains(said, "seed 3 has a different violation: linearizable") {
		t.Errorf("want only the run of seed 3 kept and named; got %q", said)
	}
}
