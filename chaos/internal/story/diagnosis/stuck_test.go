package diagnosis

import (
	"testing"
	"time"

	"raftlab/chaos/internal/judge/anomaly"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/chaos/internal/record/records"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
)

// stuckRun has a follower n2 that applies nothing from 10 s on, and a stall from 12 s to 30 s.
func stuckRun(role string, log ...records.LogLine) (Run, liveness.Stall) {
	run := Run{Samples: map[string][]monitoring.Sample{}, Logs: map[string][]records.LogLine{"n2": log}}
	for second := range 31 {
		status := &harness.Status{Role: role, Applied: uint64(min(second, 10))}
		run.Samples["n2"] = append(run.Samples["n2"], monitoring.Sample{Node: "n2", At: time.Duration(second) * time.Second, Status: status})
	}

	stall := liveness.Stall{Symptom: liveness.StuckFollower, Follower: "n2", Connected: []string{"n1", "n2", "n3"}}
	stall.Interval = control.Interval{From: 12 * time.Second, To: 30 * time.Second}
	return run, stall
}

func TestAStallIsKnownByTheErrorAfterWhichItsNodeMadeNoProgress(t *testing.T) {
	at := func(second time.Duration, text string) records.LogLine {
		return records.LogLine{At: second * time.Second, Text: text}
	}
	for name, c := range map[string]struct {
		log  []records.LogLine
		want string
	}{
		"at its last progress": {[]records.LogLine{at(10, "ERROR queue 7 is closed")}, "queue is closed"},
		"in JSON":              {[]records.LogLine{at(13, `{"level":"error","msg":"cannot apply","error":"bad entry"}`)}, "cannot apply bad entry"},
		"long before":          {[]records.LogLine{at(3, "ERROR queue 7 is closed")}, ""},
		"survived before":      {[]records.LogLine{at(3, "ERROR queue 7 is closed"), at(11, "ERROR queue 8 is closed")}, ""},
		"after the stall":      {[]records.LogLine{at(31, "ERROR queue 7 is closed")}, ""},
		"of the network":       {[]records.LogLine{at(13, "ERROR dial n1: connection refused")}, ""},
		"no error":             {[]records.LogLine{at(13, "INFO queue 7 is closed")}, ""},
	} {
		run, stall := stuckRun("follower", c.log...)
		if got := anomaly.Identify(run.Observed(), stall, nil).Error; got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestAStallHasTheStateOfItsStuckNode(t *testing.T) {
	run, stall := stuckRun("candidate")
	if got := anomaly.Identify(run.Observed(), stall, nil).State; got != "candidate" {
		t.Errorf("got %q", got)
	}
}
