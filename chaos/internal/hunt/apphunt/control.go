package apphunt

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt"
	"raftlab/harness"
)

// controlRun is the fault-free run that all failing runs are compared with. In real time it runs beside the others from the start, so
// it is older than any run that confirms a failure. In virtual time its age costs only CPU time, so it starts when a run needs it.
type controlRun struct {
	baseline              *application.Baseline // everything that it has shown to be normal
	reachedAge, wantedAge application.Age

	isRunning  bool
	failures   int           // how many control runs have ended without being told to
	changed    chan struct{} // closed and replaced after each report, and when the control run ends
	goroutines sync.WaitGroup
}

const (
	// controlReportInterval is the time between two reports in real time. It grows to twice that as the control run gets older.
	controlReportInterval = 20 * time.Second
	// controlFailuresMax is the number of failed control runs after which no more are started.
	controlFailuresMax = 3
)

func (c *controlRun) notify() {
	close(c.changed)
	c.changed = make(chan struct{})
}

func (c *controlRun) isTooYoung() bool { return !c.reachedAge.Covers(c.wantedAge) }

// needsControlRun reports whether a control run should be executing now. OneCopy means that the application can't run twice at once on
// this machine.
func (h *appHunt) needsControlRun() bool {
	runsContinuously := !h.Space.Virtual && !h.OneCopy
	return h.control.failures < controlFailuresMax && (runsContinuously || h.control.isTooYoung())
}

// awaitControl waits until the control run has reached an age, and reports whether it did so without failing. It releases the lock
// while it waits.
func (h *appHunt) awaitControl(ctx context.Context, age application.Age) bool {
	control := &h.control
	if h.Space.Virtual && !control.reachedAge.Covers(age) { // overshoot, so that it serves the next failures too
		control.wantedAge = application.Age{Lived: 2 * age.Lived, Loaded: 2 * age.Loaded, Requests: age.Requests * 3 / 2}.Max(control.wantedAge)
	}
	control.wantedAge = control.wantedAge.Max(age)
	h.startControl(ctx)

	failures := control.failures
	for control.isRunning && (!control.reachedAge.Covers(age) || h.OneCopy) {
		changed := control.changed
		h.Unlock()
		<-changed
		h.Lock()

		if control.failures == failures { // it may have been shutting down when wantedAge rose
			h.startControl(ctx)
		}
	}
	return control.reachedAge.Covers(age)
}

// startControl starts a control run if one is needed and none is executing. The caller holds the lock.
func (h *appHunt) startControl(ctx context.Context) {
	if ctx.Err() == nil && !h.control.isRunning && h.needsControlRun() {
		h.control.isRunning = true
		h.control.goroutines.Go(func() { h.runControl(ctx) })
	}
}

// runControl executes one control run to its end, and records it.
func (h *appHunt) runControl(ctx context.Context) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()

	guide := func(report application.Report) application.Order {
		if report.Advice != "" || len(report.Overdue)+len(report.Failed) > 0 {
			return application.Order{}
		}
		order := h.answerControlReport(report)
		if order.Reach.Lived == 0 {
			stop()
		}
		return order
	}
	plan := &ledger.Plan{Load: h.list.Load()}
	outcome := h.Run(ctx, hunt.Outcome{Run: plan.Schedule(h.Seed), Examines: true, Guide: guide})

	h.Lock()
	defer h.Unlock()
	h.recordRun(&activeRun{plan: plan, controlIsOldEnough: true}, outcome)
	// Nobody stopped the run, so it has failed.
	if ctx.Err() == nil {
		h.control.failures++
		h.control.wantedAge = application.Age{}
	}
	h.control.isRunning = false
	h.control.notify()
}

// answerControlReport saves the baseline that the control run reports, and tells it which age to reach next. An empty order ends it.
func (h *appHunt) answerControlReport(report application.Report) application.Order {
	h.Lock()
	defer h.Unlock()
	control := &h.control

	if report.Baseline != nil {
		control.reachedAge = control.reachedAge.Max(report.Age)
		if err := h.saveBaseline(report.Baseline); err != nil {
			h.Event("later copies will start from an older baseline: " + humanize.OneLine(err))
		}
		control.notify()
	}

	switch {
	case control.isTooYoung():
		return application.Order{Reach: control.wantedAge}
	case h.needsControlRun():
		step := min(max(controlReportInterval, report.Age.Lived/6), 2*controlReportInterval)
		return application.Order{Reach: application.Age{Lived: report.Age.Lived + step}}
	}
	return application.Order{}
}

// saveBaseline writes the baseline file that all later runs start from.
func (h *appHunt) saveBaseline(baseline *application.Baseline) error {
	if baseline == nil {
		return nil
	}
	h.control.baseline = baseline

	text, err := json.MarshalIndent(baseline, "", "  ")
	if err != nil {
		return err
	}
	return harness.ReplaceFile(h.Dir, application.BaselineFile, text)
}
