package run

import (
	"context"
	"errors"
	"os"
	"time"

	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/run/live"
	"raftlab/chaos/schedule"
	"raftlab/harness"
	"raftlab/harness/workload"
	"raftlab/internal/harness/control"
	"raftlab/internal/host/scratch"
)

// Test has the fields of chaos.Test, which describes them. The conversion there compiles only while both are equal.
type Test struct {
	System           harness.System
	Workload         workload.Workload
	Schedule         schedule.Schedule
	Backend          harness.Backend
	Nodes            int
	Cluster          harness.Cluster
	Clients          int
	Keys             int
	Rate             float64
	AtLeader         int
	ValueSize        int
	WarmUp           time.Duration
	OperationTimeout time.Duration
	StartTimeout     time.Duration
	Deadline         time.Time
	Bounds           record.Bounds
	Pace             harness.Pace
	NotPromised      []string
	Promised         []string
	Exits            string
	Harmless         string
	Autopilot        bool
	KeepGoing        bool

	Scenario string
	Out      string
	Dir      *harness.RunDir
	Began    time.Time
	About    record.About
	Limits   []string
	Say      func(line string)
	Progress func(live.Progress)
}

// Run records the test, and judges it.
func (t Test) Run(ctx context.Context) (verdict.Result, error) {
	recorded, err := t.Record(ctx)
	result := verdict.Result{Verdict: verdict.Environment, ExitCode: verdict.ExitEnvironment}
	if recorded != nil {
		var failed error
		result, failed = recorded.Judge(ctx)
		err = errors.Join(err, failed)
	}
	if refused(err) && result.Verdict != verdict.Fail {
		result.ExitCode = verdict.ExitUsage
	}
	return result, err
}

// Record executes the test. Recorded is nil if the test was refused.
func (t Test) Record(ctx context.Context) (*Recorded, error) {
	lock, err := t.prepare(ctx)
	if err != nil {
		if t.Cluster != nil {
			err = errors.Join(err, closeCluster(context.WithoutCancel(ctx), t.Cluster))
		}
		if t.Dir != nil && !errors.Is(err, scratch.ErrInUse) {
			err = errors.Join(err, os.RemoveAll(t.Dir.Dir()))
		}
		return nil, err
	}

	recorded, err := t.executeControlled(ctx)
	if recorded.observer.History == nil && (refused(err) || errors.Is(err, control.ErrInUse)) { // a report would be linked as the latest run
		lock.Release()
		return nil, errors.Join(err, os.RemoveAll(t.Dir.Dir()))
	}
	recorded.test = t
	recorded.lock = lock
	return recorded, err
}
