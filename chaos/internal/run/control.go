package run

import (
	"cmp"
	"context"
	"errors"
	"os"
	"strings"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/humanize"
	"raftlab/harness"
)

// This file repeats the run of an application. A weak sign, such as a line in a log, a restart or a missing connection, is a finding only
// if a run of the same length without faults lacks it. That run is the control.

// controlsMax limits the controls of one run. After the last one, a sign that the project shows anyway makes the verdict UNKNOWN.
const controlsMax = 3

// controlSlack lets one control serve the repetitions of its run too, which take a little more or less time.
const controlSlack = 15 * time.Second

// executeControlled executes the test, and its control if it needs one. If the control shows the same signs, they have ended the run for
// nothing, so the run begins again with the longer baseline.
func (t Test) executeControlled(ctx context.Context) (*Recorded, error) {
	recorded, err := t.execute(ctx, nil)
	if system, ok := harness.Capability[*application.System](t.System); ok && system.Guide != nil {
		consultControl(system, recorded.record.Application)
		return recorded, err
	}

	for controls := 1; err == nil && t.Cluster == nil && recorded.record.Application != nil; controls++ {
		seen := recorded.record.Application
		age := seen.ControlAge()
		if age == 0 {
			break
		}

		age += controlSlack
		out := recorded.observer.Console
		out.Say("the evidence is weak, so a fresh copy will run without faults for %v", age.Round(time.Second))
		done := out.Waiting(nil, "the run without faults, which takes %v after startup", age.Round(time.Second))
		baseline, failed := t.control(ctx, seen.Baseline, age)
		done()
		if failed != nil {
			out.Say("the run without faults is inconclusive: %s", humanize.OneLine(failed))
			recorded.record.Interrupted = ctx.Err() != nil
			break
		}
		seen.Baseline = baseline
		if !seen.AllUsual() || controls == controlsMax {
			break
		}

		out.Say("the project also does this without faults; restarting the run")
		if err := t.clearDir(); err != nil {
			return recorded, err
		}
		recorded, err = t.execute(ctx, baseline)
	}
	return recorded, err
}

// consultControl gives a failed run of a hunt the baseline of the control that serves the whole hunt.
func consultControl(system *application.System, seen *application.Record) {
	if seen == nil || len(seen.FailedChecks()) == 0 {
		return
	}

	order := system.Guide(application.Report{Age: seen.Age, Failed: seen.FailedChecks(), Damaged: seen.OnlyDamaged()})
	seen.Baseline = cmp.Or(order.Baseline, seen.Baseline)
}

// controlName is in the name of the directory of a control, which lies in the directory of its run.
const controlName = "control"

// control executes the test without faults, and returns the baseline with all that it has shown.
func (t Test) control(ctx context.Context, known *application.Baseline, length time.Duration) (_ *application.Baseline, err error) {
	t.Schedule.Events = nil
	t.Schedule.End = length
	t.Schedule.Limit = 0
	t.Progress = nil
	t.Dir, err = harness.CreateRunDir(t.Dir.Dir(), controlName, int64(t.Schedule.Seed), t.Began)
	if err != nil {
		return nil, err
	}

	recorded, err := t.execute(ctx, known)
	if err := errors.Join(err, context.Cause(ctx), os.RemoveAll(t.Dir.Path("data"))); err != nil {
		return nil, err
	}
	return recorded.record.Application.Baseline, nil
}

// clearDir removes what a run has written, except its controls and the baseline with which it began.
func (t Test) clearDir() error {
	entries, err := os.ReadDir(t.Dir.Dir())
	for _, entry := range entries {
		stays := entry.Name() == application.BaselineFile || strings.Contains(entry.Name(), "-"+controlName+"-")
		if !stays {
			err = errors.Join(err, os.RemoveAll(t.Dir.Path(entry.Name())))
		}
	}
	return err
}
