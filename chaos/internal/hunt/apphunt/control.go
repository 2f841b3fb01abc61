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

// controlCopy is the copy without faults that serves the whole hunt of an application. In real time it runs beside the others from the start,
// so it is older than any copy that confirms a failure. In virtual time its age costs only CPU time, so it starts when a copy needs it.
type controlRun struct {
	baseline              *application.Baseline // with all that it has shown
	reachedAge, wantedAge application.Age

	isRunning  bool
	failures   int           // number of controls that have ended by themselves
	changed    chan struct{} // is closed and replaced after each report, and at its end
	goroutines sync.WaitGroup
}

const (
	// controlStep is the time between two reports of a control in real time. It doubles once the control is older than fresh copies get.
	controlReportInterval = 20 * time.Second
	// controlsMax limits the controls that fail.
	controlFailuresMax = 3
)

func (c *controlRun) notify() {
	close(c.changed)
	c.changed = make(chan struct{})
}

func (c *controlRun) isTooYoung() bool { return !c.reachedAge.Covers(c.wantedAge) }

func (h *appHunt) needsControlRun() bool {
	runsContinuously := !h.Space.Virtual && !h.OneCopy
	return h.control.failures < controlFailuresMax && (runsContinuously || h.control.isTooYoung())
}

// awaitControl reports whether the control has reached an age without a failure. It releases the lock while it waits.
func (h *appHunt) awaitControl(ctx context.Context, age application.Age) bool {
	control := &h.control
	if h.Space.Virtual && !control.reachedAge.Covers(age) { // with a margin, so that it serves the next failures too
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

		if control.failures == failures { // it may have been on its way out when this wish came
			h.startControl(ctx)
		}
	}
	return control.reachedAge.Covers(age)
}

// startControl starts one if it is wanted. The caller holds the lock.
func (h *appHunt) startControl(ctx context.Context) {
	if ctx.Err() == nil && !h.control.isRunning && h.needsControlRun() {
		h.control.isRunning = true
		h.control.goroutines.Go(func() { h.runControl(ctx) })
	}
}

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
	if ctx.Err() == nil {
		h.control.failures++
		h.control.wantedAge = application.Age{}
	}
	h.control.isRunning = false
	h.control.notify()
}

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

// shareBaseline writes the file with which all further copies begin.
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
