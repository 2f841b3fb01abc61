package verdict

import (
	"reflect"
	"testing"
	"time"

	"raftlab/chaos/internal/record"
	"raftlab/harness"
	"raftlab/internal/harness/monitoring"
	"raftlab/linearizability"
)

// A run in a pod returns only its files, and the lab reads the result from them.
func TestAResultIsReadAsItWasWritten(t *testing.T) {
	dir, err := harness.CreateRunDir(t.TempDir(), "default", 1, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	written := Result{
		Summary: record.Summary{Verdict: Fail, Backend: "kubernetes"}, Dir: dir.Dir(), Checks: []Check{{Name: "log order", Verdict: Fail}},
		Observed: monitoring.Observed{Samples: 7}, Linearizable: linearizability.Report{Verdict: Pass},
		LogOrder: linearizability.CheckLogOrder(make([]linearizability.Operation, 2), nil),
	}
	if err := written.Write(dir); err != nil {
		t.Fatal(err)
	}
	if read, err := ReadResult(dir.Dir()); err != nil || !reflect.DeepEqual(read, written) {
		t.Errorf("ReadResult returned the error %v and\n%+v\nwant\n%+v", err, read, written)
	}
}
