package chaostest_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/chaos"
	"raftlab/chaos/chaostest"
	"raftlab/harness"
	"raftlab/harness/cluster/virtual"
	"raftlab/harness/systems/httpkv"
)

// The system declares slow elections, so the lab would extend the pause to a minute.
func TestARunThatReachesItsLimitEndsThereAndDoesNotPass(t *testing.T) {
	for limit, want := range map[string]chaos.Verdict{"3s": chaos.Unknown, "5m": chaos.Pass} {
		test := chaos.Test{
			System: &httpkv.System{}, Nodes: 1, Backend: virtual.Backend{Run: store}, Out: t.TempDir(), Rate: 10,
			Pace:     harness.Pace{Election: time.Minute},
			Schedule: chaostest.Schedule(t, "seed 7\nat 1s pause n1 for 1s\nend 3s\nlimit "+limit),
		}
		var recorded *chaos.Recorded
		var err error
		synctest.Test(t, func(t *testing.T) { recorded, err = test.Record(t.Context()) })
		if err != nil {
			t.Fatal(err)
		}
		r, err := recorded.Judge(t.Context())
		ended := r.Faults[0].To - r.ScheduleFrom
		limited := strings.Contains(r.Reason, "limit of 3s") && ended < 3100*time.Millisecond
		if err != nil || r.Verdict != want || limited != (want == chaos.Unknown) {
			t.Errorf("limit %s: want %s, got %s: %s; the fault ended after %v (error %v)", limit, want, r.Verdict, r.Reason, ended, err)
		}
	}
}
