package verdict

import (
	"testing"
	"time"

	"raftlab/chaos/internal/record"
	"raftlab/harness"
	"raftlab/harness/workload"
)

func TestARunIsJudgedAgainByTheLevelThatTheSystemPromises(t *testing.T) {
	dir, err := harness.CreateRunDir(t.TempDir(), "level", 1, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	for level, want := range map[string]string{"snapshot-isolation": "snapshot-isolation", "": "strictly serializable"} {
		if err := (record.Record{WorkloadName: workload.Transactions.Name, Level: level}).Write(dir); err != nil {
			t.Fatal(err)
		}
		r, err := record.Read(dir.Dir())
		if err != nil || r.Workload.Checkers[0].Name != want {
			t.Errorf("level %q: the run is judged again by %+v (error %v), want the check %s", level, r.Workload.Checkers, err, want)
		}
	}
}
