// Package effects contains what a test can demand of a run with real processes or containers.
//
// Such a test must not demand PASS, because a busy machine can serve too few clients during a fault, or make them wait too long. A test that
// wants a verdict runs in virtual time.
package effects

import (
	"slices"
	"strings"
	"testing"

	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/page/report"
	"raftlab/chaos/schedule"
)

// timed contains the checks that measure rates and waiting times.
var timed = []string{"coverage", "availability"}

// Want reads the run of a correct store from its directory, and returns its result. It fails t unless the run has injected all its faults and
// served clients, and unless the checks agree that do not measure time. Among them are the evidence of each fault, the checkers of the data,
// and that nothing is left behind.
func Want(t *testing.T, dir string) verdict.Result {
	t.Helper()

	r, err := verdict.ReadResult(dir)
	if err != nil {
		t.Fatal(err)
	}
	if len(r.Checks) == 0 || r.Counts.OK == 0 {
		t.Fatalf("seed %d: the run has %d checks and %d successful operations: %s", r.Seed, len(r.Checks), r.Counts.OK, r.Reason)
	}

	for _, c := range r.Checks {
		objects := c.Verdict != verdict.Pass && c.Verdict != verdict.Nothing
		if objects && !slices.Contains(timed, c.Name) {
			t.Errorf("seed %d: the check %q is %s: %s", r.Seed, c.Name, c.Verdict, c.Reason)
		}
	}

	planned, err := schedule.ParseSchedule(strings.NewReader(strings.Join(r.Schedule, "\n")))
	if err != nil {
		t.Fatal(err)
	}
	run, err := report.Read(dir)
	if err != nil {
		t.Fatal(err)
	}
	if len(run.Faults) != len(planned.Events) {
		t.Errorf("seed %d: the run has injected %d faults of the schedule %q", r.Seed, len(run.Faults), r.Schedule)
	}
	return r
}
