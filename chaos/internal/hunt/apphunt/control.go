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
type controlCopy struct {
	baseline        *application.Baseline // with all that it has shown
	reached, wanted application.Age

	lives    bool
	failures int           // number of controls that have ended by themselves
	changed  chan struct{} // is closed and replaced after each report, and at its end
	running  sync.WaitGroup
}

const (
	// controlStep is the time between two reports of a control in real time. It doubles once the control is older than fresh copies get.
	controlStep = 20 * time.Second
	// controlsMax limits the controls that fail.
	controlsMax = 3
)

func (c *controlCopy) notify() {
	close(c.changed)
	c.changed = make(chan struct{})
}

func (c *controlCopy) isAwaited() bool { return !c.reached.Covers(c.wanted) }

func (l *listing) wantsControl() bool {
	runsBeside := !l.Space.Virtual && !l.OneCopy
	return l.control.failures < controlsMax && (runsBeside || l.control.isAwaited())
}

// awaitControl reports whether the control has reached an age without a failure. It releases the lock while it waits.
func (l *listing) awaitControl(ctx context.Context, age application.Age) bool {
	c := &l.control
	if l.Space.Virtual && !c.reached.Covers(age) { // with a margin, so that it serves the next failures too
		c.wanted = application.Age{Lived: 2 * age.Lived, Loaded: 2 * age.Loaded, Requests: age.Requests * 3 / 2}.Max(c.wanted)
	}
	c.wanted = c.wanted.Max(age)
	l.startControl(ctx)

	failures := c.failures
	for c.lives && (!c.reached.Covers(age) || l.OneCopy) {
		changed := c.changed
		l.Unlock()
		<-changed
		l.Lock()

		if c.failures == failures { // it may have been on its way out when this wish came
			l.startControl(ctx)
		}
	}
	return c.reached.Covers(age)
}

// startControl starts one if it is wanted. The caller holds the lock.
func (l *listing) startControl(ctx context.Context) {
	if ctx.Err() == nil && !l.control.lives && l.wantsControl() {
		l.control.lives = true
		l.control.running.Go(func() { l.runControl(ctx) })
	}
}

func (l *listing) runControl(ctx context.Context) {
	ctx, dismiss := context.WithCancel(ctx)
	defer dismiss()

	guide := func(r application.Report) application.Order {
		if r.Advice != "" || len(r.Overdue)+len(r.Failed) > 0 {
			return application.Order{}
		}
		order := l.controlOrder(r)
		if order.Reach.Lived == 0 {
			dismiss()
		}
		return order
	}
	plan := &ledger.Plan{Load: l.list.Load()}
	o := l.Run(ctx, hunt.Outcome{Run: plan.Schedule(l.Seed), Examines: true, Guide: guide})

	l.Lock()
	defer l.Unlock()
	l.add(&copyRun{plan: plan, controlled: true}, o)
	if ctx.Err() == nil {
		l.control.failures++
		l.control.wanted = application.Age{}
	}
	l.control.lives = false
	l.control.notify()
}

func (l *listing) controlOrder(r application.Report) application.Order {
	l.Lock()
	defer l.Unlock()
	c := &l.control

	if r.Baseline != nil {
		c.reached = c.reached.Max(r.Age)
		if err := l.shareBaseline(r.Baseline); err != nil {
			l.Event("later copies will start from an older baseline: " + humanize.OneLine(err))
		}
		c.notify()
	}

	switch {
	case c.isAwaited():
		return application.Order{Reach: c.wanted}
	case l.wantsControl():
		step := min(max(controlStep, r.Age.Lived/6), 2*controlStep)
		return application.Order{Reach: application.Age{Lived: r.Age.Lived + step}}
	}
	return application.Order{}
}

// shareBaseline writes the file with which all further copies begin.
func (l *listing) shareBaseline(b *application.Baseline) error {
	if b == nil {
		return nil
	}
	l.control.baseline = b

	text, err := json.MarshalIndent(b, "", "  ")
	if err != nil {
		return err
	}
	return harness.ReplaceFile(l.Dir, application.BaselineFile, text)
}
