package watch

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/humanize"
	"raftlab/internal/harness/control"
	"raftlab/internal/sleep"
)

// StartWithin is the default time in which the services must work after their start.
const StartWithin = 2 * time.Minute

// patience returns how long the Watch waits for the start. An earlier run shows how long a start can take. It needs w.mu.
func (w *Watch) patience() time.Duration {
	patience := cmp.Or(w.system.StartWithin, StartWithin)
	if w.baseline != nil {
		return max(patience, w.baseline.Idle)
	}
	return patience
}

// patient reports whether the Watch still waits for what a container only declares, such as a port. It needs w.mu.
func (w *Watch) patient() bool { return w.ready.IsZero() && time.Since(w.began) < w.patience() }

// AwaitStart waits until all services work. If an earlier run has given the baseline, this must be back.
func (w *Watch) AwaitStart(ctx context.Context) error {
	w.mu.Lock()
	patience := w.patience() + answerTimeout + 2*steady // a look that begins at the end of the patience must still count
	w.mu.Unlock()

	if err := w.awaitWorking(ctx, patience); err != nil {
		return err
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.running()) == 0 {
		return errAllEnded
	}
	w.ready = time.Now()
	return w.checkProbes()
}

// checkProbes refuses a probe that no port would get. It needs w.mu.
func (w *Watch) checkProbes() error {
	for _, probe := range w.system.Probes {
		publishes := func(c *container) bool {
			hasPort := slices.Contains(c.state.Ports, probe.Port) || (probe.Port == 0 && len(c.state.Ports) > 0)
			return c.state.Service == probe.Service && hasPort
		}
		if !slices.ContainsFunc(w.containers, publishes) {
			return fmt.Errorf("%w: the probe %s matches no published port of %s; use the container's port number",
				control.ErrOption, probe.Path, probe.Service)
		}
	}
	return nil
}

var errAllEnded = fmt.Errorf("%w: all of the project's containers have exited, so there is nothing to test", control.ErrOption)

// baselineBounds limits the watch of a project that always shows something new, such as random words in its log.
const baselineBounds = 4

// Learn watches the project without faults and without a load, until it has shown nothing new for as long as a recovery may take. Call
// it only if the system has no baseline.
func (w *Watch) Learn(ctx context.Context) error {
	w.until(ctx, func() bool {
		if slices.ContainsFunc(w.running(), (*container).isDown) {
			return true
		}
		watched := time.Since(w.ready)
		isDue := time.Now().After(w.baselineEnd()) || watched > max(baselineBounds*w.currentBound(), w.system.IdleMin)
		return isDue && (!w.hasOpenQuestion() || watched > baselineBounds*max(w.currentBound(), w.system.IdleMin))
	})
	if err := w.awaitWorking(ctx, StartWithin); err != nil {
		return err
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.running()) == 0 {
		return errAllEnded
	}
	w.adopt(w.learnt(time.Now()))
	return nil
}

// baselineEnd returns when Learn ends, unless the project shows something new. It needs w.mu.
func (w *Watch) baselineEnd() time.Time {
	return later(w.novelty.Add(w.currentBound()), w.began.Add(w.system.IdleMin))
}

// hasOpenQuestion reports whether something may be on a timer: a line was logged twice, or a connection was used twice, or once after the
// start. It needs w.mu.
func (w *Watch) hasOpenQuestion() bool {
	now := time.Now()
	for _, c := range w.running() {
		if c.log.mayHaveTimer(now) {
			return true
		}
		for _, l := range c.links {
			once := l.uses.count == 1 && l.uses.first.After(w.ready) && now.Sub(l.uses.first) < w.system.IdleMin
			if once || l.uses.undecided(now) || l.standing.undecided(now) {
				return true
			}
		}
	}
	return false
}

// awaitWorking waits until all containers have worked for a while.
func (w *Watch) awaitWorking(ctx context.Context, patience time.Duration) error {
	began := time.Now()
	var lacks []string
	w.until(ctx, func() bool {
		lacks = nil
		for _, c := range w.running() {
			if lack := w.lackAtStart(c); lack != "" {
				lacks = append(lacks, c.name+" "+lack)
			}
		}
		return len(lacks) == 0 || time.Since(began) > patience || slices.ContainsFunc(w.running(), (*container).isDown)
	})
	if len(lacks) == 0 || ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return w.brokenAtStart(time.Since(began) > patience)
}

// lackAtStart says why no fault may hit a container yet. It needs w.mu.
func (w *Watch) lackAtStart(c *container) string {
	if c.symptom != "" {
		return c.detail
	}
	if c.looked.IsZero() || c.looked.Sub(c.since) < steady {
		return "has not worked for long enough"
	}
	if w.ready.IsZero() {
		return w.awaitedAtStart(c)
	}
	return ""
}

// awaitedAtStart names a connection or a request for work of the baseline that a container has not shown yet. In a new copy, another replica
// may hold a lock or lead, so the wait ends in time, and fixBaseline then excuses it. It needs w.mu.
func (w *Watch) awaitedAtStart(c *container) string {
	age := time.Since(w.began)
	for _, habit := range c.usual.Habits {
		byItself := habit.Every > 0 && !habit.Loaded
		used := c.link(habit.Server, habit.Port).usage(habit).count > 0
		if byItself && !used && age < w.bound+silenceMax(habit.Every) {
			return "has not used " + habit.String() + " yet"
		}
	}

	for _, ask := range c.asksForWork(w.tapped()) {
		if c.request(ask).asked.count == 0 && age < w.bound+silenceMax(ask.Every) {
			return "has not sent " + ask.Message + " yet"
		}
	}
	return ""
}

func (w *Watch) brokenAtStart(timedOut bool) error {
	w.mu.Lock()
	defer w.mu.Unlock()

	var symptoms []string
	for _, c := range w.running() {
		if c.symptom != "" {
			symptoms = append(symptoms, c.name+" "+c.detail)
		}
		hasEnded := c.symptom == application.Down || c.symptom == application.Restarts
		if hasEnded && c.log.latest != "" {
			symptoms = append(symptoms, "its last log line: "+humanize.Printable(application.Shorten(c.log.latest)))
		}
	}
	advice := "see nodes/*/log in the run directory"
	if timedOut {
		advice += "; if it is only slow, raise --start-within"
	}
	return fmt.Errorf("the application does not work without faults: %s; %s",
		cmp.Or(strings.Join(symptoms, "; "), "its services fail intermittently"), advice)
}

// warmUpMin is the time in which the Watch learns what the services do under the load.
const warmUpMin = 5 * time.Second

// WarmUp waits until each load has succeeded. It fails if a load has not succeeded within `patience`.
func (w *Watch) WarmUp(ctx context.Context, patience time.Duration) error {
	w.listSteps(ctx, patience)

	if len(w.system.Load) > 0 {
		began := time.Now()
		w.mu.Lock()
		w.loadBegan = began
		w.endSingle()
		w.mu.Unlock()

		if err := w.awaitLoad(ctx, patience); err != nil {
			return err
		}
		sleep.For(ctx, warmUpMin-time.Since(began))
		w.awaitSecondFailure(ctx)
		if err := w.awaitWorking(ctx, patience); err != nil {
			return err
		}
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	w.endSingle()
	w.warm = true
	return nil
}
